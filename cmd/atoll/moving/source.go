package moving

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/internal/backupflags"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/distribution"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// sourceRetries is how often a request to another registry is repeated at once, or as its Retry-After says.
const sourceRetries = 2

// loginFlags say how to get into another registry.
type loginFlags struct{ user, passwordFile, caFile string }

func (f loginFlags) config(cmd *cobra.Command, address string) (cfg outbound.Config, err error) {
	cfg = outbound.Config{URL: address, User: f.user, Retries: sourceRetries}
	if (f.user == "") != (f.passwordFile == "") {
		return cfg, errors.New("a login requires both --user and --password-file")
	}
	cfg.Password, cfg.CA, err = direct.ReadLoginFiles(cmd, f.passwordFile, f.caFile)
	return cfg, err
}

// advise adds to an error the flags that may help.
func (f loginFlags) advise(err error) error {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%w (--ca FILE)", err)
	}
	if f.user == "" && outbound.Status(err) == http.StatusUnauthorized {
		return fmt.Errorf("%w\nto log in there, give --user and --password-file", err)
	}
	return err
}

// openSource finds out what kind of source a name is.
func openSource(cmd *cobra.Command, name string, login loginFlags, access *backupflags.Flags) (source transfer.Source, release func(), err error) {
	isBackup := backup.Is(name)
	if _, err := os.Stat(name); !isBackup && access.Given() && (err == nil || remote.IsServer(name)) {
		return nil, nil, fmt.Errorf("--key-file and the flags for S3 are for a backup, and %s is none", name)
	}
	if !isBackup && remote.IsServer(name) {
		return openRegistry(cmd, name, login)
	}
	if _, err := os.Stat(name); !isBackup && errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("there is no file or folder %q; for a registry, write https:// in front", name)
	}
	if login != (loginFlags{}) {
		return nil, nil, errors.New("--user, --password-file and --ca are for a source that is a registry; log in to this cluster with 'atoll login'")
	}
	if isBackup {
		location, err := access.Location(name)
		if err != nil {
			return nil, nil, err
		}
		source, err := location.OpenSource(cmd.Context())
		return source, func() { _ = source.Close() }, err // only read
	}
	if folder := distribution.Open(name); folder != nil {
		if folder.IsCache() {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s is a pull-through cache, so layers may be missing; 'atoll upstream add' takes its place\n", name)
		}
		return folder, func() {}, nil
	}
	layouts, err := layout.Open(name)
	if errors.Is(err, layout.ErrNone) {
		err = fmt.Errorf("%s has no images: name the folder of a docker-registry (with docker/registry/v2 in it) or of zot, an OCI layout (with oci-layout), or a backup (with backup.json)", name)
	}
	return layouts, func() { _ = layouts.Close() }, err // only read
}

func openRegistry(cmd *cobra.Command, address string, login loginFlags) (source transfer.Source, release func(), err error) {
	cfg, err := login.config(cmd, address)
	if err != nil {
		return nil, nil, err
	}
	cfg.Role, cfg.OnPause = outbound.Source, func(pause time.Duration) {
		fmt.Fprintf(cmd.ErrOrStderr(), "waiting for %s, as the rate limit of %s asks\n", pause.Round(time.Second), address)
	}
	client, err := outbound.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	registry, err := live.New(client.URL(), client)
	if err == nil {
		err = registry.Ping(cmd.Context())
	}
	if err != nil {
		client.Close()
		return nil, nil, login.advise(err)
	}
	if client.IsHarbor() {
		fmt.Fprintf(cmd.ErrOrStderr(), "this is Harbor: 'atoll image import --harbor %s --images' also brings untagged images, and push and pull times\n", client.URL())
	}
	return registry, func() {
		if client.Close(); client.Caveat() != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), client.Caveat())
		}
	}, nil
}
