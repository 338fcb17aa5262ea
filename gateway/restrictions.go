package gateway

import (
	"strconv"

	"github.com/atollregistry/atoll/gateway/headers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Imports, exports and mirrors ask what they must know of a repository by headers of the protocol's own requests.

// restrictions is a Metadata that knows projects and tombstones. *metadata.Store is one.
type restrictions interface {
	LocalPolicy() *policy.Compiled
	IsGoneForGood(repository, digest string) (bool, error)
}

// tellPrivate says whether the repository is in a private project, if the client asks.
func (g *gateway) tellPrivate(x *exchange) {
	if store, ok := g.metadata.(restrictions); ok && x.r.Header.Get(headers.Private) != "" {
		x.w.Header().Set(headers.Private, strconv.FormatBool(store.LocalPolicy().InPrivateProject(x.repository)))
	}
}

func (g *gateway) wouldPublish(from, to string) bool {
	store, ok := g.metadata.(restrictions)
	return ok && store.LocalPolicy().WouldPublish(from, to)
}

// tellTombstone says to a copying client why a missing manifest is to stay away, so that it sends no layers.
func (g *gateway) tellTombstone(x *exchange) {
	store, ok := g.metadata.(restrictions)
	if !ok || !x.byDigest() || x.r.Header.Get(headers.Pushed) == "" {
		return
	}
	if isGone, _ := store.IsGoneForGood(x.repository, x.reference); isGone { // The PUT is refused in any case.
		x.w.Header().Set(headers.Tombstone, metadata.ExplainTombstone(x.repository, x.reference))
	}
}
