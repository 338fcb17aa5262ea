package demo

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
)

// blob is a config or a layer.
type blob struct {
	ocispec.Descriptor
	content []byte
}

func newBlob(mediaType string, data []byte) blob {
	return blob{content.NewDescriptorFromBytes(mediaType, data), data}
}

// titled is a layer that oras saves under a name.
func titled(name, mediaType string, data []byte) blob {
	b := newBlob(mediaType, data)
	b.Annotations = map[string]string{ocispec.AnnotationTitle: name}
	return b
}

// noConfig is the config of an artifact that has none.
var noConfig = newBlob(ocispec.MediaTypeEmptyJSON, []byte("{}"))

// object is an object of JSON.
type object = map[string]any

func encode(value any) []byte {
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(err) // the values are ours
	}
	return encoded
}

// noise stands for a program or for weights. It is the same for the same name.
func noise(name string, kib int) []byte {
	data := make([]byte, kib<<10)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(data) // never fails
	return data
}

// file is a file of an archive.
type file struct {
	name    string
	content []byte
}

// archive returns files as a tar.gz, and the digest of the tar. It spends no time on compressing noise.
func archive(files ...file) (packed []byte, unpacked digest.Digest) {
	var out bytes.Buffer
	zipper, err := gzip.NewWriterLevel(&out, gzip.NoCompression)
	digester := digest.Canonical.Digester()
	writer := tar.NewWriter(io.MultiWriter(zipper, digester.Hash()))
	for _, f := range files {
		err = errors.Join(err, writer.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.content))}))
		_, failed := writer.Write(f.content)
		err = errors.Join(err, failed)
	}
	if err := errors.Join(err, writer.Close(), zipper.Close()); err != nil {
		panic(err) // memory does not fail
	}
	return out.Bytes(), digester.Digest()
}

// repository returns a client for REPOSITORY or REPOSITORY:TAG that logs in as somebody.
func (f *filler) repository(who, name string) *remote.Repository {
	f.pusher = who
	if f.logins[who] == nil {
		credential := auth.StaticCredential(f.Host, auth.Credential{Username: who, Password: f.secretOf(who)})
		f.logins[who] = &auth.Client{Client: f.Client, Cache: auth.NewCache(), Credential: credential}
	}
	name, tag, _ := strings.Cut(name, ":")
	return &remote.Repository{Client: f.logins[who], PlainHTTP: f.PlainHTTP, Reference: registry.Reference{Registry: f.Host, Repository: name, Reference: tag}}
}

// pushBlob pushes a blob, or mounts it if another repository has it.
func (f *filler) pushBlob(ctx context.Context, to *remote.Repository, b blob) (err error) {
	switch holder := f.holders[b.Digest]; holder {
	case to.Reference.Repository:
	case "":
		err = to.Push(ctx, b.Descriptor, bytes.NewReader(b.content))
	default:
		err = to.Mount(ctx, b.Descriptor, holder, func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.content)), nil })
	}
	f.holders[b.Digest] = to.Reference.Repository
	return err
}

var schema = specs.Versioned{SchemaVersion: 2}

// push completes a manifest with a config and layers, and pushes all of them.
func (f *filler) push(ctx context.Context, to *remote.Repository, manifest ocispec.Manifest, config blob, layers []blob, tags ...string) (ocispec.Descriptor, error) {
	manifest.Versioned, manifest.MediaType, manifest.Config = schema, ocispec.MediaTypeImageManifest, config.Descriptor
	err := f.pushBlob(ctx, to, config)
	for _, layer := range layers {
		if manifest.Layers = append(manifest.Layers, layer.Descriptor); err == nil {
			err = f.pushBlob(ctx, to, layer)
		}
	}
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	return f.pushManifest(ctx, to, newBlob(manifest.MediaType, encode(manifest)), tags)
}

// pushManifest pushes a manifest under each tag, or by its digest if there is none.
func (f *filler) pushManifest(ctx context.Context, to *remote.Repository, manifest blob, tags []string) (ocispec.Descriptor, error) {
	f.backdate(to.Reference.Repository, manifest.Digest, tags)
	if len(tags) == 0 {
		return manifest.Descriptor, to.Push(ctx, manifest.Descriptor, bytes.NewReader(manifest.content))
	}
	for _, tag := range tags {
		if err := to.PushReference(ctx, manifest.Descriptor, bytes.NewReader(manifest.content), tag); err != nil {
			return ocispec.Descriptor{}, err
		}
		f.tagged[to.Reference.Repository+":"+tag] = manifest.Descriptor
	}
	return manifest.Descriptor, nil
}
