package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// maxAttached bounds the manifests that are looked at for one image: its parts, what is attached to them, and so on.
const maxAttached = 100_000

// AttachedTo returns the digest that a tag is named after, or an empty string. Whether the tag is attached to that image
// depends on its manifest: see SubjectOf.
func AttachedTo(tag string) string { return attachment.NamedAfter(tag) }

// SubjectOf returns the digest of the image that a tag is attached to, as package attachment decides; empty for a tag that names
// an image of its own. head is what the tag resolves to. Registries count reads of manifests, so most tags take none.
func SubjectOf(ctx context.Context, end Source, repository, tag string, head Head) (string, error) {
	if named := AttachedTo(tag); named == "" || named == head.Digest {
		return "", nil
	}
	read := func(digest string) (*proto.Manifest, error) {
		manifest, err := end.Manifest(ctx, repository, digest)
		if errors.Is(err, ErrMissing) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		manifest.Digest = digest
		parsed, _ := Parse(manifest) // Its copy reports what is wrong with it.
		return parsed, nil
	}
	manifest := &proto.Manifest{MediaType: head.MediaType}
	if !isImage(head.MediaType) {
		parsed, err := read(head.Digest)
		if err != nil {
			return "", err
		}
		manifest = cmp.Or(parsed, manifest)
	}
	manifest.Digest = head.Digest
	return attachment.Subject(tag, manifest, read)
}

// isAttached is SubjectOf with patience.
func isAttached(ctx context.Context, p *patience, end Source, repository, tag string, head Head) (attached bool, err error) {
	err = p.do(ctx, func() error {
		subject, err := SubjectOf(ctx, end, repository, tag, head)
		attached = subject != ""
		return err
	})
	return attached, err
}

// attachToRoot copies what is attached to an image, to its parts, and to that in turn, and reports what fails. An error says
// that the image's tag should wait. Unlike parts, attachments can form circles, so nobody waits for those of another image.
func (r *repository) attachToRoot(ctx context.Context, root *node) error {
	_, err := r.roots.do(root.digest, func() (none struct{}, _ error) {
		a := &attaching{repository: r, queue: []*node{root}}
		for i := 0; i < len(a.queue); i++ {
			if i == maxAttached {
				a.failed(ctx, root.digest, fmt.Errorf("more than %d manifests are attached to it: the others are left out", maxAttached))
				break
			}
			if subject := a.queue[i]; r.visited.first(subject.digest) {
				a.queue = append(a.queue, subject.children...)
				a.failed(ctx, subject.digest, a.attach(ctx, subject))
			}
		}
		return none, a.awaited
	})
	return err
}

// attaching is the copy of what is attached to one image.
type attaching struct {
	*repository
	queue []*node
	// awaited is why the image's tag waits.
	awaited error
}

// failed has the tag wait for what the next run may bring. A signature that another registry has lost must not keep its
// image away for ever, and neither must something that anybody has attached and that a gate refuses.
func (a *attaching) failed(ctx context.Context, name string, err error) {
	if errors.Is(err, ErrNotAdmitted) {
		a.note(Excluded, name, "is attached to the image, and is left out: %v", err)
		return
	}
	if a.fail(ctx, name, err); a.SameRegistry || errors.Is(err, ErrUnavailable) {
		a.awaited = cmp.Or(a.awaited, err)
	}
}

func (a *attaching) enqueue(_ context.Context, n *node) error {
	a.queue = append(a.queue, n)
	return nil
}

// attach copies what is attached to one manifest.
func (a *attaching) attach(ctx context.Context, subject *node) error {
	referrers, err := a.reads.ask(ctx, a.source.Referrers, a.From, subject.digest)
	if err != nil {
		return fmt.Errorf("list referrers: %w", err)
	}
	tags := a.attachedTags[attachment.InTags(subject.digest)]
	if source, ok := a.source.(Registry); ok && a.attachedTags == nil {
		if tags, err = a.reads.ask(ctx, source.AttachedTags, a.From, subject.digest); err != nil {
			return fmt.Errorf("look for signatures: %w", err)
		}
	}
	if len(tags)+len(referrers) == 0 {
		return nil
	}
	if err := a.put(ctx, subject, Tagging{}); err != nil { // Some registries want the subject first.
		return err
	}
	for _, tag := range tags {
		a.failed(ctx, tag, a.copyIfAttached(ctx, tag))
	}
	before := len(a.queue)
	for _, digest := range referrers {
		a.failed(ctx, digest, a.copyImage(ctx, job{Reference: digest}, a.enqueue))
	}
	return a.relist(ctx, subject, a.queue[before:])
}

// copyIfAttached leaves out a tag that is only named after the image: it is copied if it was selected.
func (a *attaching) copyIfAttached(ctx context.Context, tag string) error {
	head, err := a.resolve(ctx, tag)
	if err != nil {
		return err
	}
	if attached, err := isAttached(ctx, &a.reads, a.source, a.From, tag, head); err != nil || !attached {
		return err
	}
	return a.copyImage(ctx, job{Image: Image{tag, tag}, head: head}, a.enqueue)
}

// relist pushes referrers again that the target has and does not list. Without the API these are two steps, and a copy may
// have been cut off between them.
func (a *attaching) relist(ctx context.Context, subject *node, referrers []*node) error {
	target, ok := a.target.(Registry)
	if !ok || len(referrers) == 0 || a.DryRun {
		return nil
	}
	listed, err := a.writes.ask(ctx, target.ListedReferrers, a.To, subject.digest)
	for _, referrer := range referrers {
		if err == nil && !slices.Contains(listed, referrer.digest) {
			err = a.putAgain(ctx, referrer.digest)
		}
	}
	return err
}

// putAgain leaves out a referrer without a subject, which no target would list. Harbor counts cosign's signatures among them.
func (a *attaching) putAgain(ctx context.Context, digest string) error {
	n := &node{digest: digest}
	if parsed, err := a.read(ctx, n); err != nil || parsed.GetSubject() == "" {
		return err
	}
	return a.put(ctx, n, Tagging{})
}

// ReferrerIndex finds referrers for Files that keep no list of them. It reads each repository's manifests once.
type ReferrerIndex struct{ repositories once[map[string][]string] }

// Find does what Source.Referrers says.
func (x *ReferrerIndex) Find(ctx context.Context, source Files, repository, subject string) ([]string, error) {
	bySubject, err := x.repositories.do(repository, func() (map[string][]string, error) {
		digests, err := source.Manifests(ctx, repository)
		if err != nil {
			return nil, err
		}
		bySubject := map[string][]string{}
		for _, digest := range digests {
			manifest, err := source.Manifest(ctx, repository, digest)
			if err != nil && !errors.Is(err, ErrMissing) && !errors.Is(err, ErrDamaged) {
				return nil, err
			}
			if !bytes.Contains(manifest.Content, []byte(`"subject"`)) {
				continue
			}
			if parsed, err := Parse(manifest); err == nil {
				bySubject[parsed.GetSubject()] = append(bySubject[parsed.GetSubject()], digest)
			}
		}
		return bySubject, nil
	})
	return bySubject[subject], err
}
