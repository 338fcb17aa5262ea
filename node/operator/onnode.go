package operator

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/node/operator/task"
	atoll "github.com/atollregistry/atoll/proto"
)

// What concerns one node alone, operators may ask any node for: that one passes the question on.

// on returns the client for what another node can do alone.
func (o *Operations) on(member *atoll.Node) (atoll.OperationsClient, error) {
	conn, err := o.Peers.Conn(member.Id)
	if err != nil {
		return nil, err
	}
	return atoll.NewOperationsClient(conn), nil
}

// Service does what other nodes ask this one for. They have checked who may.
func (o *Operations) Service() atoll.OperationsServer { return service{o: o} }

type service struct {
	atoll.UnimplementedOperationsServer
	o *Operations
}

// CheckStop implements atoll.OperationsServer.
func (s service) CheckStop(ctx context.Context, _ *atoll.CheckStopRequest) (*atoll.CheckStopResponse, error) {
	check, err := s.o.CheckStop(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &atoll.CheckStopResponse{Reasons: check.Reasons}, nil
}

// ListTasks implements atoll.OperationsServer.
func (s service) ListTasks(context.Context, *atoll.ListTasksRequest) (*atoll.ListTasksResponse, error) {
	return &atoll.ListTasksResponse{Tasks: s.o.Tasks.List()}, nil
}

// ListTaskFaults implements atoll.OperationsServer.
func (s service) ListTaskFaults(_ context.Context, r *atoll.ListTaskFaultsRequest) (*atoll.ListTaskFaultsResponse, error) {
	faults, more, err := s.o.Tasks.Faults(r.GetId(), int(r.GetAfter()), int(r.GetLimit()))
	return &atoll.ListTaskFaultsResponse{Faults: faults, More: more}, taskStatus(err)
}

// EndTask implements atoll.OperationsServer.
func (s service) EndTask(_ context.Context, r *atoll.EndTaskRequest) (*atoll.EndTaskResponse, error) {
	return &atoll.EndTaskResponse{}, taskStatus(s.o.Tasks.End(r.GetId()))
}

func taskStatus(err error) error {
	if errors.Is(err, task.ErrUnknown) {
		return status.Error(codes.NotFound, err.Error())
	}
	return err
}
