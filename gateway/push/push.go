// Package push receives the bytes of uploads, records them, and merges small chunks.
package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Records are the methods of gateway.Metadata that pushes need.
type Records interface {
	NewUpload(ctx context.Context, repository, owner string, ownerLimit int) (id string, err error)
	UploadFrom(ctx context.Context, repository, id, owner string, offset uint64) (*proto.Upload, error)
	ExtendUpload(ctx context.Context, extend *proto.ExtendUpload) error
	CancelUpload(ctx context.Context, repository, id, owner string) error
	CommitBlob(ctx context.Context, commit *proto.CommitBlob) error
}

// Store are the methods of gateway.Blobs that pushes need.
type Store interface {
	Append(ctx context.Context, from blobstore.Progress, r io.Reader, record func(ctx context.Context, done blobstore.Recorded) error) (
		to blobstore.Progress, tail []*proto.Extent, tailFrom uint64, err error)
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
}

// Receiver receives pushes. It keeps nothing between requests: any node can continue an upload from its record.
type Receiver struct {
	records Records
	blobs   Store
	// turns limits the pushes that send bytes at the same time.
	turns *limit.Limiter
	// buffers are for blobs that must be read again.
	buffers *sync.Pool
	log     zerolog.Logger
	// TouchEvery is touchEvery, shorter in tests.
	TouchEvery time.Duration
}

// NewReceiver returns a Receiver.
func NewReceiver(records Records, blobs Store, turns *limit.Limiter, buffers *sync.Pool, log zerolog.Logger) *Receiver {
	return &Receiver{records: records, blobs: blobs, turns: turns, buffers: buffers, log: log, TouchEvery: touchEvery}
}

// Upload returns an upload with only its extents at an offset or later.
func (r *Receiver) Upload(ctx context.Context, repository, id, owner string, offset uint64) (*proto.Upload, error) {
	return r.records.UploadFrom(ctx, repository, id, owner, offset)
}

// Push is an upload during one request: what is recorded, and what is durable but not recorded yet.
type Push struct {
	Repository string
	// Owner owns an upload that is started on the way.
	Owner string
	// OwnerLimit is how many uploads the owner may have in progress; 0 for no limit.
	OwnerLimit int
	// UploadID is empty for a blob pushed in a single request, until there is a record to extend.
	UploadID string
	// Restartable is set if the client sends everything in the last step. If that breaks off, the client repeats it
	// from the first byte (containerd does), so nothing may be recorded in its upload on the way: a large blob gets an
	// upload of its own.
	Restartable bool
	Progress    blobstore.Progress
	// Behind is how many of the upload's last bytes the client has not sent again yet.
	Behind uint64
	// Recorded, if set, is called whenever Receive has recorded extents.
	Recorded func()
	// idle is how long the record had not changed when the request began.
	idle time.Duration
	// turn releases the push's slot; nil if it has none.
	turn func()
	// tail are durable extents without a record; they begin at byte tailFrom.
	tail     []*proto.Extent
	tailFrom uint64
}

// Resume continues an upload from its record.
func Resume(repository, owner string, ownerLimit int, upload *proto.Upload) *Push {
	return &Push{
		Repository: repository,
		Owner:      owner,
		OwnerLimit: ownerLimit,
		UploadID:   upload.GetId(),
		Progress:   blobstore.Progress{UploadID: upload.GetId(), Size: upload.GetSize(), Hashes: upload.GetHashStates()},
		tailFrom:   upload.GetSize(),
		idle:       max(0, time.Since(time.UnixMilli(upload.GetUpdatedUnixMs()))),
	}
}

// PrepareHash makes further bytes be hashed with the digest's algorithm. That works only from the first byte on: an
// upload begun with another algorithm is read again in the end.
func (p *Push) PrepareHash(digest string) error {
	algorithm, _, _ := reference.SplitDigest(digest)
	if p.Progress.Size > 0 || algorithm == reference.SHA256 {
		return nil
	}
	p.Progress.Hashes = nil
	for _, name := range []string{reference.SHA256, algorithm} { // SHA-256 is always computed.
		started, err := startHash(name, 0)
		if err != nil {
			return err
		}
		p.Progress.Hashes = append(p.Progress.Hashes, started)
	}
	return nil
}

// takeTurn waits for a slot, unless the push has one. It keeps it until End: inline data stays in memory until it is
// recorded.
func (r *Receiver) takeTurn(ctx context.Context, p *Push) (err error) {
	if p.turn == nil {
		p.turn, err = r.turns.Acquire(ctx, 1)
	}
	return err
}

// End releases the slot.
func (p *Push) End() {
	if p.turn != nil {
		p.turn()
	}
}

// Receive appends the client's bytes to the push. Full extents are recorded at once, so that the sweep never finds old
// ones unrecorded.
func (r *Receiver) Receive(ctx context.Context, p *Push, from io.Reader) error {
	keeper, stop := r.keep(ctx, p)
	defer stop()
	if err := r.takeTurn(ctx, p); err != nil {
		return err
	}
	record := func(ctx context.Context, done blobstore.Recorded) error {
		err := r.record(ctx, p, done.ExpectedSize, done.Extents, done.Progress.Hashes)
		keeper.note(p.UploadID, done.Progress)
		if p.Recorded != nil {
			p.Recorded()
		}
		return err
	}
	progress, tail, tailFrom, err := r.blobs.Append(ctx, p.Progress, from, record)
	if err != nil {
		return fmt.Errorf("store blob: %w", err)
	}
	p.Progress, p.tail, p.tailFrom = progress, tail, tailFrom
	return nil
}

// record extends the upload's record, or creates one if there is none that may be extended.
func (r *Receiver) record(ctx context.Context, p *Push, expectedSize uint64, extents []*proto.Extent, hashes []*proto.HashState) error {
	if p.UploadID == "" || p.Restartable {
		id, err := r.records.NewUpload(ctx, p.Repository, p.Owner, 0)
		if err != nil {
			return fmt.Errorf("start upload: %w", err)
		}
		p.UploadID = id
		p.Restartable = false
		p.OwnerLimit = 0 // This upload ends with the request, so no limit applies.
	}
	err := r.records.ExtendUpload(ctx, &proto.ExtendUpload{
		Id: p.UploadID, Repository: p.Repository, ExpectedSize: expectedSize, Extents: extents, HashStates: hashes,
		Begin: p.begin(expectedSize, p.OwnerLimit),
	})
	if err != nil {
		return fmt.Errorf("extend upload %s: %w", p.UploadID, err)
	}
	return nil
}

// begin returns what the upload's first record needs; nil if it has bytes already.
func (p *Push) begin(size uint64, ownerLimit int) *proto.UploadBegin {
	if size > 0 || p.UploadID == "" {
		return nil
	}
	return &proto.UploadBegin{Owner: p.Owner, OwnerLimit: uint32(ownerLimit)}
}

// RecordTail records the durable extents that are not recorded yet.
func (r *Receiver) RecordTail(ctx context.Context, p *Push) error {
	if len(p.tail) == 0 {
		return nil
	}
	if err := r.record(ctx, p, p.tailFrom, p.tail, p.Progress.Hashes); err != nil {
		return err
	}
	p.tail, p.tailFrom = nil, p.Progress.Size
	return nil
}

// Commit makes a blob of the push if its bytes match the digest.
func (r *Receiver) Commit(ctx context.Context, p *Push, digest string) error {
	skipped, err := r.skippedBytes(ctx, p, digest)
	if err != nil {
		return err
	}
	err = r.records.CommitBlob(ctx, &proto.CommitBlob{
		Repository: p.Repository, Digest: digest, Size: p.Progress.Size - skipped, SkippedBytes: skipped,
		UploadId: p.UploadID, ExpectedSize: p.tailFrom, Extents: p.tail,
		Begin: p.begin(p.tailFrom, 0), // the upload ends with it, so no limit applies
	})
	if err != nil {
		return fmt.Errorf("commit blob %s: %w", digest, err)
	}
	return nil
}

// computeDigest returns the digest of the bytes from an offset on, by the algorithm of the client's digest.
func (r *Receiver) computeDigest(ctx context.Context, p *Push, digest string, from uint64) (string, error) {
	algorithm, _, _ := reference.SplitDigest(digest)
	computed, err := p.Progress.DigestFrom(algorithm, from)
	if errors.Is(err, blobstore.ErrHashState) && algorithm != reference.SHA256 { // The bytes were not hashed that way.
		return r.hashStored(ctx, p, algorithm, from)
	}
	return computed, err
}

// hashStored hashes the push by reading it again, for clients that name another algorithm than SHA-256 only at the end.
// That may take longer than the sweep spares unrecorded shards, so everything is recorded first.
func (r *Receiver) hashStored(ctx context.Context, p *Push, algorithm string, from uint64) (string, error) {
	if err := r.RecordTail(ctx, p); err != nil {
		return "", err
	}
	if err := r.takeTurn(ctx, p); err != nil {
		return "", err
	}
	upload, err := r.Upload(ctx, p.Repository, p.UploadID, p.Owner, 0)
	if err == nil && upload.GetFinishedDigest() != "" {
		err = metadata.ErrUploadFinished // by another request, meanwhile
	}
	if err != nil {
		return "", fmt.Errorf("look up upload %s: %w", p.UploadID, err)
	}
	_, stop := r.keep(ctx, p)
	defer stop()
	reader, err := r.blobs.Read(ctx, upload.GetExtents(), from, p.Progress.Size-from)
	if err != nil {
		return "", fmt.Errorf("open upload %s: %w", p.UploadID, err)
	}
	buffer := r.buffers.Get().(*[]byte)
	defer r.buffers.Put(buffer)
	running := reference.NewHash(algorithm)
	n, err := io.CopyBuffer(running, reader, *buffer)
	_ = reader.Close() // errors of Close say nothing about what was read
	if err != nil {
		return "", fmt.Errorf("read upload %s: %w", p.UploadID, err)
	}
	if uint64(n) != p.Progress.Size-from {
		return "", fmt.Errorf("read upload %s: %d bytes of %d: %w", p.UploadID, n, p.Progress.Size-from, io.ErrUnexpectedEOF)
	}
	return reference.FormatDigest(algorithm, running), nil
}

// abandonTime limits the clean-up after a failed push.
const abandonTime = 5 * time.Second

// Abandon cancels an upload that nobody will continue, even if the client has gone. If that fails, the upload expires.
func (r *Receiver) Abandon(ctx context.Context, repository, id, owner string) {
	if id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTime)
	defer cancel()
	if err := r.records.CancelUpload(ctx, repository, id, owner); err != nil {
		r.log.Debug().Err(err).Str("repository", repository).Str("upload", id).Msg("upload left to expire")
	}
}
