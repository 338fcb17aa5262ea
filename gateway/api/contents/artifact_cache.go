package contents

import (
	"context"
	"encoding/json"
)

const (
	// rememberedArtifacts is how many answers about artifacts a node keeps, and maxRememberedBytes the size of the largest.
	rememberedArtifacts = 64
	maxRememberedBytes  = 1 << 20
)

// unpackedKey has the repository, since another one may have the manifest without its layers. text is what packages must have.
type unpackedKey struct{ repository, digest, text string }

// unpacked is what the files of an artifact have said.
type unpacked struct {
	// answer is the Artifact as JSON, which has a known size and shares no memory with the files.
	answer []byte
	// blobs are the digests of those files.
	blobs []string
}

func (c *Contents) remember(key unpackedKey, a *Artifact, blobs []string) {
	if answer, err := json.Marshal(a); err == nil && len(answer) <= maxRememberedBytes {
		c.unpacked.Add(key, unpacked{answer, blobs})
	}
}

// recall returns an earlier answer, or nil. A layer that was deleted since, perhaps for a secret in it, must not show any more.
func (c *Contents) recall(ctx context.Context, key unpackedKey) *Artifact {
	known, found := c.unpacked.Get(key)
	if !found {
		return nil
	}
	for _, digest := range known.blobs {
		if _, err := c.store.Blob(ctx, key.repository, digest); err != nil {
			return nil
		}
	}
	a := &Artifact{}
	if json.Unmarshal(known.answer, a) != nil {
		return nil
	}
	return a
}
