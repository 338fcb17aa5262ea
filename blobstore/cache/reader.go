package cache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// sendBytes is how much of a file goes to a connection at once. Each piece wakes both ends.
	sendBytes = 2 << 20
	// copyBytes is how much is copied at once if a connection can't take a file.
	copyBytes = 64 << 10
)

// Sender takes bytes from a file without copying them through the process. It returns how many it took even if it
// fails.
type Sender interface {
	SendFile(file *io.LimitedReader) (int64, error)
}

// SendSome passes the next bytes of a file to a Sender, at most as many as most. damage is set if the file gave fewer
// bytes than it should, and err if the Sender failed to send them.
func SendSome(to Sender, file *os.File, most uint64) (sent int64, damage, err error) {
	part := &io.LimitedReader{R: file, N: int64(min(most, sendBytes))}
	sent, err = to.SendFile(part)
	switch {
	case err == nil && part.N > 0:
		return sent, io.ErrUnexpectedEOF, nil // The file is too short.
	case err != nil && IsReadError(err):
		return sent, err, nil
	}
	return sent, nil, err
}

var copyBuffers = sync.Pool{New: func() any { buffer := make([]byte, copyBytes); return &buffer }}

// reader reads the requested bytes of a blob from its file, and from the source what the file can't give.
type reader struct {
	cache   *Cache
	ctx     context.Context
	request Request
	// blob is the blob of the file. If fill is not nil, it is still writing the file.
	blob *blob
	fill *fill
	// waits is set while the fill waits for this reader to open the file.
	waits bool
	stop  func() bool
	file  *os.File
	// position is the offset of the next byte in the blob, and end that of the first byte not to read.
	position, end uint64
	// checks verify the blocks of a complete file.
	checks *Checks
	// direct reads the rest from the source after the file has failed; failed is the error if the source fails as well.
	direct io.ReadCloser
	failed error
	// left is set once the file and the fill are given up.
	left, closed bool
}

func newReader(ctx context.Context, c *Cache, r Request, b *blob, f *fill) *reader {
	one := &reader{cache: c, ctx: ctx, request: r, blob: b, fill: f, waits: f != nil, position: r.Offset, end: r.Offset + r.Length}
	if f != nil {
		one.stop = context.AfterFunc(ctx, f.wake)
	}
	return one
}

// open opens the file at the reader's position.
func (r *reader) open(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	if _, err := file.Seek(int64(r.position), io.SeekStart); err != nil {
		return errors.Join(err, file.Close())
	}
	r.file = file
	return nil
}

// beginChecks makes the reader verify each block before it is sent. It fails with errDamaged or the disk's error.
func (r *reader) beginChecks(began time.Time) error {
	sums, err := readSums(r.file, r.blob.name, r.blob.size)
	if err != nil {
		return err
	}
	verify := func(offset uint64) (uint64, error) {
		buffer := copyBuffers.Get().(*[]byte)
		defer copyBuffers.Put(buffer)
		block := offset / blockBytes
		return min(blockBytes, r.blob.size-offset), checkBlock(r.file, r.blob.size, block, sums[block], *buffer)
	}
	r.checks = NewChecks(r.blob.size, r.position/blockBytes*blockBytes, began, verify, func(began time.Time) { r.cache.markIntact(r.blob, began) })
	return nil
}

// ready returns how many bytes can be read from the file now; 0 means that direct has to be used.
func (r *reader) ready() (bytes uint64, err error) {
	if r.direct != nil || r.failed != nil {
		return 0, r.failed
	}
	if r.fill == nil {
		bytes, err := r.checks.Sendable(r.position, r.end)
		if err != nil {
			err = r.dropFile(err)
		}
		return bytes, err
	}
	written, err := r.fill.await(r.ctx, r.position)
	if err == nil && r.file == nil {
		err = r.open(r.blob.path)
		r.releaseFill()
	}
	if err == nil {
		return min(written, r.end) - r.position, nil
	}
	if r.ctx.Err() != nil {
		return 0, fmt.Errorf("read blob: %w", context.Cause(r.ctx))
	}
	return 0, r.bypassFile()
}

// releaseFill tells the fill that this reader needs no more waiting for.
func (r *reader) releaseFill() {
	if r.waits {
		r.waits = false
		r.fill.noteOpened()
	}
}

// bypassFile switches from the file to the source.
func (r *reader) bypassFile() error {
	_ = r.leave() // The file was only read.
	r.direct, r.failed = r.request.Source(r.ctx, r.position, r.end-r.position)
	return r.failed
}

// dropFile drops a damaged file from the cache and switches to the source.
func (r *reader) dropFile(err error) error {
	r.cache.drop(r.blob, err)
	return r.bypassFile()
}

// leave gives up the file and the fill.
func (r *reader) leave() (err error) {
	if r.left {
		return nil
	}
	r.left = true
	if r.fill != nil {
		r.stop()
		r.releaseFill()
		r.fill.leave()
	}
	if r.file != nil {
		err = r.file.Close()
	}
	r.cache.release(r.blob)
	return err
}

// euclean is EUCLEAN, with which Linux file systems report damage to themselves.
const euclean = syscall.Errno(117)

// IsReadError reports whether a Sender's error came from the file, not from the connection.
func IsReadError(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, euclean)
}

// isShortage reports whether opening a file failed because the process or system lacks resources, which says nothing
// about the file.
func isShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if r.closed {
		return 0, fs.ErrClosed
	}
	if r.position == r.end {
		return 0, io.EOF
	}
	bytes, err := r.ready()
	if err != nil {
		return 0, err
	}
	if r.direct == nil {
		n, err := r.file.Read(p[:min(uint64(len(p)), bytes)])
		r.position += uint64(n)
		if n > 0 {
			return n, nil
		}
		if err := r.dropFile(err); err != nil {
			return 0, err
		}
	}
	n, err := r.direct.Read(p)
	r.position += uint64(n)
	if errors.Is(err, io.EOF) && r.position < r.end {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// WriteTo implements io.WriterTo. If w is a Sender, it gets the file itself.
func (r *reader) WriteTo(w io.Writer) (written int64, err error) {
	sender, ok := w.(Sender)
	if !ok {
		buffer := copyBuffers.Get().(*[]byte)
		defer copyBuffers.Put(buffer)
		return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, *buffer)
	}
	for r.position < r.end {
		bytes, err := r.ready()
		if err != nil {
			return written, err
		}
		if r.direct != nil {
			n, err := io.Copy(w, r.direct)
			r.position += uint64(n)
			if err == nil && r.position < r.end {
				err = io.ErrUnexpectedEOF
			}
			return written + n, err
		}
		n, damage, err := SendSome(sender, r.file, bytes)
		written += n
		r.position += uint64(n)
		if err == nil && damage != nil {
			err = r.dropFile(damage)
		}
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (r *reader) Close() error {
	if r.closed {
		return nil
	}
	r.closed = true
	err := r.leave()
	if r.direct != nil {
		err = errors.Join(err, r.direct.Close())
	}
	return err
}
