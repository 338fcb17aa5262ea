package blobstore

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/layout"
)

const (
	// spillBlockBytes is how much of a spilled group is in memory: one TLS record.
	spillBlockBytes = 16 << 10
	// spillPause is how long readers beyond the budget fetch single cells after a scratch file has failed.
	spillPause = 10 * time.Second
	// spillPatience is how long a reader waits for a scratch file before it keeps its group in memory.
	spillPatience = time.Second
)

// spill has the bytes of a group in a scratch file. When there are more readers than the budget has stripes, most of them wait for
// their clients. In this way they hold little memory meanwhile, and nothing is fetched twice.
type spill struct {
	file *os.File
	// blocks are those that have not been read yet.
	blocks []spillBlock
	memory *buffer.Buffer
}

type spillBlock struct {
	bytes    int
	checksum uint32
}

func isRecent(failed *time.Time) bool {
	return failed != nil && time.Since(*failed) < spillPause
}

// overdraftBytes returns how much a reader may fetch beyond the budget.
func (s *Store) overdraftBytes(l layout.Layout) int {
	if isRecent(s.spillFailed.Load()) || isRecent(s.spillDamaged.Load()) {
		return l.Cell
	}
	return l.StripeBytes()
}

// spill moves the group's pieces to a scratch file. They stay in memory if the disk is full, fails or hangs.
func (g *group) spill(ctx context.Context) {
	if g.bytes <= spillBlockBytes || isRecent(g.store.spillDamaged.Load()) {
		return
	}
	defer func() {
		if g.spilled == nil && ctx.Err() == nil {
			g.store.spillFailed.Store(new(time.Now()))
		}
	}()
	select {
	case g.store.spills <- struct{}{}:
	default:
		return
	}
	patient, cancel := context.WithTimeout(ctx, spillPatience)
	defer cancel()
	pieces := slices.Clone(g.pieces)
	memories := append([]*readMemory{g.memory}, g.kept...)
	for _, memory := range memories {
		memory.retain()
	}
	written := make(chan *spill)
	g.store.goWork(func() { // ends when the disk answers
		spilled := g.store.writeSpill(pieces, g.bytes)
		for _, memory := range memories {
			memory.release()
		}
		<-g.store.spills
		select {
		case written <- spilled:
		case <-patient.Done():
			spilled.close()
		}
	})
	select {
	case spilled := <-written:
		if spilled != nil {
			g.release()
			g.spilled = spilled
		}
	case <-patient.Done():
	}
}

// writeSpill returns nil if the disk does not take the pieces. The disk's own probe reports why.
func (s *Store) writeSpill(pieces [][]byte, bytes int) *spill {
	disks := s.disks.Serving()
	if len(disks) == 0 {
		return nil
	}
	file, err := disks[0].Scratch(bytes)
	if err != nil {
		return nil
	}
	spilled := &spill{file: file, memory: s.buffers.Overdraw(spillBlockBytes)}
	offset := 0
	for _, piece := range pieces {
		if _, err := file.WriteAt(piece, int64(offset)); err != nil {
			spilled.close()
			return nil
		}
		offset += len(piece)
		for block := range slices.Chunk(piece, spillBlockBytes) {
			spilled.blocks = append(spilled.blocks, spillBlock{bytes: len(block), checksum: crc32.ChecksumIEEE(block)})
		}
	}
	return spilled
}

// unspill makes the next block of the scratch file the group's piece, if the last one is consumed.
func (g *group) unspill() error {
	s := g.spilled
	if len(g.pieces) > 0 || s.isEmpty() {
		return nil
	}
	block := s.blocks[0]
	data := s.memory.Data[:block.bytes]
	if _, err := io.ReadFull(s.file, data); err != nil {
		return fmt.Errorf("read scratch file: %w", err)
	}
	if crc32.ChecksumIEEE(data) != block.checksum {
		return fmt.Errorf("read scratch file: %w", layout.ErrChecksum)
	}
	s.blocks = s.blocks[1:]
	g.pieces = [][]byte{data}
	return nil
}

// replacement returns a group for the bytes that a failed scratch file has not returned. It will not spill them again.
func (g *group) replacement() *group {
	left := 0
	for _, block := range g.spilled.blocks {
		left += block.bytes
	}
	l := g.source.layout
	offset := g.offset + uint64(g.bytes-left)
	rest := cutSpan(l, offset, uint64(left), l.StripeBytes())
	return &group{span: rest, store: g.store, source: g.source, offset: offset, done: make(chan struct{})}
}

func (s *spill) isEmpty() bool { return s == nil || len(s.blocks) == 0 }

func (s *spill) close() {
	if s != nil {
		_ = s.file.Close() // Its bytes are not needed any more.
		s.memory.Release()
	}
}
