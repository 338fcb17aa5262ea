package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes"
	containerd "github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/core/transfer"
	"github.com/containerd/containerd/v2/plugins/content/local"
	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/atollregistry/atoll/cmd/bench"
)

// containerd's settings max_concurrent_downloads and concurrent_layer_fetch_buffer.
const (
	parallelRanges = 8
	rangeBytes     = 8 * mib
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

// fetch resolves the image's tag, and reads its manifest and then its blobs in parallel ranges.
func (i *image) fetch(ctx context.Context, r bench.Registry) (moved int64, err error) {
	resolver, hangUp := newResolver(r)
	defer hangUp()
	name, manifest, err := resolver.Resolve(ctx, imageName(r))
	if err != nil {
		return 0, err
	}
	fetcher, err := resolver.Fetcher(ctx, name)
	if err != nil {
		return 0, err
	}
	if err := fetchAndVerify(ctx, fetcher, manifest); err != nil {
		return 0, err
	}
	// Ranges begin only here: servers ignore them for manifests, and containerd would log that each time.
	tunable, ok := resolver.(remotes.ResolverWithOptions)
	if !ok {
		return 0, errors.New("containerd's resolver takes no options for parallel ranges")
	}
	tunable.SetOptions(
		transfer.WithMaxConcurrentDownloads(parallelRanges), transfer.WithConcurrentLayerFetchBuffer(rangeBytes),
		transfer.WithDownloadLimiter(semaphore.NewWeighted(parallelRanges)),
	)
	if fetcher, err = resolver.Fetcher(ctx, name); err != nil {
		return 0, err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, blob := range i.blobs {
		group.Go(func() error { return fetchAndVerify(ctx, fetcher, blob) })
	}
	return i.bytes, group.Wait()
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
