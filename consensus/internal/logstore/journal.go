package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// journalTemp is the journal's name while it is created.
const (
	journalFile = "journal"
	journalTemp = journalFile + durable.NewSuffix
)

// The journal is a file of a fixed size: a page with the header, and two areas that take turns. Each turn overwrites
// an area from its beginning. So an append writes to blocks that the file has already, and the file system writes no metadata
// with them.
//
// An area has records, one for each append:
//
//	offset  bytes
//	     0      4  magic
//	     4      4  length of the body, n
//	     8      8  epoch
//	    16      8  last log index in raft-boltdb when the turn began, 0 if it was empty
//	    24      4  CRC32C of salt, the 24 bytes before, and body
//	    28      4  zero
//	    32      n  body: the entries
//	32 + n         padding to a multiple of 8
//
// With Config.WholeBlocks a record begins at a multiple of journalBlockBytes instead. An append then never rewrites a
// block with the end of an acknowledged record: if power fails, a drive may lose both the old and the new content of the block that it was
// writing. The first release does not find such records. A turn may have both kinds.
//
// All records of a turn have the same epoch, one more than the turn before it, which is in the other area. What follows them
// is left from earlier turns. The salt is random and secret, so that nothing that clients put into the log can pass for a record. Numbers are big
// endian.
const (
	journalMagic       = "atolljn\x01"
	journalHeaderBytes = 4096
	journalSaltBytes   = 16
	// journalAreaBytes has room for some hundred commands with a tiny blob in each, so that raft-boltdb gets that many in one
	// transaction. The entries of both areas are in memory as well.
	journalAreaBytes   = 2 << 20
	journalAreas       = 2
	journalBlockBytes  = 4096
	recordMagicNumber  = 0x61746a72
	recordHeaderBytes  = 32
	recordSumAt        = 24
	recordAlign        = 8
	journalEntryHeader = 8 + 8 + 8 + 1 + 4 + 4
)

// journal is the open file. Its methods must not overlap.
type journal struct {
	file *os.File
	salt []byte
	// area is the one being written, offset where its next record goes, epoch that of its turn, and base the last log index in
	// raft-boltdb when the turn began.
	area   int
	offset int64
	epoch  uint64
	base   uint64
	// wholeBlocks is Config.WholeBlocks, and may be nil.
	wholeBlocks func() bool
	// first is the log index of each area's first entry, 0 if it has none.
	first  [journalAreas]uint64
	buffer []byte
	// syncs is told how long each sync takes.
	syncs SyncTimes
}

// createJournal creates an empty journal in dir.
func createJournal(dir string, salt []byte) error {
	content := make([]byte, journalHeaderBytes+journalAreas*journalAreaBytes)
	copy(content, Seal(nil, append([]byte(journalMagic), salt...)))
	return durable.WriteFile(filepath.Join(dir, journalFile), content)
}

// openJournal opens the journal with that salt, or any journal if salt is nil. The caller has to read and then reset it before it
// appends. Error: fs.ErrNotExist.
func openJournal(dir string, salt []byte) (*journal, error) {
	file, err := os.OpenFile(filepath.Join(dir, journalFile), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	j := &journal{file: file, salt: salt}
	if err := j.checkHeader(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", file.Name(), err), file.Close())
	}
	return j, nil
}

func (j *journal) checkHeader() error {
	info, err := j.file.Stat()
	if err != nil {
		return err
	}
	if info.Size() != journalHeaderBytes+journalAreas*journalAreaBytes {
		return fmt.Errorf("%w: file has %d bytes, not %d", ErrChecksum, info.Size(), journalHeaderBytes+journalAreas*journalAreaBytes)
	}
	header := make([]byte, len(journalMagic)+journalSaltBytes+checksumBytes)
	if _, err := j.file.ReadAt(header, 0); err != nil {
		return err
	}
	body, err := Unseal(nil, header)
	if err != nil {
		return err
	}
	salt, ok := bytes.CutPrefix(body, []byte(journalMagic))
	if !ok {
		return errors.New("file has a format that this release does not know")
	}
	if j.salt == nil {
		j.salt = salt
	}
	if !bytes.Equal(salt, j.salt) {
		return fmt.Errorf("%w: the journal belongs to another log", ErrLogLost)
	}
	return nil
}

// at returns where an area begins.
func (j *journal) at(area int) int64 { return journalHeaderBytes + int64(area)*journalAreaBytes }

// recordBytes is how long a record of entries is.
func recordBytes(entries []*raft.Log) int64 {
	size := int64(recordHeaderBytes)
	for _, entry := range entries {
		size += int64(journalEntryHeader + len(entry.Extensions) + len(entry.Data))
	}
	return size
}

// fits reports whether the area has room for entries.
func (j *journal) fits(entries []*raft.Log) bool {
	return j.offset+recordBytes(entries) <= journalAreaBytes
}

// align moves the offset to where the next record may begin.
func (j *journal) align() {
	if j.wholeBlocks != nil && j.wholeBlocks() {
		j.offset = roundUp(j.offset, journalBlockBytes)
	}
}

// append writes entries that fit as one record, durably.
func (j *journal) append(entries []*raft.Log) error {
	record := j.encode(entries)
	if err := j.write(record); err != nil {
		return err
	}
	if j.first[j.area] == 0 {
		j.first[j.area] = entries[0].Index
	}
	return nil
}

// write writes a record at the end of the area, durably.
func (j *journal) write(record []byte) error {
	if _, err := j.file.WriteAt(record, j.at(j.area)+j.offset); err != nil {
		return err
	}
	defer j.syncs.measure(1)()
	if err := datasync(j.file); err != nil {
		return err
	}
	j.offset += roundUp(int64(len(record)), recordAlign)
	return nil
}

// holds reports whether the journal has an entry at log index, or before it.
func (j *journal) holds(index uint64) bool {
	return slices.ContainsFunc(j.first[:], func(first uint64) bool { return first > 0 && first <= index })
}

// next begins the next turn, in the other area. The first append overwrites what is there. base is the last log index in
// raft-boltdb.
func (j *journal) next(base uint64) {
	j.area, j.offset, j.epoch, j.base = 1-j.area, 0, j.epoch+1, base
	j.first[j.area] = 0
}

// reset durably empties the journal, once raft-boltdb has its entries: each area begins a turn with an empty record. After a crash
// between the two, the journal still has the newest entries, and they are in raft-boltdb as well.
func (j *journal) reset(base uint64) error {
	for range journalAreas {
		j.next(base)
		if err := j.write(j.encode(nil)); err != nil {
			return err
		}
	}
	return nil
}

// roundUp rounds up to a multiple of a power of two.
func roundUp(n, unit int64) int64 { return (n + unit - 1) &^ (unit - 1) }

// encode returns a record of the current turn. It is valid until the next call.
func (j *journal) encode(entries []*raft.Log) []byte {
	record := append(j.buffer[:0], make([]byte, recordHeaderBytes)...)
	for _, entry := range entries {
		record = appendEntry(record, entry)
	}
	binary.BigEndian.PutUint32(record, recordMagicNumber)
	binary.BigEndian.PutUint32(record[4:], uint32(len(record)-recordHeaderBytes))
	binary.BigEndian.PutUint64(record[8:], j.epoch)
	binary.BigEndian.PutUint64(record[16:], j.base)
	binary.BigEndian.PutUint32(record[recordSumAt:], j.sum(record))
	if cap(record) <= journalAreaBytes {
		j.buffer = record
	}
	return record
}

// sum is the checksum of a record.
func (j *journal) sum(record []byte) uint32 {
	context := append(make([]byte, 0, journalSaltBytes+recordSumAt), j.salt...)
	return checksum(append(context, record[:recordSumAt]...), record[recordHeaderBytes:])
}

// appendEntry appends an entry: log index, term, time of appending in ns since 1970, type, and the
// lengths of extensions and data before the two.
func appendEntry(record []byte, entry *raft.Log) []byte {
	record = binary.BigEndian.AppendUint64(record, entry.Index)
	record = binary.BigEndian.AppendUint64(record, entry.Term)
	var appended int64
	if !entry.AppendedAt.IsZero() {
		appended = entry.AppendedAt.UnixNano()
	}
	record = binary.BigEndian.AppendUint64(record, uint64(appended))
	record = append(record, byte(entry.Type))
	record = binary.BigEndian.AppendUint32(record, uint32(len(entry.Extensions)))
	record = binary.BigEndian.AppendUint32(record, uint32(len(entry.Data)))
	return append(append(record, entry.Extensions...), entry.Data...)
}

// cutEntry is the inverse of appendEntry.
func cutEntry(body []byte) (entry *raft.Log, rest []byte, err error) {
	if len(body) < journalEntryHeader {
		return nil, nil, fmt.Errorf("%w: a record ends in the middle of an entry", ErrChecksum)
	}
	extensions, data := int64(binary.BigEndian.Uint32(body[25:])), int64(binary.BigEndian.Uint32(body[29:]))
	if journalEntryHeader+extensions+data > int64(len(body)) {
		return nil, nil, fmt.Errorf("%w: a record ends in the middle of an entry", ErrChecksum)
	}
	entry = &raft.Log{Index: binary.BigEndian.Uint64(body), Term: binary.BigEndian.Uint64(body[8:]), Type: raft.LogType(body[24])}
	if appended := int64(binary.BigEndian.Uint64(body[16:])); appended != 0 {
		entry.AppendedAt = time.Unix(0, appended)
	}
	rest = body[journalEntryHeader:]
	if extensions > 0 {
		entry.Extensions = rest[:extensions:extensions]
	}
	entry.Data = rest[extensions : extensions+data : extensions+data]
	return entry, rest[extensions+data:], nil
}

// areaTurn is what was read from one area: epoch, base and entries of the records from its beginning on, with epoch 0 if there are
// none.
type areaTurn struct {
	epoch   uint64
	base    uint64
	entries []*raft.Log
	// stray is the highest epoch of any intact record behind those.
	stray uint64
}

// read returns the journal's entries, oldest first, and sets the epoch so that the next turn is newer than all. A torn record
// is the end: power may have failed while it was written. An intact record of the same turn behind it was written later, and proves that
// the torn one is damaged instead.
func (j *journal) read() ([]*raft.Log, error) {
	var turns [journalAreas]areaTurn
	for area := range turns {
		content := make([]byte, journalAreaBytes)
		if _, err := io.ReadFull(io.NewSectionReader(j.file, j.at(area), journalAreaBytes), content); err != nil {
			return nil, err
		}
		var err error
		if turns[area], err = j.readArea(content); err != nil {
			return nil, err
		}
	}
	last := 0
	if turns[1].epoch > turns[0].epoch {
		last = 1
	}
	newest, before := turns[last], turns[1-last]
	j.area, j.epoch, j.base = last, newest.epoch, newest.base
	if stray := max(newest.stray, before.stray); stray > 0 && stray >= newest.epoch {
		return nil, fmt.Errorf("%w: an intact record of turn %d follows a damaged one", ErrChecksum, stray)
	}
	if newest.epoch == 0 || before.epoch != newest.epoch-1 {
		return newest.entries, nil
	}
	return append(before.entries, newest.entries...), nil
}

func (j *journal) readArea(content []byte) (turn areaTurn, err error) {
	end := int64(0) // of the intact records
	for {
		begin, epoch, record, ok := j.nextRecord(content, end, turn.epoch)
		if !ok {
			break
		}
		turn.epoch, turn.base = epoch, binary.BigEndian.Uint64(record[16:])
		for rest := record[recordHeaderBytes:]; len(rest) > 0; {
			var entry *raft.Log
			if entry, rest, err = cutEntry(rest); err != nil {
				return turn, err
			}
			turn.entries = append(turn.entries, entry)
		}
		end = roundUp(begin+int64(len(record)), recordAlign)
	}
	// Search the rest for intact records, by which read tells damage from a torn last write.
	magic := binary.BigEndian.AppendUint32(nil, recordMagicNumber)
	for rest := content[end:]; ; rest = rest[len(magic):] {
		at := bytes.Index(rest, magic)
		if at < 0 || len(rest)-at < recordHeaderBytes {
			return turn, nil
		}
		rest = rest[at:]
		if epoch, _, ok := j.recordAt(rest); ok {
			turn.stray = max(turn.stray, epoch)
		}
	}
}

// nextRecord returns the record that follows the one ending at end, and where it begins: right there, or at the next block. All
// but the first record must have the turn's epoch. If it skips a damaged record, the gap in log indexes shows.
func (j *journal) nextRecord(content []byte, end int64, turn uint64) (begin int64, epoch uint64, record []byte, ok bool) {
	for _, begin := range []int64{end, roundUp(end, journalBlockBytes)} {
		if begin+recordHeaderBytes > journalAreaBytes {
			break
		}
		if epoch, record, ok := j.recordAt(content[begin:]); ok && (end == 0 || epoch == turn) {
			return begin, epoch, record, true
		}
	}
	return 0, 0, nil, false
}

// recordAt returns the record at the beginning of content, if there is an intact one.
func (j *journal) recordAt(content []byte) (epoch uint64, record []byte, ok bool) {
	if binary.BigEndian.Uint32(content) != recordMagicNumber {
		return 0, nil, false
	}
	size := recordHeaderBytes + int64(binary.BigEndian.Uint32(content[4:]))
	if size > int64(len(content)) || binary.BigEndian.Uint32(content[recordSumAt:]) != j.sum(content[:size]) {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(content[8:]), content[:size:size], true
}
