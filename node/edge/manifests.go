package edge

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

// An edge keeps at most so many tags and manifests for the time offline, with so much content.
const (
	maxKeptManifests     = 4000
	maxKeptManifestBytes = 8 << 20
)

// keptManifest is what the cluster has last said about a tag or digest of an open repository.
type keptManifest struct {
	// Name is how clients ask for the repository: see pull.alias.
	Name       string `json:"name"`
	Repository string `json:"repository"`
	Size       int64  `json:"size"`
	// Its tag is empty in the entry of a digest. Only that has content.
	edgewire.Manifest

	// parsed is its content, and nil in the entry of a tag.
	parsed *proto.Manifest
	used   bool
}

func keyOf(name, reference string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(name+"\x00"+reference)))
}

func (m *keptManifest) key() string {
	if m.Tag != "" {
		return keyOf(m.Name, m.Tag)
	}
	return keyOf(m.Name, m.Digest)
}

// check reports whether the content has its digest, and parses it.
func (m *keptManifest) check() bool {
	if m.Tag != "" {
		return reference.CheckDigest(m.Digest) == nil
	}
	parsed, err := manifests.Parse(m.Content, m.MediaType)
	m.parsed, m.Size = parsed, int64(len(m.Content))
	return err == nil && reference.HasDigest(m.Content, m.Digest)
}

// manifestStore has the manifests that the edge may serve offline. While the cluster answers, none of them is served.
type manifestStore struct {
	// files learns of each change under the lock, so that a flush covers all that its caller has seen.
	files *recorder

	mu    sync.Mutex
	all   *simplelru.LRU[string, *keptManifest]
	bytes int
}

func newManifestStore(files *recorder) *manifestStore {
	s := &manifestStore{files: files}
	s.all, _ = simplelru.NewLRU(maxKeptManifests, func(_ string, m *keptManifest) { // The size is positive.
		s.bytes -= len(m.Content)
		files.changed()
	})
	s.adopt(files.stored.manifests)
	return s
}

// adopt adds the manifests from the files, unless the cluster may have said something newer.
func (s *manifestStore) adopt(stored map[string]*keptManifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, m := range stored {
		if m != nil && !s.all.Contains(key) && !s.files.heard.Load() {
			s.add(m)
		}
	}
}

// snapshot returns all manifests by their keys. Their exported fields never change.
func (s *manifestStore) snapshot() map[string]*keptManifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[string]*keptManifest, s.all.Len())
	for _, key := range s.all.Keys() {
		all[key], _ = s.all.Peek(key)
	}
	return all
}

func (s *manifestStore) add(m *keptManifest) {
	s.all.Add(m.key(), m)
	for s.bytes += len(m.Content); s.bytes > maxKeptManifestBytes; {
		s.all.RemoveOldest()
	}
}

// keep records a manifest's tag if it has one, and its content if it has that.
func (s *manifestStore) keep(m keptManifest) {
	s.files.hear()
	tagged, whole := m, m
	tagged.Content, whole.Tag = nil, ""
	if m.Content != nil {
		s.put(&whole)
	}
	if m.Tag != "" {
		s.put(&tagged)
	}
	s.files.flush()
}

func (s *manifestStore) put(m *keptManifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, found := s.all.Get(m.key()); found && old.Digest == m.Digest && old.Repository == m.Repository || !m.check() {
		return
	}
	s.all.Remove(m.key())
	s.add(m)
	s.files.changed()
}

func (s *manifestStore) forget(name, reference string) {
	s.files.hear()
	s.mu.Lock()
	s.all.Remove(keyOf(name, reference))
	s.mu.Unlock()
	s.files.flush()
}

// find returns a manifest by its tag or digest. It has no content if clients have only ever looked at its tag.
func (s *manifestStore) find(name, reference string) (m keptManifest, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	named, found := s.all.Get(keyOf(name, reference))
	if !found {
		return m, false
	}
	m = *named
	if whole, found := s.all.Get(keyOf(name, m.Digest)); found {
		m.Content = whole.Content
	}
	return m, true
}

// noteUse has the next review tell the cluster that a manifest was pulled.
func (s *manifestStore) noteUse(m keptManifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if kept, found := s.all.Peek(m.key()); found {
		kept.used = true
	}
}

// names reports whether a manifest of a repository names a blob. Only that makes the blob open.
func (s *manifestStore) names(name, digest string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isIt := func(blob *proto.Descriptor) bool { return blob.GetDigest() == digest }
	return slices.ContainsFunc(s.all.Values(), func(m *keptManifest) bool { return m.Name == name && slices.ContainsFunc(m.parsed.GetBlobs(), isIt) })
}

func (s *manifestStore) held() (held []edgewire.HeldManifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.all.Values() {
		held = append(held, edgewire.HeldManifest{Key: m.key(), Repository: m.Repository, Tag: m.Tag, Digest: m.Digest, Used: m.used})
	}
	return held
}

// reviewed acts on the cluster's answer about some of held. A tag that has moved meanwhile stays.
func (s *manifestStore) reviewed(told, drop []edgewire.HeldManifest) {
	s.files.hear()
	defer s.files.flush()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, held := range told {
		if m, found := s.all.Peek(held.Key); found && held.Used {
			m.used = false
		}
	}
	for _, held := range drop {
		if m, found := s.all.Peek(held.Key); found && m.Digest == held.Digest {
			s.all.Remove(held.Key)
		}
	}
}
