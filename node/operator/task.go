package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/recovery/verify"
	atoll "github.com/atollregistry/atoll/proto"
)

// taskAskTimeout bounds a question about tasks to another node.
const taskAskTimeout = 5 * time.Second

func taskOf(record *atoll.Task) tasks.Task {
	t := tasks.Task{
		ID: record.GetId(), Kind: record.GetKind(), Node: task.NodeOf(record.GetId()), By: record.GetBy(),
		State: tasks.TaskRunning, Error: record.GetError(),
		Started: time.UnixMilli(record.GetStartedUnixMs()).UTC(), Doing: record.GetDoing(),
		Blobs: record.GetBlobs(), Manifests: record.GetManifests(), Bytes: record.GetBytes(), Tags: record.GetTags(), Faults: record.GetFaults(),
	}
	if record.GetEndedUnixMs() == 0 {
		return t
	}
	t.Ended = new(time.UnixMilli(record.GetEndedUnixMs()).UTC())
	switch {
	case record.GetCancelled():
		t.State = tasks.TaskCancelled
	case t.Error != "":
		t.State = tasks.TaskFailed
	default:
		t.State = tasks.TaskDone
	}
	return t
}

// StartVerify starts to read all blobs and manifests of the cluster, through this node, at most bytesPerSecond, 0 for no limit.
func (o *Operations) StartVerify(ctx context.Context, bytesPerSecond uint64) (*tasks.Task, error) {
	return o.StartTask(ctx, "verify", "verify", func(ctx context.Context, t *task.Task) error {
		var stopped error
		verify.Run(ctx, o.Store, o.Blobs.Read, bytesPerSecond, func(one verify.Verified) error {
			t.Progress(one.Blobs, one.Manifests, one.Bytes)
			if found := one.Found; found != nil {
				t.Found(verify.TaskFault(*found))
			}
			if one.Error != "" {
				stopped = errors.New(one.Error)
			}
			return nil
		})
		return stopped
	})
}

// StartTask starts a task on this node. about is for the audit log.
func (o *Operations) StartTask(ctx context.Context, kind, about string, work task.Work) (*tasks.Task, error) {
	record, err := o.Tasks.Start(kind, api.CallerOf(ctx).Name(), work)
	if errors.Is(err, task.ErrTooMany) {
		return nil, socket.Refusal(fmt.Sprintf("node %s can't start another task: %v: wait, or end one with 'atoll cluster task end'", o.Self.Name, err))
	}
	if err != nil {
		return nil, err
	}
	o.RecordChange(ctx, "task start", record.GetId(), about, nil)
	return new(taskOf(record)), nil
}

// ListTasks returns the tasks of all nodes that answer, the newest first.
func (o *Operations) ListTasks(ctx context.Context, page api.Page) api.List[tasks.Task] {
	ctx, cancel := context.WithTimeout(ctx, taskAskTimeout)
	defer cancel()
	answers := await.All(o.Peers.Members(), func(member *atoll.Node) []*atoll.Task {
		records, err := o.tasksOn(ctx, member)
		if err != nil {
			return nil // Its tasks may have ended with it. Who looks for one of them is told so.
		}
		return records
	})
	all := []tasks.Task{}
	for _, record := range slices.Concat(answers...) {
		all = append(all, taskOf(record))
	}
	slices.SortFunc(all, func(x, y tasks.Task) int { return strings.Compare(placeOf(y), placeOf(x)) })
	if page.After != "" {
		all = slices.DeleteFunc(all, func(t tasks.Task) bool { return placeOf(t) >= page.After })
	}
	list := api.List[tasks.Task]{Items: all}
	if len(all) > page.Limit {
		list.Items = all[:page.Limit]
		list.Next = placeOf(list.Items[page.Limit-1])
	}
	return list
}

// placeOf is where a task is in the order of their start.
func placeOf(t tasks.Task) string { return t.Started.Format("20060102150405.000") + " " + t.ID }

func (o *Operations) tasksOn(ctx context.Context, member *atoll.Node) ([]*atoll.Task, error) {
	if member.Id == o.Self.Id {
		return o.Tasks.List(), nil
	}
	client, err := o.on(member)
	if err != nil {
		return nil, err
	}
	answer, err := client.ListTasks(ctx, &atoll.ListTasksRequest{})
	return answer.GetTasks(), err
}

// Task returns one task.
func (o *Operations) Task(ctx context.Context, id string) (*tasks.Task, error) {
	return o.onNodeOf(ctx, id, func(ctx context.Context, member *atoll.Node) (*tasks.Task, error) {
		records, err := o.tasksOn(ctx, member)
		for _, record := range records {
			if record.GetId() == id {
				return new(taskOf(record)), nil
			}
		}
		if err == nil {
			err = task.ErrUnknown
		}
		return nil, err
	})
}

// TaskFaults returns a part of what a task has found.
func (o *Operations) TaskFaults(ctx context.Context, id string, page api.Page) (api.List[tasks.VerifyFault], error) {
	list := api.List[tasks.VerifyFault]{Items: []tasks.VerifyFault{}}
	after := 0
	if page.After != "" {
		var err error
		if after, err = strconv.Atoi(page.After); err != nil || after < 0 {
			return list, socket.Malformed("after must be the value of next from the previous page")
		}
	}
	answer, err := o.onNodeOf(ctx, id, func(ctx context.Context, member *atoll.Node) (*atoll.ListTaskFaultsResponse, error) {
		if member.Id == o.Self.Id {
			faults, more, err := o.Tasks.Faults(id, after, page.Limit)
			return &atoll.ListTaskFaultsResponse{Faults: faults, More: more}, err
		}
		client, err := o.on(member)
		if err != nil {
			return nil, err
		}
		return client.ListTaskFaults(ctx, &atoll.ListTaskFaultsRequest{Id: id, After: uint32(after), Limit: uint32(page.Limit)})
	})
	for _, fault := range answer.GetFaults() {
		list.Items = append(list.Items, tasks.VerifyFault{
			Kind: fault.GetKind(), Digest: fault.GetDigest(), Repositories: append([]string{}, fault.GetRepositories()...), Error: fault.GetError(),
			Images: fault.GetImages(), Tried: fault.GetTried(),
		})
	}
	if answer.GetMore() {
		list.Next = strconv.Itoa(after + len(list.Items))
	}
	return list, err
}

// EndTask ends a task that runs.
func (o *Operations) EndTask(ctx context.Context, id string) error {
	_, err := o.onNodeOf(ctx, id, func(ctx context.Context, member *atoll.Node) (struct{}, error) {
		if member.Id == o.Self.Id {
			return struct{}{}, o.Tasks.End(id)
		}
		client, err := o.on(member)
		if err == nil {
			_, err = client.EndTask(ctx, &atoll.EndTaskRequest{Id: id})
		}
		return struct{}{}, err
	})
	if err == nil { // else the id may be anything
		o.RecordChange(ctx, "task end", id, "", nil)
	}
	return err
}

// onNodeOf has something done on the node that runs a task, and says what it means if that has none or does not answer.
func (o *Operations) onNodeOf[T any](ctx context.Context, id string, do func(ctx context.Context, member *atoll.Node) (T, error)) (answer T, err error) {
	ctx, cancel := context.WithTimeout(ctx, taskAskTimeout)
	defer cancel()
	name := task.NodeOf(id)
	member, err := o.member(name)
	if err != nil {
		return answer, &api.Error{
			Status: http.StatusNotFound, Code: tasks.CodeTaskUnknown,
			Message: "there is no such task: 'atoll cluster task list' shows all",
		}
	}
	answer, err = do(ctx, member)
	switch {
	case errors.Is(err, task.ErrUnknown), status.Code(err) == codes.NotFound:
		return answer, &api.Error{
			Status: http.StatusNotFound, Code: tasks.CodeTaskUnknown,
			Message: "node " + name + " has no such task: it was restarted since, or the task ended long ago",
		}
	case err != nil:
		return answer, &api.Error{Status: http.StatusServiceUnavailable, Code: "node_unavailable", Message: fmt.Sprintf("node %s, which has the task, does not answer: %s", name, status.Convert(err).Message())}
	}
	return answer, nil
}
