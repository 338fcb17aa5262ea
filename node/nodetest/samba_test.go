package nodetest

import (
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
	"github.com/atollregistry/atoll/node/settings"
)

var withSamba = flag.Bool("samba", false, "run TestSamba, which requires root and Debian's packages of Samba")

// sambaGroups is how many groups Ann is a member of.
const sambaGroups = 2000

// sambaEntries has Ann in many groups below OU=Projects, and Bob in one that is in another. Both have Domain Users as their primary
// group, which is in Everybody by way of a group elsewhere.
func sambaEntries() string {
	const staff, groups = ",OU=Staff," + slapdtest.SambaDomain, ",OU=Groups," + slapdtest.SambaDomain
	var entries strings.Builder
	for _, unit := range []string{"Staff", "Groups", "Projects", "Services"} {
		fmt.Fprintf(&entries, "dn: OU=%s,%s\nobjectClass: organizationalUnit\n\n", unit, slapdtest.SambaDomain)
	}
	entries.WriteString(slapdtest.SambaUser("CN=atoll,OU=Services,"+slapdtest.SambaDomain, "atoll"))
	entries.WriteString(slapdtest.SambaUser("CN=Ann"+staff, "Ann") + slapdtest.SambaUser(`CN=Smith\, Bob (IT)`+staff, "Bob"))
	group := func(name, unit, member string) {
		fmt.Fprintf(&entries, "dn: CN=%s%s\nobjectClass: group\nsAMAccountName: %[1]s\nmember: %[3]s\n\n", name, unit, member)
	}
	group("Kernel Team", groups, `CN=Smith\, Bob (IT)`+staff)
	group("Developers", groups, "CN=Kernel Team"+groups)
	group("Employees", staff, "CN=Domain Users,CN=Users,"+slapdtest.SambaDomain)
	group("Everybody", groups, "CN=Employees"+staff)
	for i := range sambaGroups {
		group(slapdtest.GroupName(i), ",OU=Projects,"+slapdtest.SambaDomain, "CN=Ann"+staff)
	}
	return entries.String()
}

// activeDirectoryOfTheManual returns the settings that docs/login.md gives for Active Directory, with Samba as the server.
func activeDirectoryOfTheManual(t *testing.T, samba *slapdtest.Samba) settings.LDAPConfig {
	t.Helper()
	page := filetest.ReadBytes(t, "../../docs/login.md")
	block := regexp.MustCompile("(?s)\nActive Directory[^\n]*\n\n```yaml\n(.*?)```").FindSubmatch(page)
	var manual struct{ Auth struct{ LDAP map[string]any } }
	if block == nil || yaml.Unmarshal(block[1], &manual) != nil {
		t.Fatal("the manual has no settings for Active Directory")
	}
	setting := func(name string) string { return fmt.Sprint(manual.Auth.LDAP[name]) }
	password := filepath.Join(t.TempDir(), "password")
	filetest.Write(t, password, "Password of atoll!\n")
	return settings.LDAPConfig{
		URL: []string{"ldaps://" + samba.Host}, CA: samba.CA, BindDN: setting("bind-dn"), BindPasswordFile: password, Prefix: setting("prefix"),
		UserBase: setting("user-base"), UserAttribute: setting("user-attribute"), UserFilter: setting("user-filter"),
		GroupBase: setting("group-base"), GroupAttribute: setting("group-attribute"), GroupFilter: setting("group-filter"),
	}
}

// TestSamba logs in at a real controller of Active Directory.
func TestSamba(t *testing.T) {
	if !*withSamba {
		t.Skip("runs with -samba")
	}
	samba := slapdtest.StartSamba(t, sambaEntries())
	manual := activeDirectoryOfTheManual(t, samba)
	start := func(t *testing.T, change func(*settings.LDAPConfig)) *Cluster {
		return loggedIn(t, 1, func(cfg *settings.Config) { cfg.Auth.LDAP = manual; change(&cfg.Auth.LDAP) })
	}
	ann, bob := basicAuth("ann", "Password of Ann!"), basicAuth("BOB", "Password of Bob!")

	t.Run("the manual", func(t *testing.T) {
		c := start(t, func(*settings.LDAPConfig) {})
		m := c.Members[0]
		c.letPush("group:ad:everybody")
		m.wantPush(http.StatusAccepted, "", map[string]string{"Ann": ann, "Bob": bob})
		c.letPush("group:ad:developers")
		m.wantPush(http.StatusAccepted, "", map[string]string{"Bob": bob})
		m.wantPush(http.StatusForbidden, "user:ad:Ann lacks the permission", map[string]string{"Ann": ann})
		m.wantPush(http.StatusUnauthorized, "wrong name or password", map[string]string{"Ann": basicAuth("ann", "wrong"), "nobody": basicAuth("carol", "x")})
		check := m.checkUser("bob")
		if !slices.Equal(check.Groups, []string{"ad:Developers", "ad:Everybody", "ad:Kernel Team"}) || !strings.Contains(fmt.Sprint(check.Warnings), "CN=Domain Users") {
			t.Errorf("%+v", check)
		}
	})
	t.Run("many groups", func(t *testing.T) {
		c := start(t, func(cfg *settings.LDAPConfig) { cfg.GroupBase = "OU=Projects," + slapdtest.SambaDomain })
		c.letPush("group:ad:" + slapdtest.GroupName(1)) // A token has only the scopes that are allowed when it is issued.
		m, begun := c.Members[0], time.Now()
		logins := map[string]string{"token": m.pushToken(ann)}
		t.Logf("a login with %d groups took %s", sambaGroups, time.Since(begun))
		logins["session"] = m.session(ann)
		for _, group := range []int{0, sambaGroups - 1} {
			c.letPush("group:ad:" + slapdtest.GroupName(group))
			m.wantPush(http.StatusAccepted, "", logins)
		}
		if check := m.checkUser("ann"); len(check.Groups) != sambaGroups {
			t.Errorf("Ann is in %d groups", len(check.Groups))
		}
	})
	t.Run("the primary group, by StartTLS", func(t *testing.T) {
		c := start(t, func(cfg *settings.LDAPConfig) {
			cfg.URL, cfg.GroupBase, cfg.GroupFilter = []string{"ldap://" + samba.Host}, slapdtest.SambaDomain, ""
		})
		c.letPush("group:ad:domain users")
		c.Members[0].wantPush(http.StatusAccepted, "", map[string]string{"Ann": ann, "Bob": bob})
		if check := c.Members[0].checkUser("bob"); !slices.Equal(check.Groups, []string{"ad:Domain Users", "ad:Kernel Team"}) {
			t.Errorf("%+v", check)
		}
	})
	t.Run("checks", func(t *testing.T) {
		for want, change := range map[string]func(*settings.LDAPConfig){
			"<nil>":                        func(*settings.LDAPConfig) {},
			"auth.ldap.user-attribute":     func(cfg *settings.LDAPConfig) { cfg.UserAttribute = "" },
			"correct auth.ldap.bind-dn":    func(cfg *settings.LDAPConfig) { cfg.BindDN = "CN=Ann,OU=Staff," + slapdtest.SambaDomain },
			"set auth.ldap.bind-dn":        func(cfg *settings.LDAPConfig) { cfg.BindDN, cfg.BindPasswordFile = "", "" },
			"correct auth.ldap.group-base": func(cfg *settings.LDAPConfig) { cfg.GroupBase = "OU=Nowhere," + slapdtest.SambaDomain },
			"remove auth.ldap.no-tls":      func(cfg *settings.LDAPConfig) { cfg.URL, cfg.NoTLS = []string{"ldap://" + samba.Host}, true },
			"auth.ldap.ca":                 func(cfg *settings.LDAPConfig) { cfg.CA = "" },
		} {
			cfg := manual
			change(&cfg)
			directory, err := cfg.Open(zerolog.Nop())
			if err != nil {
				t.Fatal(err)
			}
			if said := fmt.Sprint(directory.Check()); !strings.Contains(said, want) {
				t.Errorf("%s, want %s", said, want)
			}
		}
	})
}
