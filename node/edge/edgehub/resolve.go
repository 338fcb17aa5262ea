package edgehub

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// These bound the parts of a warm image for one platform.
const (
	maxImageManifests     = 64
	maxImageManifestBytes = 6 << 20
	maxImageBlobs         = 5000
	// Signatures and referrers beyond these are left out.
	maxAttached      = 16
	maxAttachedBytes = 64 << 20
)

// resolver gathers the contents of one image for one edge. It reads through the registry, so gates apply and cached repositories
// are filled, but no pull is counted.
type resolver struct {
	*Hub
	caller     *Caller
	repository string
	platform   v1.Platform
	contents   edgewire.Contents
	granted    map[string]bool
	// matched says that it has come to a manifest that is no index. Of several indexes within one, any may have the platform.
	matched bool
	// manifestBytes and blobBytes are the sizes of what it has gathered. maxBlobBytes bounds the latter, unless it is 0.
	manifestBytes, blobBytes, maxBlobBytes uint64
}

// resolve grants the blobs of an image in the edge's orders. It is the only way to a blob without a client's right.
func (h *Hub) resolve(ctx context.Context, c *Caller, in edgewire.Resolve) (edgewire.Contents, error) {
	platform, err := platforms.Parse(in.Platform)
	if err != nil {
		return edgewire.Contents{}, api.Invalid("%.80q is no platform: start the edge with one like linux/amd64", in.Platform)
	}
	current, err := h.plan(ctx, c.Group)
	if err != nil {
		return edgewire.Contents{}, err
	}
	at := slices.IndexFunc(current.orders.Warm, func(image edgewire.Image) bool { return image.ID == in.ID })
	if at < 0 {
		return edgewire.Contents{}, refuse(http.StatusForbidden, "denied", "group %s no longer keeps this image warm", c.Group)
	}
	image := current.orders.Warm[at]
	r := resolver{Hub: h, caller: c, repository: image.Repository, platform: platform, granted: map[string]bool{}}
	if err = r.add(ctx, image.Digest); err == nil && !r.matched {
		err = api.Invalid("the image has nothing for %s: build it for that platform too", platforms.Format(platform))
	} else if err == nil {
		r.addAttached(ctx)
	}
	if err != nil || !c.OpensOffline(image.Repository) {
		return edgewire.Contents{Grants: r.contents.Grants}, err
	}
	if image.Tag != "" {
		tagged, err := h.cfg.Store.ManifestByTag(ctx, image.Repository, image.Tag)
		if err != nil && !isAbsence(err) {
			return edgewire.Contents{}, err
		}
		r.contents.Tagged = tagged.GetDigest() == image.Digest
	}
	return r.contents, nil
}

// addAttached adds the signatures and other referrers of the manifests so far. It leaves out what fails: edges ask again later.
func (r *resolver) addAttached(ctx context.Context) {
	var signatures, others []string
	for _, subject := range r.contents.Manifests {
		base := attachment.Tags(subject.Digest)[0]
		signatures = append(signatures, base+".sig", base+".att")
		var list v1.Index
		if answer, err := r.get(ctx, "/referrers/"+subject.Digest); err == nil {
			_ = json.NewDecoder(answer.Body).Decode(&list) // The next recheck tries again.
			answer.Body.Close()
		}
		for _, referrer := range list.Manifests {
			if strings.Contains(referrer.ArtifactType, "sig") { // The types of cosign, sigstore and notation do.
				signatures = append(signatures, referrer.Digest.String())
			} else {
				others = append(others, referrer.Digest.String())
			}
		}
	}
	r.maxBlobBytes = r.blobBytes + maxAttachedBytes
	full := len(r.contents.Manifests) + maxAttached
	names := slices.Concat(signatures, others)
	for _, name := range names[:min(len(names), maxImageManifests)] {
		before := r.contents.Manifests
		if len(before) >= full {
			break
		}
		if err := r.add(ctx, name); err != nil {
			r.contents.Manifests = before
		}
	}
}

func (r *resolver) add(ctx context.Context, name string) error {
	answer, err := r.get(ctx, "/manifests/"+name)
	if err != nil {
		return err
	}
	digest := answer.Header.Get("Docker-Content-Digest")
	content, err := io.ReadAll(answer.Body)
	answer.Body.Close()
	if err != nil {
		return fmt.Errorf("read manifest %s: %w", digest, err)
	}
	manifest, err := manifests.Parse(content, answer.Header.Get("Content-Type"))
	if err != nil {
		return fmt.Errorf("parse manifest %s: %w", digest, err)
	}
	added := edgewire.Manifest{Digest: digest, MediaType: manifest.GetMediaType(), Content: content}
	if name != digest {
		added.Tag = name
	}
	r.contents.Manifests = append(r.contents.Manifests, added)
	r.manifestBytes += uint64(len(content))
	if len(r.contents.Manifests) > maxImageManifests || r.manifestBytes > maxImageManifestBytes || len(r.granted)+len(manifest.GetBlobs()) > maxImageBlobs {
		return api.Invalid("the image has more than %d manifests, %d bytes of them, or %d blobs: warm its parts by their digests", maxImageManifests, maxImageManifestBytes, maxImageBlobs)
	}
	for _, blob := range manifest.GetBlobs() {
		if r.maxBlobBytes > 0 && r.blobBytes+blob.GetSize() > r.maxBlobBytes {
			return api.Invalid("blob %s is too large", blob.GetDigest())
		}
		if err := r.grant(ctx, blob.GetDigest()); err != nil {
			return err
		}
	}
	r.matched = r.matched || len(manifest.GetManifests()) == 0
	for _, part := range partsFor(content, r.platform) {
		if err := r.add(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// partsFor returns the manifest of an index that containerd would choose. If none is for the platform, it returns those that name none.
func partsFor(content []byte, platform v1.Platform) (digests []string) {
	var index v1.Index
	_ = json.Unmarshal(content, &index) // It has been parsed before.
	var best *v1.Descriptor
	matcher := platforms.Only(platform)
	for _, part := range index.Manifests {
		if part.Platform == nil {
			digests = append(digests, part.Digest.String())
		} else if matcher.Match(*part.Platform) && (best == nil || matcher.Less(*part.Platform, *best.Platform)) {
			best = &part
		}
	}
	if best != nil {
		return []string{best.Digest.String()}
	}
	return digests
}

func (r *resolver) grant(ctx context.Context, digest string) error {
	if r.granted[digest] {
		return nil
	}
	blob, err := r.cfg.Store.Blob(ctx, r.repository, digest)
	size := blob.GetSize()
	if isAbsence(err) {
		size, err = r.fill(ctx, digest)
	}
	if err != nil {
		return err
	}
	grant, err := r.caller.grantAfter(r.blobBytes, r.repository, digest, size)
	r.granted[digest], r.blobBytes, r.contents.Grants = true, r.blobBytes+size, append(r.contents.Grants, grant)
	return err
}

// fill has the cluster fetch a blob of a cached repository, and returns its size.
func (r *resolver) fill(ctx context.Context, digest string) (uint64, error) {
	answer, err := r.get(ctx, "/blobs/"+digest)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	size, err := io.Copy(io.Discard, answer.Body)
	return uint64(size), err
}

func (r *resolver) get(ctx context.Context, path string) (*http.Response, error) {
	return r.read(ctx, r.caller.String(), r.repository+path)
}

// Refresh implements edges.Fleet.
func (h *Hub) Refresh(ctx context.Context, group, repository, reference string) error {
	answer, err := h.read(ctx, group, repository+"/manifests/"+reference)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

// read asks the registry for a path below /v2/ on behalf of a group or an edge, and passes its refusal on in its own words.
func (h *Hub) read(ctx context.Context, behalf, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, inprocess.URL+"/v2/"+path, nil)
	if err != nil {
		return nil, err
	}
	who := login.Identity{Method: login.MethodOperator, Presented: true, Duty: "warm:" + behalf}
	answer, err := inprocess.Transport{Handler: h.cfg.Registry, Who: who}.RoundTrip(request)
	if err != nil || answer.StatusCode == http.StatusOK {
		return answer, err
	}
	defer answer.Body.Close()
	var refused struct{ Errors []struct{ Message string } }
	if json.NewDecoder(answer.Body).Decode(&refused) != nil || len(refused.Errors) == 0 {
		return nil, fmt.Errorf("read %s: %s", request.URL.Path, answer.Status)
	}
	return nil, refuse(answer.StatusCode, "image_refused", "%s", refused.Errors[0].Message)
}
