package upstream

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Lists are the upstream's, and are not stored. With a warning in their place, the caller lists what is cached.

// maxListBytes bounds a list in JSON.
const maxListBytes = manifests.MaxBytes - 4096

// Tags returns the tags that can be pulled, in byte order.
func (u *Upstreams) Tags(ctx context.Context, repository string) (tags []string, warning string, err error) {
	warning, err = u.list(ctx, question{kind: proto.UpstreamQuestion_TAGS, repository: repository}, &tags)
	if err == nil && warning == "" {
		tags, err = u.pullable(metadata.WithBarrier(ctx), repository, tags)
	}
	slices.Sort(tags)
	return slices.Compact(tags), warning, err
}

// Referrers returns the upstream's referrers of a digest, also if it keeps them under a tag.
func (u *Upstreams) Referrers(ctx context.Context, repository, subject string) (referrers []v1.Descriptor, warning string, err error) {
	warning, err = u.list(ctx, question{kind: proto.UpstreamQuestion_REFERRERS, repository: repository, reference: subject}, &referrers)
	return referrers, warning, err
}

func (u *Upstreams) list(ctx context.Context, q question, into any) (warning string, err error) {
	cached, err := u.Store.HasRepository(ctx, q.repository)
	if err != nil {
		return "", err
	}
	switch answer, err := u.ask(ctx, q, fallback{exists: cached}); {
	case err == nil:
		return "", json.Unmarshal(answer.GetContent(), into)
	case cached:
		return u.warn(q.repository, err), nil
	default:
		return "", told(err, q.repository, metadata.ErrRepositoryUnknown)
	}
}

func (u *Upstreams) answerList(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	if known := u.memory.recall(q, ""); known != nil {
		return known, nil
	}
	if err := q.checkLimit(); err != nil {
		return nil, err
	}
	var content []byte
	var err error
	if from := q.remote(q.repository); q.kind == proto.UpstreamQuestion_TAGS {
		content, err = gather(func(page func([]string) error) error { return from.Tags(ctx, "", page) })
	} else {
		content, err = gather(func(page func([]v1.Descriptor) error) error {
			return from.Referrers(ctx, v1.Descriptor{Digest: digest.Digest(q.reference)}, "", page)
		})
	}
	return &proto.UpstreamAnswer{Content: content, ValidMs: min(q.ttl(), contentLife).Milliseconds()}, u.observe(q.source, "list", err)
}

// gather returns the entries of all pages in JSON.
func gather[T any](list func(page func([]T) error) error) ([]byte, error) {
	all, size := []T{}, 0
	err := list(func(page []T) error {
		encoded, err := json.Marshal(page)
		if all, size = append(all, page...), size+len(encoded); size > maxListBytes {
			return fmt.Errorf("%w: a list has more than %d bytes", errTooLarge, maxListBytes)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(all)
}
