package cache

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	// sendBytes is how much of a file the kernel sends at once. Each call wakes both ends.
	sendBytes = 4 << 20
	// copyBytes is how much is written at once to a connection that can't take a file, as with TLS. A slow client keeps
	// its buffer while it receives, so only maxCopyBuffers of a process are so large, and the others have one block.
	copyBytes      = 256 << 10
	maxCopyBuffers = 64
)

// Sender takes bytes from a file without copying them through the process. It returns how many it took even if it
// fails.
//
// If that depends on its connection, a Sender is also an io.Writer and has a method CopiesFiles() bool. While that
// reports true, it gets large writes instead of files.
type Sender interface {
	SendFile(file *io.LimitedReader) (int64, error)
}

// copyingWriter returns the writer of a Sender that would copy files anyway, or nil.
func copyingWriter(to Sender) io.Writer {
	if w, ok := to.(interface {
		io.Writer
		CopiesFiles() bool
	}); ok && w.CopiesFiles() {
		return w
	}
	return nil
}

// SendSome passes the next bytes of a file to a Sender, at most as many as most. damage is set if the file gave fewer
// bytes than it should, and err if the Sender failed to send them.
func SendSome(to Sender, file *os.File, most uint64) (sent int64, damage, err error) {
	part := &io.LimitedReader{R: file, N: int64(min(most, sendBytes))}
	if w := copyingWriter(to); w != nil {
		buffer := borrowBuffer()
		defer returnBuffer(buffer)
		sent, err = io.CopyBuffer(w, part, *buffer)
	} else {
		sent, err = to.SendFile(part)
	}
	switch {
	case err == nil && part.N > 0:
		return sent, io.ErrUnexpectedEOF, nil // The file is too short.
	case err != nil && IsReadError(err):
		return sent, err, nil
	}
	return sent, nil, err
}

// euclean is EUCLEAN, with which Linux file systems report damage to themselves.
const euclean = syscall.Errno(117)

// IsReadError reports whether a Sender's error came from the file, not from the connection.
func IsReadError(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, euclean)
}

var (
	largeBuffers = sync.Pool{New: func() any { return new(make([]byte, copyBytes)) }}
	smallBuffers = sync.Pool{New: func() any { return new(make([]byte, blockBytes)) }}
	// largeLent counts the large buffers in use.
	largeLent atomic.Int32
)

// borrowBuffer returns a buffer of whole blocks. It never waits.
func borrowBuffer() *[]byte {
	if largeLent.Add(1) <= maxCopyBuffers {
		return largeBuffers.Get().(*[]byte)
	}
	largeLent.Add(-1)
	return smallBuffers.Get().(*[]byte)
}

func returnBuffer(buffer *[]byte) {
	if len(*buffer) < copyBytes {
		smallBuffers.Put(buffer)
		return
	}
	largeBuffers.Put(buffer)
	largeLent.Add(-1)
}
