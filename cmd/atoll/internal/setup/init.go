package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/health/clientpath"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// firstUser is the name of the first administrator.
const firstUser = "admin"

// founder is a run of 'atoll init'.
type founder struct {
	machine
	// host is the registry's name.
	host string
	// addressFlag has the floating addresses as they were typed.
	addressFlag []string
	floating    []netip.Addr
	// predecessor is the other cluster whose backups are at backup.to, if any.
	predecessor *backup.Predecessor
}

// NewInitCommand returns the command 'atoll init'.
func NewInitCommand() *cobra.Command {
	var f founder
	cmd := &cobra.Command{
		Use:   "init --host NAME",
		Short: "Set up this machine as the first node of a new cluster",
		Long: `Check this machine's ports, clock and disks, write /etc/atoll.yaml, start the node, and
wait until it serves on port 443. Then print the first administrator's password, and the
commands for further machines and for clients. Unless you give a certificate or ACME
domains, the cluster issues the registry's certificate itself. If --backup-to has the backups
of a lost cluster, print how to restore that instead of adding an administrator.` + commonHelp,
		Example: "  atoll init --host registry.example.net --address 10.0.0.11,10.0.0.12,10.0.0.13",
		Args:    cobra.NoArgs,
		RunE:    f.run,
	}
	f.addFlags(cmd.Flags(), "registry-tls-cert", "registry-tls-key", "registry-tls-acme-domains", "backup-to", "backup-key-file", "seal-key-file")
	cmd.Flags().StringVar(&f.host, "host", "", "the registry's `NAME` in DNS, with which the names of images begin")
	cmd.Flags().StringSliceVar(&f.addressFlag, "address", nil, "floating `ADDRESSES`: unused ones in the nodes' subnet, normally one for each node")
	return cmd
}

func (f *founder) run(cmd *cobra.Command, _ []string) (err error) {
	ctx := cmd.Context()
	if err := f.parseFlags(cmd); err != nil {
		return err
	}
	if err := f.open(cmd); err != nil {
		return err
	}
	switch {
	case f.clusterID == "":
		err = f.prepare(ctx)
	case clientpath.Host(f.cfg.Registry.PublicURL) != f.host:
		err = f.otherName()
	default:
		f.checkBackups(ctx)
		err = f.keepFile()
	}
	if err != nil || f.dryRun {
		return err
	}
	serves, err := f.start(ctx, f.clusterID == "")
	if err != nil {
		return err
	}
	if err := f.startHelper(ctx, f.floating); err != nil || !serves {
		return err
	}
	if err := f.finish(ctx); err != nil {
		return fmt.Errorf("%w\nthe node runs: correct this, and repeat the command to finish", err)
	}
	return nil
}

func (f *founder) otherName() error {
	return fmt.Errorf("this machine is set up already, and not for %s: to rename the registry, change registry.public-url and registry.tls in %s, "+
		"restart the node, and run 'atoll cluster ca registry --replace' if the cluster issues the certificate", f.host, f.path)
}

func (f *founder) parseFlags(cmd *cobra.Command) error {
	f.host = strings.TrimSuffix(strings.ToLower(f.host), ".")
	if !isAddress(f.host) && slices.ContainsFunc(strings.Split(f.host, "."), func(label string) bool { return !identity.IsNodeName(label) }) {
		return errors.New("--host needs the registry's name without scheme and port, like registry.example.net")
	}
	if cmd.Flags().Changed("token-file") {
		return errors.New("a new cluster needs no token: to add this machine to a cluster, use 'atoll join'")
	}
	for _, text := range f.addressFlag {
		address, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("--address: %q is not an IP address like 10.0.0.11", text)
		}
		f.floating = append(f.floating, address.Unmap())
	}
	return nil
}

// prepare plans, checks and writes the file of the first node.
func (f *founder) prepare(ctx context.Context) (err error) {
	f.plan.suggest("registry.listen", `":443"`)
	if !f.plan.hasCertificate() {
		f.plan["registry.tls.issue"] = list(f.host)
	}
	if f.cfg, err = f.plan.load(); err != nil {
		return err
	}
	f.plan.suggest("registry.public-url", strconv.Quote(httpsURL(f.host, f.cfg.Registry.Listen)))
	resolved := resolve(ctx, f.host)
	if err := f.planAddresses(ctx, "", slices.Concat(f.floating, resolved)); err != nil {
		return err
	}
	if err := f.checkPlan(ctx, bootstrapVariable); err != nil {
		return err
	}
	f.checkHost(ctx, resolved)
	f.checkBackups(ctx)
	if err := f.checkFloating(ctx); err != nil {
		return err
	}
	err = f.withOpenPorts(func(addresses []string) error {
		for _, address := range addresses {
			f.checkReach(ctx, address, failed)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return f.writePlan()
}

// checkHost checks the registry's name, which resolves to these addresses.
func (f *founder) checkHost(ctx context.Context, resolved []netip.Addr) {
	if !f.isCertified(f.host) {
		f.report(failed, "the registry's certificate is not for %s: give one that is", f.host)
	}
	if len(resolved) == 0 {
		f.report(warning, "%s does not resolve: add it to DNS", f.host)
		return
	}
	for _, address := range f.floating {
		if !slices.Contains(resolved, address) {
			f.report(warning, "%s does not resolve to %s: add that address to DNS", f.host, address)
		}
	}
	// A first node that has lost its disk must not form a second cluster.
	if identity.Enrolls(ctx, connect, net.JoinHostPort(f.host, portOf(f.cfg.Cluster.Listen))) {
		f.report(failed, "a cluster answers at %s already: add this machine to it with 'atoll join'", f.host)
	}
}

// finish adds what the cluster lacks, and says what comes next.
func (f *founder) finish(ctx context.Context) error {
	if err := f.addFloating(ctx); err != nil {
		return err
	}
	if err := f.inviteMachines(ctx); err != nil {
		return err
	}
	users, err := remote.Call(ctx, f.cfg.Home(), access.ListAccounts, access.OfKind{Kind: access.KindUser})
	if err != nil {
		return err
	}
	if len(*users) == 0 && f.predecessor != nil {
		f.sayHowToRestore()
		return nil
	}
	registry := strings.TrimPrefix(f.cfg.Registry.PublicURL, "https://")
	f.say("\nOn each client, run:\n")
	if len(f.cfg.Registry.TLS.Issue) > 0 {
		ca, err := cli.Do(ctx, f.cfg.Home(), cluster.GetRegistryCA, api.None{})
		if err != nil {
			return err
		}
		if !slices.Contains(f.cfg.Registry.TLS.Issue, f.host) || !isAddress(f.host) && !isWithin(f.host, ca.Names) {
			return f.otherName()
		}
		f.say("  atoll trust %s --fingerprint %s", registry, ca.Fingerprint)
	}
	f.say("  docker login %s --username %s", registry, firstUser)
	if len(*users) > 0 {
		f.say("\nThe cluster has users already. If a password is lost, run 'atoll user passwd NAME'.")
		return nil
	}
	return f.addAdministrator(ctx)
}

// inviteMachines prints a token for the machines that the cluster still lacks.
func (f *founder) inviteMachines(ctx context.Context) error {
	status, err := remote.Call(ctx, f.cfg.Home(), cluster.GetStatus, cluster.Quickly{})
	if err != nil {
		return err
	}
	ipv4 := len(slices.DeleteFunc(slices.Clone(f.floating), netip.Addr.Is6))
	missing := max(minNodes, ipv4, len(f.floating)-ipv4) - len(status.Nodes)
	if missing <= 0 {
		f.say("\nThe cluster has %d nodes. For another one, 'atoll node token create' prints a token.", len(status.Nodes))
		return nil
	}
	request := cluster.CreateJoinTokenInput{Uses: strconv.Itoa(missing), Description: "first nodes"}
	token, err := remote.Call(ctx, f.cfg.Home(), cluster.CreateJoinToken, request)
	if err != nil {
		return err
	}
	until := token.Expires.Local().Format(time.DateTime)
	f.say("\nOn each other machine, run this and paste the token. It admits %s until %s.\n", cli.Count(missing, "node"), until)
	f.say("  atoll join %s --token-file -", strings.TrimSuffix(f.cfg.Cluster.Address, ":"+clusterPort))
	f.say("  %s", token.Token)
	return nil
}

func (f *founder) addAdministrator(ctx context.Context) error {
	first := access.NewAccount{Name: firstUser, Kind: access.KindUser, Groups: []string{"admins"}, Description: access.MadeByInit}
	added, err := remote.Call(ctx, f.cfg.Home(), access.CreateAccount, api.WithBody(first))
	if err != nil {
		return err
	}
	f.say("\nThe password of %s is shown only now: %s", firstUser, string(added.Secret))
	return nil
}
