package copies

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// The cluster remembers the time of the newest file that has brought each tag and image, so that an older file undoes nothing.

const (
	// MaxDated bounds the images of one request.
	MaxDated = 150
	// maxAhead is how far another site's clock may be ahead. Until its time has come, a file counts as the newest at each import.
	maxAhead = 24 * time.Hour
	// datingTries bounds the attempts of a request that other imports overtake.
	datingTries = 5
	// wholeProject is the reference of the record that has the newest file of a project, even if its import has failed.
	wholeProject = "**"
)

// DateImport is the route that an import of a file calls before it copies, and again afterwards.
var DateImport = api.Op[DateImportInput, ImportVerdict]{ID: "dateImport", Method: "POST", Path: "/repository/imports", Needs: api.NeedsRights,
	On: api.May(policy.Push, "repository"), Audit: api.NoAudit,
	Summary: "Say what an exported file would undo in a repository, and record its time for those of its images that are here."}

// DateImportInput is the input of DateImport.
type DateImportInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255"`
	Body       ImportedFile
}

// ImportedFile is a part of an exported file.
type ImportedFile struct {
	Time   time.Time       `json:"time"`
	Images []ImportedImage `json:"images,omitempty" maxItems:"150"`
	DryRun bool            `json:"dry_run,omitempty" doc:"Record nothing."`
}

// ImportedImage is a tag of a file, or a manifest by its digest.
type ImportedImage struct {
	Reference string `json:"reference" maxLength:"255"`
	Digest    string `json:"digest" maxLength:"255"`
}

// ImportVerdict says what an import of a file leaves out.
type ImportVerdict struct {
	NotUpgraded bool     `json:"not_upgraded,omitempty" doc:"The cluster records no times until its upgrade is final."`
	Older       bool     `json:"older" doc:"The repository has had a newer file."`
	Moved       []string `json:"moved,omitempty" doc:"The tags that a newer file has set to another image."`
	Deleted     []string `json:"deleted,omitempty" doc:"The tags and digests that were imported, and then deleted for good. Only for a file that is not the newest."`
	Immutable   []string `json:"immutable,omitempty" doc:"The imported tags that the file would move, and that are immutable."`
}

func (r *routes) dateImport(ctx context.Context, in *DateImportInput) (verdict ImportVerdict, err error) {
	switch err = r.Store.CatchUp(ctx); {
	case err != nil:
		return verdict, err
	case !reference.ValidRepository(in.Repository):
		return verdict, api.Invalid("%v", reference.CheckRepository(in.Repository))
	case time.Until(in.Body.Time) > maxAhead:
		return verdict, api.Invalid("the file's time %s is in the future: set the clocks of both sites, and export again", in.Body.Time.Format(time.RFC3339))
	case r.Store.LocalPolicy().Cached(in.Repository):
		return verdict, api.Denied("%s is filled from an upstream and takes no pushes: choose a name with another prefix", in.Repository)
	}
	for range datingTries {
		d := dating{store: r.Store, repository: in.Repository, unixMS: min(in.Body.Time.UnixMilli(), time.Now().UnixMilli())}
		if verdict, err = d.judge(metadata.WithBarrier(ctx), in.Body.Images); err == nil && !in.Body.DryRun && len(d.newer) > 0 {
			err = r.Store.NoteSightings(ctx, &proto.NoteSightings{Put: d.newer})
		}
		if !errors.Is(err, metadata.ErrChanged) {
			break
		}
	}
	return verdict, err
}

// dating compares a file's time with the records.
type dating struct {
	store      *metadata.Store
	repository string
	// unixMS is the file's time, or the present if that is earlier. A later one would make the next files look old.
	unixMS int64
	// newer has the records that get the file's time.
	newer []*proto.Sighting
}

// compare returns the time on record for a name, or 0. If the name is here as in the file, it gets the file's time.
func (d *dating) compare(repository, name string, isHere bool) int64 {
	record, _ := d.store.LocalSighting(repository, name, metadata.ImportSource) // A damaged state ends the node.
	known := record.GetSeenUnixMs()
	if isHere && known < d.unixMS {
		record.SeenUnixMs = d.unixMS
		d.newer = append(d.newer, record)
	}
	return known
}

func (d *dating) judge(ctx context.Context, images []ImportedImage) (verdict ImportVerdict, _ error) {
	if err := d.store.CatchUp(ctx); err != nil {
		return verdict, err
	}
	if err := d.store.RequireTakesImages(ctx); err != nil {
		return verdict, err
	}
	exists, err := d.store.HasRepository(ctx, d.repository)
	if err != nil {
		return verdict, err
	}
	isNewest := d.compare(policy.ProjectName(d.repository), wholeProject, true) <= d.unixMS
	verdict.Older = d.compare(d.repository, metadata.WholeRepository, exists) > d.unixMS
	for _, image := range images {
		tag, err := d.store.TagRecord(ctx, d.repository, image.Reference)
		if err != nil {
			return verdict, err
		}
		here := cmp.Or(tag.GetDigest(), d.store.LocalRestorable(d.repository, image.Reference))
		switch known := d.compare(d.repository, image.Reference, here == image.Digest); {
		case here == image.Digest:
		case here == "" && known > 0 && !isNewest:
			verdict.Deleted = append(verdict.Deleted, image.Reference)
		case known > d.unixMS:
			verdict.Moved = append(verdict.Moved, image.Reference)
		case tag.GetImported() && d.store.LocalPolicy().Immutable(d.repository, image.Reference):
			verdict.Immutable = append(verdict.Immutable, image.Reference)
		}
	}
	return verdict, nil
}
