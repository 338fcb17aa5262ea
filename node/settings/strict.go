package settings

import (
	"crypto/fips140"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/backup/place"
)

// What docs/security.md asks for.
const (
	strictSessionIdle    = 30 * time.Minute
	strictPasswordLength = 15
)

// Shortfalls returns an error for each setting that falls short of docs/security.md.
func (c *Config) Shortfalls() (found []error) {
	require := func(met bool, shortfall string, args ...any) {
		if !met {
			found = append(found, fmt.Errorf(shortfall, args...))
		}
	}
	auth, ldap, port := &c.Auth, c.Auth.LDAP, c.Registry.TLS
	require(c.SealKeyFile != "", "seal-key-file: secrets are stored in the clear: make a key with 'atoll cluster seal keygen'")
	keyFile, err := os.Stat(c.SealKeyFile)
	require(err != nil || keyFile.Mode()&0o007 == 0, "seal-key-file: all users of this machine can read it: run 'chmod o= %s'", c.SealKeyFile)
	require(c.Token == "", "token: the join token stands in the settings: use token-file")
	require(c.Audit.File != "" && c.Audit.File != os.DevNull, "audit.file: this node keeps no audit records: name a file")
	require(c.Audit.Syslog != "" || c.Audit.Journal, "audit.syslog: audit records stay on this node: set it, or audit.journal")
	if c.Witness {
		return found
	}
	require(!c.Registry.PlainHTTP, "registry.plain-http: passwords and images reach this node in the clear: set registry.tls instead")
	require(port.OldestVersion() == tls.VersionTLS13, "registry.tls.min-version: clients may use TLS 1.2: set 1.3")
	require(port.ClientCA == "" || port.ClientCRL != "", "registry.tls.client-crl: revoked client certificates are accepted: name the CAs' lists")
	require(auth.Enabled, "auth.enabled: everybody may do everything: set it to true")
	require(!auth.OperatesByPassword(), "auth.refuse-passwords: operators need no second factor: set operators or everybody")
	require(auth.RefusePasswords != RefuseEverybody || len(BrowserIssuers(*auth)) > 0 || port.ClientCA != "",
		"auth.refuse-passwords: people have no way to log in: add auth.issuers with a client-id, or registry.tls.client-ca")
	require(auth.MinPasswordLength >= strictPasswordLength || auth.RefusePasswords == RefuseEverybody,
		"auth.min-password-length: passwords may be short: set %d or more", strictPasswordLength)
	require(auth.SessionLife <= DefaultSessionLife, "auth.session-life: sessions last long: set %s or less", policy.FormatAge(DefaultSessionLife))
	require(auth.TokenLife <= time.Hour, "auth.token-life: tokens outlast idle sessions for long: set 1h or less")
	require(auth.SessionIdle > 0 && auth.SessionIdle <= strictSessionIdle,
		"auth.session-idle: unused sessions stay open: set %s or less", policy.FormatAge(strictSessionIdle))
	require(auth.LogoutAtIssuer || len(BrowserIssuers(*auth)) == 0, "auth.logout-at-issuer: the issuer's session outlasts a logout: set it to true")
	require(auth.Banner != "", "auth.banner: no notice stands before the login: write one")
	require(!ldap.NoTLS, "auth.ldap.no-tls: passwords reach the directory in the clear: remove it")
	require(!ldap.OldTLS, "auth.ldap.old-tls: the directory may use TLS 1.0: remove it")
	require(c.Backup.To != "", "backup.to: no backups are scheduled: name a folder or a bucket")
	require(c.Backup.To == "" || !isWithin(c.Backup.To, c.SealKeyFile), "seal-key-file: it lies among the backups: move it to another disk")
	if fips140.Enabled() {
		return append(found, c.unapproved()...)
	}
	require(c.Backup.KeyFile != "", "backup.key-file: backups are not encrypted: make a key with 'atoll backup keygen'")
	return found
}

// unapproved returns an error for each setting that needs cryptography which FIPS 140-3 does not approve.
func (c *Config) unapproved() (found []error) {
	if c.Auth.Htpasswd != "" {
		found = append(found, errors.New("auth.htpasswd: FIPS 140-3 does not approve bcrypt: give its users accounts (docs/fips.md)"))
	}
	if c.Backup.KeyFile != "" {
		found = append(found, fmt.Errorf("backup.key-file: %w", place.ErrUnapproved))
	}
	return found
}

func (c *Config) validateFIPS() []error {
	if !fips140.Enforced() {
		return nil
	}
	return c.unapproved()
}
