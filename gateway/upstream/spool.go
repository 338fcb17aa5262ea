package upstream

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/atollregistry/atoll/blobstore/cache"
)

// Many clients may want a blob that the cache lacks, all at once. The upstream should send it once, and no client
// should wait for the whole download or for a slower client. Yet only the last byte shows whether the blob matches its
// digest. So a transfer writes the blob into a temporary file, the spool, and each reader follows at its own pace.
//
// The invariant is that no answer with the whole blob is complete before the blob is known to be right. A reader gets
// its last heldBytes only when the transfer has ended well, so a wrong blob reaches clients as a broken answer. Ranges
// that leave out a part of the blob are exempt, and are passed on unverified (ranges.go).
//
//  1. Upstreams.enter joins the blob's transfer or starts one, which belongs to no client and goes on if they leave.
//  2. openSupply chooses the source. The node that ranks first for the blob downloads it, unless the cluster has it
//     already, and the others relay it from that node into spools of their own. Both check the digest (verify).
//  3. makeSpool creates the file. If there is no room, a client gets a download of its own, which is not kept
//     (passing).
//  4. Upstreams.run copies the source into the spool. Each Write wakes the readers that wait in spoolReader.await.
//  5. Meanwhile, on the node that downloads, keepBlob reads the spool too, and stores the blob as a push would.
//  6. end releases the held bytes once storing is over, so that a client which has the blob usually finds it in the
//     cluster. It waits for that no longer than keepPatience, and clients get the blob even if it can't be stored.
//
// If the source fails, the transfer leaves the list before its readers get the error, so a retry begins anew. The file
// is deleted with its last user (release), and readers go on with descriptors of their own.
//
// A spool is never synced or resumed: after a crash, Open empties the folder. The crashed node's own clients have to
// ask again. Nodes that relay from it go on at the same byte with the next node in rank, which downloads the blob from
// its start (relay.turnToNext). The rank does not depend on the leader, and a change of it does not end a download.

// heldBytes at the end of a whole blob wait until it is known to be right. So small answers fail before their header.
const heldBytes = 4096

// spool is a file that one writer fills while many read it, each at its own pace. It goes with its last user.
type spool struct {
	// file and size are set before anybody reads.
	file  *os.File
	size  uint64
	users atomic.Int64

	mu       sync.Mutex
	progress progress
}

type progress struct {
	written uint64
	// ended is set with err, or when the held bytes may go.
	ended bool
	err   error
	// changed is closed when this is out of date.
	changed chan struct{}
}

func (s *spool) now() progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.progress.changed == nil {
		s.progress.changed = make(chan struct{})
	}
	return s.progress
}

func (s *spool) advance(change func(*progress)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if change(&s.progress); s.progress.changed != nil {
		close(s.progress.changed)
		s.progress.changed = nil
	}
}

func (s *spool) Write(p []byte) (int, error) {
	n, err := s.file.Write(p)
	s.advance(func(p *progress) { p.written += uint64(n) })
	return n, err
}

func (s *spool) end(err error) { s.advance(func(p *progress) { p.ended, p.err = true, err }) }

// awaitWritten reports whether the spool has so many bytes before it or ctx ends.
func (s *spool) awaitWritten(ctx context.Context, bytes uint64) bool {
	for {
		p := s.now()
		if p.ended || p.written >= bytes {
			return p.err == nil
		}
		select {
		case <-p.changed:
		case <-ctx.Done():
			return false
		}
	}
}

// untilWritten returns a context that ends once the spool has so many bytes.
func (s *spool) untilWritten(ctx context.Context, bytes uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		if s.awaitWritten(ctx, bytes) {
			cancel()
		}
	}()
	return ctx, cancel
}

func (s *spool) release() {
	if s.users.Add(-1) == 0 && s.file != nil {
		_ = errors.Join(s.file.Close(), os.Remove(s.file.Name())) // The next start clears the folder.
	}
}

// read opens a part. Only a user may call it; the reader then works without that user.
func (s *spool) read(ctx context.Context, offset, length uint64) (*spoolReader, error) {
	file, err := os.Open(s.file.Name())
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(int64(offset), io.SeekStart); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &spoolReader{ctx: ctx, spool: s, file: file, offset: offset, end: offset + length, held: min(length, heldBytes)}, nil
}

type spoolReader struct {
	ctx               context.Context
	spool             *spool
	file              *os.File
	offset, end, held uint64
}

// await returns how many bytes may be read, once there are any.
func (r *spoolReader) await() (uint64, error) {
	for r.offset < r.end {
		p := r.spool.now()
		switch upTo := min(p.written, r.end-r.held); {
		case p.err != nil:
			return 0, p.err
		case p.ended:
			return r.end - r.offset, nil
		case upTo > r.offset:
			return upTo - r.offset, nil
		}
		select {
		case <-p.changed:
		case <-r.ctx.Done():
			return 0, r.ctx.Err()
		}
	}
	return 0, io.EOF
}

func (r *spoolReader) Read(p []byte) (int, error) {
	ready, err := r.await()
	if err != nil {
		return 0, err
	}
	n, err := r.file.Read(p[:min(uint64(len(p)), ready)])
	r.offset += uint64(n)
	return n, err
}

// WriteTo lets the kernel send the file, if w can.
func (r *spoolReader) WriteTo(w io.Writer) (written int64, err error) {
	sender, sends := w.(cache.Sender)
	if !sends {
		return io.CopyBuffer(w, struct{ io.Reader }{r}, make([]byte, pieceBytes))
	}
	for r.offset < r.end {
		ready, err := r.await()
		if err != nil {
			return written, err
		}
		n, damage, err := cache.SendSome(sender, r.file, ready)
		written, r.offset = written+n, r.offset+uint64(n)
		if err := errors.Join(damage, err); err != nil {
			return written, err
		}
	}
	return written, nil
}

func (r *spoolReader) Close() error { return r.file.Close() }
