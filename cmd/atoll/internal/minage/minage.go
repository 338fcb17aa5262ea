// Package minage has the flags and lists that upstreams and mirrors share for young and withdrawn images.
package minage

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// AddFlags adds the flags of a minimum age.
func AddFlags(flags *pflag.FlagSet, settings *upstreams.AgeSettings) {
	flags.StringVar(&settings.MinAge, "min-age", "", "hold back images until atoll has seen them there for this `TIME`, like 3d; 0 turns it off")
	flags.StringVar(&settings.MinAgeMode, "min-age-mode", "", "the `MODE` report only lists young images, and enforce holds them back")
	flags.StringSliceVar(&settings.MinAgeExempt, "min-age-exempt", nil, "names there without a minimum age, or `PATTERNS` like library/*; or none")
}

// NewWaitingCommand returns the command 'atoll upstream waiting'.
func NewWaitingCommand() *cobra.Command {
	return withList(upstreams.ListWaiting, "UNTIL", &cobra.Command{
		Use: "waiting [REPOSITORIES]", Short: "List the images that a minimum age holds back, and until when", SuggestFor: []string{"held", "pending"},
		Long:    "List the young images of upstreams and mirrors. 'atoll gate except IMAGE' releases one at once.",
		Example: "  atoll upstream waiting docker.io/library/nginx",
	})
}

// NewWithdrawnCommand returns the command 'atoll upstream withdrawn'.
func NewWithdrawnCommand() *cobra.Command {
	return withList(upstreams.ListWithdrawn, "WITHDRAWN", &cobra.Command{
		Use: "withdrawn [REPOSITORIES]", Short: "List the images that upstreams and the sources of mirrors have withdrawn",
		Long: `List the images that their source has deleted, or taken a tag back from. Those that were served
stay served until you ban them. 'atoll image trace IMAGE' says who has pulled one.`,
		Example: "  atoll upstream withdrawn docker.io",
	})
}

func withList(op api.Op[upstreams.ListSightedInput, api.List[upstreams.SightedImage]], endColumn string, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.MaximumNArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var in upstreams.ListSightedInput
		if len(args) > 0 {
			if in.Repository, err = imagename.Pattern(cmd, args[0], reference.ToLook); err != nil {
				return err
			}
			if first, err := cli.Run(cmd, op, in); err == nil && len(first.Items) == 0 { // A repository whose images all wait does not exist.
				imagename.WarnIfAbsent(cmd, in.Repository)
			}
		}
		return cli.PrintList(cmd, op, in, []string{"IMAGE", "TAGS", "FIRST SEEN", endColumn, "STATE"}, row)
	}
	return cli.ForCluster(cmd)
}

func row(i upstreams.SightedImage) []string {
	seen, end := i.Seen.Local(), cmp.Or(i.Until, i.Withdrawn).Local()
	return []string{i.Repository + "@" + i.Digest, cli.Dash(strings.Join(i.Tags, ",")), seen.Format(time.DateTime), end.Format(time.DateTime), i.Words()}
}
