package packages

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// usualPlatform is the one that is shown of an index, unless another is asked for.
const usualPlatform = "linux/amd64"

// Source knows the packages of images. It checks no rights.
type Source interface {
	// Platforms returns the images that a tag or digest names.
	Platforms(ctx context.Context, repository, reference string) ([]Platform, error)
	// Of returns the packages of one of them.
	Of(ctx context.Context, repository, digest string) (*Contents, error)
	Find(ctx context.Context, search Search) (*Matches, error)
}

// Trail records who has changed what.
type Trail api.Trail

type routes struct {
	api    *api.API
	source Source
	store  *metadata.Store
	// release is this program's, for SBOMs.
	release string
}

// The routes about packages.
var (
	GetPackages = api.Op[OfPlatform, Listing]{ID: "getPackages", Method: "GET", Path: "/image/packages", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Summary: "The packages of an image, for one platform, and which of its layers were examined."}
	GetSBOM = api.Op[GetSBOMInput, json.RawMessage]{ID: "getSBOM", Method: "GET", Path: "/image/sbom", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Summary: "The packages of an image, for one platform, as SPDX 2.3 or CycloneDX 1.6."}
	FindPackage = api.Op[FindPackageInput, Matches]{ID: "findPackage", Method: "GET", Path: "/find/package", Needs: api.NeedsRights,
		On: api.Filtered(""),
		Summary: "Images that have a package, among all that you may pull, the last pulled first. A page may be short, and yet have a next " +
			"one."}
	GetInventory = api.Op[api.None, Status]{ID: "getInventory", Method: "GET", Path: "/inventory", Needs: api.NeedsOperate,
		Summary: "How many layers have been read for their packages."}
	ListUnexaminedLayers = api.Op[api.Page, api.List[UnexaminedLayer]]{ID: "listUnexaminedLayers", Method: "GET",
		Path: "/inventory/unexamined", Needs: api.NeedsOperate, Summary: "Layers that were given up, the oldest first."}
	RetryLayers = api.Op[api.Body[Retry], Retried]{ID: "retryLayers", Method: "POST", Path: "/inventory/retry", Needs: api.NeedsOperate,
		Audit: "inventory retry", Summary: "Have some layers read anew, or all that were given up."}
)

// Register adds the routes to the API. SBOMs name the release as their tool's version.
func Register(a *api.API, source Source, store *metadata.Store, trail Trail, release string) {
	r := &routes{a, source, store, release}
	g := api.Group{API: a, Trail: trail}
	GetPackages.HandlePointer(g, r.list)
	GetSBOM.HandleResponse(g, r.sbom)
	FindPackage.HandlePointer(g, r.find)
	GetInventory.HandlePointer(g, r.status)
	ListUnexaminedLayers.HandlePointer(g, r.unexamined)
	RetryLayers.HandlePointer(g, r.retry)
}

// OfPlatform names one platform of an image.
type OfPlatform struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest." example:"latest"`
	Platform   string `query:"platform" maxLength:"255" doc:"The name or the digest of one of an index's platforms. By default it is linux/amd64, or else the first."`
}

// Listing is the packages of one of an image's platforms.
type Listing struct {
	Contents
	Platform  string     `json:"platform,omitempty"`
	Platforms []Platform `json:"platforms" doc:"All that the reference names, including this one."`
}

func (r *routes) list(ctx context.Context, in *OfPlatform) (*Listing, error) {
	if !reference.ValidTag(in.Reference) && reference.CheckDigest(in.Reference) != nil {
		return nil, api.Invalid("the reference is neither a tag nor a digest")
	}
	platforms, err := r.source.Platforms(ctx, in.Repository, in.Reference)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", in.Reference, err)
	}
	platform, err := ChoosePlatform(platforms, in.Platform)
	if err != nil {
		return nil, err
	}
	contents, err := r.source.Of(ctx, in.Repository, platform.Digest)
	if err != nil {
		return nil, err
	}
	return &Listing{Contents: *contents, Platform: platform.Name, Platforms: platforms}, nil
}

// ChoosePlatform returns the platform with a name or a digest. A name may lack its variant. Without either it returns linux/amd64, or
// else the first. Error: *api.Error.
func ChoosePlatform(platforms []Platform, wanted string) (Platform, error) {
	unknown := &api.Error{Status: http.StatusNotFound, Code: "platform_unknown", Message: "the repository has none of the images that this index lists: push or pull one"}
	if len(platforms) == 0 {
		return Platform{}, unknown
	}
	name := wanted
	if wanted == "" {
		name = usualPlatform
	}
	at := slices.IndexFunc(platforms, func(p Platform) bool { return p.Name == name || p.Digest == name })
	if at < 0 {
		at = slices.IndexFunc(platforms, func(p Platform) bool { return strings.HasPrefix(p.Name, name+"/") })
	}
	if at >= 0 || wanted == "" {
		return platforms[max(at, 0)], nil
	}
	names := make([]string, len(platforms))
	for i, p := range platforms {
		names[i] = p.Label()
	}
	unknown.Message = fmt.Sprintf("the image has no platform %s here: choose one of %.500s", wanted, strings.Join(names, ", "))
	return Platform{}, unknown
}

// Label returns the platform's name, or its digest if it has none.
func (p Platform) Label() string {
	return cmp.Or(p.Name, p.Digest)
}
