package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// referrersIndex is the response to a request for referrers, an OCI image index.
type referrersIndex struct {
	SchemaVersion int               `json:"schemaVersion"`
	MediaType     string            `json:"mediaType"`
	Manifests     []json.RawMessage `json:"manifests"`
}

type referrerDescriptor struct {
	MediaType    string            `json:"mediaType"`
	Digest       string            `json:"digest"`
	Size         uint64            `json:"size"`
	ArtifactType string            `json:"artifactType,omitempty"`
	Annotations  map[string]string `json:"annotations,omitempty"`
}

// maxReferrersBytes limits a page of referrers: clients read an index of up to 4 MiB. The difference is for what
// surrounds the descriptors.
const maxReferrersBytes = MaxManifestBytes - 4096

// listReferrers answers GET of the manifests whose subject is a digest. It answers 200 for unknown digests too:
// otherwise clients assume that the registry lacks referrers, and keep lists of their own.
func (g *gateway) listReferrers(ctx context.Context, x *exchange) error {
	release, err := g.referrerLists.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer release()
	// An unencoded plus sign arrives as a space, which no media type has.
	wanted := strings.ReplaceAll(x.query.Get("artifactType"), " ", "+")
	if wanted != "" {
		x.w.Header().Set("OCI-Filters-Applied", "artifactType")
	}
	ctx, stale := metadata.WatchStale(ctx)
	list := referrersPage{artifactType: wanted, last: x.query.Get("last"), entries: []json.RawMessage{}}
	for more := true; more && !list.full; {
		if list.looked >= maxReferrersLooked {
			list.full = true
			break
		}
		var referrers []*proto.Manifest
		var err error
		referrers, more, err = g.metadata.Referrers(ctx, x.repository, x.reference, list.last, referrersAtOnce)
		if err != nil && !errors.Is(err, metadata.ErrRepositoryUnknown) {
			return fmt.Errorf("list referrers of %s: %w", x.reference, err)
		}
		if err := g.addReferrers(ctx, x, &list, referrers); err != nil {
			return err
		}
	}
	x.warnIfStale(stale)
	if list.full {
		next := url.Values{"last": {list.last}}
		if wanted != "" {
			next.Set("artifactType", wanted)
		}
		x.linkNext("/v2/"+x.repository+"/referrers/"+x.reference, next)
	}
	return x.replyJSON(http.StatusOK, manifests.OCIIndexType, referrersIndex{SchemaVersion: 2, MediaType: manifests.OCIIndexType, Manifests: list.entries})
}

const (
	// maxReferrerLists bounds the responses under way, each of which may take three times maxReferrersBytes.
	maxReferrerLists = 8
	// referrersAtOnce is how many referrers are read at a time. Most subjects have fewer, and each may hold 128 KiB of
	// annotations in memory.
	referrersAtOnce = 64
	// maxReferrersLooked is how many referrers are examined for one response. It is high, since some clients read no
	// second page.
	maxReferrersLooked = 10_000
	// maxReferrersRead limits the bytes of manifests stored as blobs that are read for one response. Few are that
	// large, but many would make one request read gigabytes.
	maxReferrersRead = 64 << 20
)

// referrersPage is the response under construction.
type referrersPage struct {
	// artifactType is the filter; empty for all.
	artifactType string
	// last is the digest of the last referrer examined.
	last    string
	entries []json.RawMessage
	bytes   int
	looked  int
	// read is the number of bytes read from manifests stored as blobs.
	read uint64
	// full says that the page is full, and more follow.
	full bool
}

func (g *gateway) addReferrers(ctx context.Context, x *exchange, list *referrersPage, referrers []*proto.Manifest) error {
	list.looked += len(referrers)
	for _, manifest := range referrers {
		if list.artifactType != "" && manifest.GetArtifactType() != list.artifactType {
			list.last = manifest.GetDigest()
			continue
		}
		if manifest.GetStoredAsBlob() {
			if list.read += manifest.GetSize(); list.read > maxReferrersRead {
				list.full = true
				return nil
			}
		}
		entry, err := g.describeReferrer(ctx, x, manifest)
		if errors.Is(err, metadata.ErrManifestUnknown) {
			list.last = manifest.GetDigest()
			continue // deleted since it was listed
		}
		if err != nil {
			return err
		}
		if list.bytes += len(entry) + len(","); list.bytes > maxReferrersBytes && len(list.entries) > 0 {
			list.full = true
			return nil
		}
		list.entries, list.last = append(list.entries, entry), manifest.GetDigest()
	}
	return nil
}

// describeReferrer returns a descriptor as JSON.
func (g *gateway) describeReferrer(ctx context.Context, x *exchange, manifest *proto.Manifest) (json.RawMessage, error) {
	annotations := manifest.GetAnnotations()
	if manifest.GetStoredAsBlob() {
		var err error
		if annotations, err = g.storedAnnotations(ctx, x.repository, manifest); err != nil {
			return nil, fmt.Errorf("read annotations of %s: %w", manifest.GetDigest(), err)
		}
	}
	return json.Marshal(referrerDescriptor{
		MediaType: manifest.GetMediaType(), Digest: manifest.GetDigest(), Size: manifest.GetSize(),
		ArtifactType: manifest.GetArtifactType(), Annotations: annotations,
	})
}

// storedAnnotations reads the annotations of a manifest stored as a blob, whose record has none.
func (g *gateway) storedAnnotations(ctx context.Context, repository string, manifest *proto.Manifest) (map[string]string, error) {
	content, release, err := g.manifestContent(ctx, repository, manifest)
	if err != nil {
		return nil, err
	}
	defer release()
	return manifests.Annotations(content)
}
