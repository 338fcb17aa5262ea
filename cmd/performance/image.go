package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"
)

// imageSource has the files of the image: the programs and libraries of this machine.
const imageSource = "/usr"

// imageLayers are the sizes of its layers before compression. They bound the memory in which a layer is made.
var imageLayers = []int64{150e6, 90e6, 45e6, 15e6}

// image is an OCI image of real files, for real clients.
type image struct {
	// folder has a file for each part.
	folder   string
	manifest ocispec.Descriptor
	// blobs are the layers and the configuration.
	blobs []ocispec.Descriptor
	// bytes is the size of all parts.
	bytes int64
}

// newImage makes an image in a folder, with layers of some sizes from the files below source.
func newImage(folder, source string, sizes []int64) (*image, error) {
	layers, err := chooseFiles(source, sizes)
	if err != nil {
		return nil, err
	}
	i := &image{folder: folder}
	config := ocispec.Image{OS: "linux", Architecture: runtime.GOARCH, RootFS: ocispec.RootFS{Type: "layers"}}
	manifest := ocispec.Manifest{MediaType: ocispec.MediaTypeImageManifest, SchemaVersion: 2}
	for _, files := range layers {
		var packed bytes.Buffer
		packer, unpacked := gzip.NewWriter(&packed), digest.SHA256.Digester()
		if err := errors.Join(writeTar(io.MultiWriter(packer, unpacked.Hash()), files), packer.Close()); err != nil {
			return nil, err
		}
		layer, err := i.add(ocispec.MediaTypeImageLayerGzip, packed.Bytes())
		if err != nil {
			return nil, err
		}
		manifest.Layers, config.RootFS.DiffIDs = append(manifest.Layers, layer), append(config.RootFS.DiffIDs, unpacked.Digest())
	}
	if manifest.Config, err = i.addJSON(ocispec.MediaTypeImageConfig, config); err != nil {
		return nil, err
	}
	i.blobs = append(manifest.Layers, manifest.Config)
	i.manifest, err = i.addJSON(manifest.MediaType, manifest)
	return i, err
}

// chooseFiles fills each layer to at least 99 % of its size, with the first readable files that fit.
func chooseFiles(source string, sizes []int64) (layers [][]string, err error) {
	var files []string
	var filled int64
	err = filepath.Walk(source, func(path string, info fs.FileInfo, unreadable error) error {
		size := sizes[len(layers)]
		if unreadable == nil && info.Mode().IsRegular() && filled+info.Size() <= size && unix.Access(path, unix.R_OK) == nil {
			files, filled = append(files, path), filled+info.Size()
		}
		if filled >= size-size/100 {
			layers, files, filled = append(layers, files), nil, 0
		}
		if len(layers) == len(sizes) {
			return filepath.SkipAll
		}
		return nil
	})
	if err == nil && len(layers) < len(sizes) {
		err = fmt.Errorf("the files in %s fill only %d of %d layers: leave this row out", source, len(layers), len(sizes))
	}
	return layers, err
}

func writeTar(w io.Writer, files []string) error {
	archive := tar.NewWriter(w)
	for _, path := range files {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "/"), Mode: 0o755, Size: int64(len(content))}); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// add stores a part of the image.
func (i *image) add(mediaType string, content []byte) (ocispec.Descriptor, error) {
	part := ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	i.bytes += part.Size
	return part, os.WriteFile(i.path(part), content, 0o600)
}

func (i *image) path(part ocispec.Descriptor) string {
	return filepath.Join(i.folder, part.Digest.Encoded())
}

func (i *image) addJSON(mediaType string, value any) (ocispec.Descriptor, error) {
	content, err := json.Marshal(value)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	return i.add(mediaType, content)
}
