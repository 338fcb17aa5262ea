// Package uploads is the part of the API that lists and cancels unfinished uploads.
package uploads

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Upload is a blob that a client has begun to push.
type Upload struct {
	ID         string    `json:"id"`
	Repository string    `json:"repository"`
	Account    string    `json:"account,omitempty" doc:"Who has begun it."`
	Bytes      uint64    `json:"bytes" doc:"What is on record. Up to 1 GiB of a running request comes on top."`
	Started    time.Time `json:"started"`
	Active     time.Time `json:"active" doc:"When it last got bytes. During a long request, that is up to 3 minutes behind."`
}

// ListInput is the input of ListUploads.
type ListInput struct {
	Repository string `query:"repository" maxLength:"255" doc:"A repository, or a pattern like team/**."`
	api.Page
}

// CancelInput is the input of CancelUploads.
type CancelInput struct {
	Repository string `query:"repository" required:"true" minLength:"1" maxLength:"255" doc:"A repository, or a pattern like team/**."`
	ID         string `query:"id" maxLength:"64" doc:"Only this upload."`
	Idle       string `query:"idle" maxLength:"32" doc:"Only uploads that have been idle for so long, like 10m."`
}

// CancelledUploads is the answer of CancelUploads.
type CancelledUploads struct {
	Uploads int    `json:"uploads"`
	Bytes   uint64 `json:"bytes"`
}

// The routes about uploads.
var (
	ListUploads = api.Op[ListInput, api.List[Upload]]{ID: "listUploads", Method: "GET", Path: "/uploads", Needs: api.NeedsAdmin,
		On: api.Filtered("repository"), Summary: "Unfinished uploads to the repositories that you administer, the oldest first. Operators see all."}
	CancelUploads = api.Op[CancelInput, CancelledUploads]{ID: "cancelUploads", Method: "DELETE", Path: "/uploads", Needs: api.NeedsAdmin,
		On: api.Require("repository", administersUnlessPattern), Audit: "upload cancel",
		Summary: "Cancel uploads that you can list. Their space is free at once, and their pushes fail."}
)

// administersUnlessPattern refuses a repository or a prefix of somebody else's. Wider patterns are filtered instead.
func administersUnlessPattern(ctx context.Context, g api.Group, pattern string) error {
	name := strings.TrimSuffix(pattern, "/**")
	if strings.Contains(name, "*") || g.API.Operates(ctx) {
		return nil
	}
	return g.API.CheckRepository(ctx, name, policy.Admin)
}

type routes struct{ api.Group }

// Register adds the routes to the API.
func Register(g api.Group) {
	ListUploads.Handle(g, routes{g}.list)
	CancelUploads.Handle(g, routes{g}.cancel)
}

// managed returns the uploads that the caller manages in some repositories.
func (r routes) managed(ctx context.Context, pattern string) ([]*proto.Upload, error) {
	among, err := policy.ParseRepositories(pattern)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	if err := r.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	operates := r.API.Operates(ctx)
	uploads, err := r.Store.LocalUploads(ctx, "**")
	return slices.DeleteFunc(uploads, func(u *proto.Upload) bool {
		return !among.Has(u.GetRepository()) || !operates && !r.API.Rights(ctx, u.GetRepository()).Has(policy.Admin)
	}), err
}

func (r routes) list(ctx context.Context, in *ListInput) (api.List[Upload], error) {
	uploads, err := r.managed(ctx, in.Repository)
	if err != nil {
		return api.List[Upload]{}, err
	}
	slices.SortFunc(uploads, func(a, b *proto.Upload) int { return strings.Compare(a.GetId(), b.GetId()) }) // An id begins with its time.
	return api.PageOf(in.Page, uploads, (*proto.Upload).GetId, func(u *proto.Upload) (Upload, error) {
		return Upload{
			ID: u.GetId(), Repository: u.GetRepository(), Account: u.GetOwner(), Bytes: u.GetSize(),
			Started: time.UnixMilli(u.GetCreatedUnixMs()).UTC(), Active: time.UnixMilli(u.GetUpdatedUnixMs()).UTC(),
		}, nil
	})
}

func (r routes) cancel(ctx context.Context, in *CancelInput) (answer CancelledUploads, err error) {
	var idle time.Duration
	if in.Idle != "" {
		if idle, err = policy.ParseAge(in.Idle); err != nil {
			return answer, api.Invalid("idle: %v", err)
		}
	}
	uploads, err := r.managed(ctx, in.Repository)
	if err != nil {
		return answer, err
	}
	uploads = slices.DeleteFunc(uploads, func(u *proto.Upload) bool { return in.ID != "" && u.GetId() != in.ID })
	if in.ID != "" && len(uploads) == 0 {
		return answer, &api.Error{Status: http.StatusNotFound, Code: "upload_unknown",
			Message: fmt.Sprintf("you manage no upload %q in %s: it may have ended; 'atoll repository upload list' shows the others", in.ID, in.Repository)}
	}
	uploads = slices.DeleteFunc(uploads, func(u *proto.Upload) bool { return idle > 0 && time.Since(time.UnixMilli(u.GetUpdatedUnixMs())) < idle })
	cancelled, err := r.Store.CancelUploads(ctx, uploads)
	for _, upload := range cancelled {
		answer.Uploads++
		answer.Bytes += upload.GetSize()
	}
	api.Record(ctx, in.Repository, fmt.Sprintf("%d with %d bytes", answer.Uploads, answer.Bytes), err)
	return answer, err
}
