package events

import (
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// ChangedRuling is a ban or an exception that was added or removed. An event from below level 4 has only its id.
type ChangedRuling struct {
	ID            string    `json:"id"`
	Repositories  string    `json:"repositories,omitempty" doc:"A name, or a pattern like team/**."`
	Digest        string    `json:"digest,omitempty"`
	Vulnerability string    `json:"vulnerability,omitempty"`
	Package       string    `json:"package,omitempty"`
	Reason        string    `json:"reason,omitempty"`
	Until         time.Time `json:"until,omitzero"`
}

func rulingOf(change *proto.Change) *ChangedRuling {
	if topic := metadata.TrustTopic(change); topic != metadata.TopicBan && topic != metadata.TopicException {
		return nil
	}
	r := change.GetRuling()
	return &ChangedRuling{
		ID: change.GetSubject(), Repositories: r.GetRepositories(), Digest: r.GetDigest(), Vulnerability: r.GetVulnerability(), Package: r.GetPackage(),
		Reason: r.GetReason(), Until: api.Time(r.GetUntilUnixMs()),
	}
}

func signerOf(change *proto.Change) string {
	if metadata.TrustTopic(change) != metadata.TopicSigner {
		return ""
	}
	return change.GetSubject()
}

// detailsOf says for people what has changed.
func detailsOf(change *proto.Change) string {
	if change.GetRuling() != nil {
		return gate.Describe(change.GetRuling())
	}
	return strings.Join(change.GetDetails(), "\n")
}
