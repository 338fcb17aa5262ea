package contents

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

// NewInventoryCommand returns the command 'atoll security inventory'.
func NewInventoryCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("inventory", "See which layers have been read for their packages",
		`While the setting inventory is true, the nodes read each layer once, and list its packages.`,
		newInventoryStatusCommand(), newInventoryRetryCommand()))
}

// inventoryStatus is the answer of 'atoll security inventory status'.
type inventoryStatus struct {
	*packages.Status
	Unexamined []packages.UnexaminedLayer `json:"unexamined"`
}

func newInventoryStatusCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:     "status",
		Short:   "Count the layers, and list those that are not examined",
		Long:    `Show how many layers are examined and how many wait, and why others were given up.`,
		Example: "  atoll security inventory status",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var status inventoryStatus
			if status.Status, err = cli.Run(cmd, packages.GetInventory, api.None{}); err != nil {
				return err
			}
			status.Unexamined, err = cli.All(cmd.Context(), cli.Data(cmd), packages.ListUnexaminedLayers, api.Page{})
			if err != nil {
				return err
			}
			return cli.Print(cmd, status, status.print)
		},
	})
}

func (s inventoryStatus) print(w io.Writer) error {
	fmt.Fprintf(w, "%s examined, %d being read, %d waiting, %d not examined\n", cli.Count(s.Examined, "layer"), s.Reading, s.Waiting, s.NotExamined)
	switch {
	case !s.On:
		fmt.Fprintln(w, "no layers are read: turn that on with 'atoll cluster settings set inventory true'")
	case s.CatchingUp:
		fmt.Fprintln(w, "layers of older images are still being counted")
	}
	if len(s.Unexamined) == 0 {
		return nil
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, "\n"+cli.Row("NOT EXAMINED", "IN", "REASON"))
	for _, layer := range s.Unexamined {
		fmt.Fprintln(table, cli.Row(layer.Digest, cli.Dash(strings.Join(layer.Repositories, ", ")), layer.Reason))
	}
	return table.Flush()
}

func newInventoryRetryCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:   "retry [LAYER...]",
		Short: "Have layers read anew",
		Long: `Have all layers that are not examined read anew. With the digests of layers, have just
those read anew, even if they are examined. Their packages are unknown until then.`,
		Example: "  atoll security inventory retry",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			done, err := cli.Run(cmd, packages.RetryLayers, api.WithBody(packages.Retry{Layers: args}))
			if err != nil {
				return err
			}
			return cli.Printf(cmd, done, "%s will be read anew\n", cli.Count(done.Layers, "layer"))
		},
	})
}
