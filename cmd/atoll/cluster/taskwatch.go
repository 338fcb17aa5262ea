package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

const (
	// taskPoll is the interval at which a task that somebody waits for is asked about. It grows from firstPoll.
	firstPoll, taskPoll = 50 * time.Millisecond, time.Second
	// taskPatience is how many questions in a row may fail, which is enough for a balancer to leave out a dead node.
	taskPatience = 15
	// taskEndTimeout bounds the request that ends a task when nobody waits for it any more.
	taskEndTimeout = 5 * time.Second
)

// watchTask tells a task's progress and its new faults until it has ended. The task ends when nobody waits for it any more.
func watchTask(ctx context.Context, data, id string, tell func(*tasks.Task, []tasks.VerifyFault) error) error {
	err := pollTask(ctx, data, id, tell)
	if ctx.Err() == nil {
		return err
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), taskEndTimeout)
	defer cancel()
	if err := endTask(ending, data, id); err != nil {
		return errors.Join(fmt.Errorf("the task may go on: 'atoll cluster task end %s' ends it", id), err)
	}
	return fmt.Errorf("task %s: %w", id, ctx.Err())
}

func pollTask(ctx context.Context, data, id string, tell func(*tasks.Task, []tasks.VerifyFault) error) error {
	polls := loop.Backoff{First: firstPoll, Max: taskPoll}
	for told, failed, pause := 0, 0, firstPoll; ; pause = polls.Next(pause) {
		task, found, err := lookAtTask(ctx, data, id, told)
		switch {
		case err == nil:
			failed, told = 0, told+len(found)
			if err := tell(task, found); err != nil || task.State != tasks.TaskRunning {
				return err
			}
		case api.StatusOf(err) < http.StatusInternalServerError, failed == taskPatience:
			return err
		default:
			failed, pause = failed+1, taskPoll
		}
		if loop.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// lookAtTask returns a task, and what it has found since the last look.
func lookAtTask(
	ctx context.Context, data, id string, told int,
) (task *tasks.Task, found []tasks.VerifyFault, err error) {
	if task, err = fetchTask(ctx, data, id); err == nil && task.Faults > uint64(told) {
		found, err = fetchFaults(ctx, data, id, told)
	}
	return task, found, err
}
