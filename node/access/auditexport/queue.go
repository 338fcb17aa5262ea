// Package auditexport sends audit records to syslog or to the journal. Neither can hold up a request.
package auditexport

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/rs/zerolog"
)

const (
	// maxQueuedBytes bounds the records that wait for one receiver. One has about 400 bytes. Anybody can cause a refusal, so those
	// of strangers have room of their own.
	maxQueuedBytes, maxStrangersBytes = 16 << 20, 4 << 20
	// batchBytes is how much is sent before the receiver must have acknowledged it.
	batchBytes = 256 << 10
	// maxHalvings leaves one record in a batch.
	maxHalvings = 10
	// connectPause is the time between two attempts to connect, and lastWords how long a node that stops goes on sending.
	connectPause, lastWords = 5 * time.Second, 2 * time.Second
)

// Receiver takes records. Each call ends within a few seconds after its last progress.
type Receiver interface {
	// Connect does nothing while it is connected.
	Connect(ctx context.Context) error
	// Send returns how many of the first records are known to have arrived.
	Send(ctx context.Context, records []string) (arrived int, err error)
	Close()
}

// Queue keeps records until their receiver has them. If it is full, it drops new ones, so that no flood erases what came before it.
type Queue struct {
	// Dropped counts those.
	Dropped atomic.Uint64

	setting  string
	receiver Receiver
	added    chan struct{}
	fault    atomic.Pointer[error]
	// droppedEarlier is what Dropped was when the queue last ran empty.
	droppedEarlier atomic.Uint64

	// halvings shrinks the batches for a receiver that breaks off, so that it still gets ahead. Only Run uses it.
	halvings int

	mu      sync.Mutex
	waiting []waitingRecord
	// room and strangersRoom are the bytes that may still be added.
	room, strangersRoom int
}

type waitingRecord struct {
	line string
	// room is the one that it takes.
	room *int
}

// NewQueue returns the queue for the receiver that a setting names.
func NewQueue(setting string, receiver Receiver) *Queue {
	return &Queue{setting: setting, receiver: receiver, added: make(chan struct{}, 1), room: maxQueuedBytes, strangersRoom: maxStrangersBytes}
}

// Add does not wait.
func (q *Queue) Add(line string) {
	room := &q.room
	if refusesStranger(line) {
		room = &q.strangersRoom
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if *room <= 0 {
		q.Dropped.Add(1)
		return
	}
	*room -= len(line)
	q.waiting = append(q.waiting, waitingRecord{line, room})
	select {
	case q.added <- struct{}{}:
	default:
	}
}

// refusesStranger reports whether a record is about a failed request of somebody who has not proved who they are.
func refusesStranger(line string) bool {
	var record struct{ Event, Result, Subject string }
	if json.Unmarshal([]byte(line), &record) != nil || record.Result == audit.ResultOK {
		return false
	}
	isLogin := record.Event == audit.EventLogin || record.Event == "session begin"
	return record.Subject == "" || record.Subject == "anonymous" || isLogin
}

// oldest returns the next batch.
func (q *Queue) oldest() (lines []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for size := 0; size < batchBytes>>q.halvings && len(lines) < len(q.waiting); {
		line := q.waiting[len(lines)].line
		lines = append(lines, line)
		size += len(line)
	}
	return lines
}

func (q *Queue) resizeBatches(lastSend error) {
	if lastSend != nil {
		q.halvings = min(q.halvings+1, maxHalvings)
	} else {
		q.halvings = max(q.halvings-1, 0)
	}
}

func (q *Queue) forgetOldest(count int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, record := range q.waiting[:count] {
		*record.room += len(record.line)
	}
	clear(q.waiting[:count])
	q.waiting = q.waiting[count:]
}

// Run sends records until shortly after ctx has ended.
func (q *Queue) Run(ctx context.Context, log zerolog.Logger) {
	defer q.receiver.Close()
	// A batch that is cut off would be sent twice, so sending outlives ctx.
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	context.AfterFunc(ctx, func() { time.AfterFunc(lastWords, cancel) })
	for ctx.Err() == nil {
		added := q.added
		if q.sendAll(sending) != nil {
			added = nil
		}
		select {
		case <-ctx.Done():
		case <-added:
		case <-time.After(connectPause):
		}
	}
	if q.sendAll(sending) != nil && len(q.oldest()) > 0 {
		log.Error().Str("problem", q.Problem()).Msg("stopping without the audit records that wait")
	}
}

func (q *Queue) sendAll(ctx context.Context) error {
	for {
		err := ctx.Err()
		if err == nil {
			err = q.receiver.Connect(ctx)
		}
		batch, arrived := q.oldest(), 0
		if err == nil && len(batch) > 0 {
			arrived, err = q.receiver.Send(ctx, batch)
			q.resizeBatches(err)
		}
		q.forgetOldest(arrived)
		if q.fault.Store(&err); err != nil {
			return err
		}
		if len(batch) == 0 {
			q.droppedEarlier.Store(q.Dropped.Load())
			return nil
		}
	}
}

// Problem returns a line for the status; empty while all records arrive.
func (q *Queue) Problem() string {
	if fault := q.fault.Load(); fault != nil && *fault != nil {
		return fmt.Sprintf("this node can't send audit records to %s, and has dropped %d: check the receiver: %v", q.setting, q.Dropped.Load(), *fault)
	}
	if dropped := q.Dropped.Load(); dropped > q.droppedEarlier.Load() {
		return fmt.Sprintf("%s takes audit records too slowly, and this node has dropped %d: check the receiver and its link", q.setting, dropped)
	}
	return ""
}
