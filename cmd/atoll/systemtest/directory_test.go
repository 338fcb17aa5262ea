package systemtest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

// loginAtoll logs in with a password, and then, as somebody on a machine without a browser does, with a code from the pages.
func loginAtoll(t *testing.T, c *loginCluster) {
	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	registry := "https://" + c.host("")
	input := func(text, arguments string) string {
		return command(t, "sh", "-c", `printf '%s\n' "$1" | "$2" `+arguments, "sh", text, program(t, "atoll"))
	}
	if out := input(c.password, "login --username alice --password-stdin "+registry); !strings.Contains(out, "logged in to "+registry+" as alice until") {
		t.Errorf("atoll login says %s", out)
	}
	begin := func(authorize func(*http.Request)) string {
		t.Helper()
		r := requesttest.New(t, http.MethodPost, registry+"/api/v1/me/sessions",
			bytes.NewReader([]byte(`{"client": "a test"}`)))
		r.Header.Set("Content-Type", "application/json")
		authorize(r)
		response, err := c.transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		var begun struct{ Secret string }
		if err := json.NewDecoder(response.Body).Decode(&begun); err != nil || begun.Secret == "" {
			t.Fatalf("%s, %v", response.Status, err)
		}
		return begun.Secret
	}
	browser := begin(func(r *http.Request) { r.SetBasicAuth("alice", c.password) })
	code := begin(func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+browser) })
	out := input(code, "login --browser --password-stdin "+registry+" 2>&1")
	if !strings.Contains(out, registry+"/ui/code\n") || !strings.Contains(out, "as alice until") {
		t.Errorf("atoll login --browser says %s", out)
	}
	command(t, program(t, "atoll"), "logout")
	if out, err := tryCommand(t, "sh", "-c", `echo "$1" | "$2" login --browser --password-stdin `+registry, "sh", code, program(t, "atoll")); err == nil || !strings.Contains(out, "the session has ended") {
		t.Errorf("a code that was logged out works again: %s", out)
	}
}

// directoryPolicy gives rights to groups of the directory, too.
const directoryPolicy = loginPolicy + `
  - {repositories: ["team/**"], subjects: ["group:ldap:developers"], rights: [pull, push]}
  - {repositories: ["team/**"], subjects: ["group:ldap:unix"], rights: [pull]}
`

// TestDirectory has people of an LDAP directory push and pull, while it is there and while it is not.
func TestDirectory(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "skopeo")
	slapd := slapdtest.Start(t)
	audit := filepath.Join(t.TempDir(), "audit.log")
	c := startLogin(t, audit,
		"--set=auth.ldap.url=ldaps://"+slapd.TLS+",ldap://"+slapd.Plain, "--set=auth.ldap.ca="+slapd.CA, "--set=auth.ldap.prefix=ldap:",
		"--set=auth.ldap.bind-dn="+slapdtest.BindDN, "--set=auth.ldap.bind-password-file="+slapd.PasswordFile,
		"--set=auth.ldap.user-base="+slapdtest.UserBase, "--set=auth.ldap.group-base="+slapdtest.GroupBase)
	c.setPolicy(directoryPolicy)
	host, image, logins := c.host(""), "docker-archive:"+makeImage(t, 300<<10, 2<<20), filepath.Join(t.TempDir(), "auth.json")
	own := "docker://" + host + "/team/app:one"
	command(t, "skopeo", "login", "--authfile="+logins, "-u", "ann", "-p", "password of ann", host)
	command(t, "skopeo", "copy", "--authfile="+logins, image, own)
	command(t, "skopeo", "copy", "--authfile="+logins, own, "dir:"+t.TempDir())
	command(t, "skopeo", "copy", "--src-creds=bob:password of Bob", own, "dir:"+t.TempDir())
	refused(t, "skopeo", "copy", "--dest-creds=bob:password of Bob", image, own)
	refused(t, "skopeo", "copy", "--src-creds=ann:wrong", own, "dir:"+t.TempDir())
	refused(t, "skopeo", "copy", "--src-creds=ann:", own, "dir:"+t.TempDir())

	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	registry := "https://" + host
	command(t, "sh", "-c", `echo password of ann | "$1" login --username ann --password-stdin `+registry, "sh", program(t, "atoll"))
	if out := c.operate("user", "logout", "ldap:ann"); out != "ended all logins of ldap:ann, with 1 sessions" {
		t.Errorf("atoll user logout says %s", out)
	}
	if out, err := tryCommand(t, program(t, "atoll"), "status", "--server="+registry); err == nil || !strings.Contains(out, "the session has ended") {
		t.Errorf("the session goes on: %s", out)
	}

	// Without the directory, its people wait until it is back, and others go on.
	slapd.Stop()
	inspect := func(name, password string) (string, error) {
		return tryCommand(t, "skopeo", "inspect", "--retry-times=0", "--creds="+name+":"+password, own)
	}
	proctest.Eventually(t, proctest.ReadyTimeout, "a node misses the directory", func() bool {
		if _, err := inspect("jr", "password of jr"); err == nil {
			t.Error("somebody is let in without the directory")
		}
		return strings.Contains(c.operate("status"), "users of the directory can't log in at this node")
	})
	for name, password := range map[string]string{"alice": c.password, "ci": c.secret} {
		if _, err := inspect(name, password); err != nil {
			t.Errorf("%s has an account, and waits for the directory: %v", name, err)
		}
	}
	slapd.Resume()
	proctest.Eventually(t, proctest.ReadyTimeout, "the directory is asked again", func() bool { _, err := inspect("jr", "password of jr"); return err == nil })
	c.wantNoSecrets(audit)
}
