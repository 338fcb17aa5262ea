package settings

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/backup/place"
)

// File is a file or folder that a setting names.
type File struct {
	Key, Path string
	// Without says what a member lacks while it can't use the file. It is empty if the node needs the file, or reports its faults otherwise.
	Without string
	// check says why it can't be used.
	check func(path string) error
}

// Files returns all that the settings name.
func (c *Config) Files() []File {
	tls, ldap := c.Registry.TLS, c.Auth.LDAP
	files := []File{
		{"token-file", c.TokenFile, "", answers},
		{"seal-key-file", c.SealKeyFile, "", answers},
		{"cluster.ca", c.Cluster.CA, "", answers},
		{"cluster.cert", c.Cluster.Cert, "", answers},
		{"cluster.key", c.Cluster.Key, "", answers},
		{"registry.tls.cert", tls.Cert, "", answers},
		{"registry.tls.key", tls.Key, "", answers},
		{"registry.tls.client-ca", tls.ClientCA, "", answers},
		{"registry.tls.client-crl", tls.ClientCRL, "", answers},
		{"audit.syslog-ca", c.Audit.SyslogCA, "", answers},
		{"audit.syslog-cert", c.Audit.SyslogCert, "", answers},
		{"audit.syslog-key", c.Audit.SyslogKey, "", answers},
		{"auth.htpasswd", c.Auth.Htpasswd, "", answers},
		{"backup.key-file", c.Backup.KeyFile, "", answers},
		{"backup.s3.ca", c.Backup.S3.CA, "", answers},
		{"backup.s3.credentials-file", c.Backup.S3.CredentialsFile, "", answers},
		{"registry.tls.acme.ca", tls.ACME.CA, "the certificate may not be renewed", hasAuthorities},
		{"registry.tls.acme.eab-key-file", tls.ACME.EABKeyFile, "no new account can be registered at the CA", hasBindingKey},
		{"tracing.ca", c.Tracing.CA, "traces may be lost", hasAuthorities},
		{"auth.ldap.ca", ldap.CA, "users of the directory may not be able to log in", hasAuthorities},
		{"auth.ldap.bind-password-file", ldap.BindPasswordFile, "users of the directory can't log in", hasSecret},
		{"password-folder", c.PasswordFolder, "upstreams and mirrors can't log in with its passwords", isReadableFolder},
		{"log.file", c.Log.File, "lines of the log may be lost", isWritableFile},
	}
	if c.Audit.File != audit.Stdout {
		files = append(files, File{"audit.file", c.Audit.File, "", answers})
	}
	if !place.IsS3(c.Backup.To) {
		files = append(files, File{"backup.to", c.Backup.To, "", answers})
	}
	for _, issuer := range c.Auth.Issuers {
		without := "users of " + issuer.Issuer + " may not be able to log in"
		files = append(files, File{"auth.issuers", issuer.CA, without, hasAuthorities}, File{"auth.issuers", issuer.ClientSecretFile, without, hasSecret})
	}
	for _, folder := range c.Data {
		files = append(files, File{"data", folder, "", answers})
	}
	return slices.DeleteFunc(files, func(f File) bool { return f.Path == "" })
}

// Check says why the file can't be used now. If Without is empty, it only finds outside.ErrSilent.
func (f File) Check() error {
	if err := outside.Check(f.Path, f.check); err != nil {
		return fmt.Errorf("%s: %w", f.Key, err)
	}
	return nil
}

// SilentFiles tries all files at once, and returns an error for each that does not answer. Their next uses then fail without waiting.
func (c *Config) SilentFiles() error {
	faults := await.All(c.Files(), func(file File) error {
		file.check = answers
		return file.Check()
	})
	return errors.Join(faults...)
}

// answers does not open the file, which may be a pipe that can be read only once.
func answers(path string) error {
	_, _ = os.Stat(path) // Those who use the file explain its other faults.
	return nil
}

func hasAuthorities(path string) error {
	_, err := OpenAuthorities(path)
	return err
}

func hasSecret(path string) error {
	_, err := textfile.ReadSecret(path)
	return err
}

func hasBindingKey(path string) error {
	_, err := certificate.ReadBindingKey(path)
	return err
}

func isReadableFolder(path string) error {
	_, err := os.ReadDir(path)
	return err
}

func isWritableFile(path string) error { return checkWritable(path, false) }
