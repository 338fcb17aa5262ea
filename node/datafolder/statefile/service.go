package statefile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/node/cluster/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// askTimeout bounds a question to the other nodes.
const askTimeout = 5 * time.Second

var errSilent = errors.New("the node does not answer: try again when it is back")

// Service connects a node's Compactor with those of the others.
type Service struct {
	atoll.UnimplementedStateFileServer
	Compactor *Compactor
	Peers     *peers.Watcher
}

// Answer is a member's report, or the reason why there is none.
type Answer struct {
	Member *atoll.Node
	Report *atoll.StateFileReport
	Err    error
}

// Report implements atoll.StateFileServer.
func (s *Service) Report(_ context.Context, request *atoll.StateFileRequest) (*atoll.StateFileReport, error) {
	if request.GetCompact() {
		s.Compactor.Request()
	}
	return s.Compactor.Report(), nil
}

// AskAll sends a request to all members at once, including this node.
func (s *Service) AskAll(ctx context.Context, request *atoll.StateFileRequest) []Answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return await.All(s.Peers.Members(), func(member *atoll.Node) Answer {
		report, err := s.ask(ctx, member.Id, request)
		return Answer{member, report, err}
	})
}

// Others is Compactor.Others.
func (s *Service) Others(ctx context.Context) (reports []*atoll.StateFileReport) {
	for _, answer := range s.AskAll(ctx, &atoll.StateFileRequest{}) {
		if answer.Member.Id != s.Peers.Self() {
			reports = append(reports, answer.Report)
		}
	}
	return reports
}

func (s *Service) ask(ctx context.Context, nodeID string, request *atoll.StateFileRequest) (*atoll.StateFileReport, error) {
	if nodeID == s.Peers.Self() {
		return s.Report(ctx, request)
	}
	if !s.Peers.Reachable(nodeID) {
		return nil, errSilent
	}
	conn, err := s.Peers.Conn(nodeID)
	if err != nil {
		return nil, err
	}
	report, err := atoll.NewStateFileClient(conn).Report(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", errSilent, err)
	}
	return report, nil
}
