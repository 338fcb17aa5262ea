package redirect

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// ollama asks for a blob once, and takes the Location of the answer even if that is a 200; its releases fail without one. It then
// fetches all of the blob from that URL in ranges, without credentials, and never asks for another.

const (
	ollamaAgent = "ollama/"
	// slowestDownload, in bytes per second, is the slowest link on which a download ends before its URL does.
	slowestDownload = 256 << 10
	// maxDownloadTime bounds what a blob's size adds to the life of a URL.
	maxDownloadTime = 24 * time.Hour
)

// Location returns the Location for an answer that has the blob itself; empty for all clients but ollama. It is a path on the host
// that the client has asked, so that a download behind a balancer survives the loss of a node. A signed request gets none, since
// its URL could otherwise be renewed for ever.
func (r *Redirects) Location(p Pull, size uint64, now time.Time) (string, error) {
	if p.Request.Method != http.MethodGet || IsSigned(p.Query) || !strings.HasPrefix(p.Request.UserAgent(), ollamaAgent) {
		return "", nil
	}
	keys, err := r.Keys.SigningKeys()
	if err != nil {
		return "", fmt.Errorf("look for a signing key: %w", err)
	}
	if len(keys) == 0 {
		return "", errNoKeyYet
	}
	download := time.Duration(min(size/slowestDownload, uint64(maxDownloadTime/time.Second))) * time.Second
	return p.Origin.Prefix + p.Path + "?" + SignBlob(keys[0], p.Repository, p.Digest, now.Add(r.Life+download)) + partyParameter(keys[0], p.Party), nil
}

// errNoKeyYet ends when the leader of a new cluster has made a key.
var errNoKeyYet = refusal.New(metadata.ErrUnavailable, "the cluster has no key to sign URLs with yet: try again", nil)
