// Package upstreams has the commands that manage upstreams.
package upstreams

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/minage"
	"github.com/atollregistry/atoll/cmd/atoll/internal/reporter"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// NewCommand returns the command 'atoll upstream'.
func NewCommand() *cobra.Command {
	group := cli.NewGroup("upstream", "Cache other registries, such as Docker Hub", `An upstream is another registry whose images are pulled through this one, as
HOST/NAME/REPOSITORY. What clients download is fetched once, and stays when the
upstream is down.`,
		newAddCommand(), newChangeCommand(), newListCommand(), minage.NewWaitingCommand(), minage.NewWithdrawnCommand(), newCheckCommand(), newRemoveCommand())
	group.SuggestFor = []string{"cache", "proxy-cache"}
	return group
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the upstreams with their limits and last errors", Example: "  atoll upstream list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"NAME", "URL", "USER", "DEFAULT", "REPOSITORIES", "TTL", "CACHED", "STATE", "PULLS LEFT", "LAST ERROR"}
			return cli.PrintList(cmd, upstreams.ListUpstreams, api.Page{}, columns, row)
		},
	})
}

func row(u upstreams.Upstream) []string {
	isDefault, left, failure := "-", "-", "-"
	if u.Default {
		isDefault = "yes"
	}
	if u.Limit != nil {
		left = fmt.Sprintf("%d of %d", u.Limit.Remaining, u.Limit.Pulls)
	}
	if u.LastError != "" {
		failure = fmt.Sprintf("%s ago: %s", max(0, time.Since(u.LastErrorAt)).Round(time.Second), u.LastError)
	}
	repositories := strings.Join(u.Repositories, ",")
	if u.PublicOnly {
		repositories += " (public only)"
	}
	return []string{u.Name, u.URL, cli.Dash(u.User), isDefault, repositories, u.TTL, input.FormatBytes(u.Bytes), u.State, left, failure}
}

func newCheckCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "check NAME IMAGE", Short: "Try each step of a pull at an upstream, and say which one fails",
		Long: `Try each step of a pull at an upstream: DNS, connection, TLS, login, manifest, blob and
referrers. The node that answers this command tries them, and caches nothing. The exit
status is 1 if a step fails.`,
		Example: "  atoll upstream check docker.io library/alpine:3", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, upstreams.CheckUpstream, upstreams.CheckUpstreamInput{Name: args[0], Image: args[1]}, cli.PrintDiagnosis)
		},
	})
}

func newRemoveCommand() *cobra.Command {
	var yes bool
	cmd := cli.ForCluster(&cobra.Command{
		Use: "remove NAME", Short: "Remove an upstream, and delete what is cached of it",
		Long: `Remove an upstream, and delete what is cached of it. History keeps whole images, as
after 'atoll repository delete'. For a new URL or login, use 'atoll upstream change'.`,
		Example: "  atoll upstream remove docker.io", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			images, err := reporter.BeforeDeleting(cmd, running.ListInput{Repository: args[0] + "/**"})
			if err != nil {
				return err
			}
			if err := reporter.ConfirmDeleting(cmd, images, yes); err != nil {
				return err
			}
			removed, err := cli.Run(cmd, upstreams.RemoveUpstream, upstreams.Named{Name: args[0]})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, removed, "upstream %s removed; cached repositories deleted: %d\n", args[0], removed.Repositories)
		},
	})
	cmd.Flags().BoolVar(&yes, "yes", false, "delete what runs without a question")
	return cmd
}
