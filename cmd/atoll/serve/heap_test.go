package serve

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

func TestCollectorFollowsTheHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	percent := func() uint64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	paceGC()
	buffers := make([]byte, 2*heapAim)
	proctest.Eventually(t, time.Minute, "a heap of buffers may grow only a little", func() bool { return percent() < 20 })
	runtime.KeepAlive(buffers)
	pointers := make([]*byte, heapAim/8)
	proctest.Eventually(t, time.Minute, "a heap of pointers may double", func() bool { now := percent(); return now > 80 && now <= 100 })
	runtime.KeepAlive(pointers)
	proctest.Eventually(t, time.Minute, "a small heap has more room", func() bool { return percent() > 200 })
}
