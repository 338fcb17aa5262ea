package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	recoveries "github.com/atollregistry/atoll/node/recovery"
)

// NewRecoverCommand returns the command 'atoll cluster recover'.
func NewRecoverCommand() *cobra.Command {
	var rejoin, yes bool
	var refuse []string
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild a cluster that has lost most of its voters for good",
		Long: `Form a new cluster from the data of one node, after most voters were lost with their
disks. If most voters still have their data, start them instead: nothing is lost then.

Stop all nodes first. Then, with the settings of 'atoll serve':

1. Run this command on every node that has its data. Without --yes it only shows what
   the node has.
2. Choose the node with the highest term and, among equals, the highest log index. Run
   the command there with --yes, and start that node.
3. Run it with --rejoin --yes on the other nodes, and start them. They keep their shards.

A node that starts without --rejoin is refused by the new cluster.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rejoin && len(refuse) > 0 {
				return errors.New("--rejoin applies no log entries, so leave --refuse out")
			}
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			if err := RunAsOwner(cmd, cfg.Home()); err != nil {
				return err
			}
			recovery, err := recoveries.OpenRecovery(cfg, rejoin, cli.NewLogger(cfg.Log, cmd.ErrOrStderr()))
			if err != nil {
				return fmt.Errorf("recover: %w", err)
			}
			for _, entry := range refuse {
				if err := recovery.AllowRefusal(entry); err != nil {
					return errors.Join(err, recovery.Close())
				}
			}
			err = recoverNode(cmd.Context(), cmd.OutOrStdout(), recovery, rejoin, yes)
			return errors.Join(err, recovery.Close())
		},
	}
	config.AddFlags(cmd.Flags())
	cmd.Flags().BoolVar(&rejoin, "rejoin", false, "bring this node and its shards into the cluster that was recovered on another node")
	cmd.Flags().BoolVar(&yes, "yes", false, "make the change instead of only describing it")
	cmd.Flags().StringSliceVar(&refuse, "refuse", nil, "refuse these log entries, each INDEX:TERM:CHECKSUM, if a bug keeps the recovery from applying them")
	return cmd
}

// recoverNode describes what the node has and what a recovery means, and recovers it if yes is set.
func recoverNode(ctx context.Context, w io.Writer, recovery *recoveries.Recovery, rejoin, yes bool) error {
	survey, err := recovery.Survey(ctx, rejoin)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	printSurvey(w, survey)
	if refusal := survey.Refusal(); refusal != nil {
		return refusal
	}
	if rejoin {
		fmt.Fprintf(w, rejoinMeaning, survey.Recovered.ID, survey.Recovered.Node, survey.Recovered.LastTerm, survey.Recovered.LastIndex)
	} else {
		fmt.Fprint(w, recoverMeaning)
	}
	if !yes {
		fmt.Fprintln(w, "Nothing was changed. Run the command again with --yes to go ahead.")
		return nil
	}
	done := func(step string) { fmt.Fprintln(w, "done:", step) }
	if rejoin {
		if err := recovery.Rejoin(survey.Recovered.ID, done); err != nil {
			return fmt.Errorf("rejoin: %w: run the command again", err)
		}
		fmt.Fprint(w, rejoinNext)
		return nil
	}
	id, err := recovery.Recover(done)
	if errors.Is(err, recoveries.ErrHalted) {
		return fmt.Errorf("recover: %w", err)
	}
	if err != nil {
		return fmt.Errorf("recover: %w: run the command again", err)
	}
	fmt.Fprintf(w, recoverNext, id)
	return nil
}

const (
	recoverMeaning = `
This forms a new cluster from this node's data, with this node as its only voter.
- Acknowledged pushes, tags and deletions that this node does not have are lost for good. Run this command on every node that is left,
  and recover only the one that has most: the highest term and, among equals, the highest log index.
- No other node of the old cluster may run, or start again unchanged. Those with data come back by 'atoll cluster recover --rejoin'.
- Copy this node's data folder first, if there is space.
`
	recoverNext = `
This node now belongs to cluster %s. Next:
1. Start it with 'atoll serve', as before.
2. On every other node that has its data, run 'atoll cluster recover --rejoin --yes' and start it.
3. Replace or remove the lost nodes. 'atoll status' and 'atoll cluster verify' show what is unreadable without them.
`
	rejoinMeaning = `
This moves the node into cluster %s, which was recovered on node %s from term %d, log index %d.
The node keeps its name, id and shards. Its log and state are moved aside.
`
	rejoinNext = `
Start this node with 'atoll serve', as before. The old log and state can be deleted once the cluster is healthy.
`
)

// printSurvey prints a survey as text.
func printSurvey(w io.Writer, s *recoveries.Survey) {
	fmt.Fprintf(w, "node     %s, %s, of cluster %s\n", s.Node, s.ID, s.Cluster)
	if s.Fault != "" {
		fmt.Fprintf(w, "fault    %s\n", s.Fault)
	} else {
		fmt.Fprintf(w, "has      term %d, log index %d%s\n", s.LastTerm, s.LastIndex, appended(s.Appended))
		fmt.Fprintf(w, "applied  log index %d\n", s.AppliedIndex)
	}
	for _, warning := range s.Warnings {
		fmt.Fprintf(w, "warning  %s\n", warning)
	}
	if len(s.Nodes) == 0 {
		return
	}
	fmt.Fprintln(w)
	table := cli.NewTable(w)
	fmt.Fprintln(table, "NODE\tROLE\tCLUSTER\tNOW")
	for _, n := range s.Nodes {
		role := "non-voter"
		if n.Voter {
			role = "voter"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", n.Name, role, n.Address, n.Answer)
	}
	_ = table.Flush() // as with fmt.Fprintf above
}

func appended(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return ", written " + at.Local().Format(time.DateTime)
}
