package contents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/audit"
	"github.com/atollregistry/atoll/gateway/headers"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// OnlyIf is a precondition, as the registry has it for the same deletion.
type OnlyIf struct {
	IfMatch string `header:"If-Match" doc:"The quoted digest that has to be there, or *."`
}

func (o OnlyIf) precondition() (*proto.Precondition, error) {
	if o.IfMatch == "" {
		return nil, nil
	}
	wanted, err := headers.Precondition(http.Header{"If-Match": {o.IfMatch}})
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	return wanted, nil
}

// ForGood lets a deletion take the history along.
type ForGood struct {
	Forever bool `query:"forever" doc:"Keep nothing in history, so that it can't be restored. A tag's current and earlier images are deleted with it, unless something else needs them or they have had another tag. This works for what is deleted already, too."`
}

// deletion begins a record for the audit log.
func (f ForGood) deletion(repository string) *audit.AuditRecord {
	what := &audit.AuditRecord{Request: http.MethodDelete, Repository: repository}
	if f.Forever {
		what.Change = "forever"
	}
	return what
}

// DeleteTagInput is the input of DeleteTag.
type DeleteTagInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Tag        string `query:"tag" required:"true" maxLength:"128" doc:"The tag's name."`
	OnlyIf
	ForGood
}

func (c *Contents) deleteTag(ctx context.Context, in *DeleteTagInput) (struct{}, error) {
	if !reference.ValidTag(in.Tag) {
		return struct{}{}, api.Invalid("this is no tag")
	}
	_, err := c.deleteAndReport(ctx, &DeleteAndReportInput{Repository: in.Repository, Reference: in.Tag, OnlyIf: in.OnlyIf, ForGood: in.ForGood})
	return struct{}{}, err
}

// DeleteImageInput is the input of DeleteImage.
type DeleteImageInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	OnlyIf
	ForGood
	Digest string `query:"digest" required:"true" maxLength:"255" doc:"The image's digest."`
}

func (c *Contents) deleteImage(ctx context.Context, in *DeleteImageInput) (struct{}, error) {
	if reference.CheckDigest(in.Digest) != nil {
		return struct{}{}, api.Invalid("this is no digest")
	}
	_, err := c.deleteAndReport(ctx, &DeleteAndReportInput{Repository: in.Repository, Reference: in.Digest, OnlyIf: in.OnlyIf, ForGood: in.ForGood})
	return struct{}{}, err
}

// DeleteAndReportInput is the input of DeleteAndReport.
type DeleteAndReportInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest."`
	Planned    int64  `query:"planned" doc:"From the answer of planDeletion. Nothing is deleted if that would take a tag or an image that was pushed after the plan."`
	OnlyIf
	ForGood
}

func (c *Contents) deleteAndReport(ctx context.Context, in *DeleteAndReportInput) (DeletionReport, error) {
	wanted, err := in.precondition()
	if err != nil {
		return DeletionReport{}, err
	}
	what := in.deletion(in.Repository)
	switch {
	case reference.ValidTag(in.Reference):
		what.Tags = []string{in.Reference}
	case reference.CheckDigest(in.Reference) == nil:
		what.Digest = in.Reference
	default:
		return DeletionReport{}, api.Invalid("this is neither a tag nor a digest")
	}
	done, err := c.store.Delete(ctx, metadata.Deletion{
		Repository: in.Repository, Reference: in.Reference, Forever: in.Forever, Precondition: wanted, PlannedUnixMs: in.Planned,
	})
	if err := c.record(ctx, what, explainListed(err)); err != nil {
		return DeletionReport{}, err
	}
	return reportOf(done), nil
}

// DeleteRepositoryInput is the input of DeleteRepository.
type DeleteRepositoryInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	ForGood
}

func (c *Contents) deleteRepository(ctx context.Context, in *DeleteRepositoryInput) (struct{}, error) {
	what := in.deletion(in.Repository)
	what.Object = "repository"
	if in.Forever {
		return struct{}{}, c.record(ctx, what, c.store.DeleteForever(ctx, in.Repository, "", nil))
	}
	return struct{}{}, c.record(ctx, what, c.store.DeleteRepository(ctx, in.Repository))
}

func (c *Contents) deleteHistory(ctx context.Context, in *InRepository) (struct{}, error) {
	what := ForGood{Forever: true}.deletion(in.Repository)
	what.Object = "history"
	return struct{}{}, c.record(ctx, what, c.store.DeleteHistory(ctx, in.Repository))
}

// record writes the route's audit event with the result of a change, and returns that result.
func (c *Contents) record(ctx context.Context, what *audit.AuditRecord, err error) error {
	what.Event = api.SettleAudit(ctx)
	c.trail.write(ctx, *what, err)
	return err
}

// trail is an api.Trail whose records have the form of the registry's pushes and deletions. Its log may be nil.
type trail struct{ log *audit.AuditLog }

func (t trail) CheckAudit() error {
	if t.log == nil {
		return nil
	}
	if err := t.log.Ready(time.Now()); err != nil {
		return &api.Error{Status: http.StatusServiceUnavailable, Code: "audit_unavailable",
			Message: fmt.Sprintf("audit log unavailable, and nothing was changed: %v", err)}
	}
	return nil
}

func (t trail) RecordChange(ctx context.Context, event, object, change string, err error) {
	t.write(ctx, audit.AuditRecord{Event: event, Object: object, Change: change}, err)
}

func (t trail) write(ctx context.Context, what audit.AuditRecord, err error) {
	if t.log == nil {
		return
	}
	who := api.CallerOf(ctx)
	what.Time = time.Now()
	what.Client = api.ClientOf(ctx).Address
	what.UserAgent = api.ClientOf(ctx).UserAgent
	what.Subject = who.Name()
	what.Method = string(who.Method)
	what.Result = audit.ResultOK
	if err != nil {
		what.Result = audit.ResultFailed
		what.Reason = err.Error()
	}
	if errors.Is(err, metadata.ErrOutcomeUnknown) {
		what.Result = audit.ResultUnknown
	}
	_ = t.log.Write(what) // If this fails, the log says so, and the next change is refused.
}
