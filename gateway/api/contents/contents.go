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

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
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
	trail trail
	turns *share.Pool
	// unpacking has a turn for each artifact whose files are being read.
	unpacking *share.Pool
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
	// findings and refuser are nil for none.
	findings Findings
	refuser  Refuser
}

// Admit refuses a repository's name with a *refusal.Refusal, or returns nil.
type Admit func(ctx context.Context, repository string) error

// RoutesConfig is what the routes need. All but Store and Blobs may be nil.
type RoutesConfig struct {
	Store *metadata.Store
	Blobs Blobs
	Log   *audit.AuditLog
	// Admit decides on each restore.
	Admit Admit
	// Without a Verifier nothing shows as signed, without an Inventory no packages are compared, and without Gates the files of all
	// artifacts are read.
	Verifier  Verifier
	Inventory Inventory
	Gates     Gates
	Findings  Findings
	Refuser   Refuser
}

// Register adds the routes to the API.
func (cfg RoutesConfig) Register(a *api.API) {
	if cfg.Admit == nil {
		cfg.Admit = func(context.Context, string) error { return nil }
	}
	c := &Contents{
		api: a, store: cfg.Store, blobs: cfg.Blobs, trail: trail{cfg.Log}, admit: &cfg.Admit, refuser: cfg.Refuser,
		verifier: cfg.Verifier, inventory: cfg.Inventory, gates: cfg.Gates, findings: cfg.Findings, platforms: newKnownPlatforms(),
		turns:     share.NewPool("answers about images", atOnce),
		unpacking: share.NewPool("unpacked artifacts", unpackedAtOnce),
		unpacked:  bounded.Cache[unpackedKey, unpacked](rememberedArtifacts),
	}
	g := api.Group{API: a, Store: c.store, Trail: c.trail, Explain: explain}
	ListRepositories.Handle(g, g.Searching(c.listRepositories))
	GetRepository.HandlePointer(g, c.getRepository)
	DescribeRepository.HandlePointer(g, c.describeRepository)
	GetReadme.HandlePointer(g, c.getReadme)
	DeleteRepository.Handle(g, c.deleteRepository)
	ListTags.Handle(g, c.listTags)
	DeleteTag.Handle(g, c.deleteTag)
	GetImage.HandlePointer(g, c.getImage)
	DeleteImage.Handle(g, c.deleteImage)
	DeleteAndReport.Handle(g, c.deleteAndReport)
	PlanDeletion.HandlePointer(g, g.Searching(c.planDeletion))
	RunDeletion.HandlePointer(g, c.runDeletion)
	ListManifests.Handle(g, c.listManifests)
	ListUntaggedImages.Handle(g, c.listUntagged)
	ListDeletedImages.Handle(g, c.listDeleted)
	GetTagHistory.Handle(g, c.tagHistory)
	RestoreTag.Handle(g, c.restoreTag)
	RestoreImage.Handle(g, c.restoreImage)
	RestoreRepository.Handle(g, c.restoreRepository)
	DeleteHistory.Handle(g, c.deleteHistory)
	GetUsage.Handle(g, c.getUsage)
	ListUsage.Handle(g, c.listUsage)
	GetUntaggedUsage.Handle(g, g.Searching(c.getUntaggedUsage))
	ListReferrers.Handle(g, c.listReferrers)
	CompareImages.HandlePointer(g, c.compareImages)
	ResolveName.Handle(g, c.resolveName)
	Search.HandlePointer(g, g.Searching(c.search))
}

// InRepository names the repository that a request is about.
type InRepository struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
}

// takeTurn waits until an answer about images may be put together.
func (c *Contents) takeTurn(ctx context.Context) (end func(), err error) {
	waiting, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	turn, err := c.turns.Acquire(waiting, 1)
	if err != nil {
		return nil, &api.Error{Status: http.StatusServiceUnavailable, Code: "busy", Message: "this node is describing many images: try again"}
	}
	return turn.Release, nil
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
