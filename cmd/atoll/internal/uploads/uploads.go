// Package uploads has the commands that list and cancel unfinished uploads.
package uploads

import (
	"fmt"
	"io"
	"strings"
	"time"
	"uuid"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/uploads"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewCommand returns the command 'atoll repository upload'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("upload", "List and cancel unfinished uploads",
		`An upload is a layer that a client has begun to push. It takes space until it is finished,
cancelled, or idle for a day. Owners manage those of their projects, and operators all.`,
		newListCommand(), newCancelCommand())
}

// patternOf returns the pattern for a repository and all below it, unless the argument is one.
func patternOf(prefix string) string {
	if prefix == "" || strings.Contains(prefix, "*") {
		return prefix
	}
	return strings.TrimSuffix(prefix, "/") + "/**"
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list [PREFIX]", Short: "List unfinished uploads", Example: "  atoll repository upload list team", Args: cobra.MaximumNArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			in := uploads.ListInput{Repository: patternOf(strings.Join(args, ""))}
			return cli.PrintList(cmd, uploads.ListUploads, in, []string{"ID", "REPOSITORY", "ACCOUNT", "SIZE", "IDLE"}, func(u uploads.Upload) []string {
				return []string{u.ID, u.Repository, cli.Dash(u.Account), input.FormatBytes(u.Bytes), max(0, time.Since(u.Active)).Round(time.Second).String()}
			})
		},
	})
}

func newCancelCommand() *cobra.Command {
	var in uploads.CancelInput
	cmd := &cobra.Command{
		Use: "cancel PREFIX|ID", Short: "Cancel uploads, and free their space at once",
		Long:    "Cancel one upload, or all in a repository and below it. A push that is still running fails.",
		Example: "  atoll repository upload cancel team --idle 10m\n  atoll repository upload cancel team/app", Args: cobra.ExactArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToDelete),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Repository = patternOf(args[0])
			if _, err := uuid.Parse(args[0]); err == nil {
				in.Repository, in.ID = "**", args[0]
			}
			return cli.Show(cmd, uploads.CancelUploads, in, func(w io.Writer, done *uploads.CancelledUploads) error {
				_, err := fmt.Fprintf(w, "cancelled %s with %s\n", cli.Count(done.Uploads, "upload"), input.FormatBytes(done.Bytes))
				return err
			})
		},
	}
	cmd.Flags().StringVar(&in.Idle, "idle", "", "cancel only uploads that have been idle for this `TIME`, like 10m")
	return cli.ForCluster(cmd)
}
