package metadata

import "github.com/atollregistry/atoll/proto"

// DroppedExtent is an extent that is no longer on record.
type DroppedExtent struct {
	Extent *proto.Extent
	// Unread means that the extent was never part of a blob, or that an operator wants its space now. No later command can
	// name it, so its shards can be deleted at once: an extent is in one command only, and copies of that get
	// the first answer.
	Unread bool
	// Duplicates is the digest of a blob that had its bytes already, according to the records. They may be wrong.
	Duplicates string
}

// discardExtents is dropExtents for the extents of an upload that never became a blob's.
func (c *commandTx) discardExtents(ids [][]byte) error {
	before := len(c.dropped)
	err := c.dropExtents(ids)
	for i := range c.dropped[before:] {
		c.dropped[before+i].Unread = true
	}
	return err
}

// discardDuplicate discards the extents of a blob that was pushed again.
func (c *commandTx) discardDuplicate(digest string, fresh []*proto.Extent, recorded [][]byte) error {
	before := len(c.dropped)
	if err := c.discardFresh(fresh); err != nil {
		return err
	}
	err := c.discardExtents(recorded)
	for i := range c.dropped[before:] {
		c.dropped[before+i].Duplicates = digest
	}
	return err
}

// discardFresh marks extents from the current command as garbage, except those on record, which are in use.
func (c *commandTx) discardFresh(extents []*proto.Extent) error {
	for _, e := range extents {
		recorded, err := c.Has(bucketExtents, e.GetId())
		if err != nil {
			return err
		}
		if !recorded {
			c.dropped = append(c.dropped, DroppedExtent{Extent: e, Unread: true})
		}
	}
	return nil
}
