package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

// copyBlobs copies the blobs of a manifest. Layers that name URLs come along if the source has them; the URLs are never asked.
func (r *repository) copyBlobs(ctx context.Context, manifest *proto.Manifest) error {
	blobs := slices.Concat(manifest.GetBlobs(), manifest.GetOptionalBlobs())
	errs := make([]error, len(blobs))
	r.blobPlaces.each(ctx, len(blobs), func(i int) {
		blob := Blob{Digest: blobs[i].GetDigest(), Size: int64(blobs[i].GetSize()), Anywhere: r.Import}
		optional := i >= len(manifest.GetBlobs())
		_, err := r.blobs.do(blob.Digest, func() (none struct{}, _ error) { return none, r.copyBlob(ctx, blob, optional) })
		if err != nil && !(optional && errors.Is(err, ErrMissing)) {
			errs[i] = fmt.Errorf("blob %s: %w", blob.Digest, err)
		}
	})
	return cmp.Or(ctx.Err(), cmp.Or(errs...))
}

// copyBlob sees to it that the target's repository has a blob. Other repositories that need it wait, and then mount it.
func (r *repository) copyBlob(ctx context.Context, blob Blob, optional bool) error {
	unlock := sync.OnceFunc(r.blobLocks.lock(blob.Digest))
	defer unlock()
	if blob.From, _ = r.blobHomes.Get(blob.Digest); r.SameRegistry {
		blob.From = r.From
	}
	if blob.From != "" {
		unlock()
	}
	err := ErrMissing
	if !r.fresh {
		_, err = r.writes.ask(ctx, r.target.BlobSize, r.To, blob.Digest)
	}
	if errors.Is(err, ErrMissing) {
		err = r.addBlob(ctx, blob, optional)
	}
	if err == nil {
		r.blobHomes.Add(blob.Digest, r.To)
	}
	return err
}

func (r *repository) addBlob(ctx context.Context, blob Blob, optional bool) error {
	// To name the digest of somebody else's layer must not be enough to have it mounted. Only files may lack a layer that
	// they need, as those do that were exported since an earlier one.
	confirm := optional || r.files == nil && !r.SameRegistry && (blob.From != "" || blob.Anywhere)
	mounts := blob.From != "" || r.DryRun && r.Mounts != nil && r.Mounts(ctx, r.To, blob.Digest)
	if confirm || blob.Size == 0 || r.DryRun && !mounts { // Old tools leave sizes out.
		size, err := r.reads.ask(ctx, r.source.BlobSize, r.From, blob.Digest)
		blob.Size = cmp.Or(blob.Size, size)
		if err := cmp.Or(err, checkSize(size, blob.Size)); err != nil {
			return err
		}
	}
	switch {
	case !r.DryRun:
		return r.writes.do(ctx, func() error { return r.send(ctx, blob) })
	case mounts:
		r.count(func(n *Counts) { n.BlobsMounted++ })
	default:
		r.count(func(n *Counts) { n.Blobs, n.Bytes = n.Blobs+1, n.Bytes+blob.Size })
	}
	return nil
}

func checkSize(size, wanted int64) error {
	if size != wanted {
		return Errorf(ErrDamaged, "it has %d bytes, and the manifest says %d", size, wanted)
	}
	return nil
}

// send tries once to give the target a blob. An error of the source counts before what the target makes of it.
func (r *repository) send(ctx context.Context, blob Blob) error {
	var content *verified
	var openErr error
	blob.Open = func() (io.ReadCloser, error) {
		if content, openErr = r.open(ctx, blob); openErr != nil {
			return nil, openErr
		}
		return content, nil
	}
	err := r.target.PutBlob(ctx, r.To, blob)
	switch {
	case errors.Is(err, ErrBroken):
		return err
	case err != nil && content != nil:
		return cmp.Or(content.giveUp(), err)
	case err != nil:
		return cmp.Or(openErr, err)
	case content == nil:
		r.count(func(n *Counts) { n.BlobsMounted++ })
	default:
		r.count(func(n *Counts) { n.Blobs++ })
	}
	return nil
}

func (r *repository) open(ctx context.Context, blob Blob) (*verified, error) {
	ctx, cancel := context.WithCancel(ctx)
	body, size, err := r.source.Blob(ctx, r.From, blob.Digest)
	if err != nil {
		cancel()
		return nil, err
	}
	algorithm, _, _ := reference.SplitDigest(blob.Digest)
	content := &verified{ctx: ctx, cancel: cancel, body: body, blob: blob, algorithm: algorithm, hash: reference.NewHash(algorithm), tally: &r.tally}
	if err := checkSize(size, blob.Size); err != nil {
		_ = content.Close() // only read
		return nil, err
	}
	return content, nil
}

// verified reads a blob, and withholds its last bytes unless all have the right digest. So no target sees wrong bytes end well.
type verified struct {
	ctx       context.Context
	cancel    context.CancelFunc
	blob      Blob
	algorithm string
	tally     *tally

	mu   sync.Mutex // net/http may still read when its request has failed
	body io.ReadCloser
	hash hash.Hash
	read int64
	// fault is the source's.
	fault error
}

func (v *verified) Read(p []byte) (n int, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := cmp.Or(v.fault, v.ctx.Err()); err != nil {
		return 0, err
	}
	left := v.blob.Size - v.read
	if left > 0 {
		n, err = v.body.Read(p[:min(int64(len(p)), left)])
	}
	v.hash.Write(p[:n])
	v.read += int64(n)
	v.tally.count(func(c *Counts) { c.Bytes += int64(n) })
	switch whole := int64(n) == left; {
	case whole && reference.FormatDigest(v.algorithm, v.hash) == v.blob.Digest:
		return n, io.EOF
	case whole:
		v.fault = Errorf(ErrDamaged, "its bytes have another digest")
	case err == nil || v.ctx.Err() != nil:
		return n, v.ctx.Err()
	case errors.Is(err, io.EOF):
		v.fault = checkSize(v.read, v.blob.Size)
	default:
		v.fault = err
	}
	return 0, v.fault
}

func (v *verified) Close() error {
	v.cancel()
	v.mu.Lock()
	defer v.mu.Unlock()
	_ = v.body.Close() // only read, and perhaps closed before
	return nil
}

// giveUp takes the bytes out of the count, and returns the source's fault, if it had one.
func (v *verified) giveUp() error {
	_ = v.Close() // Nothing changes after it.
	v.tally.count(func(c *Counts) { c.Bytes -= v.read })
	return v.fault
}

// OpenFile opens a file for a Source. Errors: ErrMissing, ErrDamaged.
func OpenFile(path string) (content io.ReadCloser, size int64, err error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, 0, Errorf(ErrMissing, "the source lacks it")
	case err != nil:
		return nil, 0, err
	case !info.Mode().IsRegular():
		return nil, 0, Errorf(ErrDamaged, "%s is not a file", path)
	}
	content, err = os.Open(path)
	return content, info.Size(), err
}

// SizeOf makes what Source.Blob returns into what Source.BlobSize does.
func SizeOf(content io.ReadCloser, size int64, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return size, content.Close()
}
