package keys

import (
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/seal"
)

// Sealing says whether the stored secrets are encrypted, and what is left to do.
type Sealing struct {
	Sealed   bool           `json:"sealed"`
	Key      string         `json:"key,omitempty" doc:"The id of the seal key in use."`
	KeySince *time.Time     `json:"key_since,omitempty"`
	NextKey  string         `json:"next_key,omitempty" doc:"The key that takes over once all nodes have it."`
	Settled  bool           `json:"settled" doc:"All nodes can start with the key in use alone."`
	Waiting  []string       `json:"waiting,omitempty" doc:"What that waits for."`
	Nodes    []SealNode     `json:"nodes"`
	Exposed  []SealedSecret `json:"exposed,omitempty" doc:"Secrets of which old copies remain in the clear."`
	Lost     []SealedSecret `json:"lost,omitempty" doc:"Secrets whose seal key the node lacks."`
}

// SealNode is a member with the ids of the keys in its file.
type SealNode struct {
	Name    string   `json:"name"`
	Answers bool     `json:"answers"`
	Keys    []string `json:"keys,omitempty"`
}

// SealedSecret names a stored secret, and has no part of it.
type SealedSecret struct {
	Kind    string `json:"kind"`
	Name    string `json:"name,omitempty"`
	SealKey string `json:"seal_key" doc:"It is none for a secret that a backup has left out."`
	Replace string `json:"replace" doc:"The command that replaces it."`
}

// IsLeftOut reports whether a backup without encryption has left the secret out, so that no key opens it.
func (s SealedSecret) IsLeftOut() bool { return s.SealKey == seal.LeftOut }

// String returns its kind and name.
func (s SealedSecret) String() string { return strings.TrimSpace(s.Kind + " " + s.Name) }

// The routes about sealed secrets.
var (
	GetSealing = api.Op[api.None, Sealing]{ID: "getSealing", Method: "GET", Path: "/seal", Needs: api.NeedsOperate,
		Summary: "Whether the stored secrets are sealed, which nodes have the key, and which secrets to replace."}
	RotateSealKey = api.Op[api.None, Sealing]{ID: "rotateSealKey", Method: "POST", Path: "/seal/rotate", Needs: api.NeedsOperate,
		Audit: "seal rotate", Summary: "Seal all secrets with the last key in this node's seal-key-file, once all nodes have that key."}
)
