package cache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"time"
)

// A file has a piece's bytes, and then a checksum for each block of them, little endian. The checksum is the block's
// CRC32C, begun at that of the file's name plus the block's number, so that sound bytes in the wrong place fail too.
const (
	blockBytes = 32 << 10
	sumBytes   = 4
)

// pieceTrust is how long the kernel may send an unmodified file after all of it was written or checked. That is short
// enough for the bytes to come from the page cache, and not from the disk again.
const pieceTrust = 10 * time.Second

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errDamaged = errors.New("the checksum does not match")

func blocks(size uint64) uint64 { return (size + blockBytes - 1) / blockBytes }

// fileBytes returns the size of the file for a piece of a size.
func fileBytes(size uint64) uint64 { return size + blocks(size)*sumBytes }

// checksums are those of a piece's blocks, as they are in its file.
type checksums struct {
	seed uint32
	raw  []byte
}

func newChecksums(p *piece) checksums {
	return checksums{crc32.Checksum([]byte(p.name().String()), castagnoli), make([]byte, blocks(p.size)*sumBytes)}
}

// add takes in the piece's next bytes, which begin at an offset.
func (s checksums) add(offset uint64, data []byte) {
	for len(data) > 0 {
		block, within := offset/blockBytes, offset%blockBytes
		sum, n := s.seed+uint32(block), min(uint64(len(data)), blockBytes-within)
		if within > 0 {
			sum = s.of(block)
		}
		binary.LittleEndian.PutUint32(s.raw[block*sumBytes:], crc32.Update(sum, castagnoli, data[:n]))
		offset, data = offset+n, data[n:]
	}
}

func (s checksums) of(block uint64) uint32 { return binary.LittleEndian.Uint32(s.raw[block*sumBytes:]) }

// verify checks whole blocks, beginning with the given one.
func (s checksums) verify(block uint64, data []byte) error {
	for content := range slices.Chunk(data, blockBytes) {
		if crc32.Update(s.seed+uint32(block), castagnoli, content) != s.of(block) {
			return fmt.Errorf("block %d: %w", block, errDamaged)
		}
		block++
	}
	return nil
}

// pieceFile is the file of a complete piece, open for one reader. Its methods take offsets within the piece. They
// return the file's faults as damage, and the receiver's as err.
type pieceFile struct {
	cache *Cache
	piece *piece
	file  *os.File
	sums  checksums
	// hasSource says that the reader can do without the file, so that reads fail with errHangs instead of waiting.
	hasSource bool
}

func (c *Cache) openFile(p *piece) (*pieceFile, error) {
	file, err := c.calls.open(c.path(p))
	if err != nil {
		return nil, err
	}
	f := &pieceFile{cache: c, piece: p, file: file, sums: newChecksums(p)}
	if _, err := file.ReadAt(f.sums.raw, int64(p.size)); err != nil {
		return nil, errors.Join(fmt.Errorf("read the checksums: %w", err), file.Close())
	}
	return f, nil
}

// copySome writes the first of the bytes between two offsets, as many as fit into a buffer, after verifying them.
func (f *pieceFile) copySome(w io.Writer, from, to uint64) (sent int64, damage, err error) {
	buffer := borrowBuffer()
	defer returnBuffer(buffer)
	start := from / blockBytes * blockBytes
	stop := min(start+uint64(len(*buffer)), blocks(to)*blockBytes, f.piece.size)
	data := (*buffer)[:stop-start]
	if damage = f.read(data, int64(start)); damage == nil {
		damage = f.sums.verify(start/blockBytes, data)
	} else if errors.Is(damage, errHangs) {
		*buffer = make([]byte, len(*buffer)) // The disk may still write to the old one.
	}
	if damage != nil {
		return 0, damage, nil
	}
	n, err := w.Write(data[from-start : min(to, stop)-start])
	return int64(n), nil, err
}

// sendSome has the kernel send the first of the bytes between two offsets.
func (f *pieceFile) sendSome(sender Sender, from, to uint64) (sent int64, damage, err error) {
	if damage = f.check(from, to); damage == nil {
		_, damage = f.file.Seek(int64(from), io.SeekStart)
	}
	if damage != nil {
		return 0, damage, nil
	}
	return SendSome(sender, f.file, to-from)
}

// check verifies the bytes between two offsets, unless the file is still trusted.
func (f *pieceFile) check(from, to uint64) error {
	info, err := f.file.Stat()
	if err != nil || f.cache.isTrusted(f.piece, info.ModTime()) {
		return err
	}
	began := f.cache.now()
	for at := from; at < to; {
		n, damage, _ := f.copySome(io.Discard, at, to) // Discard does not fail.
		if damage != nil {
			return damage
		}
		at += uint64(n)
	}
	if to-from == f.piece.size {
		f.cache.markIntact(f.piece, info.ModTime(), began)
	}
	return nil
}
