package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes"
	containerd "github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/plugins/content/local"
	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/cmd/bench"
)

// newResolver returns containerd's client with its own transport, as on a machine that has no connection and no token yet.
func newResolver(r bench.Registry) (_ remotes.Resolver, hangUp func()) {
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(r.CA)
	web := &http.Client{Transport: containerd.DefaultHTTPTransport(trust)}
	login := containerd.WithAuthCreds(func(string) (string, string, error) { return r.User, r.Password, nil })
	authorizer := containerd.NewDockerAuthorizer(containerd.WithAuthClient(web), login)
	hosts := containerd.ConfigureDefaultRegistries(containerd.WithClient(web), containerd.WithAuthorizer(authorizer))
	return containerd.NewResolver(containerd.ResolverOptions{Hosts: hosts}), web.CloseIdleConnections
}

// ReaderAt opens a part of the image for containerd.
func (i *image) ReaderAt(_ context.Context, part ocispec.Descriptor) (content.ReaderAt, error) {
	return local.OpenReader(i.path(part))
}

// push puts the image into a registry.
func (i *image) push(ctx context.Context, r bench.Registry) error {
	resolver, hangUp := newResolver(r)
	defer hangUp()
	pusher, err := resolver.Pusher(ctx, imageName(r))
	if err != nil {
		return err
	}
	return remotes.PushContent(ctx, pusher, i.manifest, i, nil, platforms.All, nil)
}

// fetchAndVerify stores nothing, since the client would share its disk with the servers.
func fetchAndVerify(ctx context.Context, fetcher remotes.Fetcher, what ocispec.Descriptor) error {
	body, err := fetcher.Fetch(ctx, what)
	if err != nil {
		return err
	}
	defer body.Close()
	verifier := what.Digest.Verifier()
	if _, err := io.Copy(verifier, body); err != nil {
		return fmt.Errorf("fetch %s: %w", what.Digest, err)
	}
	if !verifier.Verified() {
		return fmt.Errorf("fetch %s: the content has another digest", what.Digest)
	}
	return nil
}
