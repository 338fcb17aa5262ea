package gateway

import (
	"strconv"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/metadata"
)

// Imports, exports and mirrors ask what they must know of a repository by headers of the protocol's own requests.

// tellPrivate says whether the repository is in a private project, if the client asks.
func (g *gateway) tellPrivate(x *exchange) {
	if x.r.Header.Get(headers.Private) != "" {
		x.w.Header().Set(headers.Private, strconv.FormatBool(g.metadata.LocalPolicy().InPrivateProject(x.repository)))
	}
}

// tellTombstone says to a copying client why a missing manifest is to stay away, so that it sends no layers.
func (g *gateway) tellTombstone(x *exchange) {
	if !x.byDigest() || x.r.Header.Get(headers.Pushed) == "" {
		return
	}
	if isGone, _ := g.metadata.IsGoneForGood(x.repository, x.reference); isGone { // The PUT is refused in any case.
		x.w.Header().Set(headers.Tombstone, metadata.ExplainTombstone(x.repository, x.reference))
	}
}
