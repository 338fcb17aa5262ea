package cluster

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about join tokens.
var (
	ListJoinTokens = api.Op[api.None, []JoinTokenInfo]{
		ID: "listJoinTokens", Method: "GET", Path: "/tokens",
		Needs:   api.NeedsOperate,
		Summary: "Join tokens, the newest first.",
	}
	CreateJoinToken = api.Op[CreateJoinTokenInput, JoinToken]{
		ID: "createJoinToken", Method: "POST", Path: "/tokens",
		Needs: api.NeedsOperate, Audit: "token create", OwnAudit: true,
		Summary: "Make a join token, by which nodes join the cluster. It is shown once.",
	}
	RevokeJoinToken = api.Op[RevokeJoinTokenInput, api.None]{
		ID: "revokeJoinToken", Method: "DELETE", Path: "/tokens/{id}",
		Needs: api.NeedsOperate, Audit: "token revoke", OwnAudit: true,
		Summary: "End a join token. Nodes that it has let in stay.",
	}
)

// DefaultJoinTokenTTL is how long a join token is valid by default.
const DefaultJoinTokenTTL = 24 * time.Hour

// CreateJoinTokenInput is the input of CreateJoinToken.
type CreateJoinTokenInput struct {
	TTL         string `query:"ttl" default:"24h" doc:"How long it counts."`
	Uses        string `query:"uses" default:"1" doc:"How many nodes it lets in."`
	Member      string `query:"member" doc:"The one member that it lets back in."`
	Description string `query:"description" doc:"For people."`
}

// RevokeJoinTokenInput is the input of RevokeJoinToken.
type RevokeJoinTokenInput struct {
	ID string `path:"id"`
}

// JoinTokenInfo describes a join token without revealing it.
type JoinTokenInfo struct {
	// ID identifies the token, as for revoking it.
	ID          string    `json:"id"`
	Description string    `json:"description,omitempty"`
	Created     time.Time `json:"created"`
	Expires     time.Time `json:"expires"`
	// Uses is how many more nodes it admits.
	Uses uint32 `json:"uses"`
	// Member is the one member that it readmits; empty if it is for new nodes.
	Member string `json:"member,omitempty"`
	// Nodes are the names of the nodes that it admitted.
	Nodes []string `json:"nodes,omitempty"`
	// State is active, expired or used up.
	State string `json:"state"`
}

// JoinToken is a newly created token. Secret.
type JoinToken struct {
	JoinTokenInfo
	Token string `json:"token"`
}
