package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/recovery/verify"
	atoll "github.com/atollregistry/atoll/proto"
)

// blobs copies the blobs that the place lacks.
func (b *backup) blobs(ctx context.Context) error {
	if err := eachBlobInParallel(ctx, b.archive, b.blob); err != nil || b.summary.Blobs == 0 {
		return err
	}
	return b.place.Sync()
}

// blob adds a blob to the backup, unless it is there. Two concurrent copies of the same
// blob do no harm.
func (b *backup) blob(ctx context.Context, digest string, size uint64) error {
	name, err := b.place.BlobName(digest)
	if err != nil {
		return b.fault(digest, err)
	}
	file, err := b.place.Stat(ctx, name)
	had := err == nil || errors.Is(err, place.ErrUnreadable)
	switch {
	case err != nil || uint64(file.Size) != size:
	case b.reread(digest):
		err = checkBlob(ctx, b.place, digest)
	default:
		err = b.place.CheckAvailable(ctx, file)
	}
	switch {
	case errors.Is(err, place.ErrUnreachable):
		return err
	case err == nil && uint64(file.Size) == size:
		b.count(func(s *BackupSummary) { s.Blobs, s.BlobBytes = s.Blobs+1, s.BlobBytes+size })
		return b.place.Keep(ctx, file)
	}
	defer b.writing.Add(-size)
	if err := b.checkWrite(b.place.Folder, b.writing.Add(size)); err != nil {
		return err
	}
	err = b.fetch(ctx, name, digest, size)
	if err == nil && had {
		err = checkBlob(ctx, b.place, digest) // What kept the old file from being read may hold for the new one.
	}
	switch {
	case err == nil:
		b.count(func(s *BackupSummary) {
			s.Blobs, s.BlobBytes = s.Blobs+1, s.BlobBytes+size
			s.Copied, s.CopiedBytes = s.Copied+1, s.CopiedBytes+size
			if had {
				s.Replaced++
			}
		})
	case errors.Is(err, errDeleted):
		b.count(func(s *BackupSummary) { s.Deleted++ })
		return b.fault(digest, err)
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, place.ErrWrite), errors.Is(err, place.ErrUnreachable):
		return err
	default:
		return b.fault(digest, err)
	}
	return nil
}

// errDeleted says that the cluster no longer has a blob.
var errDeleted = errors.New("it was deleted before it was copied")

// fetch copies a blob, or fails with errDeleted. It does
// not ask a repository, which may have dropped a blob that another one still has.
func (b *backup) fetch(ctx context.Context, name, digest string, size uint64) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://admin/blobs/"+digest, nil)
	if err != nil {
		return err
	}
	response, err := b.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return errDeleted
	default:
		text, _ := io.ReadAll(io.LimitReader(response.Body, socket.ErrorBytes)) // without it, the status has to do
		return fmt.Errorf("the node answered %s: %s", response.Status, strings.TrimSpace(string(text)))
	}
	content, err := checked(response.Body, digest)
	if err != nil {
		return err
	}
	return b.place.Write(ctx, name, int64(size), content)
}

func (b *backup) count(change func(*BackupSummary)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.summary)
}

func (b *backup) fault(digest string, err error) error {
	b.count(func(s *BackupSummary) {
		s.FaultCount++
		if len(s.Faults) < maxBackupFaults {
			s.Faults = append(s.Faults, fmt.Sprintf("%s: %v", digest, err))
		}
	})
	return nil
}

// readBlob opens a blob's file. Error: fs.ErrNotExist.
func readBlob(ctx context.Context, p *place.Place, digest string) (content io.ReadCloser, size int64, err error) {
	name, err := p.BlobName(digest)
	if err != nil {
		return nil, 0, err
	}
	content, size, err = p.Read(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("the backup lacks it: %w", err)
	}
	return content, size, err
}

// CopyBlob writes a blob as the scheduled backups have it, without checking its digest. Error: errors.ErrUnsupported without a schedule.
func (s *Schedule) CopyBlob(ctx context.Context, blob *atoll.Blob, to io.Writer) error {
	if s.cfg.To == "" {
		return errors.ErrUnsupported
	}
	p, err := s.openPlace(nil)
	if err != nil {
		return err
	}
	defer p.Close()
	content, _, err := readBlob(ctx, p, blob.GetDigest())
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not have the blob", s.cfg.To)
	}
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(to, content)
	return err
}

// checkBlob compares a blob's file with its digest.
func checkBlob(ctx context.Context, p *place.Place, digest string) error {
	file, _, err := readBlob(ctx, p, digest)
	if err != nil {
		return err
	}
	defer file.Close()
	content, err := checked(file, digest)
	if err == nil {
		_, err = io.Copy(io.Discard, content)
	}
	return err
}

// checked returns a reader that ends with an error instead of io.EOF unless the content has the digest.
func checked(content io.Reader, digest string) (io.Reader, error) {
	digester, err := verify.NewDigester(digest)
	return &checkedReader{content, digester}, err
}

type checkedReader struct {
	content  io.Reader
	digester *verify.Digester
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.content.Read(p)
	c.digester.Write(p[:n])
	if err == io.EOF { //nolint:errorlint // Only this very error is an end.
		err = cmp.Or(c.digester.Check(), err)
	}
	return n, err
}
