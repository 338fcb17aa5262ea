package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
	"github.com/atollregistry/atoll/node/settings"
)

// Ann is in Harbor's group. Bob is in a namesake, and in a group whose name is the DN of hers.
func TestHarborsGroupIsToldFromItsNamesakes(t *testing.T) {
	const leads = "cn=leads,ou=web," + slapdtest.GroupBase
	var entries string
	for _, unit := range []string{"web", "data"} {
		entries += fmt.Sprintf("\ndn: ou=%s,%s\nobjectClass: organizationalUnit\n", unit, slapdtest.GroupBase)
	}
	for group, member := range map[string]string{"leads,ou=web": "ann", "leads,ou=data": "bob", `cn\=leads\,ou\=web\,ou\=groups\,ou\=example`: "bob"} {
		entries += fmt.Sprintf("\ndn: cn=%s,%s\nobjectClass: groupOfNames\nmember: uid=%s,%s\n", group, slapdtest.GroupBase, member, slapdtest.UserBase)
	}
	slapd := slapdtest.StartWith(t, entries, "")
	s := startSite(t, 1, enableLogins, func(cfg *settings.Config) {
		cfg.Auth.LDAP = settings.LDAPConfig{
			URL: []string{"ldaps://" + slapd.TLS}, CA: slapd.CA, BindDN: slapdtest.BindDN, BindPasswordFile: slapd.PasswordFile,
			UserBase: slapdtest.UserBase, GroupBase: slapdtest.GroupBase, Prefix: "ldap:",
		}
	})
	h := harbortest.New(t)
	h.Set("/usergroups", `[{id: 1, ldap_group_dn: "CN=Leads, ou=web, ou=groups, ou=example"}]`)
	h.Set("/projects", "[{project_id: 2, name: payments, metadata: {}}]")
	for _, route := range []string{"/robots", "/robots 2", "/replication/policies"} {
		h.Set(route, "[]")
	}
	var file strings.Builder
	err := run(t.Context(), strings.Fields("image import --no-webhooks "+harborLogin(t, h, t.TempDir())), &file, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	s.apply(file.String(), "")

	s.as("ann", "password of ann")
	s.push("payments/api", "1")
	s.http(200, "GET", "/token?scope=repository:payments/api:pull", "") // which records the login
	s.as("bob", "password of Bob")
	s.http(403, "GET", "/v2/payments/api/manifests/1", "")
	s.atoll("user check ldap:bob", "in 2 groups", "group:ldap:leads", "group:ldap:cn=leads,ou=data,", "!"+leads)
	s.atoll("policy check user:ldap:bob payments/api --group ldap:"+leads, "developer")
	s.atoll("policy check group:ldap:cn=leads,ou=wbe,"+slapdtest.GroupBase+" payments/api", "did you mean group:ldap:"+leads)

	s.atoll(`project member add payments group:ldap:CN=Le\61ds,ou=web,` + slapdtest.GroupBase + " --role reader")
	s.as("ann", "password of ann")
	s.http(200, "GET", "/v2/payments/api/manifests/1", "")
	s.http(403, "POST", "/v2/payments/api/blobs/uploads/", "")
	s.atoll("project member remove payments group:ldap:" + leads)
	s.http(403, "GET", "/v2/payments/api/manifests/1", "")
}
