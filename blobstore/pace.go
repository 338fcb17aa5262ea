package blobstore

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/blobstore/layout"
)

const (
	// paceBurstBytes is what may be spent at once after a pause. Any run of cells fits into it.
	paceBurstBytes = 2 * layout.MaxReadBytes
	// Repair may use the whole speed of a link while clients take less than a yieldShare of it.
	yieldShare = 8
	// It always gets a leastShare of what the clients move, and leastBytesPerSecond.
	leastShare          = 4
	leastBytesPerSecond = 256 << 10
	// assumedBytesPerSecond is the speed of a link over which repair has not read yet.
	assumedBytesPerSecond = 64 << 20
	// speedReads is about how many reads the speed is measured over.
	speedReads = 16
)

// pace limits the bytes per second that all repairs on this node spend together: to the operator's rate, or else to what clients
// leave. Safe for concurrent use.
type pace struct {
	limiter *rate.Limiter
	// bytesPerSecond is called each time, since operators change the limit; 0 means no limit.
	bytesPerSecond func() uint64
	// yieldTo is Config.RepairYieldsTo.
	yieldTo func() (clientBytesPerSecond uint64, yields bool)

	mu sync.Mutex // guards what follows
	// reading counts repair's running reads from other nodes. While there are any, the time since counted is not in seconds yet.
	reading int
	counted time.Time
	// bytes is what those reads have brought, and seconds how long any of them ran. Both fade with each read.
	bytes, seconds float64
	// unpaid is what they have brought since the last wait.
	unpaid int
}

func newPace(bytesPerSecond func() uint64, yieldTo func() (uint64, bool)) *pace {
	if yieldTo == nil {
		yieldTo = func() (uint64, bool) { return 0, false }
	}
	return &pace{limiter: rate.NewLimiter(rate.Inf, paceBurstBytes), bytesPerSecond: bytesPerSecond, yieldTo: yieldTo}
}

// leftByClients returns how many bytes repair may move in a second over a link of some speed. Twice the clients' load halves it.
func leftByClients(speed, clients float64) rate.Limit {
	if clients == 0 {
		return rate.Inf
	}
	return rate.Limit(max(speed*speed/(yieldShare*clients), clients/leastShare, leastBytesPerSecond))
}

// beginRead notes a read from another node, which endRead must end. Such reads show the speed of the links and disks behind them.
func (p *pace) beginRead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reading == 0 {
		p.counted = time.Now()
	}
	p.reading++
}

// endRead ends a read of so many bytes. One that has failed says nothing about the speed.
func (p *pace) endRead(bytes int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	took := time.Since(p.counted)
	p.counted = time.Now()
	p.reading--
	if err == nil {
		p.bytes += float64(bytes) - p.bytes/speedReads
		p.seconds += took.Seconds() - p.seconds/speedReads
		p.unpaid += bytes
	}
}

// takeReads returns the speed of the reads, and their bytes since the last call.
func (p *pace) takeReads() (speed float64, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes = p.unpaid
	p.unpaid = 0
	if p.seconds == 0 {
		return assumedBytesPerSecond, bytes
	}
	return p.bytes / p.seconds, bytes
}

// wait waits until so many bytes may be written, or ctx ends. The operator's rate counts only those. Clients also feel what was read.
func (p *pace) wait(ctx context.Context, bytes int) error {
	speed, read := p.takeReads()
	limit := rate.Inf
	if clients, yields := p.yieldTo(); yields {
		limit = leftByClients(speed, float64(clients))
		bytes += read
	} else if wanted := p.bytesPerSecond(); wanted > 0 {
		limit = rate.Limit(wanted)
	}
	if p.limiter.Limit() != limit {
		p.limiter.SetLimit(limit)
	}
	for bytes > 0 {
		some := min(bytes, paceBurstBytes)
		if err := p.limiter.WaitN(ctx, some); err != nil {
			return fmt.Errorf("wait for repair's pace: %w", err)
		}
		bytes -= some
	}
	return nil
}

// pacedReader reads no faster than its pace.
type pacedReader struct {
	ctx    context.Context
	pace   *pace
	source io.Reader
}

func (p *pacedReader) Read(b []byte) (int, error) {
	n, err := p.source.Read(b)
	if waitErr := p.pace.wait(p.ctx, n); waitErr != nil {
		return n, waitErr
	}
	return n, err
}
