package alloctest

import (
	"syscall"
	"testing"
	"time"
)

// Processor has a benchmark report the processor time of what is measured until the result is called. On a machine that others use,
// too, that tells more than how long it took.
func Processor(b *testing.B) func() {
	began := ProcessorTime()
	return func() {
		b.ReportMetric(float64((ProcessorTime()-began).Microseconds())/1000/float64(b.N), "cpu-ms/op")
	}
}

// ProcessorTime returns what this process has used so far.
func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for wrong arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
