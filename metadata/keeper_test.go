package metadata

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	day        = 24 * time.Hour
	layerBytes = 1000
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keeper is a store with history, whose clock the test moves.
type keeper struct {
	*Store
	sessionClock
	t       testing.TB
	local   *localLog
	extents atomic.Int64
	// indexes has the digests of those that list has pushed, by their names.
	indexes map[string]string
}

func openKeeper(t testing.TB, level uint32) *keeper {
	t.Helper()
	k := &keeper{t: t, sessionClock: sessionClock{time.Unix(1_800_000_000, 0)}, indexes: map[string]string{}}
	k.Store, k.local = openEmptyStore(t, StoreConfig{Now: k.now, HistoryAge: DefaultHistoryAge, TrailAge: DefaultTrailAge, LocalReadAfter: time.Minute})
	joinNodes(t, k.Store, "n1", "n2")
	raiseTo(t, k.Store, level)
	t.Cleanup(func() { checkInvariants(t, k.machine) })
	return k
}

func (k *keeper) layer(repository, content string) error {
	return k.CommitBlob(k.t.Context(), &proto.CommitBlob{
		Repository: repository, Digest: digestOf(content), Size: layerBytes,
		Extents: []*proto.Extent{extentOf(fmt.Sprint(k.extents.Add(1)), layerBytes, "n1", "n2")},
	})
}

func (k *keeper) put(repository string, manifest *proto.Manifest, tags ...string) error {
	return k.PutManifest(k.t.Context(), &proto.PutManifest{Repository: repository, Manifest: manifest, Tags: tags})
}

func described(contents ...string) (descriptors []*proto.Descriptor) {
	for _, content := range contents {
		descriptors = append(descriptors, &proto.Descriptor{Digest: digestOf(content)})
	}
	return descriptors
}

// image pushes one with a layer of its own, a second later.
func (k *keeper) image(repository, name string, tags ...string) string {
	k.t.Helper()
	k.advance(time.Second)
	manifest := manifestOf(name)
	manifest.Blobs = described("layer of " + name)
	noError(k.t, errors.Join(k.layer(repository, "layer of "+name), k.put(repository, manifest, tags...)))
	return manifest.GetDigest()
}

// signed pushes "index" with two parts, a referrer and a signature tag, and returns all those tags and digests.
func (k *keeper) signed(repository, tag string) []string {
	k.t.Helper()
	index, referrer := manifestOf("index"), manifestOf("sbom")
	index.Manifests, referrer.Subject = described("amd64", "arm64"), digestOf("arm64")
	signature := attachment.Tags(index.GetDigest())[1]
	all := []string{k.image(repository, "amd64"), k.image(repository, "arm64"), k.image(repository, "signature", signature)}
	noError(k.t, errors.Join(k.put(repository, index, tag), k.put(repository, referrer)))
	return append(all, signature, referrer.GetDigest(), index.GetDigest(), tag)
}

// pullable counts the tags and digests that can be pulled with their layers.
func (k *keeper) pullable(repository string, references ...string) (count int) {
	k.t.Helper()
	for _, reference := range references {
		image, _, err := k.ImageRecords(k.t.Context(), repository, reference)
		if IsAbsent(err) {
			continue
		}
		noError(k.t, err)
		for _, blob := range image.Manifest.GetBlobs() {
			_, err := k.Blob(k.t.Context(), repository, blob.GetDigest())
			noError(k.t, err)
		}
		count++
	}
	return count
}

// pass lets time go by, and collects.
func (k *keeper) pass(d time.Duration) {
	k.t.Helper()
	k.advance(d)
	if k.Level() < RunningLevel {
		_, err := expireWithUntagged(k.t.Context(), k.Store)
		noError(k.t, err)
		return
	}
	_, err := k.ExpireAll(k.t.Context())
	noError(k.t, err)
}

func (k *keeper) stores(image string) bool {
	_, err := k.StoredBlob(k.t.Context(), digestOf("layer of "+image))
	return err == nil
}

func (k *keeper) setPolicy(text string) {
	k.t.Helper()
	next, err := policy.Parse([]byte("rules: []\n" + text))
	noError(k.t, err)
	current, err := k.Policy(k.t.Context())
	noError(k.t, errors.Join(err, k.PutPolicy(k.t.Context(), current.GetRevision(), next)))
}

func (k *keeper) set(edit func(*proto.Settings)) {
	k.t.Helper()
	noError(k.t, k.ChangeSettings(k.t.Context(), edit))
}

func (k *keeper) used(scope string) *proto.Usage {
	k.t.Helper()
	usage, err := k.Usage(k.t.Context(), scope)
	noError(k.t, err)
	return usage
}

func (k *keeper) inventory(repository string) *Inventory {
	k.t.Helper()
	inventory, err := k.Inventory(k.t.Context(), repository)
	noError(k.t, err)
	return inventory
}

// restores checks the outcome of a restore in "app".
func (k *keeper) restores(what TagRestore, want string, wantErr error) {
	k.t.Helper()
	what.Repository = "app"
	if got, err := k.RestoreTag(k.t.Context(), what); got != want || !errors.Is(err, wantErr) {
		k.t.Errorf("restore %+v: %q, %v; want %q, %v", what, got, err, want, wantErr)
	}
}

func expect[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func expectError(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}
