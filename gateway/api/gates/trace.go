package gates

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxTraced bounds the derived images of an answer, and looksPerImage the search for each.
	maxTraced     = 1000
	looksPerImage = 10
	// maxNamedDerived bounds those that the answer to a ban names.
	maxNamedDerived = 50
)

// TraceImage is the route that says who has an image.
var TraceImage = api.Op[TraceImageInput, ImageTrace]{ID: "traceImage", Method: "GET", Path: "/image/trace", Needs: api.NeedsRights,
	On: api.InHandler("image"), Summary: "Who has pulled an image, where it runs, and what was built on it, in the repositories that you may pull from."}

// TraceImageInput is the input of TraceImage.
type TraceImageInput struct {
	Image string `query:"image" required:"true" maxLength:"1024" doc:"REPOSITORY:TAG, REPOSITORY@DIGEST or a digest."`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"1000" doc:"How many derived images the answer has at most."`
	Fresh bool   `query:"fresh" doc:"Include the pulls of the last minute, which the nodes have not put on record yet."`
}

// ImageTrace says who has an image.
type ImageTrace struct {
	Digest      string         `json:"digest"`
	Pulls       []AccountPull  `json:"pulls" doc:"The last accounts, the latest first. Only operators and the owners of a project see them."`
	Running     []string       `json:"running,omitempty" doc:"Some of the places where it runs."`
	Derived     []DerivedImage `json:"derived" doc:"The images that have all own layers of one of its platforms."`
	MoreDerived bool           `json:"more_derived,omitempty"`
	Warnings    []string       `json:"warnings,omitempty" doc:"What the answer may lack."`
}

// AccountPull is an account's last request for an image or one of its platforms.
type AccountPull struct {
	Account    string    `json:"account"`
	Repository string    `json:"repository"`
	Time       time.Time `json:"time" doc:"Up to a minute after the request."`
}

// DerivedImage is one that was built on another.
type DerivedImage struct {
	Repository string   `json:"repository"`
	Digest     string   `json:"digest"`
	Tag        string   `json:"tag,omitempty" doc:"One of its tags, or of its index's."`
	Running    []string `json:"running,omitempty"`
}

// Name returns the image with its tag and its digest.
func (i DerivedImage) Name() string {
	return strings.TrimSuffix(i.Repository+":"+i.Tag, ":") + "@" + i.Digest
}

func (r *routes) trace(ctx context.Context, in *TraceImageInput) (*ImageTrace, error) {
	name, err := r.api.ResolveName(ctx, r.store, in.Image, reference.ToLook)
	if err != nil {
		return nil, err
	}
	image := &proto.Ruling{Ban: true}
	named, _, err := r.resolve(ctx, name, image)
	if err != nil {
		return nil, err
	}
	repositories, err := r.repositoriesWith(ctx, named, image)
	if err != nil {
		return nil, err
	}
	if len(repositories) == 0 {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "manifest_unknown",
			Message: "no repository that you may pull from has " + image.GetDigest() + ": check the digest, and name its repository if it was deleted"}
	}
	trace := &ImageTrace{Digest: image.GetDigest(), Pulls: []AccountPull{}, Warnings: name.Warnings}
	if err := r.tracePulls(ctx, trace, repositories, image, in.Fresh); err != nil {
		return nil, err
	}
	return trace, r.traceDerived(ctx, trace, r.searchFrom(ctx, repositories[0], in.Limit), image)
}

// repositoriesWith returns those in which the caller may pull an image or a platform of it. The named one is first, also for its history.
func (r *routes) repositoriesWith(ctx context.Context, named string, image *proto.Ruling) (repositories []string, _ error) {
	if here, err := r.store.LocalManifestsOf(named, image.GetDigest()); err != nil || image.GetDigest() == "" {
		return nil, err
	} else if len(here) > 0 {
		repositories = []string{named}
	}
	for _, digest := range digestsOf(image) {
		matches, err := r.store.FindDigest(ctx, digest, r.api.RepositoryFilter(ctx), digestLooks, digestLooks)
		if err != nil {
			return nil, err
		}
		for _, match := range matches {
			if !slices.Contains(repositories, match.Repository) {
				repositories = append(repositories, match.Repository)
			}
		}
	}
	return repositories, nil
}

func digestsOf(image *proto.Ruling) []string {
	return append([]string{image.GetDigest()}, image.GetParts()...)
}

func (r *routes) tracePulls(ctx context.Context, trace *ImageTrace, repositories []string, image *proto.Ruling, fresh bool) error {
	seesAccounts := func(repository string) bool {
		return r.api.Operates(ctx) || r.owns(ctx, policy.ProjectName(repository))
	}
	if fresh && slices.ContainsFunc(repositories, seesAccounts) {
		recordErr := r.keeper.RecordPulls(ctx) // Some nodes may have recorded theirs although it fails.
		catchUpErr := r.store.CatchUp(metadata.WithBarrier(ctx))
		if recordErr != nil || catchUpErr != nil {
			trace.Warnings = append(trace.Warnings, "the pulls of the last minute may be missing")
		}
	}
	for _, repository := range repositories {
		places, placesErr := r.placesOf(ctx, repository, image.GetDigest())
		pullers, more, err := r.store.LocalPullers(repository, digestsOf(image))
		if err := cmp.Or(placesErr, err); err != nil {
			return err
		}
		trace.Running = append(trace.Running, places...)
		if !seesAccounts(repository) {
			trace.Warnings = append(trace.Warnings, "only operators and the project's owners see who has pulled it from "+repository)
			continue
		}
		for _, puller := range pullers {
			trace.Pulls = append(trace.Pulls, AccountPull{puller.GetAccount(), repository, api.Time(puller.GetPulledUnixMs())})
		}
		if more {
			trace.Warnings = append(trace.Warnings, fmt.Sprintf("only the last %d accounts that have pulled it from %s are on record", len(pullers), repository))
		}
	}
	slices.SortStableFunc(trace.Pulls, func(a, b AccountPull) int { return b.Time.Compare(a.Time) })
	return nil
}

func (r *routes) searchFrom(ctx context.Context, repository string, limit int) metadata.LayerSearch {
	return metadata.LayerSearch{Store: r.store, Repository: repository, Among: r.api.RepositoryFilter(ctx), Looks: limit * looksPerImage}
}

// traceDerived sets the own layers of an image, and lists the other images that have them.
func (r *routes) traceDerived(ctx context.Context, trace *ImageTrace, search metadata.LayerSearch, image *proto.Ruling) error {
	own, unknown, ownErr := search.OwnLayers(image.GetDigest())
	found, more, err := search.Derived(own)
	if err := cmp.Or(ownErr, err); err != nil {
		return err
	}
	if image.Derived = own; unknown > 0 {
		trace.Warnings = append(trace.Warnings, fmt.Sprintf("%d of its manifests are not here, so what was built on those is not known", unknown))
	} else if lacksOwnLayers(own) {
		trace.Warnings = append(trace.Warnings, "it or one of its platforms has no layers of its own, so no image counts as built on that")
	}
	found = slices.DeleteFunc(found, func(f metadata.FoundImage) bool { return slices.Contains(digestsOf(image), f.Digest) })
	limit := search.Looks / looksPerImage
	trace.Derived, trace.MoreDerived = []DerivedImage{}, more || len(found) > limit
	for _, f := range found[:min(len(found), limit)] {
		places, _ := r.placesOf(ctx, f.Repository, f.Digest) // A damaged state ends the node.
		trace.Derived = append(trace.Derived, DerivedImage{f.Repository, f.Digest, f.Tag, places})
	}
	return nil
}

// placesOf returns where an image runs, if the caller may know.
func (r *routes) placesOf(ctx context.Context, repository, digest string) ([]string, error) {
	if !r.api.SeesPlaces(ctx, repository) {
		return nil, nil
	}
	return r.store.LocalPlaces(repository, digest)
}

func lacksOwnLayers(platforms []*proto.LayerSet) bool {
	return len(platforms) == 0 || slices.ContainsFunc(platforms, func(own *proto.LayerSet) bool { return len(own.GetLayers()) == 0 })
}

// addDerived extends a ban to the images that are built on its image, and returns a warning for each that is here.
func (r *routes) addDerived(ctx context.Context, named string, ban *proto.Ruling) ([]string, error) {
	var trace ImageTrace
	repositories, err := r.repositoriesWith(ctx, named, ban)
	if err == nil {
		err = r.traceDerived(ctx, &trace, r.searchFrom(ctx, cmp.Or(repositories...), maxTraced), ban)
	}
	if err == nil && lacksOwnLayers(ban.GetDerived()) {
		return nil, api.Invalid("nothing was banned, since %s or one of its platforms has no layers of its own here: if an earlier image with "+
			"the same layers is hijacked too, ban that first; otherwise ban this one without the derived images", ban.GetDigest())
	}
	var lines []string
	scope, _ := policy.ParseRepositories(ban.GetRepositories()) // The store refuses a wrong one.
	for _, image := range trace.Derived {
		if scope.Has(image.Repository) {
			lines = append(lines, "this also bans "+image.Name()+", which is built on it")
		}
	}
	return append(trace.Warnings, brief.List(lines, maxNamedDerived, "and at least %d more")...), err
}
