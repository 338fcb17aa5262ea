package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/recovery/verify"
)

func startVerify(ctx context.Context, data string, bytesPerSecond uint64) (*tasks.Task, error) {
	return cli.Do(ctx, data, tasks.Verify, tasks.VerifyInput{Rate: bytesPerSecond})
}

// beginVerify starts a verification that nobody waits for.
func beginVerify(cmd *cobra.Command, data string, bytesPerSecond uint64) error {
	task, err := startVerify(cmd.Context(), data, bytesPerSecond)
	if err != nil {
		return err
	}
	return cli.Printf(cmd, task, "node %s reads all blobs and manifests: 'atoll cluster task show %s' tells how far it is\n", task.Node, task.ID)
}

// verifyByTask has a registry read everything, and tells what a node's socket would tell.
func verifyByTask(ctx context.Context, data string, bytesPerSecond uint64, tell func(verify.Verified) error) error {
	task, err := startVerify(ctx, data, bytesPerSecond)
	if err != nil {
		return err
	}
	return watchTask(ctx, data, task.ID, func(task *tasks.Task, found []tasks.VerifyFault) error {
		return tellVerify(task, found, tell)
	})
}

// tellVerify tells what is new of a verification. It fails if that has stopped early.
func tellVerify(task *tasks.Task, found []tasks.VerifyFault, tell func(verify.Verified) error) error {
	so := verify.Verified{Blobs: task.Blobs, Manifests: task.Manifests, Bytes: task.Bytes, Bad: task.Faults}
	for i := range found {
		one := so
		one.Found = &found[i]
		if err := tell(one); err != nil {
			return err
		}
	}
	switch task.State {
	case tasks.TaskRunning, tasks.TaskDone:
		so.Done = task.State == tasks.TaskDone
		return tell(so)
	case tasks.TaskCancelled:
		return fmt.Errorf("verify: somebody has ended task %s", task.ID)
	}
	return fmt.Errorf("verify: %s", task.Error)
}
