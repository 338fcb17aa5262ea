package backup

import (
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

// request is an operator's wish for a backup out of turn. All nodes get the same time, so that those which share a place make one backup.
type request struct {
	wanted time.Time
	// pending says that the node has neither found such a backup nor finished an attempt.
	pending bool
}

// Ask answers another node's question. If that wants a backup, it begins one, and tells how the backups were before.
func (s *Schedule) Ask(question *atoll.AskBackupRequest) *atoll.AskBackupResponse {
	if question.GetWantedUnixMs() == 0 || s.cfg.To == "" {
		return &atoll.AskBackupResponse{Pending: s.isPending(), Report: s.Report()} // In this order, the report has the outcome.
	}
	before := s.Report()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.request = request{time.UnixMilli(question.GetWantedUnixMs()), true}
	loop.Nudge(s.asked)
	return &atoll.AskBackupResponse{Pending: true, Report: before}
}

func (s *Schedule) isPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.request.pending
}

// takeRequest returns the latest request. If it is pending, it makes that backup due and cancels the retry delay.
func (s *Schedule) takeRequest() request {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.request.pending {
		s.wanted, s.retryAt = s.request.wanted, time.Time{}
	}
	return s.request
}

// answer ends the request that a step has taken, unless another node holds the place or a newer request has come.
func (s *Schedule) answer(taken request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.request == taken && !s.seen.running {
		s.request.pending = false
	}
}
