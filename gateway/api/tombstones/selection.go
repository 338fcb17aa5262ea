package tombstones

import (
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// selection has the tombstones that a name can mean.
type selection struct {
	// kinds begins with the one that the name means by itself.
	kinds []proto.Tombstone_Kind
	// prefix begins each subject, and has decides.
	prefix string
	has    func(*proto.Tombstone) bool
}

var (
	repositoryKinds = []proto.Tombstone_Kind{proto.Tombstone_NAME, proto.Tombstone_IMAGE}
	accountKinds    = []proto.Tombstone_Kind{proto.Tombstone_ACCOUNT, proto.Tombstone_SECRET, proto.Tombstone_PASSWORD}
)

// parseName selects all for an empty name.
func parseName(text string) (selection, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return selection{kinds: slices.Concat(accountKinds, repositoryKinds), has: func(*proto.Tombstone) bool { return true }}, nil
	}
	if kind, name, _ := strings.Cut(text, ":"); kind == "user" || kind == "robot" {
		folded, _ := policy.FoldName(name)
		subject := kind + ":" + folded
		return selection{accountKinds, subject, func(t *proto.Tombstone) bool { return t.GetSubject() == subject }}, nil
	}
	pattern, digest, hasDigest := strings.Cut(text, "@")
	among, err := policy.ParseRepositories(pattern)
	if err != nil || hasDigest && reference.CheckDigest(digest) != nil {
		return selection{}, api.Invalid("%.200q names nothing that can have a tombstone: write it like shop/web@sha256:HEX, shop/web, shop/** or user:ann", text)
	}
	chosen := selection{kinds: repositoryKinds, prefix: among.Only()}
	if hasDigest {
		chosen.kinds = []proto.Tombstone_Kind{proto.Tombstone_IMAGE}
	}
	chosen.has = func(t *proto.Tombstone) bool { return among.Has(t.GetSubject()) && (!hasDigest || t.GetId() == digest) }
	return chosen, nil
}

// visit calls each for those of a kind, or of all kinds for an empty one, until it returns false.
func (s selection) visit(ctx context.Context, store *metadata.Store, only string, each func(*proto.Tombstone) bool) error {
	goesOn := true
	for _, kind := range s.kinds {
		if !goesOn || only != "" && only != metadata.TombstoneKind(kind) {
			continue
		}
		err := store.VisitTombstones(ctx, kind, s.prefix, func(t *proto.Tombstone) bool {
			goesOn = !s.has(t) || each(t)
			return goesOn
		})
		if err != nil {
			return err
		}
	}
	return nil
}
