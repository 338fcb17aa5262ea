// Package reporter has the commands 'atoll running', and reads the lists of Kubernetes and of container engines for them.
package reporter

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewCommand returns the command 'atoll running'.
func NewCommand() *cobra.Command {
	reporters := cli.NewGroup("reporter", "List and remove the clusters and hosts that report", "", newReportersCommand(), newRemoveCommand())
	group := cli.NewGroup("running", "Report and list the images that run, so that no rule deletes them", "", newReportCommand(), newListCommand(), reporters)
	group.SuggestFor = []string{"ps", "in-use", "deployed"}
	return group
}

func newListCommand() *cobra.Command {
	var in running.ListInput
	var missing, elsewhere bool
	cmd := &cobra.Command{
		Use: "list [REPOSITORY|IMAGE]", Short: "Show what runs where, and what could not start again", Args: cobra.MaximumNArgs(1),
		Long: `List the reported images that you may pull. A digest is what a container runs, and a tag is
what it or its template would start next.`,
		Example: "  atoll running list shop/web:1.4\n  atoll running list --missing",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.NotBoth(cmd, "missing", "elsewhere"); err != nil {
				return err
			}
			if err := narrow(cmd, args, &in); err != nil {
				return err
			}
			columns := []string{"IMAGE", "REPORTER", "PLACES"}
			if elsewhere {
				in.Show = running.ShowElsewhere
			} else if missing {
				in.Show = running.ShowMissing
				columns = append(columns, "REASON", "REMEDY")
			}
			return cli.PrintList(cmd, running.List, in, columns, func(i running.RunningImage) []string {
				return []string{i.Name(), i.Reporter, cli.Dash(i.Where()), i.Reason(), i.Remedy}[:len(columns)]
			})
		},
	}
	cmd.Flags().BoolVar(&missing, "missing", false, "only what could not be pulled now without an upstream, with the reason and the remedy")
	cmd.Flags().BoolVar(&elsewhere, "elsewhere", false, "only what runs from registries that atoll does not cache")
	cmd.Flags().StringVar(&in.Reporter, "reporter", "", "only the list of the reporter with this `NAME`")
	return cli.ForCluster(cmd)
}

// narrow sets the pattern, repository or image of a list's argument, if it has one.
func narrow(cmd *cobra.Command, args []string, in *running.ListInput) (err error) {
	if len(args) == 0 {
		return nil
	}
	if strings.Contains(args[0], "*") {
		in.Repository, err = imagename.Pattern(cmd, args[0], reference.ToLook)
		return err
	}
	image, err := imagename.Parse(cmd, args[0], reference.ToLook)
	if err == nil {
		imagename.WarnIfAbsent(cmd, image.Repository)
	}
	in.Repository, in.Reference = image.Repository, cmp.Or(image.Digest, image.Tag)
	return err
}

func newReportersCommand() *cobra.Command {
	row := func(r running.Reporter) []string {
		last, state := "never", "ok"
		if r.Reported != nil {
			last = r.Reported.Local().Format(time.DateTime)
		}
		if r.Silent {
			state = "silent"
		} else if r.Denied > 0 {
			state = "may not pull " + cli.Count(r.Denied, "image")
		}
		return []string{r.Name, cli.Dash(r.Account), strconv.Itoa(r.Images), last, state}
	}
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the reporters, with their last reports", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintList(cmd, running.ListReporters, api.Page{}, []string{"NAME", "ACCOUNT", "IMAGES", "LAST REPORT", "STATE"}, row)
		},
	})
}

func newRemoveCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "remove NAME", Short: "Remove a reporter, so that rules may delete its images", Args: cobra.ExactArgs(1),
		Example: "  atoll running reporter remove host17",
		RunE: func(cmd *cobra.Command, args []string) error {
			gone, err := cli.RunLong(cmd, running.RemoveReporter, running.OfReporter{Name: args[0]})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, gone, "reporter %s was removed, with a list of %s: the rules' ages begin now\n", gone.Name, cli.Count(gone.Images, "image"))
		},
	})
}
