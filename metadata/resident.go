package metadata

import "github.com/atollregistry/atoll/consensus/linux"

// Every page of the database that was ever read counts as the process's memory, and so do its neighbours, which the kernel maps
// along with it. The kernel can take them back, but the node seems to leak.

// residentGrowth is how many bytes of files the process may map before the database's are dropped.
const residentGrowth = 24 << 20

// residentPages keeps a database that is written to from filling the process's resident memory.
type residentPages struct {
	// least is the least that the process has had mapped since the last drop.
	least int64
}

// limit drops the pages if there are too many. It is called at each sync. At each commit it would keep closer to the limit,
// but mapping pages again would take a seventh of the time of small pushes.
func (r *residentPages) limit(v view) error {
	mapped := linux.Mapped()
	if r.least = min(r.least, mapped); mapped-r.least > residentGrowth {
		v.dropResident()
		r.least = linux.Mapped()
	}
	return nil
}

// dropResident takes the database's pages out of the resident memory until they are read again. bbolt does not move its map
// during a transaction.
func (v view) dropResident() { linux.DropMapped(v.tx.DB().Info().Data, v.tx.Size()) }
