package alloctest

import (
	"syscall"
	"testing"
	"time"
)

// Processor has a benchmark report the processor time of what is measured until the result is called. On a machine that others use,
// too, that tells more than how long it took.
func Processor(b *testing.B) func() {
	began := processorTime(b)
	return func() {
		b.ReportMetric(float64((processorTime(b)-began).Microseconds())/1000/float64(b.N), "cpu-ms/op")
	}
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
