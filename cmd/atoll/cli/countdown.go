package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// A command that deletes several things for good gives a person time to stop it. It reads no input, so that a script which happens
// to have a terminal is only delayed.

const (
	countdownSeconds = 10
	// maxAnnounced bounds the lines before a countdown, so that they fit on a screen.
	maxAnnounced = 20
)

// AddYesFlag gives a command the flag --yes, for Watched.
func AddYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "delete for good without the countdown on a terminal")
}

// Watched reports whether a command should count down: it writes to a terminal, and was not given --yes.
func Watched(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("yes") // false without the flag
	return !yes && terminalOf(cmd) != nil
}

func terminalOf(cmd *cobra.Command) io.Writer {
	for _, w := range []io.Writer{cmd.ErrOrStderr(), cmd.OutOrStdout()} {
		if tty.Is(w) {
			return w
		}
	}
	return nil
}

// CountDown lists what a Watched command is about to delete for good, and waits. It fails if the command is interrupted meanwhile.
func CountDown(cmd *cobra.Command, what []string) error {
	w := terminalOf(cmd)
	fmt.Fprintln(w, "this deletes for good, with no way to restore it:")
	for _, line := range brief.List(what, maxAnnounced, "and %d more") {
		fmt.Fprintln(w, " ", line)
	}
	defer fmt.Fprintln(w)
	for left := countdownSeconds; left > 0; left-- {
		fmt.Fprintf(w, "\rdeleting in %2d s: press Ctrl-C to stop (--yes skips this wait)", left)
		if loop.Sleep(cmd.Context(), time.Second) != nil {
			return errors.New("stopped, and nothing was deleted")
		}
	}
	return nil
}
