package copies

import (
	"cmp"
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// Copied is an image under its new name.
type Copied struct {
	Repository string             `json:"repository"`
	Tag        string             `json:"tag,omitempty"`
	Digest     string             `json:"digest"`
	Manifests  int                `json:"manifests" doc:"The manifests that the repository lacked: the image, its platforms, and what is attached to them."`
	Bytes      int64              `json:"bytes" doc:"Bytes of blobs that were moved: none, unless an upstream had to send them."`
	Findings   []transfer.Finding `json:"findings,omitempty" doc:"Tags that pointed at something else, and platforms that the source lacks."`
	Unchanged  bool               `json:"unchanged,omitempty" doc:"The repository had all of it already."`
}

// CopyImageInput is the input of CopyImage.
type CopyImageInput struct {
	OfImage
	To  string `query:"to" required:"true" doc:"The repository to copy to."`
	Tag string `query:"tag" doc:"The tag there. By default it is the same, and an image that is named by its digest gets none."`
}

// Validate fails unless the request names an image and a target.
func (in CopyImageInput) Validate() error {
	if err := reference.CheckRepository(in.To); err != nil {
		return api.Invalid("can't copy to %.100q: %v", in.To, err)
	}
	if err := reference.CheckTag(in.Tag); in.Tag != "" && err != nil {
		return api.Invalid("can't copy to the tag %.100q: %v", in.Tag, err)
	}
	return in.OfImage.Validate()
}

func (r *routes) copy(ctx context.Context, in *CopyImageInput) (*Copied, error) {
	cluster, digest, err := r.find(ctx, in.OfImage)
	if err != nil {
		return nil, err
	}
	if refusal, err := r.Admit(ctx, in.Repository, in.To, digest); err != nil {
		return nil, err
	} else if refusal != "" {
		return nil, api.Denied("can't copy to %s: %s", in.To, refusal)
	}
	tag := cmp.Or(in.Tag, in.tag())
	image := transfer.Selection{From: in.Repository, To: in.To, Images: []transfer.Image{{Reference: digest, Tag: tag}}}
	report, err := transfer.Copy(ctx, cluster, cluster, []transfer.Selection{image}, transfer.Options{SameRegistry: true})
	if err := incomplete("can't copy to "+in.To, report, err); err != nil {
		return nil, err
	}
	copied := &Copied{Repository: in.To, Tag: tag, Digest: digest, Manifests: report.Manifests, Bytes: report.Bytes, Findings: report.Findings}
	copied.Unchanged = report.Tags+report.Manifests+report.Blobs+report.BlobsMounted == 0
	return copied, nil
}
