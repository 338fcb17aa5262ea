package standbys

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

func newStatusCommand() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "status", Short: "Show this cluster's role, and how far standbys are behind", Args: cobra.NoArgs,
		Example: "  atoll standby status\n  atoll standby status --wait 10m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := cli.Run(cmd, standbys.GetStatus, api.None{})
			if err != nil {
				return err
			}
			if timeout > 0 {
				w := &wait{data: cli.Data(cmd), status: status, began: time.Now()}
				err = w.run(cmd.Context(), timeout)
				status = w.status
			}
			return cli.Print(cmd, status, func(w io.Writer) error { return cmp.Or(printStatus(w, status), err) })
		},
	}
	cmd.Flags().Var(input.NewDurationFlag(&timeout, 0), "wait", "wait at most this long until the standbys have all that the primary has now, or fail")
	return cli.ForCluster(cmd)
}

func printStatus(w io.Writer, status *standbys.SiteStatus) error {
	switch status.Role {
	case standbys.RolePrimary:
		fmt.Fprintf(w, "this cluster is the primary, with %s\n", cli.Count(len(status.Standbys), "standby"))
	case standbys.RoleStandby:
		fmt.Fprintf(w, "this cluster is a standby of %s\n", cli.OneLine(status.Primary))
	default:
		fmt.Fprintf(w, "this cluster is fenced, since another site was promoted: in the end, run 'atoll standby follow %s --token-file FILE'\n",
			cli.OneLine(cmp.Or(status.Primary, "URL")))
	}
	if status.Role == standbys.RoleStandby && status.BytesPerSecond > 0 {
		fmt.Fprintf(w, "it fetches at most %s a second\n", input.FormatBytes(status.BytesPerSecond))
	}
	if status.Unfenced != "" {
		fmt.Fprintf(w, "the old primary %s has not learnt of the promotion, and may still take pushes\n", cli.OneLine(status.Unfenced))
	}
	err := printStandbys(w, status.Standbys)
	for _, token := range status.Tokens {
		isUsed := slices.ContainsFunc(status.Standbys, func(s standbys.Standby) bool { return s.Name == token.Name })
		if status.Role == standbys.RolePrimary && !isUsed {
			fmt.Fprintf(w, "token %s is valid, and no standby follows with it\n", token.Name)
		}
	}
	for _, other := range status.LeftBehind {
		fmt.Fprintln(w, cli.OneLine(other.Advice()))
	}
	for _, one := range status.Standbys {
		if one.AwaitsRescue {
			fmt.Fprintf(w, "standby %s has images or changes that this site never got: run 'atoll standby rescue' there\n", one.Name)
		}
	}
	if status.Uncompared {
		fmt.Fprintln(w, "it has not compared itself with the primary yet: 'atoll standby follow URL --dry-run' lists what only it has")
	}
	printOnlyHere(w, status)
	return err
}

func printStandbys(w io.Writer, all []standbys.Standby) error {
	if len(all) == 0 {
		return nil
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, cli.Row("STANDBY", "URL", "STATE", "LAG", "WAITING", "COMPARED", "DIFFERENCES", "PROBLEM"))
	for _, s := range all {
		compared := "-"
		if s.Compared != nil {
			compared = s.Compared.Local().Format(time.DateTime)
		}
		fmt.Fprintln(table, cli.Row(s.Name, cli.Dash(s.URL), s.State, lagOf(s), input.FormatBytes(s.WaitingBytes), compared, fmt.Sprint(s.Differences), cli.Dash(s.Problem)))
	}
	return table.Flush()
}

func lagOf(s standbys.Standby) string {
	if s.CompleteIndex == 0 {
		return "-"
	}
	return time.Duration(s.LagSeconds * float64(time.Second)).Round(100 * time.Millisecond).String()
}

func printOnlyHere(w io.Writer, status *standbys.SiteStatus) {
	if status.OnlyHereCount == 0 {
		return
	}
	advice := "repeat at the primary what you need, then clear the list with 'atoll standby rescue --discard'"
	if status.AwaitsRescue {
		advice = "'atoll standby rescue' puts the images into service at the primary"
	}
	fmt.Fprintf(w, "%s of this site never reached the other; %s:\n", cli.Count(status.OnlyHereCount, "change"), advice)
	for _, change := range status.OnlyHere {
		fmt.Fprintln(w, " ", cli.OneLine(change))
	}
	if more := status.OnlyHereCount - uint64(len(status.OnlyHere)); more > 0 {
		fmt.Fprintf(w, "  and %d more, which 'atoll standby rescue --dry-run' shows\n", more)
	}
}
