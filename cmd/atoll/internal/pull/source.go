package pull

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/artifact"
)

const (
	// maxAttempts bounds the requests in a row that bring no byte from the cluster. Their pauses outlast an election.
	maxAttempts = 8
	// maxNesting bounds the indexes above a manifest.
	maxNesting = 4
)

var (
	retries       = loop.Backoff{First: 250 * time.Millisecond, Max: 8 * time.Second}
	errWrongBytes = errors.New("the bytes that arrived do not match their digest and size")
)

// source reads one repository: through the edge until that has failed once, and then from the cluster.
type source struct {
	repository string
	cluster    *live.Registry
	// edge is nil if there is none, or none any more.
	edge                  atomic.Pointer[live.Registry]
	fromEdge, fromCluster atomic.Uint64
	progress              *progress
}

func (s *source) giveUpEdge(why error) {
	if s.edge.Swap(nil) != nil {
		s.progress.warn(fmt.Sprintf("the edge has failed, so the rest comes from the cluster: %v", why))
	}
}

// try repeats a request until it works, or the cluster has failed for good. The request reports whether it has got further.
func (s *source) try(ctx context.Context, request func(*live.Registry) (further bool, err error)) error {
	for failures := 0; ; {
		registry := cmp.Or(s.edge.Load(), s.cluster)
		further, err := request(registry)
		switch {
		case err == nil, ctx.Err() != nil, errors.Is(err, errDisk):
			return cmp.Or(ctx.Err(), err)
		case registry != s.cluster:
			s.giveUpEdge(err)
			continue
		case errors.Is(err, transfer.ErrBroken):
			return fmt.Errorf("%w, or check --user and --password-file (%s)", err, outbound.Explain(err))
		case further:
			failures = 0
		}
		if failures++; failures == maxAttempts || !errors.Is(err, transfer.ErrUnavailable) {
			return err
		}
		s.progress.warn(fmt.Sprintf("%v; trying again", err))
		if err := loop.Sleep(ctx, retries.After(failures)); err != nil {
			return err
		}
	}
}

// manifest returns the manifest that a tag or digest stands for on a platform, and its digest.
func (s *source) manifest(ctx context.Context, name string, platforms transfer.Platforms) (*artifact.Manifest, string, error) {
	for range maxNesting + 1 {
		var found transfer.Manifest
		err := s.try(ctx, func(registry *live.Registry) (_ bool, err error) {
			if found, err = registry.Manifest(ctx, s.repository, name); err != nil {
				return false, err
			}
			if reference.ValidTag(name) {
				found.Digest = reference.DigestOf(reference.SHA256, found.Content)
			} else if !reference.HasDigest(found.Content, name) {
				return false, fmt.Errorf("manifest %s: %w", name, errWrongBytes)
			}
			return true, nil
		})
		if errors.Is(err, transfer.ErrMissing) {
			return nil, "", fmt.Errorf("%w: 'atoll tag list %s' shows what there is", err, s.repository)
		} else if err != nil {
			return nil, "", err
		}
		var index v1.Index
		if json.Unmarshal(found.Content, &index) != nil || len(index.Manifests) == 0 {
			return artifact.Parse(found.Content), found.Digest, nil
		}
		if name, err = choose(index.Manifests, platforms); err != nil {
			return nil, "", err
		}
	}
	return nil, "", fmt.Errorf("it has more than %d indexes within each other: name a manifest by its digest", maxNesting)
}

// choose returns the digest of the one entry for the platform. Entries that name none are for all platforms.
func choose(entries []v1.Descriptor, platforms transfer.Platforms) (string, error) {
	var own, general []string
	for _, entry := range entries {
		if entry.Platform == nil {
			general = append(general, entry.Digest.String())
		} else if platforms.Has(entry.Platform) {
			own = append(own, entry.Digest.String())
		}
	}
	if len(own) == 0 {
		own = general
	}
	if len(own) != 1 {
		return "", fmt.Errorf("it is an index with %d entries for %s: choose one by --platform or by its digest, which 'atoll image show' lists", len(own), platforms[0])
	}
	return own[0], reference.CheckDigest(own[0])
}

// fetch makes a part the whole, verified layer.
func (s *source) fetch(ctx context.Context, layer file, into *part) error {
	for {
		resumed, throughEdge := into.size > 0, s.edge.Load() != nil
		if err := s.fill(ctx, layer, into); err != nil || into.size == layer.Size && into.digest() == layer.Digest {
			return err
		}
		if err := into.empty(); err != nil {
			return err
		}
		switch {
		case resumed: // A loss of power may have damaged what an earlier pull has left.
		case throughEdge:
			s.giveUpEdge(errWrongBytes)
		default:
			return fmt.Errorf("%w: check the proxies on the way, and run 'atoll cluster verify'", errWrongBytes)
		}
	}
}

// fill appends what a part lacks. It reads front to back, which is the order in which edges feed each other.
func (s *source) fill(ctx context.Context, layer file, into *part) error {
	return s.try(ctx, func(registry *live.Registry) (bool, error) {
		if into.size >= layer.Size {
			return true, nil
		}
		body, err := registry.BlobFrom(ctx, s.repository, layer.Digest, into.size)
		if err != nil {
			return false, err
		}
		defer body.Close()
		n, err := copyUntil(ctx, into, io.LimitReader(body, layer.Size-into.size))
		if registry == s.cluster {
			s.fromCluster.Add(uint64(n))
		} else {
			s.fromEdge.Add(uint64(n))
		}
		return n > 0, err
	})
}
