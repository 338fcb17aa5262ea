package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// The tags sha256-HEX, sha256-HEX.sig and sha256-HEX.att are lists that clients add to. To move one would drop the
// signatures that were added at the target.

// listField returns the field of a manifest that has the entries of such a tag; empty for other tags.
func listField(tag string) string {
	if AttachedTo(tag) == "" {
		return ""
	}
	return map[string]string{"": "manifests", ".sig": "layers", ".att": "layers"}[path.Ext(tag)]
}

// merged returns what a tag is to point at: ours, or a list with the entries of the target's too. An import leaves what was
// pushed to the target as it is, unless it overwrites.
func (r *repository) merged(ctx context.Context, tag string, ours *node, there Head) (*node, error) {
	target, readable := r.target.(Source)
	if !readable || r.keeps(there) || listField(tag) == "" || there.Digest == "" || there.Digest == ours.digest {
		return ours, nil
	}
	if replaced, err := r.isFromSource(ctx, there); replaced || err != nil {
		return ours, err
	}
	lists, err := isAttached(ctx, &r.writes, target, r.To, tag, there)
	if lists {
		lists, err = isAttached(ctx, &r.reads, r.source, r.From, tag, Head{Digest: ours.digest})
	}
	if err != nil || !lists {
		return ours, err
	}
	theirs, err := r.writes.ask(ctx, target.Manifest, r.To, there.Digest)
	own := &node{digest: ours.digest}
	if err == nil {
		_, err = r.read(ctx, own)
	}
	if err == nil {
		own.manifest, err = mergeLists(listField(tag), own.manifest, theirs)
	}
	if err != nil {
		return nil, fmt.Errorf("add to the target's list: %w", err)
	}
	if own.digest = own.manifest.Digest; own.digest == ours.digest {
		return ours, nil
	}
	return own, nil
}

// mergeLists returns a list with the entries of two: one of them, if it has all.
func mergeLists(field string, ours, theirs Manifest) (Manifest, error) {
	_, own, ourErr := readList(field, ours)
	fields, entries, err := readList(field, theirs)
	if err := cmp.Or(ourErr, err); err != nil {
		return Manifest{}, err
	}
	added := without(field, own, entries)
	switch {
	case len(added) == 0:
		return theirs, nil
	case len(without(field, entries, own)) == 0:
		return ours, nil
	}
	if fields[field], err = json.Marshal(append(entries, added...)); err != nil {
		return Manifest{}, err
	}
	content, err := json.Marshal(fields)
	return Manifest{reference.DigestOf(reference.SHA256, content), theirs.MediaType, content}, err
}

func readList(field string, list Manifest) (fields map[string]json.RawMessage, entries []v1.Descriptor, err error) {
	if err = json.Unmarshal(list.Content, &fields); err == nil && fields[field] != nil {
		err = json.Unmarshal(fields[field], &entries)
	}
	return fields, entries, err
}

// without returns the entries that another list lacks.
func without(field string, entries, other []v1.Descriptor) []v1.Descriptor {
	key := func(entry v1.Descriptor) string {
		if field == "layers" { // Cosign's signatures of one image differ only in their annotations.
			return fmt.Sprintf("%s %q", entry.Digest, entry.Annotations)
		}
		return entry.Digest.String()
	}
	known := map[string]bool{}
	for _, entry := range other {
		known[key(entry)] = true
	}
	return slices.DeleteFunc(slices.Clone(entries), func(entry v1.Descriptor) bool { return known[key(entry)] })
}
