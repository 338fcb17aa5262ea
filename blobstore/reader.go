package blobstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxGroupBytes bounds what a reader fetches at once. With k=2, messages then have 1 MiB.
	maxGroupBytes = 2 << 20
	// nearShare is the part of its memory, one in so many bytes, that a reader uses if all holders answer within groupTime. Less memory
	// in use costs less processor time. By default, a reader that is alone still gets the largest groups, which suit spinning disks.
	nearShare = 4
	// groupsAhead is how many groups a reader fetches ahead of the current one at least.
	groupsAhead = 1
	// groupTime is how long the largest group takes at 1 GB/s. A reader fetches one ahead for each such time in a round trip.
	groupTime = 2 * time.Millisecond
	// readersShare is the part of the budget, one in so many bytes, that readers may use. This keeps slow pulls from
	// blocking pushes.
	readersShare = 2
)

// Read opens length bytes, from offset on, of the blob that consists of extents. It fetches nothing before the first
// byte is read. Every cell is verified; missing, late and corrupt ones are rebuilt from others of their stripe.
//
// The reader fails with ErrTooFewShards if that is impossible, with ErrClosed, or when ctx ends; all bytes returned
// before are good. It follows extents that repair replaces meanwhile. Its WriteTo writes cells without copying them. The
// reader is for one goroutine and must be closed. Read fails with ErrInvalid if the range is not in the blob.
func (s *Store) Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	return s.readFrom(ctx, nil, s.follow("", extents), offset, length)
}

// readFrom is Read for one of several reads that share what they learn about holders, unless sources is nil.
func (s *Store) readFrom(ctx context.Context, sources *extentSources, blob blobRecord, offset, length uint64) (io.ReadCloser, error) {
	parts, err := cutParts(blob.extents, offset, length)
	if err != nil {
		return nil, fmt.Errorf("read blob: %w", err)
	}
	if sources != nil && len(parts) > 0 && !layout.IsInline(parts[0].extent) {
		parts[0].source = sources.of(s, parts[0])
	}
	ctx, end, err := s.begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("read blob: %w", err)
	}
	s.readers.Add(1)
	return &reader{
		store: s, ctx: ctx, blob: blob, offset: offset, limit: offset + length, parts: parts, end: end,
	}, nil
}

// part is what is left to read of one extent.
type part struct {
	extent         *proto.Extent
	layout         layout.Layout
	source         *extentSource // nil before the first group
	offset, length uint64
	// announced is the stripe up to which the holders were told to read ahead.
	announced int
}

// cutParts returns the parts of the extents that cover a range of the blob.
func cutParts(extents []*proto.Extent, offset, length uint64) ([]part, error) {
	var parts []part
	wanted := length
	for _, extent := range extents {
		size := extent.GetSize()
		if offset >= size {
			offset -= size
			continue
		}
		if wanted == 0 {
			break
		}
		l, err := readableLayout(extent)
		if err != nil {
			return nil, err
		}
		take := min(wanted, size-offset)
		parts = append(parts, part{extent: extent, layout: l, offset: offset, length: take})
		wanted -= take
		offset = 0
	}
	if wanted > 0 {
		return nil, fmt.Errorf("%d bytes are beyond the end: %w", wanted, layout.ErrInvalid)
	}
	return parts, nil
}

// reader reads a range of a blob, group by group.
type reader struct {
	store *Store
	ctx   context.Context
	blob  blobRecord
	// offset is that of the next byte in the blob, and limit where the range ends.
	offset, limit uint64
	parts         []part
	// ahead are the groups being fetched or read, in order.
	ahead []*group
	// standIns have not been tried yet for the byte at standInsAt. They are nil before the first search.
	standIns   []part
	standInsAt uint64
	err        error
	// end ends ctx.
	end    func()
	closed bool
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	piece, err := r.next()
	if err != nil {
		return 0, err
	}
	n := copy(p, piece)
	r.consume(n)
	return n, nil
}

// WriteTo implements io.WriterTo. It writes cells without copying them.
func (r *reader) WriteTo(w io.Writer) (written int64, err error) {
	for {
		piece, err := r.next()
		if errors.Is(err, io.EOF) {
			return written, nil
		}
		if err != nil {
			return written, err
		}
		n, err := w.Write(piece)
		written += int64(n)
		r.consume(n)
		if err == nil && n < len(piece) {
			err = io.ErrShortWrite
		}
		if err != nil {
			return written, err
		}
	}
}

func (r *reader) consume(n int) {
	r.ahead[0].consume(n)
	r.offset += uint64(n)
}

func (r *reader) start(g *group) { r.store.goWork(func() { g.fetch(r.ctx) }) }

// next returns bytes of the first group, which the caller has to consume, or io.EOF.
func (r *reader) next() ([]byte, error) {
	for r.err == nil {
		if len(r.ahead) > 0 && r.ahead[0].exhausted() {
			r.ahead[0].release()
			r.ahead = r.ahead[1:]
		}
		r.fetchAhead()
		if len(r.ahead) == 0 {
			r.err = io.EOF
			break
		}
		first := r.ahead[0]
		select {
		case <-first.done:
		case <-r.ctx.Done():
			r.err = fmt.Errorf("read blob: %w", context.Cause(r.ctx))
			continue
		}
		if errors.Is(first.err, layout.ErrTooFewShards) { // Repair may have put the bytes elsewhere since the read began.
			if relocated := r.relocate(first.source); relocated {
				continue
			}
		}
		if first.err != nil {
			r.err = fmt.Errorf("read extent %x at byte %d: %w", first.source.id, first.offset, first.err)
			continue
		}
		if err := first.unspill(); err != nil {
			r.store.cfg.Logger.Warn().Err(err).Msg("a scratch file has failed; its bytes are fetched again")
			r.store.spillDamaged.Store(new(time.Now()))
			r.ahead[0] = first.replacement()
			r.start(r.ahead[0])
			first.release()
			continue
		}
		if !first.exhausted() {
			return first.pieces[0], nil
		}
	}
	return nil, r.err
}

// wantsGroup reports whether to fetch one more group ahead. Distant holders need enough groups to cover a round trip,
// which may take up to half of this reader's memory.
func (r *reader) wantsGroup() bool {
	if len(r.ahead) <= groupsAhead {
		return true
	}
	source := r.parts[0].source
	needed := source != nil && len(r.ahead) <= int(source.roundTrip/groupTime)
	return needed && len(r.ahead) < int(r.store.readerBytes()/2/maxGroupBytes)
}

// fetchAhead begins to fetch groups as far as the budget allows. The next group to read gets memory in any case.
func (r *reader) fetchAhead() {
	for len(r.parts) > 0 && r.wantsGroup() {
		if layout.IsInline(r.parts[0].extent) {
			r.ahead = append(r.ahead, inlineGroup(r.parts[0]))
			r.parts = r.parts[1:]
			continue
		}
		g := r.store.newGroup(&r.parts[0], len(r.ahead) == 0)
		if g == nil {
			return
		}
		if r.parts[0].length == 0 {
			r.parts = r.parts[1:]
		}
		r.ahead = append(r.ahead, g)
		r.start(g)
	}
}

// Close stops all fetches. It may be called again.
func (r *reader) Close() error {
	if r.closed {
		return nil
	}
	r.closed = true
	if r.err == nil {
		r.err = fmt.Errorf("read blob: reader closed: %w", layout.ErrInvalid)
	}
	r.end()
	r.dropGroups()
	r.store.readers.Add(-1)
	return nil
}

// dropGroups waits for the fetches, which end with ctx even if a disk hangs, and drops all that is left to read.
func (r *reader) dropGroups() {
	for _, g := range r.ahead {
		<-g.done
		g.release()
	}
	r.ahead, r.parts = nil, nil
}
