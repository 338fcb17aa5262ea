package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/freeze"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewRetentionCommand returns the command 'atoll retention'.
func NewRetentionCommand() *cobra.Command {
	pause := func(use, short, paused string) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			return changeSetting(cmd, "retention.paused", paused)
		}}
	}
	group := cli.NewGroup("retention", "Add, show and apply the retention rules, which delete old tags and images",
		`Retention rules are part of the policy, or of a project. The cluster deletes a tag or image
automatically once the plan has listed it for retention.notice (one day). REPOSITORY can be
a project, or a pattern like 'ci/**'.`,
		newPlanCommand(), freeze.Mention(newRunCommand()),
		pause("pause", "Pause retention, so that its rules delete nothing", "true"), pause("resume", "Resume retention; deletions start after a new notice period", "false"))
	group.AddCommand(rules.NewRetentionCommands()...)
	group.Example = "  atoll retention add 'team/**' --keep-newest 10 --dry-run\n  atoll retention plan 'team/**'"
	return cli.WithData(group)
}

// Plan is all pages of what the rules let go.
type Plan struct {
	Paused       bool                       `json:"paused"`
	Tags         int                        `json:"tags"`
	Images       int                        `json:"images"`
	Bytes        uint64                     `json:"bytes"`
	Repositories []retention.RepositoryPlan `json:"repositories"`
}

// defaultEntries is how many tags and images of each repository a plan lists.
const defaultEntries = 1000

func newPlanCommand() *cobra.Command {
	var entries uint32
	cmd := &cobra.Command{
		Use:     "plan [REPOSITORY]",
		Short:   "Show what would be deleted, by which rule, and what that frees",
		Args:    cobra.MaximumNArgs(1),
		Example: "  atoll retention plan team/app",
		PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			if entries == 0 {
				return errors.New("--entries must be at least 1")
			}
			return showPlan(cmd, cmp.Or(args...), entries)
		},
	}
	cmd.Flags().Uint32Var(&entries, "entries", defaultEntries, "list at most `N` tags and images of each repository")
	return cli.WithJSON(cmd)
}

func showPlan(cmd *cobra.Command, repository string, entries uint32) error {
	plan, err := fetchPlan(cmd.Context(), cli.Data(cmd), retention.PlanRetentionInput{
		Repository: repository, Entries: int(entries),
	})
	if err != nil {
		return err
	}
	return cli.Print(cmd, plan, func(w io.Writer) error { return printPlan(w, plan) })
}

func fetchPlan(ctx context.Context, data string, query retention.PlanRetentionInput) (*Plan, error) {
	plan := &Plan{Repositories: []retention.RepositoryPlan{}}
	for {
		page, err := cli.Do(ctx, data, retention.PlanRetention, query)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Items {
			plan.Tags, plan.Images, plan.Bytes = plan.Tags+r.Tags, plan.Images+r.Images, plan.Bytes+r.Bytes
		}
		if plan.Paused, plan.Repositories = page.Paused, append(plan.Repositories, page.Items...); page.Next == "" {
			return plan, nil
		}
		query.After = page.Next
	}
}

func printPlan(w io.Writer, plan *Plan) error {
	table := cli.NewTable(w)
	for _, r := range plan.Repositories {
		fmt.Fprintf(table, "%s: %s, %s, %s\n", r.Repository, cli.Count(r.Tags, "tag"), cli.Count(r.Images, "image"), input.FormatBytes(r.Bytes))
		for _, e := range r.Entries {
			what := "tag\t" + e.Tag
			if e.Tag == "" {
				what = "image\t" + shortDigest(e.Digest)
			}
			fmt.Fprintf(table, "  %s\t%s\tdue %s\n", what, whyItGoes(e), e.Due.Local().Format(time.DateTime))
		}
		if r.Kept != nil {
			name := cmp.Or(strings.Join(r.Kept.Tags, ", "), shortDigest(r.Kept.Digest))
			fmt.Fprintf(table, "  the image %s stays: the gates admit it, and none of those that the rules keep\n", name)
		}
		if r.Doubtful > 0 {
			fmt.Fprintf(table, "  warning: %s of %s may be newer than all that stay: check the rules\n", cli.Count(r.Doubtful, "tag"), r.Repository)
		}
		if r.InUse > 0 {
			fmt.Fprintf(table, "  warning: %s of %s would go although in use: add --keep-pulled-within 30d to keep such tags\n", cli.Count(r.InUse, "tag"), r.Repository)
		}
		if r.Immutable.Count > 0 {
			fmt.Fprintf(table, "  the rules can't take %s, since they are immutable: %s\n", cli.Count(r.Immutable.Count, "further tag"), r.Immutable.List())
		}
		if more := r.Tags + r.Images - len(r.Entries); more > 0 {
			fmt.Fprintf(table, "  and %d more: --entries lists them\n", more)
		}
	}
	if plan.Tags+plan.Images == 0 {
		fmt.Fprintln(table, "the rules would delete nothing")
	} else {
		fmt.Fprintf(table, "%s and %s would go; 'atoll retention run --forever' frees %s\n", cli.Count(plan.Tags, "tag"), cli.Count(plan.Images, "image"), input.FormatBytes(plan.Bytes))
	}
	if plan.Paused {
		fmt.Fprintln(table, "retention is paused: nothing is deleted until you run 'atoll retention resume'")
	}
	return table.Flush()
}

func shortDigest(digest string) string { return digest[:min(len(digest), len("sha256:")+12)] }

func whyItGoes(e retention.PlanEntry) string {
	var rules []string
	name := func(kind string, numbers []int) {
		if len(numbers) > 0 {
			rules = append(rules, kind+" "+strings.ReplaceAll(strings.Trim(fmt.Sprint(numbers), "[]"), " ", ", "))
		}
	}
	name("rule", e.Rules)
	name("project rule", e.ProjectRules)
	by := cmp.Or(strings.Join(rules, " and "), "collect.untagged")
	if e.With != "" {
		return by + ": goes with " + shortDigest(e.With)
	}
	why := by + ": " + strings.ReplaceAll(e.Reason, "_", " ") + map[string]string{
		"higher_version": ", although it is a higher version than every tag that stays",
		"built_later":    ", although it was built later than every tag that stays",
	}[e.Doubt]
	if e.Pulled == nil {
		return why
	}
	why += "; IN USE, last pulled " + e.Pulled.Local().Format(time.DateTime)
	if e.ImageStays {
		why += ", and its image stays"
	}
	return why
}

func newRunCommand() *cobra.Command {
	var forever, dryRun bool
	cmd := &cobra.Command{
		Use:   "run [REPOSITORY]",
		Short: "Delete what the plan shows, now",
		Long: `Delete what the plan lists, without waiting for retention.notice. Deleted images can be restored
for retention.history, and use space until then, unless --forever is given. On a terminal,
--forever first shows what will be deleted and counts down ten seconds.`,
		Example: "  atoll retention run team/app\n  atoll retention run 'ci/**' --forever",
		Args:    cobra.MaximumNArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToDelete),
		RunE: func(cmd *cobra.Command, args []string) error {
			if dryRun {
				fmt.Fprintln(cmd.ErrOrStderr(), "note: without --dry-run, this deletes all of it at once, before it is due")
				return showPlan(cmd, cmp.Or(args...), defaultEntries)
			}
			if forever && cli.Watched(cmd) {
				if err := showBeforeForever(cmd, cli.Data(cmd), args); err != nil {
					return err
				}
			}
			task, err := cli.Run(cmd, retention.RunRetention, retention.RunRetentionInput{
				Repository: cmp.Or(args...), Forever: forever,
			})
			if err != nil {
				return err
			}
			err = watchTask(cmd.Context(), cli.Data(cmd), task.ID, func(now *tasks.Task, _ []tasks.VerifyFault) error {
				task = now
				return nil
			})
			switch {
			case err != nil:
				return err
			case task.State != tasks.TaskDone:
				return fmt.Errorf("%s, then: %s", deletedBy(task), cmp.Or(task.Error, "somebody ended task "+task.ID))
			case cli.WantsJSON(cmd):
				return cli.PrintJSON(cmd.OutOrStdout(), task)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), deletedBy(task))
			if all, err := cli.Run(cmd, contents.GetUsage, contents.InScope{}); err == nil && all.HistoryBytes > 0 {
				fmt.Fprint(cmd.OutOrStdout(), historyHint(all.HistoryBytes))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&forever, "forever", false, "keep none of it in history, and free its space at once, with other garbage")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the plan, and delete nothing")
	cli.AddYesFlag(cmd)
	return cli.WithJSON(cmd)
}

// showBeforeForever shows what the rules let go, and leaves time for Ctrl-C.
func showBeforeForever(cmd *cobra.Command, data string, args []string) error {
	plan, err := fetchPlan(cmd.Context(), data, retention.PlanRetentionInput{Repository: cmp.Or(args...), Entries: 10})
	if err != nil || plan.Paused || plan.Tags+plan.Images == 0 {
		return err
	}
	var lines []string
	for _, r := range plan.Repositories {
		var tags []string
		for _, e := range r.Entries {
			if e.Tag != "" {
				tags = append(tags, e.Tag)
			}
		}
		line := fmt.Sprintf("%s: %s and %s", r.Repository, cli.Count(r.Tags, "tag"), cli.Count(r.Images, "image"))
		if len(tags) > 0 {
			line += ", such as " + strings.Join(tags, ", ")
		}
		if r.Doubtful > 0 {
			line += fmt.Sprintf("; %d may be newer than all that stay", r.Doubtful)
		}
		if r.InUse > 0 {
			line += fmt.Sprintf("; %d in use", r.InUse)
		}
		lines = append(lines, line)
	}
	return cli.CountDown(cmd, lines)
}

// deletedBy says what a task of retention has done.
func deletedBy(t *tasks.Task) string {
	return fmt.Sprintf("deleted %s and %s, freed %s", cli.Count(t.Tags, "tag"), cli.Count(t.Manifests, "image"), input.FormatBytes(t.Bytes))
}
