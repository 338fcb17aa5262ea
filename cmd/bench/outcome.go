package bench

import (
	"sync"
	"time"
)

// Outcome is how the clients of a crowd have fared.
type Outcome struct {
	// Done and Failed count operations. Broken counts those of both that lost a connection to a dying node.
	Done, Failed, Broken int
	// Errors has the first error of each kind.
	Errors []Fault
	// Seconds is the time until the last client had finished.
	Seconds float64
	// Latency is that of the operations that succeeded.
	Latency Latency
}

// outcomeRecord collects the operations of several goroutines.
type outcomeRecord struct {
	began          time.Time
	mu             sync.Mutex
	took           []time.Duration
	faults         faults
	failed, broken int
}

func (r *outcomeRecord) add(took time.Duration, broken bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if broken {
		r.broken++
	}
	if err != nil {
		r.failed++
		r.faults.add(err)
		return
	}
	r.took = append(r.took, took)
}

// outcome may be called once all goroutines have ended.
func (r *outcomeRecord) outcome() Outcome {
	return Outcome{
		Done: len(r.took), Failed: r.failed, Broken: r.broken, Errors: r.faults.sorted(),
		Seconds: time.Since(r.began).Seconds(), Latency: latencyOf(r.took),
	}
}
