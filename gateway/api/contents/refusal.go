package contents

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// Refusal says why pulls of an image, or of one of its platforms, are refused.
type Refusal struct {
	State  string `json:"state" enum:"waiting,refused,banned" doc:"An image is waiting if no gate has admitted it, and there is no verdict yet."`
	Reason string `json:"reason" doc:"The ban or the gate, what is wrong, and what to do."`
}

// Words returns the state for people.
func (r *Refusal) Words() string {
	if r.State == "waiting" {
		return "not admitted yet"
	}
	return r.State
}

// Refuser knows which images bans and gates refuse.
type Refuser interface {
	// Refusals returns those of some manifests by digest, in a bounded time.
	Refusals(ctx context.Context, repository string, manifests []*proto.Manifest) map[string]*Refusal
}

func (c *Contents) refusals(ctx context.Context, repository string, manifests ...*proto.Manifest) map[string]*Refusal {
	if c.refuser == nil {
		return nil
	}
	return c.refuser.Refusals(ctx, repository, manifests)
}

func (c *Contents) isBroken(repository string, manifest *proto.Manifest) bool {
	broken, _ := c.store.IsBroken(repository, manifest) // A damaged state ends the node.
	return broken
}

func (c *Contents) isWithdrawn(repository, digest string) bool {
	withdrawn, _ := c.store.LocalIsWithdrawn(repository, digest) // A damaged state ends the node.
	return withdrawn
}
