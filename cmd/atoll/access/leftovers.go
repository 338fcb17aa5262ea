package access

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// maxUnknownNamed bounds the names of robots without a record. After an upgrade, those are all robots.
const maxUnknownNamed = 20

// printDeparted says what has happened, and what stays behind.
func printDeparted(w io.Writer, d access.Departure, done *access.Departed) error {
	table := cli.NewTable(w)
	fmt.Fprintln(table, departureLine(d, done))
	for _, warning := range done.Warnings {
		fmt.Fprintf(table, "warning: %s\n", warning)
	}
	if left := done.Leftovers; left != nil {
		printLeftRobots(table, d, done)
		printUnknown(table, left)
		printLeftWebhooks(table, left.Webhooks)
		printLeftRoles(table, left.Roles, d.DryRun)
	}
	if d.DryRun {
		fmt.Fprintln(table, "\nthis was a dry run: nothing was changed")
	}
	return table.Flush()
}

func printLeftRobots(w io.Writer, d access.Departure, done *access.Departed) {
	if len(done.Leftovers.Robots) == 0 {
		return
	}
	fmt.Fprintf(w, "\nrobots with a valid secret that %s or its robots have seen:\n  ROBOT\tSTATE\tSECRETS\tMADE BY\tLAST USED\n", cli.OneLine(done.Name))
	enabled := false
	for _, robot := range done.Leftovers.Robots {
		state, used := "disabled", "-"
		switch now := slices.Contains(done.Disabled, robot.Name); {
		case now && d.DryRun:
			state = "would be disabled"
		case now:
			state = "now disabled"
		case !robot.Disabled:
			state, enabled = "enabled", true
		}
		if robot.LastUsed != nil {
			used = robot.LastUsed.Local().Format(time.DateOnly)
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\t%s\t%s\n", robot.Name, state, strings.Join(robot.Secrets, ", "), cli.OneLine(strings.Join(robot.MadeBy, ", ")), used)
	}
	if enabled {
		fmt.Fprintln(w, "these secrets still work: repeat this command with --disable-robots, or replace them with 'atoll robot rotate NAME --keep 0'")
	} else {
		fmt.Fprintln(w, "before you enable one of them, replace its secrets with 'atoll robot rotate NAME --keep 0'")
	}
}

func printUnknown(w io.Writer, left *access.Leftovers) {
	if names := left.Unknown; len(names) > 0 {
		hint := ""
		if len(names) > maxUnknownNamed {
			hint = " (--json lists all)"
		}
		fmt.Fprintf(w, "\nit is unknown who has seen the secrets of these robots, and --disable-robots leaves them alone: %s%s\n", brief.Join(names, maxUnknownNamed, ", "), hint)
	}
}

// noteMadeOnNode writes to standard error, since it says the same whoever leaves.
func noteMadeOnNode(cmd *cobra.Command, left *access.Leftovers) {
	if left != nil && left.MadeOnNode > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: whoever runs commands on a node may have seen the secrets of %s made there\n", cli.Count(left.MadeOnNode, "other robot"))
	}
}

func printLeftWebhooks(w io.Writer, hooks []access.LeftWebhook) {
	if len(hooks) == 0 {
		return
	}
	fmt.Fprintln(w, "\nwebhooks whose URL they have set:\n  WEBHOOK\tSTATE\tSET BY")
	for _, hook := range hooks {
		state := "sending"
		if hook.Paused {
			state = "paused"
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\n", hook.Name, state, cli.OneLine(hook.SetBy))
	}
	fmt.Fprintln(w, "check where they send events with 'atoll webhook show NAME'")
}

func printLeftRoles(w io.Writer, roles []access.LeftRole, dryRun bool) {
	if len(roles) == 0 {
		return
	}
	fmt.Fprintln(w, "\nroles in projects:\n  PROJECT\tMEMBER\tROLE\tMEMBERSHIP")
	var orphans []string
	for _, role := range roles {
		fate := "stays"
		if role.Removed && dryRun {
			fate = "would be removed"
		} else if role.Removed {
			fate = "removed"
		}
		if role.WithoutOwner {
			orphans = append(orphans, role.Project)
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", role.Project, cli.OneLine(role.Member), role.Role, fate)
	}
	if len(orphans) > 0 {
		fmt.Fprintf(w, "left without an owner: %s; name one with 'atoll project member add PROJECT user:NAME --role owner'\n", strings.Join(orphans, ", "))
	}
}
