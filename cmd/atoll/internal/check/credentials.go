package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"oras.land/oras-go/v2/registry/remote/credentials"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// login is empty for none. program is the one that has stored it, if any.
type login struct{ user, password, program string }

func (l login) String() string {
	if l.program == "" {
		return l.user
	}
	return fmt.Sprintf("%s, from '%s login'", l.user, l.program)
}

// findCredentials gives a check its CAs and its login. What is stored and unusable causes a warning, since the other steps still tell much.
func (o *options) findCredentials(cmd *cobra.Command, c *check) (err error) {
	warn := func(program string, err error) {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{fmt.Sprintf("what %s has stored can't be used: %v", program, err)})
	}
	if o.caFile != "" {
		if c.ca, err = textfile.ReadCA(o.caFile); err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
	}
	authorization, storedCA, err := remote.Credentials(c.registry.String())
	if err != nil {
		warn("atoll", err)
	}
	c.ca = certificatesIn([]byte(c.ca)) + certificatesIn([]byte(storedCA))
	for _, engine := range c.engines { // A machine on which only docker has the CA is a working client.
		c.ca += engine.ca
	}
	switch session, found := strings.CutPrefix(authorization, "Bearer "); {
	case (o.user == "") != (o.passwordFile == ""):
		return errors.New("--user and --password-file belong together: give both, or neither")
	case o.user != "":
		c.login.user = o.user
		if c.login.password, err = cli.ReadSecret(cmd, "--password-file", o.passwordFile); err != nil {
			return err
		}
	case o.anonymous:
	case found: // A session is a password for any name, but a colon would end the name.
		c.login = login{strings.ReplaceAll(cmp.Or(remote.User(c.registry.String()), "session"), ":", "/"), session, "atoll"}
	case c.registry.Scheme == "https" || isLoopback(c.registry.Hostname()): // Engines store no scheme, so their passwords may be meant for TLS.
		for _, file := range loginFiles() {
			if c.login, err = file.read(cmd.Context(), c.registry.Host); err != nil {
				warn(file.program, err)
			} else if c.login.user != "" {
				break
			}
		}
	}
	return nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// loginFile has an engine's logins, or names the credential helper that has them.
type loginFile struct{ program, path string }

func loginFiles() []loginFile {
	home, _ := os.UserHomeDir() // Without one, no file is found there.
	volatile := fmt.Sprintf("/run/containers/%d/auth.json", os.Getuid())
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		volatile = filepath.Join(dir, "containers", "auth.json")
	}
	return []loginFile{
		{"docker", filepath.Join(cmp.Or(os.Getenv("DOCKER_CONFIG"), home+"/.docker"), "config.json")},
		{"podman", cmp.Or(os.Getenv("REGISTRY_AUTH_FILE"), volatile)},
		{"podman", filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), home+"/.config"), "containers", "auth.json")},
	}
}

func (f loginFile) read(ctx context.Context, host string) (login, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	store, err := credentials.NewStore(f.path, credentials.StoreOptions{})
	if err != nil {
		return login{}, err
	}
	found, err := store.Get(ctx, host)
	switch {
	case err != nil: // It may quote the password.
		return login{}, fmt.Errorf("the entry in %s is damaged, or its credential helper has failed: run '%s login %s'", f.path, f.program, host)
	case found.Username != "" && found.Password != "":
		return login{found.Username, found.Password, f.program}, nil
	case found.RefreshToken != "":
		return login{}, errors.New("it is a refresh token: run 'atoll login', or give --user")
	}
	return login{}, nil
}
