package gateway

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/proto"
)

// sending is what sendExtents sends: non-empty spans of a blob, in this order.
type sending struct {
	digest  string
	extents []*proto.Extent
	// arriving, if set, is read in place of extents.
	arriving opener
	// worthy says that this node should cache what it sends.
	worthy bool
	spans  []headers.Span
	status int
	// head returns what precedes a span; nil for nothing.
	head func(headers.Span) string
	// tail follows the last span.
	tail string
}

type opener = func(offset, length uint64) (io.ReadCloser, error)

// maxGap is the largest gap between two spans that is read and discarded rather than skipped: cells of up to 256 KiB
// must be read whole anyway to be verified.
const maxGap = 256 << 10

// contiguous returns how many of the next spans are read in one go, and the span of the blob that covers them.
func (s *sending) contiguous() (spans int, whole headers.Span) {
	whole = s.spans[0]
	for spans = 1; spans < len(s.spans); spans++ {
		next, end := s.spans[spans], whole.Offset+whole.Length
		if next.Offset < end || next.Offset-end > maxGap {
			break
		}
		whole.Length = next.Offset + next.Length - whole.Offset
	}
	return spans, whole
}

// sendExtents sends a response whose headers are set. If the bytes cannot be read, it fails before the header is
// written if possible; later, its error cuts the connection, so that a part is not taken for the whole. It reads no
// faster than the client, and stops when the client has gone.
func (g *gateway) sendExtents(ctx context.Context, x *exchange, s sending) error {
	release, err := g.pulls.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer release()
	connection.SendForParty(ctx)
	for len(s.spans) > 0 {
		n, whole := s.contiguous()
		reader, err := g.openSpan(ctx, &s, whole)
		if err != nil {
			return fmt.Errorf("open %s: %w", x.reference, err)
		}
		if err := s.copySpans(x, reader, n, &g.buffers); err != nil {
			return err
		}
	}
	if s.tail != "" {
		_, _ = io.WriteString(x.w, s.tail) // a client that has gone shows in x.w.err
	}
	return nil
}

func (g *gateway) openSpan(ctx context.Context, s *sending, span headers.Span) (io.ReadCloser, error) {
	if s.arriving != nil {
		return s.arriving(span.Offset, span.Length)
	}
	return g.blobs.Pull(ctx, s.digest, s.extents, span.Offset, span.Length, s.worthy)
}

// copySpans sends the next n spans from a reader that begins at the first, and removes them from the list. It closes the reader.
func (s *sending) copySpans(x *exchange, reader io.ReadCloser, n int, buffers *sync.Pool) error {
	defer func() { _ = reader.Close() }() // errors of Close say nothing about what was read
	position := s.spans[0].Offset
	for _, next := range s.spans[:n] {
		if gap := int64(next.Offset - position); gap > 0 {
			if _, err := copyPooled(discardWriter{}, io.LimitReader(reader, gap), buffers); err != nil {
				return fmt.Errorf("read %s: %w", x.reference, err)
			}
		}
		w := &contentWriter{w: x.w, status: s.status}
		if s.head != nil {
			w.head = s.head(next)
		}
		var source io.Reader = reader
		if n > 1 { // a single span may use the reader's own WriteTo
			source = io.LimitReader(reader, int64(next.Length))
		}
		sent, err := w.copyFrom(source, buffers)
		switch {
		case x.w.err != nil:
			return fmt.Errorf("send %s: %w", x.reference, x.w.err)
		case err != nil:
			return fmt.Errorf("read %s: %w", x.reference, err)
		case uint64(sent) != next.Length:
			return fmt.Errorf("read %s: %d bytes of %d: %w", x.reference, sent, next.Length, io.ErrUnexpectedEOF)
		}
		position = next.Offset + next.Length
	}
	s.spans = s.spans[n:]
	return nil
}

// copyPooled is io.Copy with a buffer from a pool, which it takes only if the reader needs one: a pull may hold it for minutes.
func copyPooled(w io.Writer, r io.Reader, buffers *sync.Pool) (int64, error) {
	if direct, ok := r.(io.WriterTo); ok {
		return direct.WriteTo(w)
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	return io.CopyBuffer(w, r, *buffer)
}

// contentWriter writes the header before the first bytes of content, and what precedes the span. It has no ReadFrom on
// purpose: the copy must use the gateway's buffer.
type contentWriter struct {
	w      *response
	status int
	head   string
	// hurry sends the header if the content is late, and hurried is done when it has.
	hurry   *time.Timer
	hurried sync.WaitGroup
}

// headerPatience is how long the header waits for the first bytes of content. Until then a failure can still be told by a status. On
// full links the bytes may take longer than the 30 s for which some clients wait for a header.
const headerPatience = 15 * time.Second

// copyFrom sends the source's bytes, and the header after headerPatience at the latest.
func (c *contentWriter) copyFrom(source io.Reader, buffers *sync.Pool) (int64, error) {
	if !c.w.started() {
		c.hurried.Add(1)
		c.hurry = time.AfterFunc(headerPatience, func() {
			defer c.hurried.Done()
			c.w.WriteHeader(c.status)
			_ = c.w.FlushError() // The next write shows that the client has gone.
		})
		defer c.stopHurry()
	}
	return copyPooled(c, source, buffers)
}

// stopHurry stops the timer, or waits until it has sent the header. It must precede any other use of the response.
func (c *contentWriter) stopHurry() {
	if c.hurry != nil && !c.hurry.Stop() {
		c.hurried.Wait()
	}
	c.hurry = nil
}

// Write implements io.Writer.
func (c *contentWriter) Write(p []byte) (int, error) {
	if err := c.begin(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}

// SendFile sends a file, on a plain connection without copying.
func (c *contentWriter) SendFile(file *io.LimitedReader) (int64, error) {
	if err := c.begin(); err != nil {
		return 0, err
	}
	return c.w.sendFile(file)
}

// CopiesFiles tells the blob store that the kernel can't send files on this connection, so that large writes are better.
func (c *contentWriter) CopiesFiles() bool {
	_, sends := c.w.ResponseWriter.(io.ReaderFrom)
	return !sends || c.w.request.TLS != nil
}

// begin writes what precedes the content.
func (c *contentWriter) begin() error {
	c.stopHurry()
	if !c.w.started() {
		c.w.WriteHeader(c.status)
	}
	if c.head == "" {
		return nil
	}
	_, err := io.WriteString(c.w, c.head)
	c.head = ""
	return err
}

// discardWriter is io.Discard without ReadFrom, which would use a buffer of its own.
type discardWriter struct{}

// Write implements io.Writer.
func (discardWriter) Write(p []byte) (int, error) { return len(p), nil }
