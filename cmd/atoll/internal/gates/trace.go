package gates

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewTraceCommand returns the command 'atoll image trace'.
func NewTraceCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "trace IMAGE|DIGEST", Short: "Show who has pulled an image, where it runs, and what was built on it", SuggestFor: []string{"who", "pulls", "derived"},
		Long: `Show the last accounts that have pulled an image, the places that run it, and the images that
have its own layers. Only operators and a project's owners see the accounts.
'atoll gate ban --with-derived' stops all these images.`,
		Example: "  atoll image trace docker.io/acme/scanner:0.69", Args: cobra.ExactArgs(1), PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, gates.TraceImage, gates.TraceImageInput{Image: args[0], Fresh: true}, func(w io.Writer, trace *gates.ImageTrace) error {
				cli.PrintWarnings(cmd.ErrOrStderr(), trace.Warnings)
				return printTrace(w, trace)
			})
		},
	})
}

func printTrace(w io.Writer, trace *gates.ImageTrace) error {
	var pulls, derived []string
	for _, pull := range trace.Pulls {
		pulls = append(pulls, fmt.Sprintf("%s at %s, from %s", pull.Account, date(&pull.Time), pull.Repository))
	}
	for _, image := range trace.Derived {
		derived = append(derived, strings.TrimSuffix(image.Name()+", runs at "+strings.Join(image.Running, ", "), ", runs at "))
	}
	if trace.MoreDerived {
		derived = append(derived, "and perhaps more")
	}
	table := cli.NewTable(w)
	list := func(name string, lines ...string) {
		fmt.Fprintf(table, "%s\t%s\n", name, cli.Dash(cli.OneLine(cmp.Or(lines...))))
		for _, line := range lines[min(1, len(lines)):] {
			fmt.Fprintf(table, "\t%s\n", cli.OneLine(line))
		}
	}
	list("digest", trace.Digest)
	list("pulled by", pulls...)
	list("runs at", trace.Running...)
	list("built on it", derived...)
	return table.Flush()
}
