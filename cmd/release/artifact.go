package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
	"go.yaml.in/yaml/v3"
	"oras.land/oras-go/v2"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/content/memory"
	layout "oras.land/oras-go/v2/content/oci"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
	"oras.land/oras-go/v2/registry/remote/retry"
)

// artifact is the image or the chart on its way into a registry.
type artifact struct {
	source content.ReadOnlyStorage
	root   oci.Descriptor
	// repository has the version's tag in its reference.
	repository *remote.Repository
	// isTagged says that an earlier run has published it.
	isTagged bool
}

func (r *release) imageRepository() string { return r.registry + "/atoll" }

func (r *release) imageArtifact(ctx context.Context) (*artifact, error) {
	source, err := layout.NewFromTar(ctx, filepath.Join(r.out, r.name("oci.tar")))
	if err != nil {
		return nil, err
	}
	root, err := source.Resolve(ctx, r.tag())
	if err != nil {
		return nil, err
	}
	return newArtifact(source, root, r.imageRepository()+":"+r.tag())
}

// chartArtifact is what 'helm push' would send, but with the commit's time, so that every run has the same digest.
func (r *release) chartArtifact(ctx context.Context) (*artifact, error) {
	files, err := r.chartFiles()
	if err != nil {
		return nil, err
	}
	var description map[string]any
	if err := yaml.Unmarshal(files["Chart.yaml"], &description); err != nil {
		return nil, fmt.Errorf("deploy/helm/Chart.yaml: %w", err)
	}
	source := memory.New()
	config, err := oras.PushBytes(ctx, source, "application/vnd.cncf.helm.config.v1+json", encode(description))
	inMemory(err)
	archive, err := oras.PushBytes(ctx, source, "application/vnd.cncf.helm.chart.content.v1.tar+gzip", r.made[r.chartName()])
	inMemory(err)
	root, err := oras.PackManifest(ctx, source, oras.PackManifestVersion1_1, "", oras.PackManifestOptions{
		ConfigDescriptor: &config, Layers: []oci.Descriptor{archive}, ManifestAnnotations: r.labels(),
	})
	inMemory(err)
	return newArtifact(source, root, r.registry+"/charts/atoll:"+r.tag())
}

func newArtifact(source content.ReadOnlyStorage, root oci.Descriptor, reference string) (*artifact, error) {
	repository, err := newRepository(reference)
	if err != nil {
		return nil, err
	}
	return &artifact{source: source, root: root, repository: repository}, nil
}

// newRepository takes the login from Docker's configuration, as cosign does.
func newRepository(reference string) (*remote.Repository, error) {
	repository, err := remote.NewRepository(reference)
	if err != nil {
		return nil, err
	}
	logins, err := credentials.NewStoreFromDocker(credentials.StoreOptions{})
	if err != nil {
		return nil, fmt.Errorf("read Docker's logins: %w", err)
	}
	repository.Client = &auth.Client{Client: retry.DefaultClient, Cache: auth.NewCache(), Credential: credentials.Credential(logins)}
	return repository, nil
}

// publishedDigest returns what the tag in a repository's reference names, or "" if there is no such tag.
func publishedDigest(ctx context.Context, repository *remote.Repository) (digest.Digest, error) {
	name := repository.Reference
	there, err := repository.Resolve(ctx, name.Reference)
	switch {
	case err == nil || errors.Is(err, errdef.ErrNotFound):
		return there.Digest, nil
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return "", fmt.Errorf("look for %s: set SSL_CERT_FILE to the certificate of the registry's CA: %w", name, err)
	}
	return "", fmt.Errorf("look for %s: check the address, and the login from 'cosign login %s': %w", name, name.Registry, err)
}

// compare fails if the tag names something else.
func (a *artifact) compare(ctx context.Context) error {
	there, err := publishedDigest(ctx, a.repository)
	if err != nil || there == "" {
		return err
	}
	if there != a.root.Digest {
		return fmt.Errorf("%s is published as %s, and this build is %s: release it under a new version",
			a.repository.Reference, there, a.root.Digest)
	}
	a.isTagged = true
	return nil
}

// push uploads what the registry lacks, without a tag.
func (a *artifact) push(ctx context.Context) error {
	if err := oras.CopyGraph(ctx, a.source, a.repository, a.root, oras.DefaultCopyGraphOptions); err != nil {
		return fmt.Errorf("push %s: %w", a.byDigest(), err)
	}
	return nil
}

func (a *artifact) setTag(ctx context.Context) error {
	if a.isTagged {
		return nil
	}
	if err := a.repository.Tag(ctx, a.root, a.repository.Reference.Reference); err != nil {
		return fmt.Errorf("set the tag %s: %w", a.repository.Reference, err)
	}
	return nil
}

func (a *artifact) byDigest() string {
	name := a.repository.Reference
	name.Reference = a.root.Digest.String()
	return name.String()
}
