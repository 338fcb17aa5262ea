package metadata

import (
	"sync"
	"sync/atomic"

	"github.com/atollregistry/atoll/consensus/linux"
)

// Every page of the database that was ever read counts as the process's memory, and so do its neighbours, which the kernel maps
// along with it. The kernel can take them back, but the node seems to leak.

const (
	// residentGrowth is how many bytes of files the process may map before the database's are dropped.
	residentGrowth = 24 << 20
	// residentReads is after how many reads that is looked at. Each may map a few times 64 KiB.
	residentReads = 64
	// residentScan is after how many bytes of one long scan it is looked at.
	residentScan = 128 << 10
)

// residentPages keeps the database from filling the process's resident memory. Safe for concurrent use.
type residentPages struct {
	reads, bytes atomic.Uint64

	mu sync.Mutex
	// least is the least that the process has had mapped since the last drop.
	least int64
}

// read is called with each read, since a state that is only read is never synced.
func (r *residentPages) read(v view) {
	if r.reads.Add(1)%residentReads == 0 {
		r.limit(v)
	}
}

// scanned is called with each record of a read that goes through the whole state.
func (r *residentPages) scanned(v view, bytes int) {
	if r.bytes.Add(uint64(bytes)) >= residentScan {
		r.bytes.Store(0)
		r.limit(v)
	}
}

// limit drops the pages if there are too many. It is called at each commit and sync, and does not wait for another caller.
func (r *residentPages) limit(v view) {
	if !r.mu.TryLock() {
		return
	}
	defer r.mu.Unlock()
	mapped := linux.Mapped()
	if r.least = min(r.least, mapped); mapped-r.least > residentGrowth {
		v.dropResident()
		r.least = linux.Mapped()
	}
}

// dropResident takes the database's pages out of the resident memory until they are read again. bbolt does not move its map
// during a transaction.
func (v view) dropResident() { linux.DropMapped(v.tx.DB().Info().Data, v.tx.Size()) }
