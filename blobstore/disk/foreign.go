package disk

import (
	"io"
	"path/filepath"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// Shard files describe and check themselves, so a node can take them from anywhere.

// ForeignShard is a shard's file outside of the node's disks.
type ForeignShard struct {
	Path string
	ID   layout.ShardID
}

// ForeignShardAt returns the shard that a file is named after; ok is false if it has no such name.
func ForeignShardAt(path string) (shard ForeignShard, ok bool) {
	id, ok := layout.ParseShardID(filepath.Base(path))
	return ForeignShard{path, id}, ok
}

// Describe reads the file's trailer. Errors: ErrShardUnknown, ErrChecksum, ErrDisk, ErrBusy, ErrInvalid.
func (f ForeignShard) Describe() (*proto.ShardFile, error) {
	shard, err := openShardFile(f.Path, f.ID)
	if err != nil {
		return nil, err
	}
	defer shard.close()
	return &proto.ShardFile{Header: shard.header(), ExtentSize: shard.Layout.Size}, nil
}

// Describe is ForeignShard.Describe for a file on this disk.
func (d *Disk) Describe(id layout.ShardID) (*proto.ShardFile, error) {
	return ForeignShard{d.path(id), id}.Describe()
}

func (s *OpenShard) header() *proto.ShardHeader {
	return &proto.ShardHeader{ExtentId: s.id.Extent[:], ShardNumber: s.id.Number, Layout: s.Layout.Message()}
}

// Take stores a copy of a file if all its cells are sound, in place of a file with the same name. Errors are those of Describe, Create
// and Commit.
func (s *Disks) Take(f ForeignShard) error {
	shard, err := openShardFile(f.Path, f.ID)
	if err != nil {
		return err
	}
	defer shard.close()
	w, err := s.Create(shard.header())
	if err != nil {
		return err
	}
	defer w.Abort()
	if err := copyCells(w, shard.file, shard.Layout.ShardBytes()); err != nil {
		return err
	}
	_, err = w.Commit(&proto.ShardTrailer{ExtentSize: shard.Layout.Size, CellChecksums: shard.checksums})
	return err
}

func copyCells(w *ShardWriter, from io.ReaderAt, size int64) error {
	buf := make([]byte, min(size, layout.MaxReadBytes))
	for offset := int64(0); offset < size; offset += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), size-offset)]
		if err := readFull(from, buf, offset); err != nil {
			return err
		}
		if err := w.Write(buf); err != nil {
			return err
		}
	}
	return nil
}
