// Package copies is the part of the API that copies images inside the cluster, and out of it as a file. The node pulls and pushes
// in the caller's name, so the caller can do here just what a client could.
package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/inprocess"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/metadata/policy"
)

type routes struct {
	api      *api.API
	registry http.Handler
	admit    Check
}

// Check returns the sentence with which the gates of the repository to would refuse a manifest of the repository from, or an empty string.
type Check func(ctx context.Context, from, to, digest string) (string, error)

// Register is RegisterGated for a registry without gates.
//
// Deprecated: use RegisterGated.
func Register(a *api.API, registry http.Handler) {
	RegisterGated(a, registry, func(context.Context, string, string, string) (string, error) { return "", nil })
}

// RegisterGated adds the routes to the API. registry is the node's handler.
func RegisterGated(a *api.API, registry http.Handler, admit Check) {
	r := &routes{a, registry, admit}
	api.AddAnswer(a, api.Route{
		ID: "copyImage", Method: http.MethodPost, Path: "/image/copy", Needs: api.NeedsRights,
		Summary: "Give an image another name, with its platforms and signatures. No blob is read or stored again.",
	}, r.copy)
	api.Add(a, api.Route{
		ID: "exportImage", Method: http.MethodGet, Path: "/image/export", Needs: api.NeedsRights,
		Summary: "An image with its platforms and signatures, as a tar file of an OCI layout. If a part can't be read, the connection breaks.",
	}, r.export)
	api.Add(a, api.Route{
		ID: "downloadFile", Method: http.MethodGet, Path: "/image/file", Needs: api.NeedsRights,
		Summary: "A layer of an artifact, as a file to save. The header Range may ask for one part of it. If a part can't be read, the connection breaks.",
	}, r.download)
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

// check fails unless the request names an image that the caller may pull.
func (r *routes) check(ctx context.Context, in OfImage) error {
	if !reference.ValidRepository(in.Repository) || in.tag() == "" && reference.CheckDigest(in.Reference) != nil {
		return invalid("that names no image: give a repository like team/app, and a tag or digest")
	}
	return r.api.CheckRights(ctx, in.Repository, policy.Pull)
}

// find returns the cluster, and the digest of an image that the caller may pull.
func (r *routes) find(ctx context.Context, in OfImage) (cluster *live.Registry, digest string, err error) {
	if err := r.check(ctx, in); err != nil {
		return nil, "", err
	}
	if cluster, err = AsCaller(ctx, r.registry); err != nil {
		return nil, "", err
	}
	head, err := cluster.Resolve(ctx, in.Repository, in.Reference)
	if err == nil { // Gates let a HEAD pass for those who may push, and a copy reads nothing that its target has.
		_, err = cluster.Manifest(ctx, in.Repository, head.Digest)
	}
	switch {
	case errors.Is(err, transfer.ErrNotAdmitted):
		return nil, "", denied(err.Error())
	case errors.Is(err, transfer.ErrMissing):
		return nil, "", &api.Error{Status: http.StatusNotFound, Code: "manifest_unknown", Message: fmt.Sprintf("there is no image %s in %s: give one of its tags or digests", in.Reference, in.Repository)}
	case err != nil:
		return nil, "", &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: err.Error()}
	default:
		return cluster, head.Digest, nil
	}
}

func denied(message string) error {
	return &api.Error{Status: http.StatusForbidden, Code: "denied", Message: message}
}

func invalid(message string) error {
	return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: message}
}

// incomplete returns the error for a transfer that has left something out; nil if it has not.
func incomplete(what string, report *transfer.Report, err error) error {
	if err = cmp.Or(err, report.Err()); err == nil {
		return nil
	}
	return &api.Error{Status: http.StatusConflict, Code: "incomplete", Message: what + ": " + err.Error()}
}
