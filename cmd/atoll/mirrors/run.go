package mirrors

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
)

const (
	// A run that somebody waits for is asked about at pauses that grow from firstPoll to maxPoll.
	firstPoll, maxPoll = 50 * time.Millisecond, 2 * time.Second
	// patience is how many questions in a row may fail, which is enough for an election.
	patience = 15
)

func newRunCommand() *cobra.Command {
	var confirm string
	var wait bool
	cmd := &cobra.Command{
		Use: "run NAME", SuggestFor: []string{"sync", "confirm"}, Short: "Run a mirror now, and wait for it",
		Long: `Run a mirror now, and wait for it. The exit status is 1 if it leaves anything undone.
The run goes on if you stop waiting.`,
		Example: "  atoll mirror run west", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := cli.Run(cmd, mirrors.RunMirror, mirrors.RunMirrorInput{Name: args[0], Confirm: confirm})
			if err != nil {
				return err
			}
			if !wait {
				return cli.Printf(cmd, m, "mirror %s runs: 'atoll mirror show %[1]s' tells how far it is\n", m.Name)
			}
			if m, err = awaitRun(cmd, m); err != nil {
				return err
			}
			return cli.Print(cmd, m, func(w io.Writer) error { return printOutcome(w, m) })
		},
	}
	cmd.Flags().StringVar(&confirm, "confirm", "", "do what the mirror has held back; 'atoll mirror show' has the `ID`")
	cmd.Flags().BoolVar(&wait, "wait", true, "wait until the run has ended")
	return cli.ForCluster(cmd)
}

// awaitRun returns the mirror once a run of its revision has ended, and tells its progress until then.
func awaitRun(cmd *cobra.Command, asked *mirrors.Mirror) (*mirrors.Mirror, error) {
	polls := loop.Backoff{First: firstPoll, Max: maxPoll}
	for told, failed, pause := "", 0, firstPoll; ; pause = polls.Next(pause) {
		if loop.Sleep(cmd.Context(), pause) != nil {
			return nil, fmt.Errorf("mirror %s runs on: %w", asked.Name, cmd.Context().Err())
		}
		m, err := cli.Run(cmd, mirrors.GetMirror, mirrors.Named{Name: asked.Name})
		if err != nil {
			if api.StatusOf(err) < http.StatusInternalServerError || failed == patience {
				return nil, err
			}
			failed++
			continue
		}
		switch failed = 0; {
		case m.Last != nil && m.Last.Revision >= asked.Revision:
			return m, nil
		case m.State == "paused":
			return nil, fmt.Errorf("somebody has paused mirror %s before the run ended", m.Name)
		case m.Running != nil && waiting(m.Running) != "":
			if line := "waiting " + waiting(m.Running); line != told {
				told = line
				fmt.Fprintln(cmd.ErrOrStderr(), told)
			}
		case m.Running != nil && m.Running.Repositories > 0 && m.Running.Summary() != told:
			told = m.Running.Summary()
			fmt.Fprintln(cmd.ErrOrStderr(), told)
		}
	}
}

func printOutcome(w io.Writer, m *mirrors.Mirror) error {
	fmt.Fprintln(w, m.Last.Summary())
	printLines(w, m.Last.Findings)
	printHold(w, m)
	switch {
	case m.Last.Error != "":
		return fmt.Errorf("mirror %s has failed, and will try again: %s", m.Name, cli.OneLine(m.Last.Error))
	case m.Hold != nil:
		return fmt.Errorf("mirror %s waits for a confirmation", m.Name)
	case m.Last.Faults > 0:
		return fmt.Errorf("mirror %s had %s, and will try again", m.Name, cli.Count(m.Last.Faults, "fault"))
	}
	return nil
}
