package systemtest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

var fipsProgram = flag.String("fips-program", "", "the FIPS build for TestSecurityReview (default: the ordinary one, in FIPS mode)")

// reviewSite is a folder in which an operator types commands.
type reviewSite struct {
	t      *testing.T
	dir    string
	issuer *issuertest.Issuer
	ports  map[string]int
	nodes  map[string]*exec.Cmd
}

func (s *reviewSite) try(script string) (string, error) {
	return tryCommand(s.t, "bash", "-c", "set -eo pipefail; exec 2>&1; cd "+s.dir+"; "+script)
}

func (s *reviewSite) sh(script string, want ...string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil || slices.ContainsFunc(want, func(words string) bool { return !strings.Contains(out, words) }) {
		s.t.Fatalf("%s: %v\n%s\nwant %q", script, err, out, want)
	}
	return out
}

func (s *reviewSite) await(script string) {
	s.t.Helper()
	waittest.ForNil(s.t, proctest.ReadyTimeout, script, func() error {
		_, err := s.try(script)
		return err
	})
}

// start runs a server until kill, or until the test ends.
func (s *reviewSite) start(name, line string) {
	cmd := exec.Command("sh", "-c", "exec "+line+" >>"+name+".log 2>&1")
	cmd.Dir, cmd.Env = s.dir, environ(s.t)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.nodes[name] = cmd
	s.t.Cleanup(func() { s.kill(name) })
}

func (s *reviewSite) kill(names ...string) {
	for _, name := range names {
		if s.nodes[name].Process.Kill() == nil && s.t.Failed() {
			log, _ := os.ReadFile(filepath.Join(s.dir, name+".log"))
			s.t.Logf("%s: %s", name, log[max(0, len(log)-4000):])
		}
		_ = s.nodes[name].Wait() // It was killed.
	}
}

func (s *reviewSite) address(name string) string {
	if s.ports[name] == 0 {
		s.ports[name] = proctest.FreePort(s.t)
	}
	return fmt.Sprint("127.0.0.1:", s.ports[name])
}

// flags returns the settings of a node.
func (s *reviewSite) flags(name string) string {
	return fmt.Sprintf(" --config atoll.yaml --name %[1]s --data %[1]s --audit-file %[1]s.audit --registry-listen %[2]s "+
		"--cluster-listen %[3]s --cluster-address %[3]s --operations-listen %[4]s ", name, s.address(name), s.address(name+"c"), s.address(name+"o"))
}

func (s *reviewSite) serve(more string, names ...string) {
	for _, name := range names {
		s.start(name, "atoll serve"+s.flags(name)+more)
	}
}

func (s *reviewSite) awaitReady(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.await("curl -fsS http://" + s.address(name+"o") + "/readyz")
	}
}

const reviewSettings = `seal-key-file: seal.key
registry.tls: {cert: tls.crt, key: tls.key, min-version: 1.3}
auth: {refuse-passwords: operators, min-password-length: 15, session-idle: 15m, banner: Staff only.}
audit: {syslog: "%s", syslog-ca: ca.crt, syslog-cert: tls.crt, syslog-key: tls.key}
auth.issuers: [{issuer: "%s", audience: atoll, prefix: "sso:"}]
log.level: debug
`

// rsyslogSettings require a client certificate.
const rsyslogSettings = `global(DefaultNetstreamDriverCAFile="%[1]s/ca.crt" DefaultNetstreamDriverCertFile="%[1]s/tls.crt" DefaultNetstreamDriverKeyFile="%[1]s/tls.key")
module(load="imtcp" StreamDriver.Name="gtls" StreamDriver.Mode="1" StreamDriver.AuthMode="x509/certvalid")
input(type="imtcp" address="127.0.0.1" port="%[2]d")
template(name="line" type="string" string="%%hostname%% %%app-name%% %%msg%%\n")
action(type="omfile" file="%[1]s/syslog" template="line")
`

func newReviewSite(t *testing.T) *reviewSite {
	s := &reviewSite{t: t, dir: t.TempDir(), issuer: issuertest.Start(t), ports: map[string]int{}, nodes: map[string]*exec.Cmd{}}
	bin := t.TempDir()
	script := "#!/bin/sh\nGODEBUG=fips140=only exec " + cmp.Or(*fipsProgram, program(t, "atoll")) + ` "$@"`
	err := errors.Join(
		os.WriteFile(filepath.Join(bin, "atoll"), []byte(script), 0o700),
		os.WriteFile(filepath.Join(s.dir, "atoll.yaml"), fmt.Appendf(nil, reviewSettings, s.address("syslog"), s.issuer.URL), 0o600),
		os.WriteFile(filepath.Join(s.dir, "rsyslog.conf"), fmt.Appendf(nil, rsyslogSettings, s.dir, s.ports["syslog"]), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	setenv(t, "PATH", bin+":"+filepath.Dir(program(t, "crane"))+":"+os.Getenv("PATH"))
	setenv(t, "SSL_CERT_FILE", filepath.Join(s.dir, "ca.crt"))
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	setenv(t, "ATOLL_DATA", "n1")
	s.sh(`certify() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=$1 -keyout $1.key -out $1.crt "${@:2}"; }
		certify ca
		certify tls -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false`)
	return s
}

// A cluster with the settings of docs/security.md runs under GODEBUG=fips140=only, leaks no secret, and outlives its seal key.
func TestSecurityReview(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "rsyslogd", "openssl", "curl")
	s, all := newReviewSite(t), []string{"n1", "n2", "n3"}
	s.sh("atoll version", "fips140=only")
	s.sh("atoll cluster seal keygen seal.key; ! atoll cluster seal keygen seal.key", "may have the only copy")
	s.sh("! atoll config check --strict --bootstrap"+s.flags("n1"), "backup.to: no backups", "falls short")
	s.sh("mkdir backups; atoll config check --strict --bootstrap --backup-to $PWD/backups" + s.flags("n1"))
	s.sh("! atoll backup keygen backup.key", "does not approve")
	s.serve("--bootstrap", "n1")
	s.awaitReady("n1")
	s.sh("atoll node token create --uses 2 >token 2>/dev/null")
	s.serve("--token-file token --join "+s.address("n1c"), "n2", "n3")
	s.awaitReady(all...)

	s.sh(`echo planted-secret-of-ann >secret; echo short >short
		atoll user add ann --group admins --password-stdin <secret
		atoll upstream add hub.example https://127.0.0.1:1 --user ann --password-file secret
		atoll webhook add deploy https://127.0.0.1:1/planted-secret --secret-file secret --header Key=planted-secret
		atoll cluster settings set advisories.source https://127.0.0.1:1/planted-secret/osv
		! atoll webhook change deploy --secret-file short`, "too short")
	if out := s.sh("atoll user list --unused 1ms; atoll user list --unused 90d"); strings.Count(out, "ann") != 1 {
		t.Errorf("the unused users are %s", out)
	}
	for _, name := range all {
		s.sh("crane auth login " + s.address(name) + " --username ann --password-stdin <secret")
		cranePush(t, s.address(name), "team/app:"+name, makeImage(t, 1<<20))
	}
	token := s.issuer.Sign(map[string]any{"iss": s.issuer.URL, "aud": "atoll", "sub": "bob", "exp": time.Now().Add(time.Hour).Unix()})
	s.sh("curl -sS --cacert ca.crt -u _oidc:"+token+" https://"+s.address("n2")+"/api/v1/me", "sso:bob")
	s.await("atoll webhook show deploy | grep refused") // An event was signed and sent.
	s.await("atoll status | grep 'of the advisories ha.* failed'")
	s.await("atoll status | grep \"can't send audit records\"")
	s.start("rsyslog", "rsyslogd -n -i NONE -M /usr/local/lib/rsyslog:$(echo /usr/lib/*/rsyslog) -f rsyslog.conf")
	for _, name := range all {
		s.await(`grep '^` + name + ` atoll {.*"event":"push".*"user_agent":"crane.*}$' syslog`)
	}

	s3 := s3test.Start(t)
	bucket := " s3://" + s3test.Bucket + "/review --s3-endpoint " + s3.Endpoint + " --s3-ca " + s3.CA + " --s3-credentials-file " + s3.CredentialsFile
	s.sh("atoll backup --blobs --to" + bucket + "; atoll cluster debug --config atoll.yaml --log n1.log --to debug.tar.gz; gunzip debug.tar.gz")
	s.sh("atoll cluster dump >n1.dump; atoll cluster apply n1.dump >n1.applied 2>&1; atoll log >n1.changes")
	s.sh(`found() { LC_ALL=C grep -rlaP -D skip 'planted-secret|PRIVATE KEY|\x30\x81\x87\x02\x01\x00\x30\x13|atoll-seal-key' "$@"; }
		found secret; found tls.key; found n? n?.* syslog debug.tar ` + s3.Folder + ` && exit 1; [ $? = 1 ]`)
	s.serve("--bootstrap", "restored")
	s.awaitReady("restored")
	s.sh("atoll cluster restore --data restored --from" + bucket)
	s.sh("crane auth login " + s.address("restored") + " --username ann --password-stdin <secret")
	s.sh("crane validate --remote " + s.address("restored") + "/team/app:n2")
	s.kill("restored")

	s.sh("atoll cluster seal keygen --add seal.key; atoll cluster seal rotate --wait 1m; sed -i 2d seal.key", "no node needs another one")
	s.kill(all...)
	s.serve("", all...)
	s.awaitReady(all...)
	s.loseTheKey(all)
}

// loseTheKey runs the commands of the manual.
func (s *reviewSite) loseTheKey(all []string) {
	const configured = "atoll cluster dump | sed '/^webhooks:/,/^$/d; /password/d'"
	before := s.sh(configured)
	page := filetest.Read(s.t, "../../../docs/seal.md")
	_, section, _ := strings.Cut(page, "## If the key is lost")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, 3)

	s.kill("n3")
	s.sh("rm seal.key; ! atoll upgrade check", "would not start again")
	s.sh(blocks[0][1], "has the cluster's key")
	s.serve("", "n3")
	s.awaitReady(all...)

	s.kill(all...)
	refusal := s.sh("rm seal.key; sed -i.kept /seal-key/d atoll.yaml; ! atoll serve"+s.flags("n1")+"; mv atoll.yaml.kept atoll.yaml", "lacks the seal key")
	id := regexp.MustCompile(`seal key (\w+)`).FindStringSubmatch(refusal)[1]
	s.sh(regexp.MustCompile(`[0-9a-f]{12}`).ReplaceAllString(blocks[1][1], id))
	s.serve("", all...)
	s.await("atoll status | grep 'is lost'")
	s.awaitReady(all...)
	s.sh(blocks[2][1], "atoll upstream change hub.example --password-file", "atoll webhook change deploy --url")
	s.sh("atoll upstream change hub.example --password-file secret; atoll webhook change deploy --url https://127.0.0.1:1/new")
	s.sh("atoll cluster settings set advisories.source https://127.0.0.1:1/new")
	if after := s.sh(configured); after != before || strings.Contains(s.sh("atoll cluster seal status"), "can't be opened") {
		s.t.Errorf("the configuration was\n%s\nand is\n%s", before, after)
	}
	for _, name := range all {
		s.sh("crane validate --remote " + s.address(name) + "/team/app:" + name)
	}
	cranePush(s.t, s.address("n2"), "team/app:after", makeImage(s.t, 1<<20))
}

// journalScript runs in namespaces of its own, so that the machine's journal sees nothing. Its servers end with it.
const journalScript = `set -e
await() { timeout 60 bash -c "until $1; do sleep 0.1; done"; }
ip link set lo up
mount -t tmpfs none /run
printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\n' | install -D /dev/stdin /run/systemd/journald.conf.d/test.conf
atoll serve --bootstrap --name localhost --registry-plain-http --audit-journal >log 2>&1 &
await "atoll status 2>&1 | grep 'no journald runs'"
atoll robot add ci >secret
mkdir -p /run/systemd/journal
/lib/systemd/systemd-journald &
await "journalctl --directory /run/log/journal --identifier atoll-audit --output cat 2>&1 | grep 'robot add'"`

func TestAuditRecordsWaitForTheJournal(t *testing.T) {
	besideOthers(t)
	needtest.Root(t)
	needtest.Programs(t, "journalctl", "unshare", "ip", "openssl")
	s := newReviewSite(t)
	setenv(t, "SCRIPT", journalScript)
	s.sh(`unshare --mount --net --pid --kill-child --mount-proc bash -c "$SCRIPT"`, `"result":"ok"`)
}
