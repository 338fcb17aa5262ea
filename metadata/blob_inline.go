package metadata

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/atollregistry/atoll/metadata/internal/packed"
	"github.com/atollregistry/atoll/proto"
)

// Storing a few KiB as shards costs more than they weigh: a stream, a file and two fsyncs on each holder. So the first
// bytes of a blob may be stored in the command that records them, and from there in the state. Such an extent is
// inline: it has no layout, holders or shards, and is as safe as its record.

// MaxInlineExtentEnd is the offset in a blob at which its last inline extent must end. It bounds what a blob adds to
// the state, and is part of the log's format.
const MaxInlineExtentEnd = 32 << 10

// isInline reports whether the state contains the extent's bytes.
func isInline(e *proto.Extent) bool { return e.GetLayout() == nil }

// storedBytes returns how many bytes of an inline extent the state has.
func storedBytes(e *proto.Extent) uint64 { return cmp.Or(uint64(e.GetDeflatedBytes()), e.GetSize()) }

// checkInline refuses an inline extent that is incomplete or ends beyond MaxInlineExtentEnd.
func checkInline(e *proto.Extent, offset uint64) error {
	switch {
	case uint64(len(e.GetContent())) != storedBytes(e), storedBytes(e) > e.GetSize():
		return invalid("extent %x has no layout, and %d bytes of content instead of %d", e.GetId(), len(e.GetContent()), e.GetSize())
	case len(e.GetHolders()) > 0:
		return invalid("extent %x has %d holders and no layout", e.GetId(), len(e.GetHolders()))
	case e.GetSize() > MaxInlineExtentEnd-offset:
		return invalid("extent %x can't be inline: it ends after byte %d of its blob", e.GetId(), MaxInlineExtentEnd)
	}
	return nil
}

// contentPieceBytes is how much of an inline extent goes into one record. Two of these fill a page of the database.
// Larger values share runs of pages, which bbolt splits only beyond four values (bbolt cluster_node.go, splitTwo) and writes
// again with each new value. The size is part of the log's format, since the state hash covers records.
const contentPieceBytes = 2000

// contentKey is the key of an extent's n-th piece.
func contentKey(id []byte, n int) []byte { return append(bytes.Clone(id), byte(n)) }

func pieceBytes(e *proto.Extent) int {
	if e.GetDeflatedBytes() > 0 {
		return deflatedPieceBytes
	}
	return contentPieceBytes
}

// contentPieces returns the number of an extent's pieces.
func contentPieces(e *proto.Extent) int {
	return (int(storedBytes(e)) + pieceBytes(e) - 1) / pieceBytes(e)
}

// putContent stores the bytes of an inline extent in separate records, so that listing extents does not read them.
func (c *commandTx) putContent(e *proto.Extent) error {
	if !isInline(e) {
		return nil
	}
	content := e.GetContent()
	e.Content = nil
	for n := range contentPieces(e) {
		piece := content[n*pieceBytes(e) : min((n+1)*pieceBytes(e), len(content))]
		if err := c.PutValue(bucketExtentContents, contentKey(e.GetId(), n), piece); err != nil {
			return err
		}
	}
	return nil
}

// dropContent undoes putContent.
func (c *commandTx) dropContent(e *proto.Extent) error {
	if !isInline(e) {
		return nil
	}
	for n := range contentPieces(e) {
		if err := c.Remove(bucketExtentContents, contentKey(e.GetId(), n)); err != nil {
			return err
		}
	}
	return nil
}

// fillContent reads back what putContent has stored.
func (v view) fillContent(e *proto.Extent) (err error) {
	if !isInline(e) {
		return nil
	}
	if e.GetSize() > MaxInlineExtentEnd {
		return fmt.Errorf("%w: inline extent %x of %d bytes", ErrCorrupt, e.GetId(), e.GetSize())
	}
	content := make([]byte, 0, storedBytes(e))
	for n := range contentPieces(e) {
		piece, found, err := v.Value(bucketExtentContents, contentKey(e.GetId(), n))
		if err != nil {
			return err
		}
		if want := min(int(storedBytes(e))-len(content), pieceBytes(e)); !found || len(piece) != want {
			return fmt.Errorf("%w: piece %d of inline extent %x has %d bytes of %d", ErrCorrupt, n, e.GetId(), len(piece), want)
		}
		content = append(content, piece...)
	}
	if e.GetDeflatedBytes() > 0 {
		content, err = packed.Inflate(content, int(e.GetSize()))
	}
	e.Content, e.DeflatedBytes = content, 0
	return err
}
