// Package contents is the part of the API that shows what is in the registry, deletes and restores it: repositories, tags, images and what
// refers to them. Every route goes by the caller's rights in the repository, which all of them name by the parameter repository, since
// names have slashes.
//
// What users wrote (annotations, labels, histories) comes out as the text that it is. How much one answer reads and holds is bounded,
// whatever an image has in it.
package contents

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/semaphore"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/audit"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/gateway/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Blobs reads the bytes of blobs. *blobstore.Store is one.
type Blobs interface {
	// Pull opens length bytes, from offset on, of the blob made of extents, as for a client. They may come from a file that nobody has
	// compared with a digest.
	Pull(ctx context.Context, digest string, extents []*proto.Extent, offset, length uint64, worthy bool) (io.ReadCloser, error)
}

const (
	// atOnce is how many answers about images may be put together at once: each may hold some 30 MB.
	atOnce = 8
	// turnWait is how long a request waits for its turn.
	turnWait = 10 * time.Second
)

// Contents shows and deletes what is in the registry.
type Contents struct {
	api   *api.API
	store *metadata.Store
	blobs Blobs
	// log is where deletions are written down; nil for nowhere.
	log   *audit.AuditLog
	turns *semaphore.Weighted
	// unpacking has a turn for each artifact whose files are being read.
	unpacking *semaphore.Weighted
	// unpacked has the latest answers about artifacts.
	unpacked *lru.Cache[unpackedKey, unpacked]
	// gates is nil for none.
	gates Gates
	// platforms are those of configs that the state does not have, by digest.
	platforms *lru.Cache[string, string]
	// inventory is nil for none.
	inventory Inventory
	// admit is a pointer so that Contents stays comparable, as it was released.
	admit    *Admit
	verifier Verifier
}

// Admit runs write, which brings images to a repository, or refuses that with a *refusal.Refusal.
type Admit func(ctx context.Context, repository string, write func() error) error

// Register adds the routes to the API. Without a log, deletions are written down nowhere.
func Register(a *api.API, store *metadata.Store, blobs Blobs, log *audit.AuditLog) {
	RegisterAdmitting(a, store, blobs, log, func(_ context.Context, _ string, write func() error) error { return write() }, nil, nil, nil)
}

// RegisterAdmitting is Register for a registry in which admit decides on each restore. Without a verifier, nothing shows as signed,
// without an inventory no packages are compared, and without gates the files of all artifacts are read.
func RegisterAdmitting(a *api.API, store *metadata.Store, blobs Blobs, log *audit.AuditLog, admit Admit, verifier Verifier, inventory Inventory, gates Gates) {
	c := &Contents{api: a, store: store, blobs: blobs, log: log, turns: semaphore.NewWeighted(atOnce), platforms: newKnownPlatforms(), admit: &admit, verifier: verifier}
	c.inventory, c.gates = inventory, gates
	c.unpacking, c.unpacked = semaphore.NewWeighted(unpackedAtOnce), newUnpacked()
	add(a, "listRepositories", http.MethodGet, "/repositories", "Repositories that you may pull from, by name or in another order.", c.listRepositories)
	add(a, "getRepository", http.MethodGet, "/repository", "One repository, and what you may do there.", c.getRepository)
	add(a, "describeRepository", http.MethodPatch, "/repository", "Set or remove a repository's description and README. This requires the push permission.", c.describeRepository)
	add(a, "getReadme", http.MethodGet, "/repository/readme", "A repository's README: the one that was set by hand, or else that of its main image.", c.getReadme)
	add(a, "deleteRepository", http.MethodDelete, "/repository", "Delete a repository with everything in it. This requires the admin permission there, and no tag of it may be immutable.", c.deleteRepository)
	add(a, "listTags", http.MethodGet, "/tags", "A repository's tags, with what they point at.", c.listTags)
	add(a, "deleteTag", http.MethodDelete, "/tag", "Delete a tag, but not its image. If-Match may say which digest it has to point at.", c.deleteTag)
	add(a, "getImage", http.MethodGet, "/image", "What an image is made of: platforms, and of each its config and layers. Of another artifact, its files and what they say.", c.getImage)
	add(a, "deleteImage", http.MethodDelete, "/image", "Delete an image with all tags that point at it. No index may list it.", c.deleteImage)
	add(a, "listUntaggedImages", http.MethodGet, "/images/untagged", "Images that no tag names, no index lists, and no subject keeps. A page may be short, and yet have a next one.", c.listUntagged)
	add(a, "listDeletedImages", http.MethodGet, "/images/deleted", "Deleted images that history keeps.", c.listDeleted)
	add(a, "getTagHistory", http.MethodGet, "/tag/history", "What became of a tag, the newest change first.", c.tagHistory)
	add(a, "restoreTag", http.MethodPost, "/tag/restore", "Point a tag at an image of its history, by default the previous one. This requires the push permission. If-Match may say where it has to point now.", c.restoreTag)
	add(a, "restoreImage", http.MethodPost, "/image/restore", "Bring back a deleted image, without a tag. This requires the push permission.", c.restoreImage)
	add(a, "restoreRepository", http.MethodPost, "/repository/restore", "Bring back a deleted repository. This requires the push permission.", c.restoreRepository)
	add(a, "deleteHistory", http.MethodDelete, "/history", "Drop the deleted images of a repository for good, and nothing that can be pulled. This requires the admin permission there.", c.deleteHistory)
	add(a, "getUsage", http.MethodGet, "/usage", "What a repository or a prefix holds, and how much it is used.", c.getUsage)
	add(a, "listUsage", http.MethodGet, "/usage/below", "The usage of the repositories and prefixes right below a prefix, as far as you may pull from them.", c.listUsage)
	add(a, "listReferrers", http.MethodGet, "/referrers", "What refers to an image: signatures, SBOMs, attestations and others, also by the tags of older clients.", c.listReferrers)
	add(a, "compareImages", http.MethodGet, "/difference", "How two images differ, platform by platform.", c.compareImages)
	add(a, "search", http.MethodGet, "/search", "Find repositories by a part of their name or description, tags by a part of theirs (also as REPOSITORY:TEXT or PROJECT:TEXT), and images by the prefix of a digest: "+
		"the image's own digest as REPOSITORY@TEXT, or the digest of its config or of a layer in any repository.", c.search)
}

func add[In, Out any](a *api.API, id, method, path, summary string, handle func(ctx context.Context, in *In) (Out, error)) {
	route := api.Route{ID: id, Method: method, Path: path, Summary: summary, Needs: api.NeedsRights}
	api.Add(a, route, func(ctx context.Context, in *In) (*api.Answer[Out], error) {
		out, err := handle(ctx, in)
		return &api.Answer[Out]{Body: out}, explain(err)
	})
}

// InRepository names the repository that a request is about.
type InRepository struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
}

// check fails unless the caller has rights in the repository. Whether it exists is told only to who may pull from it.
func (c *Contents) check(ctx context.Context, repository string, wanted policy.Rights) error {
	if !reference.ValidRepository(repository) {
		return invalid("this is not a repository name: names have lower-case letters, digits, '.', '_', '-' and '/'")
	}
	return c.api.CheckRights(ctx, repository, wanted)
}

// takeTurn waits until an answer about images may be put together.
func (c *Contents) takeTurn(ctx context.Context) (end func(), err error) {
	waiting, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	if err := c.turns.Acquire(waiting, 1); err != nil {
		return nil, &api.Error{Status: http.StatusServiceUnavailable, Code: "busy", Message: "this node is describing many images: try again"}
	}
	return func() { c.turns.Release(1) }, nil
}

func invalid(message string) error {
	return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: message}
}

// explain says what the API's frame does not know of errors.
func explain(err error) error {
	var immutable *metadata.TagImmutableError
	var refused *refusal.Refusal
	switch {
	case errors.As(err, &refused) && errors.Is(err, refusal.ErrDenied):
		return &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: refused.Message}
	case errors.As(err, &refused) && (errors.Is(err, refusal.ErrUpstream) || errors.Is(err, refusal.ErrPullsBusy)):
		return &api.Error{Status: http.StatusServiceUnavailable, Code: "upstream_unavailable", Message: refused.Message}
	case errors.As(err, &immutable) && immutable.Tag == "":
		return &api.Error{Status: http.StatusConflict, Code: "tag_immutable", Message: "this is attached to an image in another project that is immutable by the policy, so nothing was changed"}
	case errors.As(err, &immutable):
		return &api.Error{Status: http.StatusConflict, Code: "tag_immutable", Message: "tag " + immutable.Tag + " is immutable by the policy or by its project's rules, and so are its image's signatures: nothing was changed"}
	case errors.Is(err, metadata.ErrRepositoriesUnsorted):
		return &api.Error{Status: http.StatusServiceUnavailable, Code: "repositories_unsorted", Message: err.Error()}
	case errors.Is(err, metadata.ErrTagsUnsorted):
		return &api.Error{Status: http.StatusServiceUnavailable, Code: "tags_unsorted", Message: err.Error()}
	}
	return err
}

// timeOf returns a time of the records; nil if it is not known.
func timeOf(unixMS int64) *time.Time {
	if unixMS == 0 {
		return nil
	}
	t := time.UnixMilli(unixMS).UTC()
	return &t
}
