// Package addresses has the commands for floating addresses.
package addresses

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/addresses/helper"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/node/settings"
)

// NewCommand returns the command 'atoll cluster address'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("address", "Keep the registry's addresses on nodes that work", `The cluster spreads floating addresses over its nodes, and moves them
when a node fails. Put them all into DNS under the registry's name.`,
		newAddCommand(), newListCommand(), newRemoveCommand(), newServeCommand())
}

func newAddCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "add ADDRESS...", Short: "Add spare addresses of the nodes' subnet", Args: cobra.MinimumNArgs(1),
		Example: "  atoll cluster address add 10.0.0.11 10.0.0.12 10.0.0.13",
		RunE: func(cmd *cobra.Command, args []string) error {
			wanted := addresses.NewAddresses{Addresses: strings.Split(strings.Join(args, ","), ",")}
			return cli.Show(cmd, addresses.AddAddresses, api.WithBody(wanted), printAdded)
		},
	})
}

func printAdded(w io.Writer, added *api.List[addresses.FloatingAddress]) error {
	for _, a := range added.Items {
		if _, err := fmt.Fprintln(w, cmp.Or(a.Problem, a.Address+" is held by "+strings.Join(a.Holders, ", "))); err != nil {
			return err
		}
	}
	return nil
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "Show which node holds which address", Example: "  atoll cluster address list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"ADDRESS", "STATE", "HOLDER", "PROBLEM"}
			return cli.PrintList(cmd, addresses.ListAddresses, api.Page{}, columns, func(a addresses.FloatingAddress) []string {
				return []string{a.Address, a.State, cli.Dash(strings.Join(a.Holders, ",")), cli.Dash(a.Problem)}
			})
		},
	})
}

func newRemoveCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "remove ADDRESS", Short: "Remove an address; take it out of DNS first", Example: "  atoll cluster address remove 10.0.0.13", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, addresses.RemoveAddress, addresses.Named{Address: args[0]}, func(w io.Writer, _ *api.None) error {
				_, err := fmt.Fprintf(w, "floating address %s removed\n", args[0])
				return err
			})
		},
	})
}

func newServeCommand() *cobra.Command {
	var data, allow string
	cmd := &cobra.Command{
		Use: "serve", Short: "Put a node's floating addresses on this machine", Args: cobra.NoArgs,
		Long:    "This helper runs beside each node. It needs CAP_NET_ADMIN and CAP_NET_RAW,\nso that the node does not.",
		Example: "  atoll cluster address serve --data /var/lib/atoll --allow 10.0.0.0/24",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var allowed []netip.Prefix
			for text := range strings.SplitSeq(allow, ",") {
				subnet, err := netip.ParsePrefix(strings.TrimSpace(text))
				if err != nil {
					return fmt.Errorf("--allow: %q is no subnet: give those of the floating addresses, such as 10.0.0.0/24", text)
				}
				allowed = append(allowed, subnet.Masked())
			}
			log, queue := cli.NewServerLogger(settings.DefaultConfig().Log, cmd.ErrOrStderr())
			defer queue.Flush()
			return helper.Run(cmd.Context(), data, allowed, log)
		},
	}
	cmd.Flags().StringVar(&data, "data", "/var/lib/atoll", "the node's data `folder`")
	cmd.Flags().StringVar(&allow, "allow", "", "touch only addresses in these `subnets`, separated by commas")
	return cmd
}
