package copies

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
)

var fileName = strings.NewReplacer("/", "-", ":", "-")

func (r *routes) export(ctx context.Context, in *OfImage) (*huma.StreamResponse, error) {
	notice, noticeErr := r.notice(ctx, &OfRepository{in.Repository})
	cluster, digest, err := r.find(ctx, *in)
	err = cmp.Or(err, noticeErr)
	if err != nil {
		return nil, err
	}
	image := []transfer.Selection{{From: in.Repository, To: in.Repository, Images: []transfer.Image{{Reference: digest, Tag: in.tag()}}}}
	// What is missing can be told only before the first byte.
	report, err := transfer.Copy(ctx, cluster, layout.NewTar(io.Discard), image, transfer.Options{DryRun: true})
	if err := incomplete("can't export", report, err); err != nil {
		return nil, err
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		c.SetHeader("Content-Type", "application/x-tar")
		c.SetHeader("Content-Disposition", fmt.Sprintf(`attachment; filename="%s.tar"`, fileName.Replace(in.Repository+"-"+in.Reference)))
		c.SetStatus(http.StatusOK)
		if c.Method() == http.MethodHead {
			return
		}
		tar := layout.NewTar(c.BodyWriter())
		tar.Notice = notice
		report, err := transfer.Copy(ctx, cluster, tar, image, transfer.Options{Parallel: 1})
		if err = cmp.Or(err, report.Err()); err == nil {
			err = tar.Finish()
		}
		if err != nil {
			panic(fmt.Errorf("export: %w", err)) // The gateway cuts the connection, so that a part is not taken for the whole.
		}
	}}, nil
}
