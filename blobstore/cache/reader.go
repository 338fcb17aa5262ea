package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
)

// reader reads the requested bytes of a blob: each piece from its file if possible, and otherwise from the source.
type reader struct {
	cache   *Cache
	ctx     context.Context
	request Request
	blob    *blob
	// These are offsets in the blob. The next byte is at position. The wanted part of the current piece ends at until,
	// and the whole request at end.
	position, until, end uint64
	// file has the current piece. If it is nil, direct reads the source from position on. It does so across pieces, so
	// that the source can read ahead.
	file   *pieceFile
	direct io.ReadCloser
	closed bool

	// The cache's lock guards these. reached is the position as other readers see it. joins says that another reader
	// wanted the same bytes when this one began, and counted that the status includes this one.
	reached        uint64
	joins, counted bool
}

// advance moves on to the next piece if the current one is done.
func (r *reader) advance() error {
	if r.closed {
		return fs.ErrClosed
	}
	if r.position == r.end {
		return nil
	}
	if r.position == r.until && r.ctx.Err() == nil {
		r.closeFile()
		offset := r.position - r.position%r.cache.pieceBytes
		r.until = min(offset+r.cache.pieceBytes, r.end)
		if p, running := r.cache.acquire(r, offset); p != nil {
			r.openFile(p, running)
		}
	}
	if r.ctx.Err() != nil {
		return fmt.Errorf("read blob: %w", context.Cause(r.ctx))
	}
	return nil
}

// openFile opens the file of a piece after its fill, if any, has ended. It releases the piece if either fails.
func (r *reader) openFile(p *piece, running *fill) {
	filled := running == nil || running.await(r.ctx)
	if filled {
		var err error
		r.file, err = r.cache.openOrGiveUp(p)
		if err != nil && !isShortage(err) {
			r.cache.dropDamaged(p, err)
		}
	}
	if r.file == nil {
		r.release(p)
	}
}

// isShortage reports whether opening a file failed because the process or system lacks resources, which says nothing
// about the file.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

func (r *reader) closeFile() {
	if r.file != nil {
		_ = r.file.file.Close() // It was only read.
		r.release(r.file.piece)
		r.file = nil
	}
}

func (r *reader) release(p *piece) {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	r.cache.release(p)
}

func (r *reader) openDirect() error {
	if r.direct != nil {
		return nil
	}
	r.cache.mu.Lock()
	r.cache.countMiss(r)
	r.cache.mu.Unlock()
	direct, err := r.request.Source(r.ctx, r.position, r.end-r.position)
	if err == nil {
		r.direct = direct
	}
	return err
}

func (r *reader) closeDirect() {
	if r.direct != nil {
		_ = r.direct.Close() // An error here says nothing about the bytes.
		r.direct = nil
	}
}

// fromFile writes some of the current piece, at most so many bytes. If the file is damaged, it leaves the rest of the
// piece to the source.
func (r *reader) fromFile(w io.Writer, most uint64) (err error) {
	r.closeDirect()
	var sent int64
	var damage error
	from := r.position - r.file.piece.offset
	if sender, ok := w.(Sender); ok && copyingWriter(sender) == nil {
		sent, damage, err = r.file.sendSome(sender, from, from+most)
	} else {
		sent, damage, err = r.file.copySome(w, from, from+most)
	}
	r.position += uint64(sent)
	if damage != nil {
		r.cache.dropDamaged(r.file.piece, damage)
		r.closeFile()
	}
	return err
}

// errCached ends a copy from the source at a piece that has a file.
var errCached = errors.New("the next piece is in the cache")

// fromSource writes the source's bytes, up to the end or to a piece that has a file.
func (r *reader) fromSource(w io.Writer) error {
	if err := r.openDirect(); err != nil {
		return err
	}
	defer r.closeDirect()
	_, err := io.Copy(passer{r, w}, r.direct)
	switch {
	case errors.Is(err, errCached):
		return nil
	case err == nil && r.position < r.end:
		return io.ErrUnexpectedEOF
	}
	return err
}

// passer hands the source's own buffers to a client, and advances the reader from piece to piece.
type passer struct {
	reader *reader
	to     io.Writer
}

// Write implements io.Writer.
func (w passer) Write(p []byte) (written int, err error) {
	r := w.reader
	for written < len(p) && err == nil {
		if r.position == r.end {
			return written, errSize
		}
		var n int
		n, err = w.to.Write(p[written:min(len(p), written+int(r.until-r.position))])
		written += n
		r.position += uint64(n)
		if err == nil {
			err = r.advance()
		}
		if err == nil && r.file != nil {
			err = errCached
		}
	}
	return written, err
}

// WriteTo implements io.WriterTo. If w is a Sender, it gets the files themselves.
func (r *reader) WriteTo(w io.Writer) (written int64, err error) {
	start := r.position
	for err == nil && r.position < r.end {
		err = r.advance()
		switch {
		case err != nil: // ends the loop
		case r.file != nil:
			err = r.fromFile(w, r.until-r.position)
		default:
			err = r.fromSource(w)
		}
	}
	return int64(r.position - start), err
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if err := r.advance(); err != nil || len(p) == 0 {
		return 0, err
	}
	if r.position == r.end {
		return 0, io.EOF
	}
	p = p[:min(uint64(len(p)), r.until-r.position)]
	if r.file != nil {
		into := bytes.NewBuffer(p[:0])
		if err := r.fromFile(into, uint64(len(p))); err != nil || into.Len() > 0 {
			return into.Len(), err
		}
		// The file was damaged and gave no bytes, so the source takes over.
	}
	if err := r.openDirect(); err != nil {
		return 0, err
	}
	n, err := r.direct.Read(p)
	r.position += uint64(n)
	if errors.Is(err, io.EOF) && r.position < r.end {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close implements io.Closer. It may be called again.
func (r *reader) Close() error {
	if !r.closed {
		r.closed = true
		r.closeFile()
		r.closeDirect()
		r.cache.leave(r)
	}
	return nil
}
