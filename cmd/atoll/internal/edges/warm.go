package edges

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// NewWarmCommand returns the command 'atoll edge warm'.
func NewWarmCommand() *cobra.Command {
	var t target
	var wait bool
	var keep, timeout time.Duration
	cmd := &cobra.Command{
		Use: "warm IMAGE --group GROUP", Short: "Bring an image to all edges of a group before it is needed", Args: cobra.ExactArgs(1),
		Long: `Have every edge of a group fetch an image for its platform, and keep it. Edges that come later
fetch it too. With --wait, the command ends when all have it. It names those that have failed
or are away, and then fails itself. It requires operate, or being one of the group's warmers.`,
		Example: "  atoll edge warm team/model:7 --group gpu --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			wanted, err := warmImage(cmd, args[0])
			if err != nil {
				return err
			}
			if wanted.Seconds = int64(keep.Seconds()); wanted.Seconds < 1 {
				return errors.New("--keep is too short: give a time like 12h or 7d")
			}
			if doubt := policy.DoubtMinutes("--keep", keep); doubt != "" {
				cli.PrintWarnings(cmd.ErrOrStderr(), []string{doubt})
			}
			image, err := ask(cmd, t, edges.Warm, edges.WarmInput{Group: t.group, Body: wanted})
			if err != nil {
				return err
			}
			if wait || cmd.Flags().Changed("timeout") {
				return await(cmd, t, image, timeout)
			}
			return cli.Printf(cmd, image, "the edges of %s fetch %s, and keep it until %s\n", t.group, image, moment(image.Until))
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until every edge has it")
	cmd.Flags().Var(input.NewDurationFlag(&timeout, time.Hour), "timeout", "how long to wait at most")
	cmd.Flags().Var(input.NewDurationFlag(&keep, edges.DefaultWarmLife), "keep", "for how long edges and retention spare it")
	cmd.AddCommand(newWarmListCommand(), newStopCommand(), cli.NewGroup("rule", "Warm images whenever they are pushed",
		"A rule keeps the tags warm that were pushed last to each of some repositories. Retention spares them.", newRuleAddCommand(), newRuleRemoveCommand()))
	return t.withGroup(cmd)
}

func warmImage(cmd *cobra.Command, text string) (edges.NewWarmImage, error) {
	named, err := imagename.Parse(cmd, text, reference.ToChange)
	return edges.NewWarmImage{Repository: named.Repository, Reference: cmp.Or(named.Digest, named.Tag, "latest")}, err
}

func newWarmListCommand() *cobra.Command {
	var t target
	return t.withGroup(&cobra.Command{
		Use: "list --group GROUP", Short: "List the images that a group keeps warm, and its rules", Example: "  atoll edge warm list --group gpu", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			kept, err := ask(cmd, t, edges.ListWarm, edges.NamedGroup{Group: t.group})
			if err != nil {
				return err
			}
			rows := [][]string{{"IMAGE", "KEPT", "DIGEST"}}
			for _, image := range kept.Images {
				why := "by a rule"
				if !image.Until.IsZero() {
					why = "until " + moment(image.Until)
				}
				rows = append(rows, []string{image.String(), why, image.Digest})
			}
			for _, rule := range kept.Rules {
				rows = append(rows, []string{"rule: " + rule.String()})
			}
			return printTable(cmd, kept, rows)
		},
	})
}

func newStopCommand() *cobra.Command {
	var t target
	return t.withGroup(&cobra.Command{
		Use: "stop IMAGE --group GROUP", Short: "Stop keeping an image warm", Example: "  atoll edge warm stop team/model:6 --group gpu", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			named, err := warmImage(cmd, args[0])
			if err != nil {
				return err
			}
			in := edges.ImageQuery{Group: t.group, Repository: named.Repository, Reference: named.Reference}
			image, err := ask(cmd, t, edges.StopWarming, in)
			if err != nil {
				return err
			}
			return cli.Printf(cmd, image, "the edges of %s may evict %s when they need room, unless a rule keeps it\n", t.group, image)
		},
	})
}

func newRuleAddCommand() *cobra.Command {
	var t target
	var rule edges.WarmRule
	cmd := &cobra.Command{
		Use: "add PATTERN --group GROUP", Short: "Add a rule, or replace the one with the same patterns", Args: cobra.ExactArgs(1),
		Example: "  atoll edge warm rule add 'team/**' --tags 'v*' --newest 2 --group gpu",
		PreRunE: imagename.InLastArgument(reference.ToChange),
		RunE: func(cmd *cobra.Command, args []string) error {
			rule.Repositories = args[0]
			added, err := ask(cmd, t, edges.SetWarmRule, edges.SetWarmRuleInput{Group: t.group, Body: rule})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, added, "the edges of %s keep %s warm\n", t.group, added)
		},
	}
	cmd.Flags().StringVar(&rule.Tags, "tags", "*", "a `pattern` of tags, like v* or semver:stable")
	cmd.Flags().Uint32Var(&rule.Newest, "newest", 1, "the `number` of tags to keep of each repository")
	return t.withGroup(cmd)
}

func newRuleRemoveCommand() *cobra.Command {
	var t target
	var tags string
	cmd := &cobra.Command{
		Use: "remove PATTERN --group GROUP", Short: "Remove a rule", Args: cobra.ExactArgs(1),
		Example: "  atoll edge warm rule remove 'team/**' --tags 'v*' --group gpu",
		PreRunE: imagename.InLastArgument(reference.ToChange),
		RunE: func(cmd *cobra.Command, args []string) error {
			removed, err := ask(cmd, t, edges.RemoveWarmRule, edges.RemoveWarmRuleInput{Group: t.group, Repositories: args[0], Tags: tags})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, removed, "rule %s removed\n", removed)
		},
	}
	cmd.Flags().StringVar(&tags, "tags", "*", "the rule's `pattern` of tags")
	return t.withGroup(cmd)
}
