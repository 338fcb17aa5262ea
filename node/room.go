package node

// spareBytes returns the room for temporary files in the first data folder, whose reserve the log needs. Other disks don't help.
func (c *core) spareBytes() uint64 {
	spare, err := c.stateRoom.SpareBytes()
	if err != nil {
		c.log.Warn().Err(err).Msg("can't read the free space of the data folder")
		return 0
	}
	return spare
}

// spoolBytes returns the room of which blobs that arrive from upstreams may take half. The cache does not give way to
// those at once, so that half must really be free.
func (c *core) spoolBytes() uint64 { return min(c.blobs.Disks()[0].FreeBytes, 2*c.spareBytes()) }

// evictableBytes returns the size of the history that would give way to a push.
func (c *core) evictableBytes() uint64 {
	all, _ := c.store.LocalUsage("**") // What is not counted yet is not evicted.
	if !c.store.TakesImages() {
		return 0
	}
	return all.GetHistoryBytes()
}

// eviction returns how many bytes of blobs should go, if at most so many can. That is none unless clients push.
func (c *core) eviction(evictable uint64) uint64 {
	if !c.blobs.IsPushedTo() && !c.peers.OthersArePushedTo() {
		return 0
	}
	return c.blobs.Eviction(evictable)
}
