package alloctest

import (
	"runtime/metrics"
	"testing"
)

// baseBytes is for what a test allocates whatever its input is, such as buffers and tables that are built at their first use.
const baseBytes = 2 << 20

// Limit fails a test that allocates more than so many bytes, beside baseBytes, from here to its end. A fuzz target passes a multiple of
// its input's length. Garbage and other goroutines count too, so the test must not be parallel.
func Limit(t *testing.T, bytes int) {
	t.Helper()
	before := allocated()
	t.Cleanup(func() {
		t.Helper()
		if used := allocated() - before; used > baseBytes+bytes && !RaceDetector {
			t.Errorf("%d bytes were allocated, and the limit is %d", used, baseBytes+bytes)
		}
	})
}

func allocated() int {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
