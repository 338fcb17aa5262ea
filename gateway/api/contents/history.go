package contents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// TagChange is one entry of a tag's history.
type TagChange struct {
	Time       time.Time `json:"time"`
	LogIndex   uint64    `json:"log_index" doc:"The change's place in the cluster's log."`
	Action     string    `json:"action" enum:"created,moved,deleted,expired,restored"`
	Account    string    `json:"account,omitempty" doc:"Who did it, as in user:ann. Absent if the cluster did it automatically."`
	Digest     string    `json:"digest,omitempty" doc:"What the tag pointed at afterwards."`
	Previous   string    `json:"previous,omitempty" doc:"What it pointed at before."`
	Restorable bool      `json:"restorable" doc:"The previous image is still kept, so the change can be undone."`
}

// Restored is what has come back.
type Restored struct {
	Digest   string `json:"digest" doc:"The image's."`
	WasThere bool   `json:"was_there,omitempty" doc:"The repository had the image already, and under that tag."`
}

// RestoredRepository counts what has come back.
type RestoredRepository struct {
	Tags    int `json:"tags"`
	Images  int `json:"images"`
	Skipped int `json:"skipped" doc:"What was pushed anew since, or is no longer kept."`
}

// placeFormat is that of next in a tag's history.
const placeFormat = "%d.%d"

// GetTagHistoryInput is the input of GetTagHistory.
type GetTagHistoryInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Tag        string `query:"tag" required:"true" maxLength:"128" doc:"The tag's name."`
	api.Page
}

func (c *Contents) tagHistory(ctx context.Context, in *GetTagHistoryInput) (api.List[TagChange], error) {
	list := api.List[TagChange]{Items: []TagChange{}}
	if !reference.ValidTag(in.Tag) {
		return list, api.Invalid("this is no tag")
	}
	var before metadata.ChangePlace
	if _, err := fmt.Sscanf(in.After, placeFormat, &before.LogIndex, &before.Number); err != nil && in.After != "" {
		return list, api.Invalid("after must be the value of next from the previous page: begin again without it")
	}
	changes, err := c.store.TagHistory(ctx, in.Repository, in.Tag, before, in.Limit+1)
	sees := c.api.ChangeFilter(ctx)
	hidden := slices.IndexFunc(changes, func(change metadata.TagChange) bool { return !sees(change.RecordedChange) })
	if hidden >= 0 { // For this caller, the history begins after a private project that is gone.
		changes = changes[:hidden]
	}
	if len(changes) > in.Limit {
		changes = changes[:in.Limit]
		last := changes[in.Limit-1].Place
		list.Next = fmt.Sprintf(placeFormat, last.LogIndex, last.Number)
	}
	for _, change := range changes {
		list.Items = append(list.Items, TagChange{
			Time: time.UnixMilli(change.GetTimeUnixMs()).UTC(), LogIndex: change.Place.LogIndex, Action: tagAction(change.Change),
			Account: change.GetAccount(), Digest: change.GetNewDigest(), Previous: change.GetOldDigest(), Restorable: change.OldRestorable,
		})
	}
	return list, err
}

func tagAction(change *proto.Change) string {
	switch {
	case change.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RESTORE:
		return "restored"
	case change.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RETENTION:
		return "expired"
	case change.GetNewDigest() == "":
		return "deleted"
	case change.GetOldDigest() == "":
		return "created"
	default:
		return "moved"
	}
}

// RestoreTagInput is the input of RestoreTag.
type RestoreTagInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Tag        string `query:"tag" required:"true" maxLength:"128" doc:"The tag's name."`
	OnlyIf
	IfMissing bool      `query:"if-missing" doc:"Refuse if the tag exists."`
	Digest    string    `query:"digest" maxLength:"255" doc:"An image of the tag's history."`
	At        time.Time `query:"at" doc:"A time at which the tag pointed at the image."`
}

func (c *Contents) restoreTag(ctx context.Context, in *RestoreTagInput) (Restored, error) {
	wanted, err := in.precondition()
	if in.IfMissing {
		wanted = cmp.Or(wanted, &proto.Precondition{})
		wanted.Missing = true
	}
	switch {
	case err != nil:
		return Restored{}, err
	case !reference.ValidTag(in.Tag):
		return Restored{}, api.Invalid("this is no tag")
	case in.Digest != "" && !in.At.IsZero():
		return Restored{}, api.Invalid("name the image by digest or by at, not by both")
	}
	return c.restore(ctx, metadata.TagRestore{Repository: in.Repository, Tag: in.Tag, Digest: in.Digest, At: in.At, Precondition: wanted}, in.Tag)
}

// RestoreImageInput is the input of RestoreImage.
type RestoreImageInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Digest     string `query:"digest" required:"true" maxLength:"255" doc:"The image's digest."`
}

func (c *Contents) restoreImage(ctx context.Context, in *RestoreImageInput) (Restored, error) {
	return c.restore(ctx, metadata.TagRestore{Repository: in.Repository, Digest: in.Digest})
}

func (c *Contents) restore(ctx context.Context, wanted metadata.TagRestore, tags ...string) (Restored, error) {
	if wanted.Digest != "" && reference.CheckDigest(wanted.Digest) != nil {
		return Restored{}, api.Invalid("this is no digest")
	}
	if err := c.store.AwaitChanges(ctx, wanted.Repository, 1); err != nil {
		return Restored{}, err
	}
	what := restoration(wanted.Repository)
	what.Tags = tags
	var before metadata.Fate
	err := c.bringBack(ctx, what, func() (err error) {
		if err := c.store.CatchUp(ctx); err != nil {
			return err
		}
		before, _ = c.store.LocalFate(wanted.Repository, wanted.Tag, wanted.Digest) // The restore fails alike.
		what.Digest, err = c.store.RestoreTag(ctx, wanted)
		return err
	})
	if wanted.Digest == "" {
		err = c.hidePast(ctx, err, wanted.Repository, wanted.Tag, wanted.At)
	}
	return Restored{Digest: what.Digest, WasThere: before.Current == what.Digest || wanted.Tag == "" && before.There}, err
}

func (c *Contents) restoreRepository(ctx context.Context, in *InRepository) (RestoredRepository, error) {
	what := restoration(in.Repository)
	what.Object = "repository"
	var back metadata.Restored
	err := c.bringBack(ctx, what, func() (err error) {
		back, err = c.store.RestoreRepository(ctx, in.Repository)
		return err
	})
	return RestoredRepository{Tags: back.Tags, Images: back.Images, Skipped: back.Skipped}, c.hidePast(ctx, err, in.Repository, "", time.Time{})
}

// pastLooks is how many of the latest changes hidePast looks at.
const pastLooks = 1000

// hidePast words the refusal of a restore as if there were no history, if the caller may not see all of it. tag and at may be zero.
func (c *Contents) hidePast(ctx context.Context, refused error, repository, tag string, at time.Time) error {
	if !errors.Is(refused, metadata.ErrNotInHistory) || errors.Is(refused, metadata.ErrBeforeHistory) {
		return refused
	}
	changes, err := c.store.Trail(ctx, metadata.TrailQuery{Repository: repository, Tag: tag, Limit: pastLooks})
	switch hidden := slices.DeleteFunc(changes, c.api.ChangeFilter(ctx)); {
	case len(hidden) == 0:
		return cmp.Or(err, refused)
	case !at.IsZero():
		return fmt.Errorf("%w: there was no %s:%s at %s", metadata.ErrNotInHistory, repository, tag, at.UTC().Format(time.RFC3339))
	case tag == "":
		return fmt.Errorf("%w: no deletion of repository %q is on record", metadata.ErrNotInHistory, repository)
	}
	return fmt.Errorf("%w: no earlier image of %s:%s is on record", metadata.ErrNotInHistory, repository, tag)
}

// bringBack runs a restore where a push would be allowed.
func (c *Contents) bringBack(ctx context.Context, what *audit.AuditRecord, restore func() error) error {
	err := (*c.admit)(ctx, what.Repository)
	if err == nil {
		err = restore()
	}
	return c.record(ctx, what, err)
}

// restoration begins a record for the audit log, where a restore is a push: whoever watches those sees every tag move.
func restoration(repository string) *audit.AuditRecord {
	return &audit.AuditRecord{Request: http.MethodPost, Change: "restore", Repository: repository}
}
