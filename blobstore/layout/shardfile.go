package layout

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// The format of shard files, without any input or output. DESIGN.md has a picture and the reasons. Numbers are little
// endian.
const (
	// ExtentIDBytes is the length of an extent id.
	ExtentIDBytes = 16
	// shardFormat is the version of the format.
	shardFormat = 2
	// checksumBytes is the size of a cell's checksum in the trailer.
	checksumBytes = 4
	// FooterBytes is the size of the footer, which ends the trailer and the file.
	FooterBytes = 64

	shardMagic = "atollshd"
	// firstMagic is that of format 1, which was never released.
	firstMagic = "atollend"
)

// ShardID identifies a shard.
type ShardID struct {
	Extent [ExtentIDBytes]byte
	Number uint32
}

// NewShardID returns a shard's id. It fails with ErrInvalid if no shard can have it.
func NewShardID(extentID []byte, shardNumber uint32) (ShardID, error) {
	if len(extentID) != ExtentIDBytes {
		return ShardID{}, fmt.Errorf("extent id has %d bytes, not %d: %w", len(extentID), ExtentIDBytes, ErrInvalid)
	}
	if shardNumber >= MaxDataShards+MaxParityShards {
		return ShardID{}, fmt.Errorf("shard number %d: %w", shardNumber, ErrInvalid)
	}
	return ShardID{Extent: [ExtentIDBytes]byte(extentID), Number: shardNumber}, nil
}

// String returns the name of the shard's file.
func (s ShardID) String() string {
	return hex.EncodeToString(s.Extent[:]) + "." + strconv.FormatUint(uint64(s.Number), 10)
}

// ParseShardID undoes String; ok is false if the name is not a shard's.
func ParseShardID(name string) (id ShardID, ok bool) {
	extent, number, found := strings.Cut(name, ".")
	if !found || len(extent) != 2*ExtentIDBytes {
		return ShardID{}, false
	}
	if _, err := hex.Decode(id.Extent[:], []byte(extent)); err != nil {
		return ShardID{}, false
	}
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil {
		return ShardID{}, false
	}
	id.Number = uint32(n)
	return id, id.String() == name
}

// ShardHeader is what is known of a shard before its bytes are written.
type ShardHeader struct {
	ID                      ShardID
	data, parity, CellBytes uint32
}

// DataShards returns k.
func (h ShardHeader) DataShards() int { return int(h.data) }

// NewShardHeader checks a header. It fails with ErrInvalid if no shard can have it.
func NewShardHeader(h *proto.ShardHeader) (ShardHeader, error) {
	id, err := NewShardID(h.GetExtentId(), h.GetShardNumber())
	if err != nil {
		return ShardHeader{}, err
	}
	l, err := New(h.GetLayout(), 1)
	if err != nil {
		return ShardHeader{}, fmt.Errorf("shard %s: %w", id, err)
	}
	if id.Number >= uint32(l.Shards()) {
		return ShardHeader{}, fmt.Errorf("shard %s is beyond its layout of %d shards: %w", id, l.Shards(), ErrInvalid)
	}
	return ShardHeader{ID: id, data: uint32(l.Data), parity: uint32(l.Parity), CellBytes: uint32(l.Cell)}, nil
}

// Layout binds the header's layout to the size of the extent.
func (h ShardHeader) Layout(extentBytes uint64) (Layout, error) {
	return New(&proto.Layout{DataShards: h.data, ParityShards: h.parity, CellBytes: h.CellBytes}, extentBytes)
}

// CellSeed returns the checksum of one of the shard's cells before any of its bytes are added.
func (h ShardHeader) CellSeed(cell uint32) uint32 {
	return cellSeed(h.ID.Extent[:], h.ID.Number, cell)
}

// EncodeTrailer returns what follows the cells in a shard file: their checksums, and the footer.
func EncodeTrailer(h ShardHeader, extentBytes uint64, checksums []uint32) []byte {
	b := make([]byte, 0, len(checksums)*checksumBytes+FooterBytes)
	for _, sum := range checksums {
		b = binary.LittleEndian.AppendUint32(b, sum)
	}
	sum, footerAt := crc32.Checksum(b, castagnoli()), len(b)
	b = append(b, shardMagic...)
	b = binary.LittleEndian.AppendUint32(b, shardFormat)
	b = binary.LittleEndian.AppendUint32(b, erasureCodec)
	b = append(b, h.ID.Extent[:]...)
	b = binary.LittleEndian.AppendUint32(b, h.ID.Number)
	b = binary.LittleEndian.AppendUint32(b, h.data)
	b = binary.LittleEndian.AppendUint32(b, h.parity)
	b = binary.LittleEndian.AppendUint32(b, h.CellBytes)
	b = binary.LittleEndian.AppendUint64(b, extentBytes)
	b = binary.LittleEndian.AppendUint32(b, sum)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[footerAt:], castagnoli()))
}

// ReadTrailer reads the trailer from a shard's file of fileBytes. It calls read to fill b with the bytes from an offset
// on. It fails with ErrChecksum if this is not the end of the shard, with ErrInvalid if the file's format is unknown,
// or with read's error.
func ReadTrailer(id ShardID, fileBytes int64, read func(b []byte, offset int64) error) (Layout, []uint32, error) {
	if fileBytes < FooterBytes {
		return Layout{}, nil, fmt.Errorf("a file of %d bytes is too short for a shard: %w", fileBytes, ErrChecksum)
	}
	b := make([]byte, FooterBytes)
	if err := read(b, fileBytes-FooterBytes); err != nil {
		return Layout{}, nil, err
	}
	footer, err := decodeShardFooter(id, b, fileBytes)
	if err != nil {
		return Layout{}, nil, err
	}
	b = make([]byte, trailerBytes(footer.layout)-FooterBytes)
	if err := read(b, fileBytes-FooterBytes-int64(len(b))); err != nil {
		return Layout{}, nil, err
	}
	checksums, err := footer.decodeChecksums(b)
	return footer.layout, checksums, err
}

// shardFooter is the end of a shard file.
type shardFooter struct {
	layout Layout
	// sum is the checksum of the cells' checksums.
	sum uint32
}

// decodeShardFooter decodes the footer of this shard's file of fileBytes. It fails with ErrInvalid if the footer has a
// format that this version does not know, and with ErrChecksum if it is damaged or belongs to another shard.
func decodeShardFooter(id ShardID, b []byte, fileBytes int64) (shardFooter, error) {
	fail := func(what string) (shardFooter, error) { return shardFooter{}, fmt.Errorf("%s: %w", what, ErrChecksum) }
	if len(b) == FooterBytes && string(b[:8]) == firstMagic {
		return shardFooter{}, fmt.Errorf("format 1 is not supported: %w", ErrInvalid)
	}
	if len(b) != FooterBytes || string(b[:8]) != shardMagic {
		return fail("the file does not end like a shard")
	}
	if sum := binary.LittleEndian.Uint32(b[60:]); sum != crc32.Checksum(b[:60], castagnoli()) {
		return fail("footer")
	}
	format, codec := binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[12:])
	if format != shardFormat || codec != erasureCodec {
		return shardFooter{}, fmt.Errorf("format %d with erasure code %d is not supported: %w", format, codec, ErrInvalid)
	}
	h := ShardHeader{
		ID:        ShardID{Extent: [ExtentIDBytes]byte(b[16:]), Number: binary.LittleEndian.Uint32(b[32:])},
		data:      binary.LittleEndian.Uint32(b[36:]),
		parity:    binary.LittleEndian.Uint32(b[40:]),
		CellBytes: binary.LittleEndian.Uint32(b[44:]),
	}
	if h.ID != id {
		return fail("the file belongs to shard " + h.ID.String())
	}
	l, err := h.Layout(binary.LittleEndian.Uint64(b[48:]))
	if err != nil || l.Stripes() > MaxShardCells {
		return fail("layout and size contradict each other")
	}
	if fileBytes != ShardFileBytes(l) {
		return fail("length")
	}
	return shardFooter{layout: l, sum: binary.LittleEndian.Uint32(b[56:])}, nil
}

// decodeChecksums decodes the cells' checksums, which precede the footer. Error: ErrChecksum.
func (f shardFooter) decodeChecksums(b []byte) ([]uint32, error) {
	if crc32.Checksum(b, castagnoli()) != f.sum {
		return nil, fmt.Errorf("checksums: %w", ErrChecksum)
	}
	checksums := make([]uint32, f.layout.Stripes())
	for i := range checksums {
		checksums[i] = binary.LittleEndian.Uint32(b[i*checksumBytes:])
	}
	return checksums, nil
}

// trailerBytes returns the size of a shard's trailer.
func trailerBytes(l Layout) int { return l.Stripes()*checksumBytes + FooterBytes }

// ShardFileBytes returns the size of a shard's file.
func ShardFileBytes(l Layout) int64 {
	return l.ShardBytes() + int64(trailerBytes(l))
}

// CellChecksum returns the CRC32C of a cell. It covers the cell's place, too, so that intact bytes in a wrong place are
// found as well.
func CellChecksum(extentID []byte, shardNumber, cellNumber uint32, data []byte) uint32 {
	return AddToChecksum(cellSeed(extentID, shardNumber, cellNumber), data)
}

// AddToChecksum adds bytes of a cell to its checksum.
func AddToChecksum(sum uint32, data []byte) uint32 { return crc32.Update(sum, castagnoli(), data) }

// cellSeed returns the checksum of a cell before any of its bytes are added.
func cellSeed(extentID []byte, shardNumber, cellNumber uint32) uint32 {
	var place [ExtentIDBytes + 8]byte
	copy(place[:], extentID)
	binary.LittleEndian.PutUint32(place[ExtentIDBytes:], shardNumber)
	binary.LittleEndian.PutUint32(place[ExtentIDBytes+4:], cellNumber)
	return crc32.Checksum(place[:], castagnoli())
}

// castagnoli returns the table for CRC32C, for which processors have an instruction.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
