package standby

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	// openProject is a name without a project, so the default policy lets every user pull there. It would do the same
	// for an image that arrives before its private project.
	openProject = "open"
	writePause  = 500 * time.Millisecond
	readPause   = 50 * time.Millisecond
)

// Each of the movingTags in openProject has one writer.
var movingTags = []string{"a", "b"}

// image has blobs that no other image has.
type image struct {
	number       int
	project, tag string
	manifest     []byte
	digest       string
	blobs        []string
	acknowledged atomic.Bool
	// served says that the standby has had it.
	served atomic.Bool
	// doomed is set before a client tries to delete it.
	doomed atomic.Bool
	// opened is set before the project is opened.
	opened atomic.Bool
}

func (i *image) path(rest string) string { return "/v2/" + i.project + "/app/" + rest }

// content returns the config and a layer of 1 to 512 KiB.
func (i *image) content() (config, layer []byte) {
	config = fmt.Appendf(nil, `{"author":"%d"}`, i.number)
	layer = make([]byte, 1<<(10+i.number%10))
	copy(layer, config)
	return config, layer
}

// clients write to the primary, and read from the standby.
type clients struct {
	// admin and outsider are values of the header Authorization.
	admin, outsider string

	mu     sync.Mutex // guards the fields below
	images []*image
	// private has an image again whenever it changes.
	private []*image
	// newest has the highest number that the standby has served for each tag.
	newest    map[string]int
	counts    map[string]int
	anomalies []string
}

func newClients() *clients { return &clients{newest: map[string]int{}, counts: map[string]int{}} }

func (c *clients) newImage(project, tag string) *image {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := &image{number: len(c.images), project: project, tag: tag}
	config, layer := i.content()
	layers := []registry.Descriptor{registry.Describe(registry.LayerType, layer)}
	i.manifest = registry.Manifest(registry.Describe(registry.ConfigType, config), layers, "")
	i.digest = registry.Digest(i.manifest)
	i.blobs = []string{registry.Digest(config), layers[0].Digest}
	c.images = append(c.images, i)
	if project != openProject {
		c.private = append(c.private, i)
	}
	return i
}

func (c *clients) push(ctx context.Context, primary node, i *image) {
	config, layer := i.content()
	for n, blob := range [][]byte{config, layer} { // If one fails, the manifest is refused.
		primary(ctx, c.admin, http.MethodPost, i.path("blobs/uploads/?digest="+i.blobs[n]), "application/octet-stream", blob)
	}
	reply := primary(ctx, c.admin, http.MethodPut, i.path("manifests/"+i.tag), registry.ManifestType, i.manifest)
	i.acknowledged.Store(reply.Status == http.StatusCreated)
}

// addProject makes a private project with one image.
func (c *clients) addProject(ctx context.Context, primary node) {
	name := fmt.Sprintf("p%x", rand.Uint64())
	if primary.call(ctx, c.admin, http.MethodPost, "/projects", map[string]any{"name": name, "visibility": "private"}, nil) == nil {
		c.push(ctx, primary, c.newImage(name, "secret"))
	}
}

// deleteAndOpen deletes a private image that the standby has, and then makes its project public.
func (c *clients) deleteAndOpen(ctx context.Context, primary node) {
	c.mu.Lock()
	candidates := slices.DeleteFunc(slices.Clone(c.private), func(i *image) bool { return !i.served.Load() || i.opened.Load() })
	c.mu.Unlock()
	if len(candidates) == 0 {
		return
	}
	i := pick(candidates)
	i.doomed.Store(true)
	if primary(ctx, c.admin, http.MethodDelete, i.path("manifests/"+i.digest), "", nil).Status != http.StatusAccepted {
		return
	}
	i.opened.Store(true)
	c.mu.Lock()
	c.private = append(c.private, i)
	c.mu.Unlock()
	if primary.call(ctx, c.admin, http.MethodPatch, "/projects/"+i.project, map[string]any{"visibility": "public"}, nil) == nil {
		c.count(projectsOpened)
	}
}
