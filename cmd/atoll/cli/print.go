package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// NewTable returns a writer that aligns cells, which tabs separate. The caller must flush it.
func NewTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

// Dash replaces an empty cell of a table.
func Dash(text string) string {
	return cmp.Or(text, "-")
}

// Count writes a number with its noun: 1 tag, 3 tags.
func Count[N int | uint64](n N, noun string) string { return wording.Count(n, noun) }

// PrintJSON prints indented JSON.
func PrintJSON(w io.Writer, answer any) error {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(answer); err != nil {
		return err
	}
	_, err := w.Write(audit.VisibleJSON(encoded.Bytes()))
	return err
}

// OneLine replaces what is not printable, which would break a table or the terminal, or show another text than there is.
func OneLine(text string) string {
	return brief.OneLine(text)
}

// PrintWarnings prints each warning on one line.
func PrintWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", OneLine(warning))
	}
}

// WarnOfStandstill returns a running watchdog, which warns whenever work on a place has made no progress for a minute.
func WarnOfStandstill(w io.Writer, place string) *flow.Watchdog {
	watchdog := flow.NewWatchdog(nil, func() {
		PrintWarnings(w, []string{fmt.Sprintf("%v: check whether %s or the cluster hangs; still waiting", flow.ErrStandstill, place)})
	})
	watchdog.NoteProgress()
	return watchdog
}

// WithJSON gives a command the flag --json, for Print.
func WithJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("json", false, "print JSON")
	return cmd
}

// WantsJSON reports whether the flag --json is set.
func WantsJSON(cmd *cobra.Command) bool {
	asJSON, _ := cmd.Flags().GetBool("json") // false without the flag
	return asJSON
}

// Print has tell write for people. With --json its words are dropped, and the answer is printed as it is afterwards. Either way,
// tell's error is the command's.
func Print(cmd *cobra.Command, answer any, tell func(w io.Writer) error) error {
	if !WantsJSON(cmd) {
		return tell(cmd.OutOrStdout())
	}
	return errors.Join(tell(io.Discard), PrintJSON(cmd.OutOrStdout(), answer))
}

// Printf is Print for one sentence.
func Printf(cmd *cobra.Command, answer any, format string, args ...any) error {
	return Print(cmd, answer, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format, args...)
		return err
	})
}

// Facts returns a function that adds a line to a table of names and values, unless the value is empty.
func Facts(table io.Writer) func(name, value string) {
	return func(name, value string) {
		if value != "" {
			fmt.Fprintln(table, Row(name, value))
		}
	}
}
