// Package task runs long work that operators ask for, and that no request can wait for. Tasks live in the memory of the node
// that runs them, and end with its process.
package task

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxRunning is how many tasks a node runs at once.
	maxRunning = 4
	// maxEnded is how many ended tasks a node remembers, and keepEnded for how long at most.
	maxEnded  = 20
	keepEnded = 7 * 24 * time.Hour
	// maxFaultBytes bounds the faults that a task keeps. It counts the others.
	maxFaultBytes = 4 << 20
	// idLetters is the length of the random part of an id.
	idLetters = 8
)

var (
	// ErrUnknown says that this node has no such task.
	ErrUnknown = errors.New("task unknown")
	// ErrTooMany says that this node runs as many tasks as it may.
	ErrTooMany = fmt.Errorf("%d tasks are running", maxRunning)
)

// Tasks are a node's tasks.
type Tasks struct {
	// node is the node's name, with which the ids begin.
	node string
	log  zerolog.Logger
	// begun has the tasks that Run is to start. It has room for all that may run.
	begun chan *Task

	mu  sync.Mutex // guards all, and what the tasks tell
	all []*Task    // in the order of their start
}

// New returns the tasks of a node. They run while Run does.
func New(node string, log zerolog.Logger) *Tasks {
	return &Tasks{node: node, log: log, begun: make(chan *Task, maxRunning)}
}

// NodeOf returns the name of the node that runs a task.
func NodeOf(id string) string {
	node, _, _ := strings.Cut(id, ".")
	return node
}

// Work is what a task does. It ends with ctx, and tells t how far it is.
type Work func(ctx context.Context, t *Task) error

// Task is a task of this node.
type Task struct {
	of   *Tasks
	work Work
	// cancelled is closed when an operator ends the task.
	cancelled chan struct{}

	record     *atoll.Task
	faults     []*atoll.TaskFault
	faultBytes int
}

// Run runs the tasks that are started until ctx ends, and they with it. If ctx is optional, a panic ends only its task.
func (s *Tasks) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case t := <-s.begun:
			running.Go(func() { t.run(ctx) })
		case <-ctx.Done():
			return nil
		}
	}
}

// Start starts a task. Error: ErrTooMany.
func (s *Tasks) Start(kind, by string, work Work) (*atoll.Task, error) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(now)
	if s.running() == maxRunning {
		return nil, ErrTooMany
	}
	t := &Task{of: s, work: work, cancelled: make(chan struct{}), record: &atoll.Task{
		Id: s.node + "." + strings.ToLower(rand.Text()[:idLetters]), Kind: kind, By: by, StartedUnixMs: now.UnixMilli(),
	}}
	s.all = append(s.all, t)
	s.begun <- t
	return pb.CloneOf(t.record), nil
}

// forget drops the oldest of the ended tasks. s.mu is held.
func (s *Tasks) forget(now time.Time) {
	ended := len(s.all) - s.running()
	s.all = slices.DeleteFunc(s.all, func(t *Task) bool {
		if t.record.EndedUnixMs == 0 || ended <= maxEnded && now.Sub(time.UnixMilli(t.record.EndedUnixMs)) <= keepEnded {
			return false
		}
		ended--
		return true
	})
}

// running counts the tasks that have not ended. s.mu is held.
func (s *Tasks) running() (running int) {
	for _, t := range s.all {
		if t.record.EndedUnixMs == 0 {
			running++
		}
	}
	return running
}

// List returns all tasks, the oldest first.
func (s *Tasks) List() (tasks []*atoll.Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(time.Now())
	for _, t := range s.all {
		tasks = append(tasks, pb.CloneOf(t.record))
	}
	return tasks
}

// find returns a task. s.mu is held. Error: ErrUnknown.
func (s *Tasks) find(id string) (*Task, error) {
	i := slices.IndexFunc(s.all, func(t *Task) bool { return t.record.Id == id })
	if i < 0 {
		return nil, ErrUnknown
	}
	return s.all[i], nil
}

// Faults returns at most limit of the faults that a task has found and kept, after the first so many, and whether there are
// more. Error: ErrUnknown.
func (s *Tasks) Faults(id string, after, limit int) (faults []*atoll.TaskFault, more bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, err := s.find(id)
	if err != nil {
		return nil, false, err
	}
	rest := t.faults[min(after, len(t.faults)):] // Faults don't change.
	return slices.Clone(rest[:min(limit, len(rest))]), len(rest) > limit, nil
}

// End ends a task that runs. Error: ErrUnknown.
func (s *Tasks) End(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, err := s.find(id)
	if err == nil && t.record.EndedUnixMs == 0 && !t.record.Cancelled {
		t.record.Cancelled = true
		close(t.cancelled)
	}
	return err
}

// run does the work.
func (t *Task) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with ctx
		select {
		case <-t.cancelled:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := loop.Try(ctx, func(ctx context.Context) error { return t.work(ctx, t) })
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.record.EndedUnixMs = time.Now().UnixMilli()
	t.record.Doing = ""
	if err != nil && !t.record.Cancelled {
		t.record.Error = err.Error()
	}
	t.of.log.Info().Err(err).Str("task", t.record.Id).Str("kind", t.record.Kind).Bool("cancelled", t.record.Cancelled).Uint64("faults", t.record.Faults).Msg("task ended")
}

// Progress says what the task has gone through so far.
func (t *Task) Progress(blobs, manifests, bytes uint64) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.record.Blobs, t.record.Manifests, t.record.Bytes = blobs, manifests, bytes
}

// ProgressTags says how many tags the task has gone through so far.
func (t *Task) ProgressTags(tags uint64) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.record.Tags = tags
}

// Describe says what the task is doing or waiting for.
func (t *Task) Describe(doing string) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.record.Doing = doing
}

// Found adds a fault, which must not be changed afterwards.
func (t *Task) Found(fault *atoll.TaskFault) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.record.Faults++
	if t.faultBytes += pb.Size(fault); t.faultBytes <= maxFaultBytes {
		t.faults = append(t.faults, fault)
	}
}
