// Package mirrors has the commands that manage mirrors.
package mirrors

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// NewCommand returns the command 'atoll mirror'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("mirror", "Replicate images from or to other registries", `A mirror copies images with their signatures, one way, from another registry or to one.
The cluster runs it by a schedule, whichever node fails.`,
		newAddCommand(), newChangeCommand(), newListCommand(),
		newRequest("show", "Show what a mirror does, and how its last run went", mirrors.GetMirror, printMirror),
		newRunCommand(),
		newRequest("check", "Try each step at the other registry, and say which one fails", mirrors.CheckMirror,
			func(w io.Writer, _ string, d *diagnosis.Diagnosis) error { return cli.PrintDiagnosis(w, d) }),
		newRequest("pause", "Pause a mirror, so that it copies and deletes nothing", mirrors.PauseMirror, say[mirrors.Mirror]("paused")),
		newRequest("resume", "End a mirror's pause, and run it", mirrors.ResumeMirror, say[mirrors.Mirror]("resumed")),
		newRequest("remove", "Remove a mirror; what it has copied stays", mirrors.RemoveMirror, say[struct{}]("removed; what it has copied stays")),
	)
}

// newRequest returns a command that makes one request about a mirror.
func newRequest[T any](verb, short string, op api.Op[mirrors.Named, T], tell func(w io.Writer, name string, answer *T) error) *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: verb + " NAME", Short: short, Example: "  atoll mirror " + verb + " west", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, op, mirrors.Named{Name: args[0]}, func(w io.Writer, answer *T) error { return tell(w, args[0], answer) })
		},
	})
}

func say[T any](what string) func(io.Writer, string, *T) error {
	return func(w io.Writer, name string, _ *T) error {
		_, err := fmt.Fprintf(w, "mirror %s %s\n", name, what)
		return err
	}
}
