package pull

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// How often progress is shown on a terminal, and in a log.
const terminalInterval, logInterval = 250 * time.Millisecond, 10 * time.Second

// progress tells how far a pull is, and what goes wrong on the way.
type progress struct {
	terminal bool
	// done counts the bytes of layers that the folder has.
	done atomic.Int64

	mu  sync.Mutex
	out io.Writer
}

// print replaces a terminal's unfinished line.
func (p *progress) print(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal {
		text = "\r\x1b[K" + text
	}
	fmt.Fprint(p.out, text)
}

func (p *progress) warn(text string) { p.print("warning: " + cli.OneLine(text) + "\n") }

// show prints the progress until ctx ends.
func (p *progress) show(ctx context.Context, layers []layer) {
	defer p.print("")
	var total uint64
	for _, l := range layers {
		total += uint64(l.Size)
	}
	interval, end := logInterval, "\n"
	if p.terminal {
		interval, end = terminalInterval, ""
	}
	for loop.Sleep(ctx, interval) == nil {
		done := min(uint64(p.done.Load()), total)
		p.print(fmt.Sprintf("%3d %%, %s of %s%s", done*100/max(total, 1), input.FormatBytes(done), input.FormatBytes(total), end))
	}
}
