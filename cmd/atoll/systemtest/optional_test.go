package systemtest

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/needtest"
	"github.com/atollregistry/atoll/node"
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
		"--auth-ldap-bind-dn=cn=atoll", "--auth-ldap-bind-password-file=" + in("secret"),
	}
	return append(flags, map[string][]string{"n2": {"--data=" + n.data + "," + in("disk")}, "n3": {"--audit-file=" + in("audit.log")}}[n.name]...)
}

func fillShare(t *testing.T, share string) {
	t.Helper()
	made, err := node.MakeRegistryCertificate(t.TempDir(), []string{"localhost"})
	must(t, err)
	ca, err := os.ReadFile(made.CA)
	must(t, err)
	hash, err := bcrypt.GenerateFromPassword([]byte("old password"), bcrypt.MinCost)
	must(t, err)
	for name, content := range map[string]string{"ca.pem": string(ca), "secret": "secret", "htpasswd": "ann:" + string(hash)} {
		must(t, os.WriteFile(filepath.Join(share, name), []byte(content), 0o600))
	}
	must(t, errors.Join(os.Mkdir(filepath.Join(share, "passwords"), 0o700), os.Mkdir(filepath.Join(share, "backups"), 0o700)))
	command(t, program(t, "atoll"), "backup", "keygen", filepath.Join(share, "key"))
}

// Each fault meets a cluster that runs, one that stops, and one that starts.
func TestOptionalFilesKeepNoMemberDown(t *testing.T) {
	besideOthers(t)
	needtest.Root(t)
	unreadable := []string{"log.file", "audit.file", "auth.htpasswd", "password-folder", "backup", "tracing.ca", "auth.ldap.ca", "auth.ldap.bind-password-file"}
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
			flags := func(n *releasedNode) []string { return optionalFlags(share, server.Addr().String(), n) }
			c.add(atoll, append(flags(c.spare[0]), "--bootstrap")...)
			c.makeToken()
			c.add(atoll, flags(c.spare[0])...)
			n3 := c.add(atoll, flags(c.spare[0])...)
			c.waitWell()
			secret := c.operate("robot", "create", "ci", "--push=app")
			pushes := 0
			serves := func() {
				t.Helper()
				pushes++
				image, puller := imageOf("", stripedBytes), newRegistryClient(n3.registry, "ci", secret)
				defer puller.close()
				must(t, c.client("ci", secret).pushImage("app", fmt.Sprint("v", pushes), image))
				must(t, puller.pullImage("app", fmt.Sprint("v", pushes), image))
			}
			servesAndTells := func() {
				t.Helper()
				serves()
				c.settle("the status names all causes", func(all []*node.Status) error {
					must(t, newRegistryClient(n3.registry, "ci", secret).login("app")) // This fills the last block of the audit log.
					problems := fmt.Sprint(all[2].Problems)
					if at := slices.IndexFunc(fault.named, func(cause string) bool { return !strings.Contains(problems, cause) }); at >= 0 {
						return fmt.Errorf("it lacks %s: %s", fault.named[at], problems)
					}
					return nil
				})
				serves()
				if status := proctest.HTTPStatus(t, "http://"+n3.operations+"/readyz"); status == http.StatusOK {
					t.Error("the node without its audit log is ready")
				}
			}
			serves()

			end := sync.OnceFunc(fault.begin(t, share))
			defer end()
			servesAndTells()
			for _, n := range c.nodes {
				c.signal(n, syscall.SIGTERM)
			}
			for _, n := range c.nodes {
				select {
				case <-n.ended:
				case <-time.After(proctest.ReadyTimeout):
					t.Fatalf("node %s has not stopped", n.name)
				}
			}
			for _, n := range c.nodes {
				c.start(n, atoll, flags(n)...)
			}
			c.waitReady(c.nodes[:2]...)
			servesAndTells()

			end()
			c.waitReady(n3)
			proctest.Eventually(t, proctest.ReadyTimeout, "a user of the password file logs in", func() bool {
				return newRegistryClient(n3.registry, "ann", "old password").login("app") == nil
			})
		})
	}
}
