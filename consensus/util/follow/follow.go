// Package follow watches files that may be replaced while in use, such as certificates and password files.
package follow

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// Interval is the time between two checks.
const Interval = 10 * time.Second

// Files are files that may be replaced while in use. Unusable files are ignored.
type Files struct {
	what     string
	log      zerolog.Logger
	load     func() (changed bool, err error)
	describe func(*zerolog.Event)
	interval time.Duration

	mu sync.Mutex // held while the files are read
	// problem is why the files could not be used at the last check, so that it is logged once; nil or empty if they
	// could.
	problem atomic.Pointer[string]
}

// New returns files that the log calls what. load reads them and uses what is new; describe adds what is in use to a
// log line.
func New(what string, log zerolog.Logger, load func() (changed bool, err error), describe func(*zerolog.Event)) *Files {
	return &Files{what: what, log: log, load: load, describe: describe, interval: Interval}
}

// Open reads the files for the first time. Problem tells of a failure, too.
func (f *Files) Open() error {
	_, err := f.load()
	if err != nil {
		f.problem.Store(new(err.Error()))
	}
	return err
}

// Run checks the files until ctx ends. It compares their content, not their times: Kubernetes swaps mounted secrets by
// a symbolic link.
func (f *Files) Run(ctx context.Context) error { return Every(ctx, f.interval, f.Reload) }

// Every calls look at each interval until ctx ends.
func Every(ctx context.Context, interval time.Duration, look func()) error {
	for range loop.Ticks(ctx, interval) {
		look()
	}
	return nil
}

// Reload checks the files now.
func (f *Files) Reload() {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed, err := f.load()
	problem := ""
	if err != nil {
		problem = err.Error()
	}
	if problem != f.Problem() && err != nil {
		f.log.Error().Err(err).Func(f.describe).Msg("cannot use new " + f.what + "; keeping the old one")
	}
	f.problem.Store(&problem)
	if changed {
		f.log.Info().Func(f.describe).Msg(f.what + " replaced")
	}
}

// Problem returns why the files cannot be used as they are now; empty if they can.
func (f *Files) Problem() string {
	if problem := f.problem.Load(); problem != nil {
		return *problem
	}
	return ""
}
