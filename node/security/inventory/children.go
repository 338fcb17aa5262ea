package inventory

import (
	"cmp"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/metadata"
)

const (
	// maxChildren bounds the layers that a node reads at once.
	maxChildren = 16
	// childRoomBytes is what a child's temporary files may need: the largest program, beside a database of packages.
	childRoomBytes = 5 << 30
	// machineShare is the part of the machine's memory, one in so many bytes, that the children of a node without a limit may use.
	machineShare = 4
)

// resources are what a node has for its children.
type resources struct {
	// allowedCores are fewer than cores under a quota.
	cores, allowedCores int
	memory              int64
	room                uint64
}

func (r *Reader) resources() resources {
	have := resources{cores: runtime.NumCPU(), allowedCores: runtime.GOMAXPROCS(0), memory: machineMemory() / machineShare, room: r.Room()}
	if r.Memory != nil {
		have.memory = cmp.Or(r.Memory(), have.memory)
	}
	return have
}

// children returns how many may work at once.
func (r resources) children() int {
	cores := r.cores
	if r.allowedCores < r.cores { // A low priority does not keep them from using up the quota.
		cores = r.allowedCores / 2
	}
	return max(1, min(maxChildren, cores, int(r.memory/childMemoryBytes), int(r.room/childRoomBytes)))
}

// children are those of one Reader. They are for one goroutine, which must call end.
type children struct {
	// free has the child that has worked last at its end, since its process may still run.
	free     []*child
	busy     map[*child][]metadata.QueuedLayer
	finished chan *child
}

func (r *Reader) newChildren() children {
	all := children{busy: map[*child][]metadata.QueuedLayer{}, finished: make(chan *child, maxChildren)}
	for number := range maxChildren {
		all.free = append(all.free, &child{
			program: r.Program, dir: filepath.Join(r.Dir, strconv.Itoa(number)), memoryBytes: childMemoryBytes, spareMemory: r.Memory,
			cpuTime: childCPUTime, room: r.Room, count: r.countAttempt,
		})
	}
	return all
}

// next returns a free child, of which there must be one.
func (s *children) next() *child { return s.free[len(s.free)-1] }

// start has the next child work on a batch in the background.
func (s *children) start(batch []metadata.QueuedLayer, work func(*child)) {
	c := s.next()
	s.free = s.free[:len(s.free)-1]
	s.busy[c] = batch
	go func() {
		work(c)
		s.finished <- c
	}()
}

// have reports whether a child is working on a layer.
func (s *children) have(digest string) bool {
	for _, batch := range s.busy {
		if slices.ContainsFunc(batch, func(layer metadata.QueuedLayer) bool { return layer.Digest == digest }) {
			return true
		}
	}
	return false
}

func (s *children) takeBack(c *child) {
	delete(s.busy, c)
	s.free = append(s.free, c)
}

// collect takes back the children that have finished, and ends the processes of those that have been idle for long.
func (s *children) collect() {
	for len(s.finished) > 0 {
		s.takeBack(<-s.finished)
	}
	for _, c := range s.free {
		c.endIfIdle(time.Now())
	}
}

// end waits for all work, and ends all processes.
func (s *children) end() {
	for len(s.busy) > 0 {
		s.takeBack(<-s.finished)
	}
	for _, c := range s.free {
		c.end()
	}
}
