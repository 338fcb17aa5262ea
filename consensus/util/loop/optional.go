package loop

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"
)

// PanicPause is how long optional work rests after a panic, before it begins again.
const PanicPause = 5 * time.Minute

// Panic is what has ended optional work.
type Panic struct {
	Value any
	Stack []byte
}

func (p *Panic) Error() string { return fmt.Sprint("a fault in atoll: ", p.Value) }

type reportKey struct{}

type runKey struct{}

// Optional marks work that a process can do without. A panic in Keep or Try below this context goes to report, and
// ends only that work.
func Optional(ctx context.Context, report func(*Panic)) context.Context {
	return context.WithValue(ctx, reportKey{}, report)
}

// Keep runs work until it returns by itself. If that is optional, a panic ends its context, and it begins again after PanicPause.
func Keep(ctx context.Context, work func(context.Context)) {
	for runOnce(ctx, work) != nil && Sleep(ctx, PanicPause) == nil {
		continue
	}
}

// Try runs work once. If that is optional, a panic ends its context, and is returned as a *Panic.
func Try(ctx context.Context, work func(context.Context) error) error {
	err := errPanicked
	if ended := runOnce(ctx, func(ctx context.Context) { err = work(ctx) }); ended != nil {
		return ended
	}
	return err
}

// runOnce returns the panic that has ended the work, or nil.
func runOnce(ctx context.Context, work func(context.Context)) (ended *Panic) {
	if ctx.Value(reportKey{}) == nil {
		work(ctx)
		return nil
	}
	run, end := context.WithCancelCause(ctx)
	defer end(nil)
	func() {
		run := context.WithValue(run, runKey{}, end)
		defer Contain(run)
		work(run)
	}()
	if ctx.Err() == nil {
		ended, _ = context.Cause(run).(*Panic) //nolint:errorlint // Contain does not wrap it.
	}
	return ended
}

// Contain is deferred by each goroutine that optional work starts, so that its panic ends that work. In other work it does nothing.
func Contain(ctx context.Context) {
	end, isOptional := ctx.Value(runKey{}).(context.CancelCauseFunc)
	if !isOptional {
		return
	}
	if value := recover(); value != nil {
		ended := &Panic{value, debug.Stack()}
		ctx.Value(reportKey{}).(func(*Panic))(ended)
		end(ended)
	}
}
