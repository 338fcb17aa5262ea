package harbor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// maxNamed bounds the names in one sentence.
const maxNamed = 10

func (k *comparer) compareImages(ctx context.Context) error {
	names, err := k.images.pairedNames(ctx, k.cluster)
	if err != nil {
		return err
	}
	for _, name := range sortedKeys(names) {
		if err := k.compareRepository(ctx, name, names[name]); err != nil {
			return fmt.Errorf("compare %s: %w", name, err)
		}
	}
	return nil
}

// compareRepository takes what Harbor lacks for withdrawn only if the repository is from this Harbor alone.
func (k *comparer) compareRepository(ctx context.Context, name string, alone bool) error {
	p, err := k.images.pair(ctx, k.cluster, name)
	if err != nil {
		return err
	}
	k.Tags += len(p.listing.allTags)
	k.Manifests += len(p.listing.digests())
	if err := k.compareTags(ctx, name, p); err != nil {
		return err
	}
	k.compareManifests(name, p)
	for _, gone := range p.withdrawn {
		switch {
		case !alone:
			k.note(gone.in(name), "it %s", ofAnotherSource)
		case gone.tag != "":
			k.differ(kindTag, gone.in(name), importAgain, "Harbor has deleted it")
		default:
			k.differ(kindDigest, gone.in(name), importAgain, "Harbor has deleted it")
		}
	}
	var local []string
	for _, made := range p.local {
		local = append(local, made.in(name))
	}
	if len(local) > 0 {
		k.note(name, "these were made in atoll, or came by another kind of import: %s", brief.Join(local, maxNamed, ", "))
	}
	return k.compareTimes(ctx, name, p)
}

func (k *comparer) compareTags(ctx context.Context, name string, p *pair) error {
	digests, imported := map[string]string{}, map[string]bool{}
	for _, m := range p.stored {
		for _, tag := range m.Tags {
			digests[tag.Name], imported[tag.Name] = m.Digest, tag.Imported
		}
	}
	for _, tag := range sortedKeys(p.listing.allTags) {
		about := name + ":" + tag
		switch head, err := k.images.Resolve(ctx, name, tag); {
		case errors.Is(err, transfer.ErrMissing): // It was deleted meanwhile.
		case err != nil:
			return err
		case digests[tag] == head.Digest:
		case digests[tag] == "":
			k.differ(kindTag, about, importAgain, "atoll lacks it")
		case transfer.AttachedTo(tag) != "" && k.includes(ctx, name, digests[tag], head.Digest, p):
			k.note(about, "atoll has Harbor's signatures, and more")
		case imported[tag]:
			k.differ(kindTag, about, importAgain, "it is %s in Harbor, and %s in atoll", head.Digest, digests[tag])
		default:
			k.differ(kindTag, about, "push the right one to both, or import it with --images --overwrite",
				"it is %s in Harbor, and was pushed to atoll as %s", head.Digest, digests[tag])
		}
	}
	return nil
}

// includes reports whether a list of signatures that was made in the cluster is known to have all entries of Harbor's.
func (k *comparer) includes(ctx context.Context, name, ours, theirs string, p *pair) bool {
	at := slices.IndexFunc(p.stored, func(m contents.StoredManifest) bool { return m.Digest == ours })
	if p.stored[at].SourcePushed != nil {
		return false
	}
	registry, release, err := direct.Open(k.cluster.Data, direct.Login{})
	if err != nil {
		return false
	}
	defer release()
	here, there := entriesOf(ctx, registry, name, ours), entriesOf(ctx, k.images, name, theirs)
	return len(there) > 0 && containsAll(here, there)
}

// entriesOf returns those of a list of signatures; none if it can't be read. Signatures of one image may differ only in annotations.
func entriesOf(ctx context.Context, site transfer.Source, name, digest string) (entries []string) {
	var list struct{ Layers, Manifests []v1.Descriptor }
	if manifest, err := site.Manifest(ctx, name, digest); err != nil || json.Unmarshal(manifest.Content, &list) != nil {
		return nil
	}
	for _, entry := range slices.Concat(list.Layers, list.Manifests) {
		entries = append(entries, fmt.Sprint(entry.Digest, entry.Annotations))
	}
	return entries
}

// compareManifests leaves out those whose tag is reported already.
func (k *comparer) compareManifests(name string, p *pair) {
	stored := graphOf(p.stored).manifests
	tagged, subjects := map[string]bool{}, map[string]string{}
	for _, head := range p.listing.tags {
		tagged[head.Digest] = true
	}
	for subject, referrers := range p.listing.referrers {
		for _, digest := range referrers {
			subjects[digest] = subject
		}
	}
	for _, digest := range p.listing.digests() {
		switch {
		case inside(stored)(digest), tagged[digest]:
		case subjects[digest] != "":
			k.differ(kindAttachment, name+"@"+digest, importAgain, "atoll lacks this signature or other attachment of %s", subjects[digest])
		default:
			k.differ(kindDigest, name+"@"+digest, importAgain, "atoll lacks it")
		}
	}
	if p.listing.unsearched {
		k.differ(kindUnread, name, "give Harbor's folder of images with --storage", "the site is too large or too old to search it for signatures")
	}
}
