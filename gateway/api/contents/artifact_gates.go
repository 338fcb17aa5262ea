package contents

import (
	"context"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// Gates knows which manifests may be pulled.
type Gates interface {
	// Look says whether a manifest passes by this node's state. If it does not, there is a case.
	Look(repository, digest string) (c *gate.Case, passes bool, err error)
	// IsEvidence reports whether a manifest holds only signatures, attestations and SBOMs.
	IsEvidence(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error)
}

// withheld says why the layers of an artifact are not read, or returns an empty string. It exempts no account: an exempt read must
// leave a trace, as a download does.
func (r *reader) withheld(ctx context.Context, manifest *proto.Manifest) (string, error) {
	if r.gates == nil {
		return "", nil
	}
	c, passes, err := r.gates.Look(r.repository, manifest.GetDigest())
	switch {
	case err != nil || passes:
		return "", err
	case c.Ban() != nil:
		return "it is banned, so what its files say is not shown: use another version", nil
	}
	if evidence, err := r.gates.IsEvidence(ctx, r.repository, manifest); err != nil || evidence {
		return "", err
	}
	return "a gate has not admitted it, so what its files say is not shown: see what the gate requires", nil
}
