package edge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// warmPercent is how much of the disk budget warm images may take. The rest is for other pulls.
	warmPercent = 90
	// warmBlobsAtOnce is how many blobs of an image are fetched at a time.
	warmBlobsAtOnce = 3
	// resolveTimeout is long, since the cluster may have to fetch the image from an upstream first.
	resolveTimeout = 10 * time.Minute
	// warmAttempts is how often a failure that may pass must occur before the edge reports it.
	warmAttempts = 4
	// A report explains maxProblems failures, each in maxProblemBytes.
	maxProblems, maxProblemBytes = 20, 300
)

// warmRounds are the pauses between the rounds in which an edge tries again, and looks whether it still has everything.
var warmRounds = loop.Backoff{First: time.Second, Max: 2 * time.Minute}

// rechecks are the pauses before an edge asks again about an image that it serves offline, since signatures come later.
var rechecks = loop.Backoff{First: 10 * time.Second, Max: time.Hour}

var errNoRoom = errors.New("the edge has no room for it")

// warmer fetches the images of the orders, first to last, and keeps them from being evicted.
type warmer struct {
	*session
	// mu guards the images against progress. Only one goroutine at a time changes them.
	mu     sync.Mutex
	images []*warmImage
}

type warmImage struct {
	edgewire.Image
	// sizes has its blobs by their digests, once they are known.
	sizes map[string]uint64
	// references are those of its manifests that the edge keeps for the time offline.
	references        []string
	warm              bool
	failures, fetches int
	problem           string
	recheckAt         time.Time
}

// order replaces the images. With anew, the cluster is also asked about those that the edge has.
func (w *warmer) order(images []edgewire.Image, anew bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.images
	w.images = nil
	for _, image := range images {
		next := &warmImage{Image: image}
		if at := slices.IndexFunc(old, func(i *warmImage) bool { return i.Image == image }); at >= 0 {
			next = old[at]
			next.warm = next.warm && !anew
		}
		w.images = append(w.images, next)
	}
}

func (w *warmer) run(ctx context.Context) {
	w.pin(nil)
	for round := 1; len(w.images) > 0; round++ {
		for _, image := range w.images {
			due := len(image.references) > 0 && w.connected.Load() && time.Now().After(image.recheckAt)
			if image.warm && w.stillHas(ctx, image) && !due {
				continue
			}
			err := w.fetch(ctx, image)
			if ctx.Err() != nil {
				return
			}
			w.settle(image, err)
		}
		if pause(ctx, warmRounds.After(round)) != nil {
			return
		}
	}
}

// stillHas also counts as a use of the image's manifests, which keeps them.
func (w *warmer) stillHas(ctx context.Context, image *warmImage) bool {
	for _, reference := range image.references {
		if _, found := w.manifests.find(image.Repository, reference); !found {
			return false
		}
	}
	for digest := range image.sizes {
		w.blobs.Check(ctx, digest)
	}
	bytes, size := w.held(image)
	return bytes == size
}

func (w *warmer) held(image *warmImage) (bytes, size uint64) {
	for digest, whole := range image.sizes {
		held, _ := w.blobs.Held(digest)
		bytes, size = bytes+held, size+whole
	}
	return bytes, size
}

// pin protects the blobs of the images that fit, first to last, and reports whether one is among them.
func (w *warmer) pin(wanted *warmImage) (fits bool) {
	pinned, left := map[string]uint64{}, w.blobs.Stats().LimitBytes/100*warmPercent
	for _, image := range w.images {
		var adds uint64
		for digest, size := range image.sizes {
			adds += size - pinned[digest]
		}
		if adds <= left {
			maps.Copy(pinned, image.sizes)
			left, fits = left-adds, fits || image == wanted
		}
	}
	w.blobs.Pin(slices.Collect(maps.Keys(pinned)))
	return fits
}

func (w *warmer) fetch(ctx context.Context, image *warmImage) error {
	before, _ := w.manifests.find(image.Repository, image.Tag)
	var contents edgewire.Contents
	if err := w.call(ctx, resolveTimeout, edgewire.PathResolve, edgewire.Resolve{ID: image.ID, Platform: w.cfg.Platform}, &contents); err != nil {
		return err
	}
	var grants []edgewire.Grant
	sizes := map[string]uint64{}
	for _, signed := range contents.Grants {
		grant, err := w.client.ReadGrant(signed)
		if err != nil {
			return err
		}
		grants, sizes[grant.Digest] = append(grants, grant), grant.Size
	}
	w.mu.Lock()
	image.sizes, image.warm = sizes, false
	w.mu.Unlock()
	if _, size := w.held(image); !w.pin(image) {
		return fmt.Errorf("%w: the image has %s, and all warm images may take %d%% of %s: raise --max-size, free disk space, or keep fewer warm",
			errNoRoom, policy.FormatBytes(size), warmPercent, policy.FormatBytes(w.blobs.Stats().LimitBytes))
	}
	fetching, ctx := errgroup.WithContext(ctx)
	fetching.SetLimit(warmBlobsAtOnce)
	for _, grant := range grants {
		fetching.Go(func() error { return w.blobs.Fetch(ctx, grant) })
	}
	if err := fetching.Wait(); err != nil {
		return err
	}
	if now, _ := w.manifests.find(image.Repository, image.Tag); now.Digest != before.Digest && now.Digest != image.Digest {
		contents.Tagged = false // A client has seen the tag move meanwhile.
	}
	w.keepManifests(image, contents)
	return nil
}

// keepManifests comes after the blobs, so that a site which is cut off halfway still has the whole image that the tag named before.
func (w *warmer) keepManifests(image *warmImage, contents edgewire.Contents) {
	image.references = nil
	image.fetches++
	image.recheckAt = time.Now().Add(rechecks.After(image.fetches))
	for _, manifest := range slices.Backward(contents.Manifests) {
		kept := keptManifest{Name: image.Repository, Repository: image.Repository, Size: int64(len(manifest.Content)), Manifest: manifest}
		if image.references = append(image.references, manifest.Digest); contents.Tagged && manifest.Digest == image.Digest {
			kept.Tag, image.references = image.Tag, append(image.references, image.Tag)
		}
		w.manifests.keep(kept)
	}
	if len(contents.Manifests) > 0 {
		w.wantReview() // The image may have been banned while it was fetched.
	}
}

func (w *warmer) settle(image *warmImage, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if image.warm = err == nil; image.warm {
		image.failures, image.problem = 0, ""
		w.cfg.Log.Info().Str("repository", image.Repository).Str("digest", image.Digest).Msg("the image is warm")
		return
	}
	refused, isRefusal := errors.AsType[*api.Error](err)
	lasts := errors.Is(err, errNoRoom) || isRefusal && refused.Status <= http.StatusForbidden
	if image.failures++; !lasts && image.failures < warmAttempts {
		return
	}
	if image.problem == "" {
		w.cfg.Log.Warn().Err(err).Str("repository", image.Repository).Str("digest", image.Digest).Msg("the edge can't warm an image, and keeps trying")
	}
	problem := image.Repository + ": " + err.Error()
	image.problem = problem[:min(len(problem), maxProblemBytes)]
}

// progress returns the ids of the images that the edge has, and how far it is with the others.
func (w *warmer) progress() (warm []string, others []edgewire.Progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	problems := 0
	for _, image := range w.images {
		if image.warm {
			warm = append(warm, image.ID)
			continue
		}
		p := edgewire.Progress{ID: image.ID, Problem: image.problem}
		if p.Bytes, p.Size = w.held(image); p.Problem != "" {
			if problems++; problems > maxProblems {
				p.Problem = "see the edge's log"
			}
		}
		others = append(others, p)
	}
	return warm, others
}
