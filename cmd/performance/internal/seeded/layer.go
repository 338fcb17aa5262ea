package seeded

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"path"
	"sync"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// BaseRepository has all shared layers.
	BaseRepository = "base/node"
	// CommonPackage is in every image.
	CommonPackage = "openssl"

	// bases is the number of base images. Two of them have the same first layer.
	bases = 8
	// The first layer of a base has systemPackages of Debian, and the second brings them to allPackages.
	systemPackages, allPackages = 90, 150
	// modules is the number of npm's packages in a base.
	modules = 40
	// programBytes brings an image's own layer to 17 KB.
	programBytes = 29 * 512
)

// Package returns the name of a package that only this repository's images have.
func (r Repository) Package() string { return path.Base(r.Name) }

type file struct {
	name    string
	content []byte
}

// baseLayers returns the four layers of each base.
var baseLayers = sync.OnceValue(func() (all [bases][]Blob) {
	release := file{"etc/os-release", []byte("ID=debian\nVERSION_ID=12\n")}
	for number := range all {
		s := newSource("layers", number)
		var installed []file
		for range modules {
			name := s.word()
			installed = append(installed, module("usr/local/lib/node_modules/"+name, name, s.version()))
		}
		all[number] = []Blob{
			newLayer(release, dpkgStatus(number/2, systemPackages)),
			newLayer(dpkgStatus(number, allPackages)),
			newLayer(file{"usr/local/bin/node", s.bytes(200_000)}),
			newLayer(installed...),
		}
	}
	return all
})

// debianPackage returns the name of the package with a number.
func debianPackage(number int) string {
	if number == 0 {
		return CommonPackage
	}
	return fmt.Sprint("lib", newSource("package", number).word(), number)
}

func dpkgStatus(update, packages int) file {
	const form = "Package: %s\nStatus: install ok installed\nPriority: optional\nSection: libs\nMaintainer: Packagers <packages@example.org>\n" +
		"Architecture: amd64\nMulti-Arch: same\nVersion: %s-1+deb12u%d\nDescription: a shared library\n\n"
	status := file{name: "var/lib/dpkg/status"}
	for number := range packages {
		status.content = fmt.Appendf(status.content, form, debianPackage(number), newSource("version", number).version(), update)
	}
	return status
}

func module(folder, name, version string) file {
	return file{folder + "/package.json", fmt.Appendf(nil, `{"name":%q,"version":%q}`, name, version)}
}

func programLayer(own source, repository Repository, version string) Blob {
	return newLayer(module("app", repository.Package(), version), file{"app/dist/server.js.br", own.bytes(programBytes)})
}

// packers only frame their input, since the client shares its processors with the nodes, and most of the input is random.
var packers = sync.Pool{New: func() any { return must(gzip.NewWriterLevel(nil, gzip.NoCompression)) }}

func newLayer(files ...file) Blob {
	var plain, packed bytes.Buffer
	archive := tar.NewWriter(&plain)
	for _, f := range files {
		check(archive.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.content))}))
		must(archive.Write(f.content))
	}
	check(archive.Close())

	packer := packers.Get().(*gzip.Writer)
	defer packers.Put(packer)
	packer.Reset(&packed)
	must(packer.Write(plain.Bytes()))
	check(packer.Close())

	layer := newBlob(ocispec.MediaTypeImageLayerGzip, packed.Bytes())
	layer.diffID = digest.FromBytes(plain.Bytes())
	return layer
}
