package node

import "github.com/atollregistry/atoll/consensus/linux"

// Unless the operator has set a reserve, it is 1/reserveShare of a file system, and at most maxReserve.
const reserveShare, maxReserve = 20, 4 << 30

// spareBytes returns the room for temporary files in the first data folder, whose reserve the log needs. Other disks don't help.
func (p *parts) spareBytes() uint64 {
	free, total, err := linux.Space(p.folder.Path)
	if err != nil {
		p.log.Warn().Err(err).Msg("can't read the free space of the data folder")
		return 0
	}
	return beyondReserve(free, total, p.cfg.ReserveBytes)
}

func beyondReserve(free, total, reserve uint64) uint64 {
	return free - min(free, reserveOf(total, reserve))
}

func reserveOf(total, configured uint64) uint64 {
	if configured == 0 {
		return min(total/reserveShare, maxReserve)
	}
	return configured
}
