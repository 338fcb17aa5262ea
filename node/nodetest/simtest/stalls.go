package simtest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk"
)

var stallKinds = []kind{
	{name: "a disk stalls", weight: 3, take: func(s *step) { s.stallDisks(false, 1) }},
	{name: "a disk of each node stalls", weight: 1, take: func(s *step) { s.stallDisks(true, 1) }},
	{name: "a disk refuses shards", weight: 4, take: (*step).refuseAtDisks},
	stopOfAnyNode,
	{name: "all disks stall", weight: 1, take: func(s *step) { s.stallDisks(true, maxDisks) }},
}

const maxDisks = 2

// stall is a fault of a disk that keeps its bytes. It hits shards and probes, and spares the metadata and the cache.
type stall struct {
	reads, writes bool
	// delay is what each call takes. Without one, calls hang until over is closed.
	delay time.Duration
	over  chan struct{}
}

func (st *stall) wait() {
	if st.delay > 0 {
		time.Sleep(st.delay)
	} else {
		<-st.over
	}
}

// stalls has the present stall of each disk of a machine. The node's goroutines read it out of turn.
type stalls [maxDisks]atomic.Pointer[stall]

// watchDisks has the calls of a node wait for its stalls.
func (m *machine) watchDisks(cfg *blobstore.Config) {
	cfg.ChangeCalls = m.refuseWrites
	second := m.mountPoint(1)
	stallAt := func(path string) *stall {
		if strings.HasPrefix(path, second) {
			return m.stalls[1].Load()
		}
		return m.stalls[0].Load()
	}
	cfg.WatchSteps = func(step disk.Step) {
		holdsMutex := step.Op == disk.OpRename || step.Op == disk.OpRemove // Waiting there would stop virtual time.
		if st := stallAt(step.Path); st != nil && st.writes && !step.Done && !holdsMutex {
			st.wait()
		}
	}
	cfg.WatchReads = func(folder string, isLookup bool) {
		// The kernel has names and free space in memory, unless the whole file system stands still.
		if st := stallAt(folder); st != nil && st.reads && (!isLookup || st.writes && st.delay == 0) {
			st.wait()
		}
	}
}

// stallDisks has the last disks of one machine stall, or of all at its site. No step stops these machines meanwhile, since a process
// that waits for a disk can't end.
func (s *step) stallDisks(onAllMachines bool, disks int) {
	first := s.victim()
	if first == nil {
		return
	}
	machines := []*machine{first}
	if onAllMachines {
		machines = those(first.site.machines, (*machine).isFree)
	}
	hits := s.dice.oneOf("reads", "writes", "reads and writes", "reads and writes")
	st := &stall{reads: strings.Contains(hits, "reads"), writes: strings.Contains(hits, "writes"), over: make(chan struct{})}
	how := "hang"
	if s.chance(30) {
		st.delay = s.between(20*time.Millisecond, 2*time.Second)
		how = fmt.Sprint("take ", st.delay.Round(time.Millisecond))
	}
	set := func(to *stall) {
		for _, m := range machines {
			m.held = to != nil
			for at := max(0, len(m.volumes)-disks); at < len(m.volumes); at++ {
				m.stalls[at].Store(to)
			}
		}
	}
	set(st)
	s.last(fmt.Sprintf("the %s of %s %s", hits, namesOf(machines), how), machines, func() func() {
		return func() {
			set(nil)
			close(st.over)
		}
	})
}
