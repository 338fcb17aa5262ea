// Package slapdtest runs LDAP directories for tests, on loopback: OpenLDAP's slapd, or Samba as a controller of Active Directory.
package slapdtest

import (
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// Who may look for people and groups, and where they are.
const (
	BindDN       = "cn=registry,ou=example"
	BindPassword = "password of the registry"
	UserBase     = "ou=people,ou=example"
	GroupBase    = "ou=groups,ou=example"
)

// entries are the directory's content. Everybody's password is "password of NAME".
const entries = `dn: ou=example
objectClass: organizationalUnit

dn: cn=registry,ou=example
objectClass: person
userPassword: password of the registry

dn: ou=people,ou=example
objectClass: organizationalUnit

dn: uid=ann,ou=people,ou=example
objectClass: person
userPassword: password of ann

dn: uid=Bob,ou=people,ou=example
objectClass: person
userPassword: password of Bob

dn: uid=guest,ou=people,ou=example
objectClass: person
description: guest
userPassword: password of guest

dn: cn=robert (bob\2c jr.),ou=people,ou=example
objectClass: person
uid: jr
userPassword: password of jr

dn: cn=one,ou=people,ou=example
objectClass: person
uid: twin
userPassword: password of twin

dn: cn=two,ou=people,ou=example
objectClass: person
uid: twin
userPassword: password of another twin

dn: cn=no password,ou=people,ou=example
objectClass: person
uid: nopass

dn: ou=groups,ou=example
objectClass: organizationalUnit

dn: cn=developers,ou=groups,ou=example
objectClass: groupOfNames
member: uid=ann,ou=people,ou=example
member: cn=robert (bob\2c jr.),ou=people,ou=example

dn: cn=Staff,ou=groups,ou=example
objectClass: groupOfUniqueNames
uniqueMember: uid=ann,ou=people,ou=example

dn: cn=unix,ou=groups,ou=example
objectClass: posixGroup
memberUid: ann
memberUid: Bob
`

// configuration is that of slapd. It has as much of the standard schemas as the entries need.
const configuration = `attributetype ( 2.5.4.11 NAME 'ou' SUP name )
attributetype ( 2.5.4.31 NAME 'member' SUP distinguishedName )
attributetype ( 2.5.4.50 NAME 'uniqueMember' EQUALITY uniqueMemberMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.34 )
attributetype ( 1.3.6.1.1.1.1.12 NAME 'memberUid' EQUALITY caseExactIA5Match SYNTAX 1.3.6.1.4.1.1466.115.121.1.26 )
objectclass ( 2.5.6.5 NAME 'organizationalUnit' SUP top STRUCTURAL MUST ou )
objectclass ( 2.5.6.6 NAME 'person' SUP top STRUCTURAL MAY ( cn $ uid $ userPassword $ description ) )
objectclass ( 2.5.6.9 NAME 'groupOfNames' SUP top STRUCTURAL MUST ( member $ cn ) )
objectclass ( 2.5.6.17 NAME 'groupOfUniqueNames' SUP top STRUCTURAL MUST ( uniqueMember $ cn ) )
objectclass ( 1.3.6.1.1.1.2.2 NAME 'posixGroup' SUP top STRUCTURAL MUST cn MAY memberUid )
TLSCertificateFile %[1]s/cert
TLSCertificateKeyFile %[1]s/key
database ldif
suffix "ou=example"
directory %[1]s/data
%[2]s
access to attrs=userPassword by anonymous auth
access to * by dn.exact="cn=registry,ou=example" read by anonymous auth
`

// Directory is a directory that runs.
type Directory struct {
	// Plain and TLS are its addresses, HOST:PORT.
	Plain, TLS string
	// CA is a file with the authority of its certificate, PasswordFile one with BindPassword.
	CA, PasswordFile string

	t       *testing.T
	command []string
	process *exec.Cmd
}

// startTimeout bounds how long it may take until slapd answers.
const startTimeout = 20 * time.Second

// Start starts a directory, which ends with the test. Without slapd the test is skipped, except in CI.
func Start(t *testing.T) *Directory {
	t.Helper()
	return StartWith(t, "", "")
}

// GroupsOfAnn returns so many entries of groups that have ann as a member. Their names are those of GroupName, from 0 on.
func GroupsOfAnn(count int) string {
	var entries strings.Builder
	for i := range count {
		fmt.Fprintf(&entries, "\ndn: cn=%s,%s\nobjectClass: groupOfNames\nmember: uid=ann,%s\n", GroupName(i), GroupBase, UserBase)
	}
	return entries.String()
}

// GroupName returns a name as long as those of large directories.
func GroupName(number int) string {
	return fmt.Sprintf("SEC-Europe-Finance-Controlling-Project-%04d-ReadWrite", number)
}

// StartWith is Start with more entries, and with lines of slapd.conf that come before the default rules of access.
func StartWith(t *testing.T, moreEntries, settings string) *Directory {
	t.Helper()
	needtest.Slow(t, "runs slapd")
	program := ""
	for _, name := range []string{"slapd", "/usr/sbin/slapd"} {
		if found, err := exec.LookPath(name); err == nil {
			program = cmp.Or(program, found)
		}
	}
	if program == "" {
		needtest.Missing(t, "slapd is not installed")
	}
	dir := t.TempDir()
	d := &Directory{t: t, Plain: nettest.FreeAddress(t), TLS: nettest.FreeAddress(t), CA: filepath.Join(dir, "cert"),
		PasswordFile: filepath.Join(dir, "password")}
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	cert, key := makeCertificate(net.IPv4(127, 0, 0, 1))
	for name, content := range map[string]string{
		"cert": cert, "key": key, "password": BindPassword + "\n", "entries": entries + moreEntries,
		"slapd.conf": fmt.Sprintf(configuration, dir, settings),
	} {
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	add := exec.CommandContext(t.Context(), program, "-Tadd", "-q", "-f", filepath.Join(dir, "slapd.conf"), "-l", filepath.Join(dir, "entries"))
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("fill the directory: %v\n%s", err, out)
	}
	// With -d it stays in the foreground.
	d.command = []string{program, "-d", "0", "-f", filepath.Join(dir, "slapd.conf"), "-h", "ldap://" + d.Plain + " ldaps://" + d.TLS}
	d.Resume()
	t.Cleanup(d.Stop)
	return d
}

// Resume starts the directory again after Stop.
func (d *Directory) Resume() {
	d.t.Helper()
	d.process = exec.Command(d.command[0], d.command[1:]...)
	d.process.Stdout, d.process.Stderr = os.Stderr, os.Stderr
	if err := d.process.Start(); err != nil {
		d.t.Fatal(err)
	}
	gatewaytest.Eventually(d.t, startTimeout, func() bool { return answers(d.Plain) && answers(d.TLS) })
}

func answers(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// Stop ends the directory.
func (d *Directory) Stop() {
	if d.process == nil {
		return
	}
	_ = d.process.Process.Kill() // it has nothing to lose
	_ = d.process.Wait()
	d.process = nil
}

// makeCertificate returns a certificate for an address that verifies itself, and its key, as PEM.
func makeCertificate(address net.IP) (cert, key string) {
	certificate := certtest.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "directory"}, IPAddresses: []net.IP{address},
		NotBefore: time.Now().Add(-time.Hour),
		IsCA:      true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}, nil)
	return certtest.PEM(certificate), certtest.KeyPEM(certificate)
}
