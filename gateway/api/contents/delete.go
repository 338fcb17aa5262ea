package contents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/reference"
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

// deletionOf is deletion for a tag or digest.
func (f ForGood) deletionOf(repository, name string) *audit.AuditRecord {
	what := f.deletion(repository)
	if reference.ValidTag(name) {
		what.Tags = []string{name}
	} else {
		what.Digest = name
	}
	return what
}

func checkReferences(names ...string) error {
	for _, name := range names {
		if !reference.ValidTag(name) && reference.CheckDigest(name) != nil {
			return api.Invalid("%.140q is neither a tag nor a digest", name)
		}
	}
	return nil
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
	OnlyIf
	ForGood
}

func (c *Contents) deleteAndReport(ctx context.Context, in *DeleteAndReportInput) (DeletionReport, error) {
	wanted, err := in.precondition()
	if err != nil {
		return DeletionReport{}, err
	}
	if err := checkReferences(in.Reference); err != nil {
		return DeletionReport{}, err
	}
	done, err := c.store.Delete(ctx, metadata.Deletion{Repository: in.Repository, Reference: in.Reference, Forever: in.Forever, Precondition: wanted})
	if err := c.record(ctx, in.deletionOf(in.Repository, in.Reference), explainListed(err)); err != nil {
		return DeletionReport{}, err
	}
	return reportOf(done), nil
}

// MaxDeletedAtOnce is how many references RunDeletion takes.
const MaxDeletedAtOnce = 1000

// RunDeletionInput is the input of RunDeletion.
type RunDeletionInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Body       AgreedDeletion
}

// AgreedDeletion is a plan that is to be carried out.
type AgreedDeletion struct {
	References []string `json:"references" minItems:"1" maxItems:"1000" doc:"From the plan, in its order. Give further ones to further requests."`
	Forever    bool     `json:"forever,omitempty" doc:"As in the plan's query."`
	Planned    int64    `json:"planned" doc:"From the plan. Nothing is deleted if that would take a tag or an image that was pushed after it."`
}

// runDeletion writes one audit record for each reference, as if each had a request of its own.
func (c *Contents) runDeletion(ctx context.Context, in *RunDeletionInput) (*DeletionPlan, error) {
	if err := checkReferences(in.Body.References...); err != nil {
		return nil, err
	}
	query := metadata.DeletionQuery{Repository: in.Repository, References: in.Body.References, Forever: in.Body.Forever}
	done, err := c.store.DeleteAll(ctx, query, in.Body.Planned)
	results := map[string]error{}
	for _, name := range query.References {
		results[name] = err
	}
	for _, refused := range done.Refused {
		results[refused.Reference] = refused.Err
	}
	for _, name := range done.References {
		results[name] = nil
	}
	for _, name := range query.References {
		_ = c.record(ctx, ForGood{query.Forever}.deletionOf(in.Repository, name), results[name]) // It returns that result.
	}
	if err != nil {
		return nil, err
	}
	return planOf(done)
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
