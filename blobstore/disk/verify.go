package disk

import (
	"fmt"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// Verify checks all of a shard, as it is on the disk and not in memory, and returns how many bytes it has read. It calls wait before each
// read. Errors: ErrShardUnknown, ErrChecksum, ErrDisk, ErrBusy, and those of wait.
func (d *Disk) Verify(id layout.ShardID, wait func(bytes int) error) (size int64, err error) {
	content, err := openUncached(d.path(id), d.open.has(id))
	if err != nil {
		return 0, fmt.Errorf("verify shard %s: %w", id, openFault(err))
	}
	defer func() { _ = content.Close() }() // only read
	l, checksums, err := readShardMeta(content.file, content, id)
	if err != nil {
		return 0, fmt.Errorf("verify shard %s: %w", id, err)
	}
	run := layout.ShardRun{ExtentID: id.Extent[:], Layout: l, Number: int(id.Number), Cells: min(l.RunCells(), l.Stripes())}
	buf := make([]byte, run.Bytes())
	for ; run.First < l.Stripes(); run.First += run.Cells {
		run.Cells = min(run.Cells, l.Stripes()-run.First)
		cells := buf[:run.Bytes()]
		if err := wait(len(cells)); err != nil {
			return size, err
		}
		err := d.read(content, cells, l.CellOffset(run.First))
		if err == nil {
			err = run.Verify(checksums[run.First:run.First+run.Cells], cells)
		}
		if err != nil {
			return size, fmt.Errorf("verify shard %s: %w", id, err)
		}
		size += int64(len(cells))
	}
	return size, nil
}
