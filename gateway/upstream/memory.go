package upstream

import (
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxChecks bounds the tags whose last check a node remembers. Others are checked again.
	maxChecks = 50_000
	// maxContents and maxContentBytes bound the lists, and the manifests that were not kept.
	maxContents, maxContentBytes = 256, 256 << 10
)

// memory has answers for as long as they hold. None is in the state: a restart costs one HEAD for each tag that is pulled.
type memory struct {
	checks, contents *lru.Cache[question, remembered]
	// parts has the manifests that an index lists which was served, but not kept.
	parts *lru.Cache[blobName, bool]
}

type remembered struct {
	*proto.UpstreamAnswer
	until time.Time
}

func newMemory() *memory {
	checks := bounded.Cache[question, remembered](maxChecks)
	contents := bounded.Cache[question, remembered](maxContents)
	parts := bounded.Cache[blobName, bool](maxChecks)
	return &memory{checks, contents, parts}
}

func (m *memory) note(q question, answer *proto.UpstreamAnswer) {
	into, other := m.checks, m.contents
	if len(answer.GetContent()) > 0 {
		into, other = other, into
	}
	other.Remove(q)
	if answer.GetValidMs() > 0 && len(answer.GetContent()) <= maxContentBytes {
		q.repository, q.reference = strings.Clone(q.repository), strings.Clone(q.reference) // They are parts of a request.
		into.Add(q, remembered{answer, time.Now().Add(time.Duration(answer.GetValidMs()) * time.Millisecond)})
	}
}

// recall returns an answer that still holds, or nil. A check holds only for the digest that the tag has here.
func (m *memory) recall(q question, here string) *proto.UpstreamAnswer {
	r, found := m.checks.Get(q)
	if !found || r.GetDigest() != here {
		r, _ = m.contents.Get(q)
	}
	left := time.Until(r.until).Milliseconds()
	if left <= 0 {
		return nil
	}
	return &proto.UpstreamAnswer{Failure: r.GetFailure(), Digest: r.GetDigest(), MediaType: r.GetMediaType(), Content: r.GetContent(), ValidMs: left}
}
