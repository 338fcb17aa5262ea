package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// testMetadata is a real store without Raft. It counts calls, makes them fail on demand, and names its uploads
// upload-1, upload-2 and so on, so that scripts can spell them.
type testMetadata struct {
	*metadata.Store
	t testing.TB

	mu sync.Mutex // guards what follows
	// uploads has the uploads that were begun, by name, with the store's ids.
	uploads map[string]*proto.Upload
	// idle is how much earlier each upload seems to have been begun and changed.
	idle time.Duration
	// calls counts the calls of each method, and changes those that have changed something.
	calls   map[string]int
	changes int
	// fail makes a method fail before it does anything.
	fail map[string]error
	// account made the last change, and commits are the attempts to commit a blob.
	account string
	commits []*proto.CommitBlob
	// keys are the signing keys known to this node, newKeys those after catching up.
	keys, newKeys []*proto.SigningKey
}

func newTestMetadata(t testing.TB) *testMetadata {
	return &testMetadata{
		Store: storetest.Open(t).Store, t: t,
		uploads: map[string]*proto.Upload{}, calls: map[string]int{}, fail: map[string]error{},
	}
}

// errStale makes a read answer as without a quorum.
var errStale = errors.New("answer without a quorum")

// enter counts a call, and returns the error that it is to fail with.
func (m *testMetadata) enter(ctx context.Context, method string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls[method]++
	if errors.Is(m.fail[method], errStale) {
		metadata.NoteStale(ctx)
		return nil
	}
	return m.fail[method]
}

// lookUp is a call that reads one record of a repository.
func (m *testMetadata) lookUp[T any](
	ctx context.Context, method string, read func(context.Context, string, string) (*T, error), repository, name string,
) (*T, error) {
	if err := m.enter(ctx, method); err != nil {
		return nil, err
	}
	return read(ctx, repository, name)
}

// change is a call that writes.
func (m *testMetadata) change(ctx context.Context, method string, write func() error) error {
	if err := m.enter(ctx, method); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changes++
	m.account = metadata.AccountOf(ctx)
	return nil
}

func (m *testMetadata) count(method string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.calls[method]
}

func (m *testMetadata) countChanges() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changes + len(m.uploads)
}

func (m *testMetadata) setFailure(method string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail[method] = err
}

// begun returns what is known of an upload from its start; nil if it never started.
func (m *testMetadata) begun(name string) *proto.Upload {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.uploads[name]
}

// upload returns an upload as it is now; nil if it is unknown.
func (m *testMetadata) upload(name string) *proto.Upload {
	begun := m.begun(name)
	upload, _ := m.Upload(m.t.Context(), begun.GetRepository(), begun.GetId(), begun.GetOwner())
	return upload
}

// addBlob records someDigest in the repository a, without its bytes.
func (m *testMetadata) addBlob(size uint64) {
	commit := &proto.CommitBlob{Repository: "a", Digest: someDigest, Size: size,
		Extents: []*proto.Extent{newExtent(-1, size)}}
	if err := m.Store.CommitBlob(m.t.Context(), commit); err != nil {
		m.t.Fatal(err)
	}
}

func (m *testMetadata) Blob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	return m.lookUp(ctx, "Blob", m.Store.Blob, repository, digest)
}

func (m *testMetadata) RetainBlob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	return m.lookUp(ctx, "RetainBlob", m.Store.RetainBlob, repository, digest)
}

func (m *testMetadata) Manifest(ctx context.Context, repository, digest string) (*proto.Manifest, error) {
	return m.lookUp(ctx, "Manifest", m.Store.Manifest, repository, digest)
}

func (m *testMetadata) RetainManifest(ctx context.Context, repository, digest string) (*proto.Manifest, error) {
	return m.lookUp(ctx, "RetainManifest", m.Store.RetainManifest, repository, digest)
}

func (m *testMetadata) ManifestByTag(ctx context.Context, repository, tag string) (*proto.Manifest, error) {
	return m.lookUp(ctx, "ManifestByTag", m.Store.ManifestByTag, repository, tag)
}

func (m *testMetadata) ManifestBlob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	return m.lookUp(ctx, "ManifestBlob", m.Store.ManifestBlob, repository, digest)
}

func (m *testMetadata) CheckUploads(owner string, ownerLimit int) error {
	return cmp.Or(m.enter(m.t.Context(), "CheckUploads"), m.Store.CheckUploads(owner, ownerLimit))
}

func (m *testMetadata) BlobRepositories(ctx context.Context, digest, after string, limit int) ([]string, bool, error) {
	if err := m.enter(ctx, "BlobRepositories"); err != nil {
		return nil, false, err
	}
	return m.Store.BlobRepositories(ctx, digest, after, limit)
}

func (m *testMetadata) Tags(ctx context.Context, repository, after string, limit int) ([]string, bool, error) {
	if err := m.enter(ctx, "Tags"); err != nil {
		return nil, false, err
	}
	return m.Store.Tags(ctx, repository, after, limit)
}

func (m *testMetadata) Repositories(ctx context.Context, after string, limit int) ([]string, bool, error) {
	if err := m.enter(ctx, "Repositories"); err != nil {
		return nil, false, err
	}
	return m.Store.Repositories(ctx, after, limit)
}

func (m *testMetadata) Referrers(
	ctx context.Context, repository, subject, after string, limit int,
) ([]*proto.Manifest, bool, error) {
	if err := m.enter(ctx, "Referrers"); err != nil {
		return nil, false, err
	}
	return m.Store.Referrers(ctx, repository, subject, after, limit)
}

func (m *testMetadata) MountBlob(ctx context.Context, repository, from, digest string) error {
	return m.change(ctx, "MountBlob", func() error { return m.Store.MountBlob(ctx, repository, from, digest) })
}

func (m *testMetadata) DeleteBlob(ctx context.Context, repository, digest string) error {
	return m.change(ctx, "DeleteBlob", func() error { return m.Store.DeleteBlob(ctx, repository, digest) })
}

func (m *testMetadata) PutManifest(ctx context.Context, put *proto.PutManifest) error {
	return m.change(ctx, "PutManifest", func() error { return m.Store.PutManifest(ctx, put) })
}

func (m *testMetadata) DeleteManifest(ctx context.Context, repository, digest string,
	wanted *proto.Precondition) error {
	return m.change(ctx, "DeleteManifest", func() error {
		return m.Store.DeleteManifest(ctx, repository, digest, wanted)
	})
}

func (m *testMetadata) DeleteTag(ctx context.Context, repository, tag string, wanted *proto.Precondition) error {
	return m.change(ctx, "DeleteTag", func() error { return m.Store.DeleteTag(ctx, repository, tag, wanted) })
}

func (m *testMetadata) NewUpload(ctx context.Context, repository, owner string, ownerLimit int) (string, error) {
	if err := m.enter(ctx, "NewUpload"); err != nil {
		return "", err
	}
	id, err := m.Store.NewUpload(ctx, repository, owner, ownerLimit)
	if err != nil {
		return "", err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	name := fmt.Sprint("upload-", len(m.uploads)+1)
	m.uploads[name] = &proto.Upload{Id: id, Repository: repository, Owner: owner}
	return name, nil
}

// idOf returns the store's id of an upload. What was never begun stays as the client has sent it.
func (m *testMetadata) idOf(name string) string { return cmp.Or(m.begun(name).GetId(), name) }

func (m *testMetadata) UploadFrom(ctx context.Context, repository, name, owner string,
	offset uint64) (*proto.Upload, error) {
	if err := m.enter(ctx, "Upload"); err != nil {
		return nil, err
	}
	upload, err := m.Store.UploadFrom(ctx, repository, m.idOf(name), owner, offset)
	if err != nil {
		return nil, err
	}
	upload.Id = name
	upload.CreatedUnixMs -= m.idle.Milliseconds()
	upload.UpdatedUnixMs -= m.idle.Milliseconds()
	return upload, nil
}

func (m *testMetadata) ExtendUpload(ctx context.Context, extend *proto.ExtendUpload) error {
	extend.Id = m.idOf(extend.Id)
	return m.change(ctx, "ExtendUpload", func() error { return m.Store.ExtendUpload(ctx, extend) })
}

func (m *testMetadata) CancelUpload(ctx context.Context, repository, name, owner string) error {
	return m.change(ctx, "CancelUpload", func() error {
		return m.Store.CancelUpload(ctx, repository, m.idOf(name), owner)
	})
}

func (m *testMetadata) CommitBlob(ctx context.Context, commit *proto.CommitBlob) error {
	commit.UploadId = m.idOf(commit.UploadId)
	m.mu.Lock()
	m.commits = append(m.commits, commit)
	m.mu.Unlock()
	return m.change(ctx, "CommitBlob", func() error { return m.Store.CommitBlob(ctx, commit) })
}

func (m *testMetadata) SigningKeys() ([]*proto.SigningKey, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keys, nil
}

func (m *testMetadata) CatchUpForContent(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newKeys != nil {
		m.keys, m.newKeys = m.newKeys, nil
	}
	return nil
}
