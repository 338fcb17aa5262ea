package directory

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

// withDNs returns what a member of some groups has: their names and their DNs.
func withDNs(names ...string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		all = append(all, "cn="+strings.ToLower(name)+","+slapdtest.GroupBase)
	}
	slices.Sort(all)
	return all
}

func TestGroupsBeyondTheSizeLimit(t *testing.T) {
	const count = 150
	slapd := slapdtest.StartWith(t, slapdtest.GroupsOfAnn(count), "sizelimit 20")
	cfg := of(t, slapd, "ldaps://"+slapd.TLS)
	want := []string{"Staff", "developers", "unix"}
	for i := range count {
		want = append(want, slapdtest.GroupName(i))
	}
	want = withDNs(want...)
	if who, err := open(t, cfg).LogIn("ann", "password of ann"); err != nil || !slices.Equal(who.Groups, want) {
		t.Errorf("%d of %d groups, %v", len(who.Groups), len(want), err)
	}

	// The server can't search for parts of these values, and both halves of a split come back empty.
	cfg.GroupAttribute = "entryUUID"
	d := open(t, cfg)
	if who, err := d.LogIn("ann", "password of ann"); !errors.Is(err, ErrTooManyGroups) || !strings.Contains(err.Error(), "size limit") || d.Fault() != "" {
		t.Errorf("%d groups, %v, and the status says %q", len(who.Groups), err, d.Fault())
	}
}

func TestGroupsComeAfterThePassword(t *testing.T) {
	slapd := slapdtest.StartWith(t, "", `access to attrs=userPassword by anonymous auth
access to dn.subtree="`+slapdtest.GroupBase+`" by users read
access to * by * read`)
	cfg := of(t, slapd, "ldaps://"+slapd.TLS)
	cfg.BindDN = "" // Only who has logged in sees groups.
	who, err := open(t, cfg).LogIn("ann", "password of ann")
	if err != nil || !slices.Equal(who.Groups, withDNs("Staff", "developers", "unix")) {
		t.Errorf("%+v, %v", who, err)
	}
	cfg.GroupBase = "ou=nowhere" // A search for groups would fail.
	if who, err := open(t, cfg).LogIn("ann", "wrong"); !errors.Is(err, ErrWrong) || who.Name != "ann" {
		t.Errorf("%+v, %v", who, err)
	}
}

func TestPrimaryGroupFilter(t *testing.T) {
	person := "\x01\x02\x00\x00\x00\x00\x00\x05\x15\x00\x00\x00\x50\x04\x00\x00" // S-1-5-21-1104
	for _, c := range []struct{ sid, number, want string }{
		{person, "513", `(objectSid=\01\02\00\00\00\00\00\05\15\00\00\00\01\02\00\00)`},
		{person, "", ""}, {person, "-1", ""}, {person[:12], "513", ""}, {"", "513", ""},
	} {
		if got := primaryGroupFilter([]byte(c.sid), c.number); got != c.want {
			t.Errorf("%x and %q: %s, want %s", c.sid, c.number, got, c.want)
		}
	}
	if got := domainOf(`CN=Smith\, Ann,OU=Staff,DC=example,DC=com`); !strings.EqualFold(got, "DC=example,DC=com") {
		t.Errorf("the domain is %s", got)
	}
}

func TestPosixGroupsOfWhoLogsInByAnotherName(t *testing.T) {
	slapd := slapdtest.StartWith(t, "", "")
	cfg := of(t, slapd, "ldaps://"+slapd.TLS)
	ann, err := open(t, cfg).Find("ann")
	if err != nil {
		t.Fatal(err)
	}
	cfg.UserAttribute, cfg.GroupFilter = "entryDN", "(memberUid={uid})"
	if who, err := open(t, cfg).Find(ann.DN); err != nil || !slices.Equal(who.Groups, withDNs("unix")) {
		t.Errorf("%+v, %v", who, err)
	}
}

func TestNoGroupPosesAsAnother(t *testing.T) {
	groups := groupSet{"CN=Leads,OU=data": "Leads", `cn=cn\=leads\,ou\=web,ou=data`: "cn=leads,ou=web", "cn=unnamed,ou=data": ""}
	want := []string{"Leads", `cn=cn\3dleads\2cou\3dweb,ou=data`, "cn=leads,ou=data"}
	if got := groups.policyNames(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
