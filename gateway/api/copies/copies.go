// Package copies is the part of the API that copies images inside the cluster, and out of it as a file. The node pulls and pushes
// in the caller's name, so the caller can do here just what a client could.
package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Config is what the routes need.
type Config struct {
	// Registry is the node's handler.
	Registry http.Handler
	Admit    Check
	// Store is for the routes about air gaps, which are left out without it.
	Store *metadata.Store
}

type routes struct {
	Config
	parsing *bodies.Budget
	api     *api.API
}

// Check returns the sentence with which the gates of the repository to would refuse a manifest of the repository from, or an empty string.
type Check func(ctx context.Context, from, to, digest string) (string, error)

// The routes about copies and downloads.
var (
	CopyImage = api.Op[CopyImageInput, Copied]{ID: "copyImage", Method: "POST", Path: "/image/copy", Needs: api.NeedsRights,
		On: api.May(policy.Push, "to").And(api.May(policy.Pull, "repository")), Audit: audit.EventPush, OwnAudit: true,
		Summary: "Give an image another name, with its platforms and signatures. No blob is read or stored again."}
	ExportImage = api.Op[OfImage, api.None]{ID: "exportImage", Method: "GET", Path: "/image/export", Needs: api.NeedsRights,
		On:      api.May(policy.Pull, "repository"),
		Summary: "An image with its platforms and signatures, as a tar file of an OCI layout. If a part can't be read, the connection breaks."}
	DownloadFile = api.Op[DownloadFileInput, api.None]{ID: "downloadFile", Method: "GET", Path: "/image/file", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"),
		Summary: "A layer of an artifact, as a file to save. The header Range may ask for one part of it. If a part can't be read, the " +
			"connection breaks."}
)

// Register adds the routes to the API.
func (cfg Config) Register(a *api.API) {
	r := routes{cfg, newManifestBudget(), a}
	g := api.Group{API: a, Store: cfg.Store}
	CopyImage.HandlePointer(g, r.copy)
	ExportImage.HandleResponse(g, r.export)
	DownloadFile.HandleResponse(g, r.download)
	if cfg.Store != nil {
		GetExportNotice.Handle(g, r.notice)
		ListLayers.Handle(g, g.Searching(r.listLayers))
		DateImport.Handle(g, r.dateImport)
	}
}

// AsCaller returns this cluster as an end of transfers, with the rights of who asks the API.
func AsCaller(ctx context.Context, registry http.Handler) (*live.Registry, error) {
	return live.Cluster(inprocess.URL, &http.Client{Transport: asCaller(ctx, registry)})
}

func asCaller(ctx context.Context, registry http.Handler) inprocess.Transport {
	return inprocess.Transport{Handler: registry, Who: api.CallerOf(ctx), Address: api.ClientOf(ctx).Address}
}

// OfImage has a request name an image.
type OfImage struct {
	Repository string `query:"repository" required:"true"`
	Reference  string `query:"reference" required:"true" doc:"A tag or a digest."`
}

// tag is empty if the image is named by its digest.
func (in OfImage) tag() string {
	if reference.ValidTag(in.Reference) {
		return in.Reference
	}
	return ""
}

// Validate fails unless the request names an image.
func (in OfImage) Validate() error {
	if !reference.ValidRepository(in.Repository) || in.tag() == "" && reference.CheckDigest(in.Reference) != nil {
		return api.Invalid("that names no image: give a repository like team/app, and a tag or digest")
	}
	return nil
}

// find returns the cluster, and the digest of an image that the caller may pull.
func (r *routes) find(ctx context.Context, in OfImage) (cluster *live.Registry, digest string, err error) {
	if cluster, err = AsCaller(ctx, r.Registry); err != nil {
		return nil, "", err
	}
	head, err := cluster.Resolve(ctx, in.Repository, in.Reference)
	if err == nil { // Gates let a HEAD pass for those who may push, and a copy reads nothing that its target has.
		_, err = cluster.Manifest(ctx, in.Repository, head.Digest)
	}
	switch {
	case errors.Is(err, transfer.ErrNotAdmitted):
		return nil, "", api.Denied("%v", err)
	case errors.Is(err, transfer.ErrMissing):
		return nil, "", &api.Error{Status: http.StatusNotFound, Code: "manifest_unknown", Message: fmt.Sprintf("there is no image %s in %s: give one of its tags or digests", in.Reference, in.Repository)}
	case err != nil:
		return nil, "", &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: err.Error()}
	default:
		return cluster, head.Digest, nil
	}
}

// incomplete returns the error for a transfer that has left something out; nil if it has not.
func incomplete(what string, report *transfer.Report, err error) error {
	if err = cmp.Or(err, report.Err()); err == nil {
		return nil
	}
	return &api.Error{Status: http.StatusConflict, Code: "incomplete", Message: what + ": " + err.Error()}
}
