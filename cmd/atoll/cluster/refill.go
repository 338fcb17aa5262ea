package cluster

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// NewRefillCommand returns the command 'atoll cluster refill'.
func NewRefillCommand() *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:   "refill",
		Short: "Store lost layers again from other copies, or from an old disk",
		Long: `Try all sources for the layers that are lost or can't be read. The command lists those that
stay so with their images, and fails if there are any. Otherwise it goes on to read all
layers, which takes long. The leader tries the sources by itself, at least every 10 minutes.

With --from, the node first searches a folder for what the cluster lacks: the data folder
of a former node, one of its disks, or a copy. It only reads shards and cached layers there.
Run that on the node's machine, with --data.`,
		Example: "  atoll cluster refill\n  atoll cluster refill --from /mnt/old-disk",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if cmd.Flags().Changed("from") {
				if strings.Contains(from, "://") {
					return errors.New("--from needs a folder on the node's machine; 'atoll image import' takes images from a backup or another registry")
				}
				if from, err = filepath.Abs(from); err != nil {
					return fmt.Errorf("--from: %w", err)
				}
			}
			return refill(cmd, from)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "an old `FOLDER` or mounted disk to search first")
	return cli.ForCluster(cmd)
}

func refill(cmd *cobra.Command, from string) error {
	started, err := cli.Do(cmd.Context(), cli.Data(cmd), tasks.Refill, tasks.RefillInput{From: from})
	if err != nil {
		return err
	}
	shown := ShownTask{Found: []tasks.VerifyFault{}}
	progress := rate.Sometimes{Interval: 5 * time.Second}
	err = watchTask(cmd.Context(), cli.Data(cmd), started.ID, func(task *tasks.Task, found []tasks.VerifyFault) error {
		shown = ShownTask{*task, append(shown.Found, found...)}
		if task.Doing != "" {
			progress.Do(func() { fmt.Fprintln(cmd.ErrOrStderr(), cli.OneLine(task.Doing)) })
		}
		return nil
	})
	if err != nil {
		return err
	}
	return cli.Print(cmd, shown, func(w io.Writer) error { return printRefill(w, shown) })
}

// printRefill fails unless nothing is lost any more.
func printRefill(w io.Writer, t ShownTask) error {
	for _, fault := range t.Found {
		printFault(w, &fault)
	}
	if t.Blobs > 0 {
		fmt.Fprintf(w, "stored %s again, %s\n", cli.Count(t.Blobs, "blob"), input.FormatBytes(t.Bytes))
	}
	switch {
	case t.State == tasks.TaskCancelled:
		return fmt.Errorf("refill: somebody has ended task %s", t.ID)
	case t.State == tasks.TaskFailed:
		return fmt.Errorf("refill: %s", t.Error)
	case t.Faults > 0:
		return fmt.Errorf("still lost: %s; the list says what to do for each", cli.Count(t.Faults, "blob"))
	}
	fmt.Fprintln(w, "no blob is known to be lost")
	return nil
}
