package blobstore

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// mirrorReader reads a blob whose extents this node has all as mirrored shards. Their files have the blob's bytes as
// they are, so the kernel can send them, but without comparing checksums. So mirrorReader checks each cell just before
// it is sent, unless all of the shard was checked within cache.TrustInterval.
type mirrorReader struct {
	store *Store
	ctx   context.Context
	blob  blobRecord
	// limit is where the range ends in the blob.
	limit uint64
	// parts are still to be read. They are nil once rest reads them.
	parts []part
	// rest reads everything left as verified bytes, for callers that can't take a file.
	rest   io.ReadCloser
	end    func()
	closed bool
}

// readMirror is Read for a blob that is mirrored here. Its reader can send files.
func (s *Store) readMirror(ctx context.Context, blob blobRecord, offset, length uint64) (io.ReadCloser, error) {
	parts, err := cutParts(blob.extents, offset, length)
	if err != nil {
		return nil, fmt.Errorf("read blob: %w", err)
	}
	ctx, end, err := s.begin(ctx)
	if err != nil {
		return nil, fmt.Errorf("read blob: %w", err)
	}
	return &mirrorReader{store: s, ctx: ctx, blob: blob, limit: offset + length, parts: parts, end: end}, nil
}

// Read implements io.Reader.
func (r *mirrorReader) Read(p []byte) (int, error) {
	if err := r.readRest(); err != nil {
		return 0, err
	}
	return r.rest.Read(p)
}

// readRest switches to reading everything left like any other blob.
func (r *mirrorReader) readRest() (err error) {
	if r.closed {
		return fs.ErrClosed
	}
	if r.rest != nil {
		return nil
	}
	r.rest, err = r.store.readFrom(r.ctx, nil, r.blob, r.limit-r.left(), r.left())
	if err == nil {
		r.parts = nil
	}
	return err
}

// left returns the bytes of the parts.
func (r *mirrorReader) left() (bytes uint64) {
	for _, p := range r.parts {
		bytes += p.length
	}
	return bytes
}

// WriteTo implements io.WriterTo. If w is a cache.Sender, it gets the files of intact shards.
func (r *mirrorReader) WriteTo(w io.Writer) (written int64, err error) {
	sender, ok := w.(cache.Sender)
	for ok && len(r.parts) > 0 && !r.closed {
		n, err := r.sendPart(sender, w)
		written += n
		if err != nil {
			return written, err
		}
		r.parts = r.parts[1:]
	}
	if err := r.readRest(); err != nil {
		return written, err
	}
	n, err := io.Copy(w, r.rest)
	return written + n, err
}

// sendPart sends the first part: from its shard's file as far as possible, and the rest as bytes.
func (r *mirrorReader) sendPart(sender cache.Sender, w io.Writer) (written int64, err error) {
	p := &r.parts[0]
	if m := r.store.openMirror(p); m != nil {
		written, err = r.sendFile(sender, m)
		m.close()
		if err != nil {
			return written, err
		}
	}
	if p.length == 0 {
		return written, nil
	}
	direct, err := r.store.readFrom(r.ctx, nil, r.blob, r.limit-r.left(), p.length)
	if err != nil {
		return written, err
	}
	n, err := io.Copy(w, direct)
	p.offset, p.length = p.offset+uint64(n), p.length-uint64(n)
	_ = direct.Close() // An error here says nothing about the bytes.
	if err == nil && p.length > 0 {
		err = io.ErrUnexpectedEOF
	}
	return written + n, err
}

// sendFile sends a part from its shard's file until it is complete or the file proves damaged.
func (r *mirrorReader) sendFile(sender cache.Sender, m *mirror) (written int64, err error) {
	for m.part.length > 0 {
		if r.ctx.Err() != nil {
			return written, fmt.Errorf("read blob: %w", context.Cause(r.ctx))
		}
		bytes, damage := m.checks.Sendable(m.part.offset, m.part.offset+m.part.length)
		var n int64
		if damage == nil {
			n, damage, err = cache.SendSome(sender, m.file, bytes)
		}
		written += n
		m.part.offset, m.part.length = m.part.offset+uint64(n), m.part.length-uint64(n)
		if err != nil {
			return written, err
		}
		if damage != nil { // The next reader of verified bytes finds out what is wrong, and reports it.
			m.shard.Forget()
			return written, nil
		}
	}
	return written, nil
}

func (r *mirrorReader) Close() (err error) {
	if r.closed {
		return nil
	}
	r.closed = true
	if r.rest != nil {
		err = r.rest.Close()
	}
	r.end()
	return err
}

// mirror is the shard file that a part is sent from.
type mirror struct {
	store *Store
	part  *part
	shard *disk.OpenShard
	// file is the shard's file, opened again for a position of its own.
	file   *os.File
	checks *cache.Checks
}

// openMirror opens this node's shard of a part. It returns nil if the shard can't be sent.
func (s *Store) openMirror(p *part) *mirror {
	if layout.IsInline(p.extent) {
		return nil
	}
	number := uint32(slices.Index(p.extent.GetHolders(), s.cluster.Self()))
	id, err := layout.NewShardID(p.extent.GetId(), number)
	if err != nil || slices.Contains(p.extent.GetDamagedShards(), number) {
		return nil
	}
	shard, err := s.disks.Acquire(id, false)
	if err != nil {
		return nil
	}
	var file *os.File
	if err = ErrChecksum; shard.Layout == p.layout {
		file, err = shard.Reopen(int64(p.offset))
	}
	if err != nil {
		shard.Release()
		return nil
	}
	m := &mirror{store: s, part: p, shard: shard, file: file}
	if checked := shard.Checked.Load(); checked == nil || time.Since(*checked) > cache.TrustInterval {
		first := p.offset / uint64(p.layout.Cell) * uint64(p.layout.Cell)
		m.checks = cache.NewChecks(p.layout.Size, first, time.Now(), m.checkCell, func(began time.Time) { shard.Checked.Store(&began) })
	}
	return m
}

// checkCell verifies the cell at an offset of the shard, and returns its size. Errors: ErrChecksum, ErrDisk.
func (m *mirror) checkCell(offset uint64) (bytes uint64, err error) {
	cell := int(offset / uint64(m.part.layout.Cell))
	buf := m.store.buffers.Overdraw(m.part.layout.CellBytes(cell))
	defer buf.Release()
	return uint64(len(buf.Data)), m.shard.ReadCell(cell, buf.Data)
}

func (m *mirror) close() {
	_ = m.file.Close() // It was only read.
	m.shard.Release()
}

// distrustMirror makes this node check a shard of its own again before it is sent.
func (s *Store) distrustMirror(node string, extentID []byte, number int) {
	id, err := layout.NewShardID(extentID, uint32(number))
	if err == nil && node == s.cluster.Self() {
		s.disks.Forget(id)
	}
}
