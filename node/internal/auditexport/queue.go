// Package auditexport sends audit records to syslog or to the journal. Neither can hold up a request.
package auditexport

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/loop"
)

const (
	// maxQueuedBytes bounds the records that wait for one receiver. One has about 400 bytes.
	maxQueuedBytes = 16 << 20
	// lastWords is how long a node that stops goes on sending.
	lastWords = 2 * time.Second
)

var retryPauses = loop.Backoff{First: 250 * time.Millisecond, Max: 30 * time.Second}

// Receiver takes records. Each call ends within a few seconds.
type Receiver interface {
	// Connect does nothing while it is connected.
	Connect(ctx context.Context) error
	Send(record string) error
	Close()
}

// Queue keeps records until their receiver takes them. If too many wait, it drops the oldest.
type Queue struct {
	setting  string
	receiver Receiver
	added    loop.Signal

	mu      sync.Mutex
	records []string
	bytes   int
	dropped uint64
	fault   error
}

// NewQueue returns the queue for the receiver that a setting names.
func NewQueue(setting string, receiver Receiver) *Queue {
	return &Queue{setting: setting, receiver: receiver}
}

// Add does not wait.
func (q *Queue) Add(record string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.records = append(q.records, record)
	for q.bytes += len(record); q.bytes > maxQueuedBytes; q.dropped++ {
		q.removeOldest()
	}
	q.added.Raise()
}

func (q *Queue) removeOldest() {
	q.bytes -= len(q.records[0])
	q.records[0] = ""
	q.records = q.records[1:]
}

// Run sends records until shortly after ctx has ended.
func (q *Queue) Run(ctx context.Context, log zerolog.Logger) {
	defer q.receiver.Close()
	for failures := 0; ctx.Err() == nil; {
		added := q.added.Next()
		pause := retryPauses.Max
		if err := q.sendAll(ctx); err != nil {
			failures++
			added, pause = nil, retryPauses.After(failures)
		} else {
			failures = 0
		}
		select {
		case <-ctx.Done():
		case <-added:
		case <-time.After(pause):
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
	defer cancel()
	if q.sendAll(last) != nil {
		log.Error().Str("problem", q.Problem()).Msg("stopping without the audit records that wait")
	}
}

func (q *Queue) sendAll(ctx context.Context) (err error) {
	for more := true; more && err == nil; {
		if err = cmp.Or(ctx.Err(), q.receiver.Connect(ctx)); err == nil {
			more, err = q.sendOldest()
		}
		q.mu.Lock()
		q.fault = err
		q.mu.Unlock()
	}
	return err
}

func (q *Queue) sendOldest() (found bool, _ error) {
	q.mu.Lock()
	oldest, dropped := slices.Clone(q.records[:min(1, len(q.records))]), q.dropped
	q.mu.Unlock()
	if len(oldest) == 0 {
		return false, nil
	}
	err := q.receiver.Send(oldest[0])
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil && q.dropped == dropped { // Otherwise Add has removed it.
		q.removeOldest()
	}
	return true, err
}

// Dropped counts the records that had no room.
func (q *Queue) Dropped() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Problem returns a line for the status; empty while records arrive.
func (q *Queue) Problem() string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.fault == nil {
		return ""
	}
	return fmt.Sprintf("this node can't send audit records to %s, so %d wait and %d were dropped: check the receiver: %v",
		q.setting, len(q.records), q.dropped, q.fault)
}
