// Package floor measures, piece by piece, what erasure coding, TLS between nodes and Raft cost at least. It uses none of atoll's code.
//
// Deprecated: no benchmark uses it.
package floor

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"syscall"
	"time"

	"github.com/klauspost/reedsolomon"
)

const (
	// blockBytes is how much is handled at once: a stripe of two cells.
	blockBytes = 512 << 10
	// streams is how many connections or files are busy at once.
	streams = 4
)

// Cost is the time that a GB or an operation takes, in seconds: of this process's processors, and by the clock.
type Cost struct{ CPU, Wall float64 }

// Pieces are the costs of each piece alone.
type Pieces struct {
	// These are for a GB. Connections are on loopback, and count both ends.
	Hash, Checksum, Encode, Socket, TLS, Write, Read Cost
	// BusyWrite is Write with all that it takes from other work.
	BusyWrite Cost
	// Push is the pieces of a push together, with its client.
	Push Cost
	// Request is an empty one by HTTP, Call one of a few bytes on a TLS connection. Round is the syncs of a round of Raft among three logs on one disk.
	Request, Call, Round Cost
}

// bench has what pieces work on.
type bench struct {
	ctx    context.Context
	folder string
	block  []byte
	// blocks is how many of them, or of operations, each stream handles.
	blocks int
}

// Measure measures each piece once, with about so many bytes, and with files below folder. The process must be idle otherwise.
func Measure(ctx context.Context, folder string, bytes int) (p Pieces, err error) {
	b := &bench{ctx: ctx, block: make([]byte, blockBytes), blocks: max(1, bytes/blockBytes/streams)}
	_, _ = rand.Read(b.block) // It does not fail.
	if b.folder, err = os.MkdirTemp(folder, "floor-"); err != nil {
		return p, fmt.Errorf("measure the floor: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.folder)) }()
	for _, piece := range []struct {
		cost    *Cost
		measure func() (Cost, error)
	}{
		{&p.Hash, b.hash}, {&p.Checksum, b.checksum}, {&p.Encode, b.encode}, {&p.Socket, b.plain}, {&p.TLS, b.secured},
		{&p.Write, b.write}, {&p.Read, b.read}, {&p.Request, b.request}, {&p.Call, b.call}, {&p.Round, b.round},
		{&p.BusyWrite, func() (Cost, error) { return b.writeBusy(p.Hash) }}, {&p.Push, b.push},
	} {
		if *piece.cost, err = piece.measure(); err != nil {
			return p, fmt.Errorf("measure the floor: %w", err)
		}
	}
	return p, nil
}

// gigabytes is how much all streams move together.
func (b *bench) gigabytes() float64 { return float64(streams*b.blocks) * blockBytes / 1e9 }

// timed runs work so many times at once, and returns the cost of one of the units that they do together.
func timed(units float64, atOnce int, work func(stream int) error) (Cost, error) {
	var before, after syscall.Rusage
	errs, began := make(chan error), time.Now()
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	for stream := range atOnce {
		go func() { errs <- work(stream) }()
	}
	for range atOnce {
		err = errors.Join(err, <-errs)
	}
	err = errors.Join(err, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
	cpu := time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
	return Cost{cpu.Seconds() / units, time.Since(began).Seconds() / units}, err
}

// repeat does a step for each block of a stream.
func (b *bench) repeat(step func(i int) error) error {
	for i := range b.blocks {
		if err := errors.Join(b.ctx.Err(), step(i)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) hash() (Cost, error) {
	return timed(b.gigabytes(), streams, func(int) error {
		hash := sha256.New()
		return b.repeat(func(int) error { _, err := hash.Write(b.block); return err })
	})
}

func (b *bench) checksum() (Cost, error) {
	return timed(b.gigabytes(), streams, func(int) error {
		sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
		return b.repeat(func(int) error { _, err := sum.Write(b.block); return err })
	})
}

func (b *bench) encode() (Cost, error) {
	code, err := reedsolomon.New(2, 1, reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		return Cost{}, err
	}
	return timed(b.gigabytes(), streams, func(int) error {
		cells := [][]byte{b.block[:blockBytes/2], b.block[blockBytes/2:], make([]byte, blockBytes/2)}
		return b.repeat(func(int) error { return code.Encode(cells) })
	})
}
