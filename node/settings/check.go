package settings

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// lookupTimeout bounds the lookup of one host name.
const lookupTimeout = 5 * time.Second

// Check returns all that would keep a node with this configuration, completed by Validate,
// from working on this machine, joined: in files, folders, ports and names. It changes
// nothing, and works while the node runs. A file that does not answer ends it with outside.ErrSilent.
func (c *Config) Check(ctx context.Context) error {
	if err := c.SilentFiles(); err != nil {
		return err // The other checks would hang.
	}
	return errors.Join(c.checkFiles(), c.Auth.checkIssuers(ctx), c.checkFolders(), c.checkIdentity(ctx), c.checkPorts(ctx),
		c.checkNames(ctx, net.DefaultResolver))
}

// checkFiles reads the files like the node would.
func (c *Config) checkFiles() error {
	var faults []error
	fault := func(key string, err error) {
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", key, err))
		}
	}
	if files := c.Registry.TLS; files.Cert != "" && files.Key != "" {
		certificate, err := certificate.OpenCertificate(files.Cert, files.Key, zerolog.Nop())
		fault("registry.tls", err)
		if err == nil && time.Now().After(certificate.NotAfter()) {
			fault("registry.tls.cert", fmt.Errorf("%s expired on %s", files.Cert, certificate.NotAfter().Format(time.DateTime)))
		}
		if err == nil && certificate.Fault() != "" {
			fault("registry.tls.cert", fmt.Errorf("clients reject %s: %s", files.Cert, certificate.Fault()))
		}
	}
	if files := c.Registry.TLS; files.ClientCA != "" {
		authority, err := certificate.OpenClientAuthority(files.ClientCA, zerolog.Nop())
		fault("registry.tls.client-ca", err)
		if files.ClientCRL != "" {
			lists, err := certificate.OpenRevocations(files.ClientCRL, zerolog.Nop())
			lists.Authority = authority
			if err == nil {
				err = lists.Misfit()
			}
			fault("registry.tls.client-crl", err)
		}
	}
	if file := c.Registry.TLS.ACME.EABKeyFile; file != "" {
		fault("registry.tls.acme.eab-key-file", hasBindingKey(file))
	}
	_, err := c.Audit.SyslogTLS()
	fault("audit.syslog", err)
	_, err = OpenAuthorities(c.Registry.TLS.ACME.CA)
	fault("registry.tls.acme.ca", err)
	_, err = OpenAuthorities(c.Tracing.CA)
	fault("tracing.ca", err)
	if err := c.Backup.CheckFolder(); err != nil {
		fault("backup.to", BackupFolderError{err})
	}
	fault("backup", c.Backup.checkFiles())
	if err := c.Auth.LDAP.check(); err != nil {
		faults = append(faults, err)
	}
	if c.Auth.Htpasswd != "" {
		_, err := login.OpenHtpasswd(c.Auth.Htpasswd, zerolog.Nop())
		fault("auth.htpasswd", err)
	}
	if c.PasswordFolder != "" {
		_, err := os.ReadDir(c.PasswordFolder)
		fault("password-folder", err)
	}
	if c.Log.File != "" {
		fault("log.file", checkWritable(c.Log.File, false))
	}
	if file := c.Audit.File; file != "" && file != audit.Stdout {
		fault("audit.file", checkWritable(file, false))
	}
	return errors.Join(faults...)
}

// checkFolders checks that the data folders can be written, or created.
func (c *Config) checkFolders() error {
	var faults []error
	for _, folder := range c.Data {
		if err := checkWritable(folder, true); err != nil {
			faults = append(faults, fmt.Errorf("data: %w", err))
		}
	}
	return errors.Join(faults...)
}

// checkWritable says why this user can't write, or create, a file or folder.
func checkWritable(path string, folder bool) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && folder && filepath.Dir(path) != path:
		return checkRoom(filepath.Dir(path)) // the node creates it, with its parents
	case errors.Is(err, fs.ErrNotExist) && !folder:
		if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
			return fmt.Errorf("folder %s does not exist: create it", filepath.Dir(path))
		}
		return checkWritable(filepath.Dir(path), true)
	case err != nil:
		return err
	case info.IsDir() && !folder:
		return fmt.Errorf("%s is a folder: name a file in it", path)
	case !info.IsDir() && folder:
		return fmt.Errorf("%s is a file: name a folder", path)
	}
	if err := linux.Writable(path); err != nil {
		return fmt.Errorf("%s can't be written by the user with the id %d: %w", path, os.Getuid(), err)
	}
	return nil
}

// checkRoom says why no folder can be created in parent, which may itself have to be created. It creates one for a
// moment, since some file systems, like /proc, refuse what the permissions allow.
func checkRoom(parent string) error {
	if err := checkWritable(parent, true); err != nil || !isFolder(parent) {
		return err
	}
	made, err := os.MkdirTemp(parent, ".atoll-check-")
	if err != nil {
		return fmt.Errorf("can't create a folder in %s: %w", parent, err)
	}
	return os.Remove(made)
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// checkIdentity checks that the data folder is this node's, and that the node has a
// certificate for the cluster port, or what it takes to get one.
func (c *Config) checkIdentity(ctx context.Context) error {
	if c.Home() == "" {
		return nil // Validate reports it
	}
	var needed []string
	ctx, cancel := context.WithTimeout(ctx, socket.AnswerTimeout)
	defer cancel()
	_ = socket.Ask(ctx, c.Home(), http.MethodGet, socket.SealKeysPath, nil, &needed) // Only a node that runs can tell.
	if certified, err := c.checkOwnKeys(needed); err != nil || certified {
		return err
	}
	token, err := c.JoinToken()
	if err == nil && token == nil && !c.Bootstrap {
		return identity.ErrNoCredentials
	}
	return err
}

// CheckKeyFiles opens the keys and certificates without which a member does not start, as its start does. neededSealKeys are those
// that its state names.
func (c *Config) CheckKeyFiles(neededSealKeys []string) error {
	if err := c.SilentFiles(); err != nil {
		return err
	}
	keys, err := c.SealKeys()
	if err == nil {
		err = keys.RequireAll(neededSealKeys)
	}
	if err != nil {
		return err
	}
	certified, err := c.checkOwnKeys(nil)
	if err == nil && !certified && c.Token == "" && c.TokenFile == "" {
		err = errors.New("its certificate for the cluster is missing from its data folder: put the file certificate.json back, or set a token from 'atoll node token create --member'")
	}
	if files := c.Registry.TLS; err == nil && files.Cert != "" && !c.Witness && !c.Registry.PlainHTTP {
		_, err = certificate.OpenCertificate(files.Cert, files.Key, zerolog.Nop())
	}
	return err
}

// checkOwnKeys opens the seal keys and the certificate for the cluster port, and reports whether the node has one.
func (c *Config) checkOwnKeys(neededSealKeys []string) (certified bool, _ error) {
	folder := &datafolder.Folder{Path: c.Home()}
	if err := folder.ReadIdentity(c.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("data: %w", err)
	}
	keys, err := c.SealKeys()
	if err == nil && keys != nil { // Without the setting, the key may be a credential that only the service gets.
		err = keys.RequireAll(neededSealKeys)
	}
	if err != nil {
		return false, err
	}
	if !c.Cluster.FromFiles() {
		if certified, err = identity.HasIssued(folder); !certified || keys == nil {
			return certified, err
		}
	}
	_, err = c.LoadIdentity(folder)
	if errors.Is(err, seal.ErrNoKey) && folder.Identity.ClusterID == "" {
		return false, nil // A first join has failed, and begins anew.
	}
	return true, err
}

// checkPorts opens the ports for a moment. If the node runs, it has them open itself.
func (c *Config) checkPorts(ctx context.Context) error {
	conn, err := socket.Dial(ctx, c.Home())
	runs := err == nil
	if runs {
		conn.Close()
	}
	var faults []error
	for _, port := range []struct{ key, address string }{
		{"registry.listen", c.Registry.Listen}, {"cluster.listen", c.Cluster.Listen}, {"operations.listen", c.Operations.Listen},
	} {
		if c.Witness && port.key == "registry.listen" {
			continue
		}
		listener, err := ListenTCP(port.address)
		if err == nil {
			defer listener.Close() // only now, to find two settings with the same port
		} else if !runs || !errors.Is(err, syscall.EADDRINUSE) {
			faults = append(faults, fmt.Errorf("%s: %w", port.key, err))
		}
	}
	return errors.Join(faults...)
}

// checkNames looks up the host names by which nodes find each other.
func (c *Config) checkNames(ctx context.Context, resolver *net.Resolver) error {
	var faults []error
	addresses := slices.Concat([]string{c.Cluster.Address}, c.Join)
	for i, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if _, notNumeric := netip.ParseAddr(host); err != nil || notNumeric == nil || slices.Index(addresses, address) < i {
			continue
		}
		key := "join"
		if i == 0 {
			key = "cluster.address"
		}
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		if _, err := resolver.LookupHost(ctx, host); err != nil {
			faults = append(faults, fmt.Errorf("%s: can't resolve %q from here: %w", key, address, err))
		}
		cancel()
	}
	return errors.Join(faults...)
}

// ListenTCP opens a port for plain TCP. Go's listeners use Multipath TCP by default, which lacks the socket filters that
// connection.Farewell needs to close a port while clients connect.
func ListenTCP(address string) (net.Listener, error) {
	var plain net.ListenConfig
	plain.SetMultipathTCP(false)
	return plain.Listen(context.Background(), "tcp", address)
}
