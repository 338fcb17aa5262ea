package slapdtest

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// SambaDomain is the root of Samba's entries.
const SambaDomain = "DC=example,DC=com"

// sambaTimeout bounds how long it may take until Samba answers.
const sambaTimeout = 2 * time.Minute

// Samba is a domain controller that runs, and serves only LDAP.
type Samba struct {
	// Host is its address. The ports are always 389 and 636, so it has a loopback address of its own.
	Host string
	// CA is a file with the authority of its certificate.
	CA string
}

// SambaUser returns the entry of an enabled user whose password is "Password of NAME!".
func SambaUser(dn, name string) string {
	var password []byte // in quotes and UTF-16, as Active Directory wants it
	for _, r := range `"Password of ` + name + `!"` {
		password = binary.LittleEndian.AppendUint16(password, uint16(r))
	}
	return fmt.Sprintf("dn: %s\nobjectClass: user\nsAMAccountName: %s\nuserAccountControl: 512\nunicodePwd:: %s\n\n",
		dn, name, base64.StdEncoding.EncodeToString(password))
}

// StartSamba makes a domain with these entries besides the usual ones, and starts its controller, which ends with the test. That
// requires root, and Debian's packages samba, samba-ad-provision, samba-dsdb-modules, samba-vfs-modules and ldb-tools.
func StartSamba(t *testing.T, entries string) *Samba {
	t.Helper()
	dir, err := os.MkdirTemp("", "samba") // The name of the test would make the paths of sockets too long.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	address := net.IPv4(127, 39, byte(rand.N(256)), byte(1+rand.N(254)))
	s := &Samba{Host: address.String(), CA: filepath.Join(dir, "cert")}
	cert, key := makeCertificate(address)
	for name, content := range map[string]string{"cert": cert, "key": key, "empty.conf": "", "entries": entries} {
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	options := strings.Split(strings.NewReplacer("DIR", dir, "HOST", s.Host).Replace(sambaOptions), "\n")
	for i := range options {
		options[i] = "--option=" + options[i]
	}
	settings := "--configfile=" + filepath.Join(dir, "etc", "smb.conf")
	for _, command := range [][]string{
		append([]string{
			"samba-tool", "domain", "provision", "--targetdir=" + dir, "--configfile=" + filepath.Join(dir, "empty.conf"), "--realm=EXAMPLE.COM",
			"--domain=EXAMPLE", "--host-name=dc1", "--host-ip=" + s.Host, "--server-role=dc", "--dns-backend=NONE",
		}, options...),
		{"ldbadd", settings, "--nosync", "-H", filepath.Join(dir, "private", "sam.ldb"), filepath.Join(dir, "entries")},
	} {
		if out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command[0], err, out)
		}
	}
	server := exec.Command("/usr/sbin/samba", append([]string{"--foreground", "--no-process-group", "--model=single", "--debug-stdout", settings}, options...)...)
	server.Stdout, server.Stderr = os.Stderr, os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill() // It has nothing to lose, and no children.
		_ = server.Wait()
	})
	gatewaytest.Eventually(t, sambaTimeout, func() bool { return answers(s.Host+":389") && answers(s.Host+":636") })
	return s
}

// sambaOptions keep Samba to its folder and its address.
const sambaOptions = `server services=ldap
interfaces=HOST/8
bind interfaces only=yes
tls certfile=DIR/cert
tls keyfile=DIR/key
tls cafile=DIR/cert
pid directory=DIR
ncalrpc dir=DIR/ncalrpc
winbindd socket directory=DIR/winbindd
log file=DIR/log
vfs objects=dfs_samba4 acl_xattr xattr_tdb`
