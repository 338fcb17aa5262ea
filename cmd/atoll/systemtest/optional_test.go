package systemtest

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

func mountOver(t *testing.T, folder, kind string, flags uintptr, options string) (unmount func()) {
	t.Helper()
	if err := unix.Mount(kind, folder, kind, flags, options); err != nil {
		needtest.Missing(t, fmt.Sprintf("mount a %s: %v", kind, err))
	}
	return func() { _ = unix.Unmount(folder, unix.MNT_DETACH) }
}

// silence makes a folder behave like a hard mount whose server is gone.
func silence(t *testing.T, folder string) (end func()) {
	t.Helper()
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		needtest.Missing(t, err.Error())
	}
	unmount := mountOver(t, folder, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device.Fd()))
	return func() {
		device.Close()
		unmount()
	}
}

// optionalFlags puts a node's optional files on a share, and its optional servers at an address. Only n2 has a second disk there, and only
// n3 an audit log, without which it refuses pushes.
func optionalFlags(share, server string, n *releasedNode) []string {
	in := func(name string) string { return filepath.Join(share, name) }
	flags := []string{
		"--log-file=" + in(n.name+".log"), "--auth-htpasswd=" + in("htpasswd"), "--password-folder=" + in("passwords"),
		"--backup-to=" + in("backups"), "--backup-key-file=" + in("key"), "--backup-every=5s",
		"--tracing-endpoint=https://" + server, "--tracing-ca=" + in("ca.pem"),
		"--auth-ldap-url=ldaps://" + server, "--auth-ldap-ca=" + in("ca.pem"), "--auth-ldap-user-base=dc=example", "--auth-ldap-prefix=ldap:",
		"--auth-ldap-bind-dn=cn=atoll", "--auth-ldap-bind-password-file=" + in("secret"), "--registry-tls-client-ca=" + in("ca.pem"),
		"--registry-public-url=https://" + n.registry,
		fmt.Sprintf(`--auth-issuers=[{issuer: "https://%s", prefix: "sso:", client-id: atoll, ca: %q, client-secret-file: %q}]`, server, in("ca.pem"), in("secret")),
	}
	return append(flags, map[string][]string{"n2": {"--data=" + n.data + "," + in("disk")}, "n3": {"--audit-file=" + in("audit.log")}}[n.name]...)
}

// bucketFlags send backups to an S3 server instead.
func bucketFlags(share, server string) []string {
	return []string{
		"--backup-to=s3://backups/atoll", "--backup-s3-endpoint=https://" + server,
		"--backup-s3-ca=" + filepath.Join(share, "ca.pem"), "--backup-s3-credentials-file=" + filepath.Join(share, "credentials"),
	}
}

// certify returns the flags for a node with TLS, and the roots that its clients need.
func certify(t *testing.T) (flags func(*releasedNode) []string, roots *x509.CertPool) {
	t.Helper()
	made, err := identity.MakeRegistryCertificate(t.TempDir(), []string{"127.0.0.1"})
	must(t, err)
	ca := filetest.ReadBytes(t, made.CA)
	roots = x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return func(n *releasedNode) []string {
		return []string{"--registry-plain-http=false", "--registry-url=https://" + n.registry, "--registry-tls-cert=" + made.Cert, "--registry-tls-key=" + made.Key}
	}, roots
}

func fillShare(t *testing.T, share string) {
	t.Helper()
	made, err := identity.MakeRegistryCertificate(t.TempDir(), []string{"localhost"})
	must(t, err)
	ca := filetest.Read(t, made.CA)
	hash, err := bcrypt.GenerateFromPassword([]byte("old password"), bcrypt.MinCost)
	must(t, err)
	credentials := "[default]\naws_access_key_id=atoll\naws_secret_access_key=secret\n"
	files := map[string]string{"ca.pem": ca, "secret": "secret", "htpasswd": "ann:" + string(hash), "credentials": credentials}
	for name, content := range files {
		must(t, os.WriteFile(filepath.Join(share, name), []byte(content), 0o600))
	}
	must(t, errors.Join(os.Mkdir(filepath.Join(share, "passwords"), 0o700), os.Mkdir(filepath.Join(share, "backups"), 0o700)))
	command(t, program(t, "atoll"), "backup", "keygen", filepath.Join(share, "key"))
}

// Each fault meets a cluster that runs, one that stops, and one that starts.
func TestOptionalFilesKeepNoMemberDown(t *testing.T) {
	besideOthers(t)
	needtest.Root(t)
	unreadable := []string{
		"log.file", "audit.file", "auth.htpasswd", "password-folder", "backup", "tracing.ca", "auth.ldap.ca", "auth.ldap.bind-password-file",
		"auth.issuers:", "registry.tls.client-ca",
	}
	for name, fault := range map[string]struct {
		begin func(t *testing.T, share string) (end func())
		named []string
	}{
		"missing": {func(t *testing.T, share string) func() { return mountOver(t, share, "tmpfs", unix.MS_RDONLY, "") }, unreadable},
		"full":    {keepFull, []string{"log.file", "audit.file", "backup"}},
		"silent":  {silence, slices.Concat(unreadable, []string{"backup.to", "backup.key-file"})},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			atoll, share := program(t, "atoll"), t.TempDir()
			t.Cleanup(mountOver(t, share, "tmpfs", 0, "size=200m"))
			fillShare(t, share)
			server, err := net.Listen("tcp", "127.0.0.1:0") // It never answers.
			must(t, err)
			defer server.Close()
			c := planCluster(t, 3)
			tlsFlags, roots := certify(t)
			flags := func(n *releasedNode) []string {
				return append(tlsFlags(n), optionalFlags(share, server.Addr().String(), n)...)
			}
			client := func(n *releasedNode, name, secret string) *registryClient {
				made := newRegistryClient(n.registry, name, secret).trusting(roots)
				t.Cleanup(made.close)
				return made
			}
			c.add(atoll, append(flags(c.spare[0]), "--bootstrap")...)
			c.makeToken()
			c.add(atoll, flags(c.spare[0])...)
			n3 := c.add(atoll, flags(c.spare[0])...)
			c.settle("all nodes vote, and the status names the silent issuer", func(all []*cluster.Status) error {
				if slices.ContainsFunc(all[2].Nodes, func(n cluster.NodeStatus) bool { return !n.Voter }) ||
					!strings.Contains(fmt.Sprint(all[2].Problems), "can't log in") {
					return fmt.Errorf("it has %+v", all[2])
				}
				return nil
			})
			secret := c.operate("robot", "create", "ci", "--push=app")
			pushes := 0
			serves := func() {
				t.Helper()
				pushes++
				image := imageOf("", stripedBytes)
				must(t, client(c.nodes[0], "ci", secret).pushImage("app", fmt.Sprint("v", pushes), image))
				must(t, client(n3, "ci", secret).pullImage("app", fmt.Sprint("v", pushes), image))
			}
			servesAndTells := func() {
				t.Helper()
				serves()
				c.settle("the status names all causes", func(all []*cluster.Status) error {
					must(t, client(n3, "ci", secret).login("app")) // This fills the last block of the audit log.
					problems := fmt.Sprint(all[2].Problems)
					if at := slices.IndexFunc(fault.named, func(cause string) bool { return !strings.Contains(problems, cause) }); at >= 0 {
						return fmt.Errorf("it lacks %s: %s", fault.named[at], problems)
					}
					if all[2].Works.Pushes || !all[0].Works.Pushes {
						return fmt.Errorf("n1 says %+v, and n3, without its audit log, %+v", all[0].Works, all[2].Works)
					}
					return nil
				})
				serves()
				proctest.Eventually(t, proctest.ReadyTimeout, "the node without its audit log has heard that others are ready, and is not", func() bool {
					return proctest.HTTPStatus(t, "http://"+n3.operations+"/readyz") != http.StatusOK
				})
			}
			serves()

			end := sync.OnceFunc(fault.begin(t, share))
			defer end()
			servesAndTells()
			c.stop(c.nodes...)
			c.start(c.nodes[0], atoll, append(flags(c.nodes[0]), bucketFlags(share, server.Addr().String())...)...)
			for _, n := range c.nodes[1:] {
				c.start(n, atoll, flags(n)...)
			}
			c.waitReady(c.nodes[:2]...)
			servesAndTells()

			end()
			c.waitReady(n3)
			proctest.Eventually(t, proctest.ReadyTimeout, "a user of the password file logs in", func() bool {
				return client(n3, "ann", "old password").login("app") == nil
			})
		})
	}
}
