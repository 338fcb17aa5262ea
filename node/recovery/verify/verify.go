// Package verify reads all blobs and manifests of a cluster and compares them with their digests.
package verify

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// verifyPage is how many records are listed at a time.
	verifyPage = 100
	// verifyTell is the interval between reports of the progress.
	verifyTell = time.Second
	// verifyBurst is how much may be read at once after a pause, if the rate is limited.
	verifyBurst = 1 << 20
	// verifyNames bounds the repositories named for a blob.
	verifyNames = 20
)

// Verified is one report of a verification: its progress so far, and maybe a fault.
type Verified struct {
	// Blobs, Manifests and Bytes were read so far; Bad counts the blobs and manifests that are
	// damaged or unreadable.
	Blobs     uint64 `json:"blobs"`
	Manifests uint64 `json:"manifests"`
	Bytes     uint64 `json:"bytes"`
	Bad       uint64 `json:"bad"`
	// Found is a newly found fault; nil in reports of progress.
	Found *tasks.VerifyFault `json:"found,omitempty"`
	// Done says that everything was read. It is the last report.
	Done bool `json:"done,omitempty"`
	// Error says why the verification stopped early.
	Error string `json:"error,omitempty"`
}

// TaskFault returns a fault as a task keeps it.
func TaskFault(f tasks.VerifyFault) *atoll.TaskFault {
	return &atoll.TaskFault{Kind: f.Kind, Digest: f.Digest, Repositories: f.Repositories, Error: f.Error, Images: f.Images, Tried: f.Tried}
}

// BlobFault describes a blob that can't be read.
func BlobFault(ctx context.Context, store *metadata.Store, digest, why string) (fault tasks.VerifyFault, err error) {
	fault = tasks.VerifyFault{Kind: "blob", Digest: digest, Error: why}
	if fault.Repositories, _, err = store.BlobRepositories(ctx, digest, "", verifyNames); err != nil {
		return fault, err
	}
	if fault.Images, err = store.ImageNamesWith(digest); err != nil {
		return fault, err
	}
	loss, err := store.LocalLoss(digest)
	fault.Tried = metadata.DescribeTried(loss.GetTried())
	return fault, err
}

// Verify makes a cluster read all its blobs and manifests, through the node with this data
// folder, at most bytesPerSecond, 0 for no bound, and passes each report to tell. It fails if
// not everything could be checked, or if tell fails.
func Verify(ctx context.Context, dataDir string, bytesPerSecond uint64, tell func(Verified) error) error {
	query := url.Values{"rate": {strconv.FormatUint(bytesPerSecond, 10)}}
	body, err := socket.Open(ctx, dataDir, http.MethodPost, "/verify?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	defer body.Close()
	for decoder := json.NewDecoder(body); ; {
		var one Verified
		if err := decoder.Decode(&one); err != nil {
			return fmt.Errorf("verify: the node in %s stopped before the end: %w", dataDir, err)
		}
		if one.Error != "" {
			return fmt.Errorf("verify: %s", one.Error)
		}
		if err := tell(one); err != nil || one.Done {
			return err
		}
	}
}

// Reader reads part of a blob.
type Reader func(ctx context.Context, extents []*atoll.Extent, offset, length uint64) (io.ReadCloser, error)

// Run reads all blobs and manifests of a cluster, at most bytesPerSecond, 0 for no bound. It passes its reports to tell; the
// last one says that it is done, or why not.
func Run(ctx context.Context, store *metadata.Store, read Reader, bytesPerSecond uint64, tell func(Verified) error) {
	v := &verifier{store: store, read: read, tell: tell, limiter: rate.NewLimiter(rate.Inf, verifyBurst)}
	if bytesPerSecond > 0 {
		v.limiter.SetLimit(rate.Limit(bytesPerSecond))
	}
	if err := v.run(ctx); err != nil {
		v.so.Error = err.Error()
		_ = v.tell(v.so) // fails only if the connection is broken
	}
}

// verifier does one verification, in one goroutine.
type verifier struct {
	store   *metadata.Store
	read    Reader
	limiter *rate.Limiter
	tell    func(Verified) error

	so   Verified
	told time.Time
}

func (v *verifier) run(ctx context.Context) error {
	if err := v.store.CatchUp(ctx); err != nil {
		return err
	}
	if err := v.blobs(ctx); err != nil {
		return err
	}
	if err := v.manifests(ctx); err != nil {
		return err
	}
	v.so.Done = true
	return v.tell(v.so)
}

// blobs checks all blobs, including those in no repository and those that hold manifests.
func (v *verifier) blobs(ctx context.Context) error {
	for after := ""; ; {
		blobs, err := v.store.Blobs(after, verifyPage)
		if err != nil {
			return err
		}
		for _, blob := range blobs {
			if err := v.blob(ctx, after, blob); err != nil {
				return err
			}
			after = blob.GetDigest()
		}
		if len(blobs) < verifyPage {
			return nil
		}
	}
}

// blob checks one blob. before is the preceding digest in the list.
func (v *verifier) blob(ctx context.Context, before string, blob *atoll.Blob) error {
	fault := v.check(ctx, blob)
	if fault != nil && ctx.Err() == nil {
		// It may have been deleted or moved since it was listed.
		again, err := v.store.Blobs(before, 1)
		if err != nil {
			return err
		}
		if len(again) == 0 || again[0].GetDigest() != blob.GetDigest() {
			return nil
		}
		fault = v.check(ctx, again[0])
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	v.so.Blobs++
	if fault == nil {
		return v.progress()
	}
	found, err := BlobFault(ctx, v.store, blob.GetDigest(), fault.Error())
	if err != nil {
		return err
	}
	return v.found(found)
}

// check reads a blob and compares it with its digest.
func (v *verifier) check(ctx context.Context, blob *atoll.Blob) error {
	digester, err := NewDigester(blob.GetDigest())
	if err != nil {
		return err
	}
	reader, err := v.read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err != nil {
		return err
	}
	defer reader.Close()
	buffer := make([]byte, 256<<10)
	for {
		n, err := reader.Read(buffer)
		v.so.Bytes += uint64(n)
		digester.Write(buffer[:n])
		if waitErr := v.limiter.WaitN(ctx, n); waitErr != nil {
			return waitErr
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if err := v.progress(); err != nil {
			return err
		}
	}
	return digester.Check()
}

// manifests checks all manifests that are stored in their records.
func (v *verifier) manifests(ctx context.Context) error {
	return EachPage(func(after string) ([]string, bool, error) {
		return v.store.Repositories(ctx, after, verifyPage)
	}, func(repository string) error {
		return EachPage(func(after string) ([]string, bool, error) {
			return v.store.Manifests(ctx, repository, after, verifyPage)
		}, func(digest string) error { return v.manifest(ctx, repository, digest) })
	})
}

func (v *verifier) manifest(ctx context.Context, repository, digest string) error {
	manifest, err := v.store.Manifest(ctx, repository, digest)
	if errors.Is(err, metadata.ErrManifestUnknown) || errors.Is(err, metadata.ErrRepositoryUnknown) {
		return nil // deleted since it was listed
	}
	if err != nil {
		return err
	}
	v.so.Manifests++
	if err := CheckParts(v.store, repository, manifest); err != nil {
		return v.found(tasks.VerifyFault{
			Kind: "manifest", Digest: digest, Repositories: []string{repository}, Error: err.Error(),
		})
	}
	if manifest.GetStoredAsBlob() {
		return v.progress() // checked by blobs
	}
	digester, err := NewDigester(digest)
	if err == nil {
		digester.Write(manifest.GetContent())
		err = digester.Check()
	}
	v.so.Bytes += uint64(len(manifest.GetContent()))
	if err == nil {
		return v.progress()
	}
	return v.found(tasks.VerifyFault{
		Kind: "manifest", Digest: digest, Repositories: []string{repository}, Error: err.Error(),
	})
}

// CheckParts fails for an index that has lost a part, and says how to mend that.
func CheckParts(store *metadata.Store, repository string, index *atoll.Manifest) error {
	lost, err := store.LostParts(repository, index)
	if err != nil || len(lost) == 0 {
		return err
	}
	remedy := "push that part again"
	if restore := store.LocalRemedy(repository, lost[0]); restore != "" {
		remedy = "run " + restore + ", or push the image again"
	}
	return fmt.Errorf("its part %s was deleted: %s", lost[0], remedy)
}

func (v *verifier) found(fault tasks.VerifyFault) error {
	v.so.Bad++
	one := v.so
	one.Found = &fault
	return v.tell(one)
}

// progress reports the progress, at most every verifyTell.
func (v *verifier) progress() error {
	if time.Since(v.told) < verifyTell {
		return nil
	}
	v.told = time.Now()
	return v.tell(v.so)
}

// EachPage calls visit for every name in a list that is read in pages.
func EachPage(list func(after string) (names []string, more bool, err error), visit func(name string) error) error {
	for after, more := "", true; more; {
		var names []string
		var err error
		if names, more, err = list(after); err != nil {
			return err
		}
		for _, name := range names {
			if err := visit(name); err != nil {
				return err
			}
			after = name
		}
	}
	return nil
}

// Digester computes the digest of what is written to it.
type Digester struct {
	hash.Hash
	algorithm, want string
}

// NewDigester returns a Digester for content that should have this digest.
func NewDigester(digest string) (*Digester, error) {
	algorithm, want, _ := strings.Cut(digest, ":")
	switch algorithm {
	case "sha256":
		return &Digester{sha256.New(), algorithm, want}, nil
	case "sha512":
		return &Digester{sha512.New(), algorithm, want}, nil
	}
	return nil, fmt.Errorf("digest %s has an unknown algorithm", digest)
}

// Check returns an error if the written bytes have another digest.
func (d *Digester) Check() error {
	if got := hex.EncodeToString(d.Sum(nil)); got != d.want {
		return fmt.Errorf("its bytes have the digest %s:%s", d.algorithm, got)
	}
	return nil
}
