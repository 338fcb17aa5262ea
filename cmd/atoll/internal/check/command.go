// Package check has the command that tries a registry from a client's machine. It runs a trial of gateway/transfer/diagnosis at each address
// of the registry's name, and adds the steps and remedies that only a client has.
package check

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/operator/remote"
)

type options struct {
	push, pushSize             string
	user, passwordFile, caFile string
	anonymous                  bool
	addresses, engines         []string
}

// NewCommand returns the command 'atoll check'.
func NewCommand() *cobra.Command {
	o := &options{}
	cmd := &cobra.Command{
		Use: "check URL [IMAGE]", Short: "Try a registry from this machine, as its clients do", Args: cobra.RangeArgs(1, 2),
		Long: `Try the connection, the certificate, the login and a pull with its redirect at each address of a
registry's name, and whether docker, podman and containerd on this machine have its CA. If a step
fails, print its cause and remedy, and exit with status 1.

Without IMAGE, an image is chosen from the catalog. The login is that of 'atoll login', docker or
podman, if there is one. --push uploads random bytes and removes them again. It touches no tag.`,
		Example: `  atoll check registry.example.net
  atoll check registry.example.net team/app:1.2 --push team/app`,
		RunE: o.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&o.push, "push", "", "also try a push to this `REPOSITORY`")
	flags.StringVar(&o.pushSize, "push-size", "4MiB", "the `size` of that push, which finds a proxy's limit only if it is larger")
	flags.StringVar(&o.user, "user", "", "log in with this `name` of a robot or user, instead of a stored login")
	flags.StringVar(&o.passwordFile, "password-file", "", "the `file` with the password for --user")
	flags.BoolVar(&o.anonymous, "anonymous", false, "use no stored login")
	flags.StringVar(&o.caFile, "ca", "", "the `file` with the registry's CA, beside those that are installed")
	flags.StringSliceVar(&o.addresses, "address", nil, "try these `IP` addresses instead of those in DNS, without a proxy")
	flags.StringSliceVar(&o.engines, "engines", nil, "the `names` of those that must have the CA: docker, podman, containerd or none (default those installed)")
	return cli.WithJSON(cmd)
}

func (o *options) run(cmd *cobra.Command, args []string) (err error) {
	cli.TrimEntries(o.addresses, o.engines)
	c := &check{lookUp: net.DefaultResolver.LookupNetIP}
	if err := c.parseArguments(args); err != nil {
		return err
	}
	if err := errors.Join(cli.NotBoth(cmd, "user", "anonymous"), o.parsePush(cmd, c), o.parseAddresses(c)); err != nil {
		return err
	}
	if c.engines, err = thisMachine().engines(o.engines, c.host()); err != nil {
		return err
	}
	if err := o.findCredentials(cmd, c); err != nil {
		return err
	}
	report, err := c.run(cmd.Context())
	if err != nil {
		return err
	}
	return cli.Print(cmd, report, report.print)
}

// parseArguments also accepts an image's whole name. After a scheme, a path is the one below which a proxy serves the registry.
func (c *check) parseArguments(args []string) error {
	name, image := args[0], ""
	if !remote.IsServer(name) {
		name, image, _ = strings.Cut(name, "/")
	}
	server, err := remote.Server(name)
	if err == nil {
		c.registry, err = url.Parse(strings.TrimSuffix(server, "/v2"))
	}
	if err != nil { // It may quote a password.
		return errors.New("the registry's address is not valid: write it like registry.example.net or http://127.0.0.1:5000, without a login")
	}
	if len(args) > 1 {
		if image != "" {
			return fmt.Errorf("%s names an image already: give only one", args[0])
		}
		image = args[1]
	}
	if image != "" {
		c.image, err = imagename.ParseOffline(server, image)
	}
	return err
}

func (o *options) parsePush(cmd *cobra.Command, c *check) (err error) {
	if !cmd.Flags().Changed("push") {
		if cmd.Flags().Changed("push-size") {
			return errors.New("--push-size needs a repository: name it with --push")
		}
		return nil
	}
	c.pushTo = strings.TrimPrefix(o.push, c.registry.Host+"/")
	if !reference.ValidRepository(c.pushTo) {
		return fmt.Errorf("--push: %q is not a repository: write one like team/app, without a tag", o.push)
	}
	if c.pushBytes, err = input.ParseBytes(o.pushSize); err != nil || c.pushBytes < minPushBytes || c.pushBytes > maxPushBytes {
		return fmt.Errorf("--push-size: %q is not a size from %s to %s", o.pushSize, input.FormatBytes(minPushBytes), input.FormatBytes(maxPushBytes))
	}
	return nil
}

func (o *options) parseAddresses(c *check) error {
	for _, text := range o.addresses {
		address, err := netip.ParseAddr(strings.Trim(text, "[]"))
		if err != nil {
			return fmt.Errorf("--address: %q is not an IP address: write one like 192.0.2.7, without a port", text)
		}
		c.addresses = append(c.addresses, address)
	}
	return nil
}
