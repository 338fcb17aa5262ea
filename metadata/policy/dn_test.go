package policy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestGroupsByDN(t *testing.T) {
	const leads = "cn=leads,ou=web,dc=example"
	for _, c := range []struct {
		written, entry string
		want           bool
	}{
		{leads, "CN=Leads,OU=Web,DC=example", true},
		{`CN = Le\61ds , ou=web, dc=example`, leads, true},
		{`cn=Doe\, J,dc=example`, `cn=doe\2C j,dc=example`, true},
		{`cn=\C3\84rzte,dc=example`, "cn=ärzte,dc=example", true},
		{"ou=b+cn=a,dc=example", "cn=a+ou=b,dc=example", true},
		{"cn=a=b,dc=example", `cn=a\3Db,dc=example`, true},
		{`cn=\2A,dc=example`, "cn=*,dc=example", true},
		{`cn=\2A,dc=example`, "cn=a,dc=example", false},
		{leads, "cn=leads,ou=data,dc=example", false},
		{leads, `cn=leads\,ou=web,dc=example`, false},
		{"*web*", leads, false},
		{"c*", leads, false},
		{"cn=*,OU=web,dc=example", leads, true},
		{"cn=*,ou=web,dc=example", `cn=leads\,ou=web,dc=example`, false},
	} {
		for _, prefix := range []string{"ldap:", "corp:ad:"} {
			dn, _ := FoldDN(c.entry)
			who := Subject{Kind: User, Name: prefix + "ann", Groups: []string{prefix + dn}, IgnoresCase: true}
			rule := &proto.PolicyRule{Repositories: []string{"app"}, Subjects: []string{"group:" + prefix + c.written}, Rights: []string{"pull"}}
			if got := Compile(&proto.Policy{Rules: []*proto.PolicyRule{rule}}).Rights(who, "app").Has(Pull); got != c.want {
				t.Errorf("%s%s matches %s: %t", prefix, c.written, c.entry, got)
			}
		}
	}
}

func TestDNsInLists(t *testing.T) {
	want := []string{"staff", `ldap:cn=Doe\, J, ou=web,dc=example`, "ldap:cn=a,dc=example", "ldap:b", "c"}
	if got := RejoinDNs(strings.Split(strings.Join(want, ","), ",")); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	_, err := Parse([]byte("rules: [{repositories: [app], subjects: [group:ldap:cn=a,dc=example], rights: [pull]}]"))
	if !strings.Contains(fmt.Sprint(err), "write a DN in quotes") {
		t.Error(err)
	}
}
