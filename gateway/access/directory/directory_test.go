package directory

import (
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// of returns the configuration for a directory.
func of(t *testing.T, d *slapdtest.Directory, servers ...string) Config {
	t.Helper()
	ca, err := os.ReadFile(d.CA)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatal(err)
	}
	return Config{
		Servers: servers, Roots: roots, BindDN: slapdtest.BindDN, BindPassword: func() (string, error) { return slapdtest.BindPassword, nil },
		UserBase: slapdtest.UserBase, GroupBase: slapdtest.GroupBase, Log: zerolog.Nop(),
	}
}

func open(t *testing.T, cfg Config) *Directory {
	t.Helper()
	d, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestLogIn(t *testing.T) {
	slapd := slapdtest.Start(t)
	for _, server := range []string{"ldaps://" + slapd.TLS, "ldap://" + slapd.Plain} {
		d := open(t, of(t, slapd, server))
		if err := d.Check(); err != nil {
			t.Errorf("%s: %v", server, err)
		}
		for _, c := range []struct {
			name, password, who string
			groups              []string
		}{
			{"ann", "password of ann", "ann", []string{"Staff", "developers", "unix"}},
			{"ANN", "password of ann", "ann", []string{"Staff", "developers", "unix"}},
			{"bob", "password of Bob", "Bob", []string{"unix"}},
			{"jr", "password of jr", "jr", []string{"developers"}},
			{"ann", "password of Bob", "", nil},
			{"ann", "", "", nil}, // which LDAP takes for nobody, and lets in
			{"", "", "", nil},
			{"", "password of ann", "", nil},
			{"carol", "password of carol", "", nil},
			{"a*", "password of ann", "", nil},
			{"ann)(uid=*", "password of ann", "", nil},
			{"*)(|(uid=ann", "password of ann", "", nil},
			{"ann\x00", "password of ann", "", nil},
			{"twin", "password of twin", "", nil},
			{"nopass", "x", "", nil},
			{"registry", slapdtest.BindPassword, "", nil},
			{strings.Repeat("a", maxNameBytes+1), "x", "", nil},
		} {
			who, err := d.LogIn(c.name, c.password)
			if c.who == "" {
				if !errors.Is(err, ErrWrong) {
					t.Errorf("%s: %q with %q is %+v, %v", server, c.name, c.password, who, err)
				}
				continue
			}
			if err != nil || who.Name != c.who || !slices.Equal(who.Groups, withDNs(c.groups...)) {
				t.Errorf("%s: %q is %+v, %v", server, c.name, who, err)
			}
		}
	}

	cfg := of(t, slapd, "ldaps://"+slapd.TLS)
	cfg.UserFilter = "(!(description=guest))"
	if _, err := open(t, cfg).LogIn("guest", "password of guest"); !errors.Is(err, ErrWrong) {
		t.Errorf("who does not match the filter: %v", err)
	}
	cfg.UserFilter, cfg.GroupBase = "", ""
	if who, err := open(t, cfg).LogIn("guest", "password of guest"); err != nil || who.Groups != nil {
		t.Errorf("%+v, %v", who, err)
	}
}

// TestServersInOrder tries servers that don't answer, and says what is wrong.
func TestServersInOrder(t *testing.T) {
	slapd := slapdtest.Start(t)
	listener := nettest.Listen(t)
	dead := listener.Addr().String()
	listener.Close()

	d := open(t, of(t, slapd, "ldap://"+dead, "ldaps://"+slapd.TLS))
	if _, err := d.LogIn("ann", "password of ann"); err != nil || d.Fault() != "" {
		t.Errorf("the second server is not asked: %v, %s", err, d.Fault())
	}
	slapd.Stop()
	now := time.Now()
	d.now = func() time.Time { return now }
	if _, err := d.LogIn("ann", "password of ann"); !errors.Is(err, ErrUnavailable) || !strings.Contains(d.Outage(), "connection refused") {
		t.Errorf("%v, %q", err, d.Fault())
	}
	slapd.Resume()
	if _, err := d.LogIn("ann", "password of ann"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a server that has failed is asked again at once: %v", err)
	}
	now = now.Add(RetryPause)
	if _, err := d.LogIn("ann", "password of ann"); err != nil || d.Fault() != "" {
		t.Errorf("%v, %q", err, d.Fault())
	}
}

// TestMistakes: what an operator has to correct is named, and is not called an outage.
func TestMistakes(t *testing.T) {
	slapd := slapdtest.Start(t)
	for _, c := range []struct {
		want   string
		change func(*Config)
		// rests is false for a search, which may fail for one person alone, who must not shut out all others.
		rests bool
	}{
		{"auth.ldap.ca", func(c *Config) { c.Roots = x509.NewCertPool() }, true},
		{"auth.ldap.ca", func(c *Config) { c.Roots, c.Servers = x509.NewCertPool(), []string{"ldap://" + slapd.Plain} }, true},
		{"log in as " + slapdtest.BindDN, func(c *Config) { c.BindPassword = func() (string, error) { return "wrong", nil } }, true},
		{"no such file", func(c *Config) { c.BindPassword = func() (string, error) { return "", errors.New("no such file") } }, true},
		{"correct auth.ldap.user-base", func(c *Config) { c.UserBase = "ou=nowhere" }, false},
		{"correct auth.ldap.group-base", func(c *Config) { c.GroupBase = "ou=nowhere" }, false},
		{"set auth.ldap.bind-dn", func(c *Config) { c.BindDN = "" }, false},
		{"nobody matches (sAMAccountName=*)", func(c *Config) { c.UserAttribute = "sAMAccountName" }, false},
		{"nobody matches (&(uid=*)(description=staff))", func(c *Config) { c.UserFilter = "(description=staff)" }, false},
		{"spell auth.ldap.user-attribute", func(c *Config) { c.UserAttribute = "userid" }, false}, // another name of uid
	} {
		cfg := of(t, slapd, "ldaps://"+slapd.TLS)
		c.change(&cfg)
		if err := open(t, cfg).Check(); !errors.Is(err, ErrSettings) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the check says %v", c.want, err)
		}
		d := open(t, cfg)
		if _, err := d.LogIn("ann", "password of ann"); !errors.Is(err, ErrSettings) || !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: the login says %v", c.want, err)
		}
		_, _ = d.LogIn("ann", "wrong") // It must not make the status forget.
		problems, _ := d.Findings()
		if fault := strings.Join(problems, " "); d.Outage() != "" || d.Fault() == "" || !strings.Contains(fault, c.want) || strings.Contains(fault, ErrUnavailable.Error()) {
			t.Errorf("%s: the status says %q", c.want, fault)
		}
		if rests := d.servers[0].resting(time.Now()) != nil; rests != c.rests {
			t.Errorf("%s: the server rests: %v", c.want, rests)
		}
	}

	cfg := of(t, slapd, "ldaps://"+slapd.TLS)
	cfg.GroupAttribute = "sAMAccountName"
	if err := open(t, cfg).Check(); !errors.Is(err, ErrSettings) || !strings.Contains(err.Error(), "auth.ldap.group-attribute") {
		t.Errorf("groups without names: the check says %v", err)
	}
	if who, err := open(t, cfg).LogIn("ann", "password of ann"); err != nil || !strings.Contains(who.Remark, "3 of your groups don't count") {
		t.Errorf("groups without names: %+v, %v", who, err)
	}
}

// TestActiveDirectory: groups are found through other groups by a rule that only Active Directory has.
func TestActiveDirectory(t *testing.T) {
	d := open(t, Config{
		Servers: []string{"ldaps://dc1.example.com"}, UserAttribute: "sAMAccountName", UserFilter: "(objectCategory=person)",
		GroupFilter: "(member:1.2.840.113556.1.4.1941:={dn})",
	})
	if got, want := d.userFilter("ann"), "(&(sAMAccountName=ann)(objectCategory=person))"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	got := d.groupFilter(`CN=Smith\, Ann (IT),DC=example`, "ann", "")
	if want := `(member:1.2.840.113556.1.4.1941:=CN=Smith\5c, Ann \28IT\29,DC=example)`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if _, err := ldap.CompileFilter(got); err != nil {
		t.Error(err)
	}
}

func TestConfigFaults(t *testing.T) {
	for want, cfg := range map[string]Config{
		"no server":                {},
		"not ldaps://HOST":         {Servers: []string{"dc1.example.com"}},
		"more than a host":         {Servers: []string{"ldaps://dc1.example.com/dc=example"}},
		"is no LDAP filter":        {Servers: []string{"ldaps://dc1.example.com"}, UserFilter: "objectClass=person"},
		"group-filter: the search": {Servers: []string{"ldaps://dc1.example.com"}, GroupFilter: "(member={dn}"},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	for text, want := range map[string]string{"ldap://a": "a:389", "ldaps://a/": "a:636", "ldaps://[::1]": "[::1]:636", "ldap://a:1389": "a:1389"} {
		if server, err := ParseServer(text); err != nil || server.Host != want {
			t.Errorf("%s: %v, %v", text, server, err)
		}
	}
}
