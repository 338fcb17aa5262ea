// Package auditexport sends audit records to syslog or to the journal. Neither can hold up a request.
package auditexport

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
)

const (
	// maxQueued and maxQueuedBytes bound the records that wait for one receiver. One has about 400 bytes.
	maxQueued, maxQueuedBytes = 50_000, 16 << 20
	// connectPause is the time between two attempts to connect, and lastWords how long a node that stops goes on sending.
	connectPause, lastWords = 5 * time.Second, 2 * time.Second
)

// Receiver takes records. Each call ends within a few seconds.
type Receiver interface {
	// Connect does nothing while it is connected.
	Connect(ctx context.Context) error
	Send(record string) error
	Close()
}

// Queue keeps records until their receiver takes them. If it is full, it drops new ones, so that no flood erases what came before it.
type Queue struct {
	// Dropped counts those.
	Dropped atomic.Uint64

	setting  string
	receiver Receiver
	records  chan string
	bytes    atomic.Int64
	fault    atomic.Pointer[error]
	// droppedEarlier is what Dropped was when the queue last ran empty.
	droppedEarlier atomic.Uint64
	// next is the record that Run has taken and not yet sent.
	next string
}

// NewQueue returns the queue for the receiver that a setting names.
func NewQueue(setting string, receiver Receiver) *Queue {
	return &Queue{setting: setting, receiver: receiver, records: make(chan string, maxQueued)}
}

// Add does not wait.
func (q *Queue) Add(record string) {
	if q.bytes.Load() < maxQueuedBytes {
		select {
		case q.records <- record:
			q.bytes.Add(int64(len(record)))
			return
		default:
		}
	}
	q.Dropped.Add(1)
}

// Run sends records until shortly after ctx has ended.
func (q *Queue) Run(ctx context.Context, log zerolog.Logger) {
	defer q.receiver.Close()
	for ctx.Err() == nil {
		records := q.records
		if q.sendAll(ctx) != nil {
			records = nil
		}
		select {
		case <-ctx.Done():
		case q.next = <-records:
		case <-time.After(connectPause):
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
	defer cancel()
	if q.sendAll(last) != nil {
		log.Error().Str("problem", q.Problem()).Msg("stopping without the audit records that wait")
	}
}

func (q *Queue) sendAll(ctx context.Context) error {
	for {
		err := ctx.Err()
		if err == nil {
			err = q.receiver.Connect(ctx)
		}
		if err == nil && q.next != "" {
			err = q.receiver.Send(q.next)
		}
		if q.fault.Store(&err); err != nil {
			return err
		}
		q.bytes.Add(-int64(len(q.next)))
		if q.next = ""; len(q.records) == 0 {
			q.droppedEarlier.Store(q.Dropped.Load())
			return nil
		}
		q.next = <-q.records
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
