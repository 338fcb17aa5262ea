package demo

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// program is what a repository of images is for.
type program struct {
	repository, description string
	base                    system
	added                   []software
	// kib is its size, and port where it listens; 0 for a base image, or no port.
	kib, port     int
	architectures []string
}

var (
	both, onlyAMD = []string{"amd64", "arm64"}, []string{"amd64"}

	baseAlpine = program{"platform/alpine", "Alpine Linux with our certificates and time zones", alpine, nil, 0, 0, both}
	baseDebian = program{"platform/debian", "Debian for programs that need glibc", debian, nil, 0, 0, onlyAMD}
	postgres   = program{"platform/postgres", "PostgreSQL with our backup agent", debian, nil, 6200, 5432, onlyAMD}
	ledger     = program{"payments/ledger", "Keeps the books of all payments and refunds", debian, nil, 2300, 8443, onlyAMD}
	cards      = program{"payments/gateway", "Talks to the card networks", alpine, nil, 2500, 8443, onlyAMD}
	worker     = program{"shop/worker", "Sends order mails and builds invoices", alpine, nil, 1800, 0, onlyAMD}
	shopAPI    = program{"shop/api", "Catalogue, cart and orders", alpine, nil, 1400, 8080, both}
	web        = program{"shop/web", "The storefront that customers see", alpine, webPackages, 700, 3000, both}
)

// on returns the program as it is built on another base.
func (p program) on(base system) program {
	p.base = base
	return p
}

// proof is what comes with an image.
type proof int

const (
	unsigned proof = iota
	// signedByTag is a signature as cosign 2 makes it.
	signedByTag
	signed
	// attested is a signature, an SBOM and provenance.
	attested
)

// build is a push of an image.
type build struct {
	program
	who   string
	proof proof
	// tags begin with the version.
	tags []string
	// hoursAgo is when it seems to have happened.
	hoursAgo int
}

// builds are in the order in which they happen.
var builds = []build{
	{baseDebian, platformCI, signed, []string{"99", "stable"}, 2050},
	{baseAlpine, platformCI, signed, []string{"3.99", "latest"}, 1700},
	{postgres, "ann", signedByTag, []string{"17.2", "17"}, 1490},
	{ledger, paymentsCI, signed, []string{"3.1.4"}, 1180},
	{cards, "dana", unsigned, []string{"1.0.7", "latest"}, 910},
	{ledger, paymentsCI, attested, []string{"3.2.0", "latest"}, 650},
	{web.on(oldAlpine), shopCI, signed, []string{"2.3.5", "2.3"}, 530},
	{worker, shopCI, unsigned, []string{"0.9.12", "latest"}, 410},
	{shopAPI.on(oldAlpine), shopCI, signed, []string{"1.9.2", "1.9", "latest"}, 290},
	{web.on(oldAlpine), shopCI, signed, []string{"2.4.0", "2.4", "latest"}, 190},
	{web, "ben", unsigned, []string{"new-checkout"}, 98},
	{shopAPI, shopCI, attested, []string{"1.9.3", "1.9", "latest"}, 52},
	{web, shopCI, unsigned, []string{"main-9fceb02"}, 27},
	{web, shopCI, attested, []string{"2.4.1", "2.4", "latest"}, 3},
}

func (f *filler) pushImages(ctx context.Context) error {
	for _, b := range builds {
		if err := f.pushImage(ctx, b); err != nil {
			return fmt.Errorf("%s:%s: %w", b.repository, b.tags[0], err)
		}
	}
	return nil
}

func (f *filler) pushImage(ctx context.Context, b build) error {
	to := f.repository(b.who, b.repository)
	f.pushedAt = f.now.Add(-time.Duration(b.hoursAgo) * time.Hour)
	index := ocispec.Index{Versioned: schema, MediaType: ocispec.MediaTypeImageIndex, Annotations: map[string]string{ocispec.AnnotationDescription: b.description}}
	for _, architecture := range b.architectures {
		config, layers := b.image(architecture, f.pushedAt)
		image, err := f.push(ctx, to, ocispec.Manifest{}, newBlob(ocispec.MediaTypeImageConfig, encode(config)), layers)
		if err != nil {
			return err
		}
		image.Platform = &config.Platform
		index.Manifests = append(index.Manifests, image)
	}
	image, err := f.pushManifest(ctx, to, newBlob(index.MediaType, encode(index)), b.tags)
	if err != nil {
		return err
	}
	switch b.proof {
	case signedByTag:
		return f.signByTag(ctx, to, image)
	case signed:
		return f.attest(ctx, to, image, signaturePredicate, object{})
	case attested:
		err = f.attest(ctx, to, image, signaturePredicate, object{})
		if err == nil {
			err = f.attest(ctx, to, image, "https://spdx.dev/Document", spdx(b.repository, f.now, slices.Concat(b.base.packages, b.added)))
		}
		if err == nil {
			err = f.attest(ctx, to, image, "https://slsa.dev/provenance/v1", b.provenance())
		}
	case unsigned:
	}
	return err
}

func (b build) source() string { return "https://git.example.com/" + b.repository }

// revision is a made-up commit. A tag like main-9fceb02 has its beginning.
func (b build) revision() string {
	_, start, _ := strings.Cut(b.tags[0], "main-")
	return (start + digest.FromString(b.repository+b.tags[0]).Encoded())[:40]
}

// image returns the config and the layers for a platform.
func (b build) image(architecture string, now time.Time) (config ocispec.Image, layers []blob) {
	name := path.Base(b.repository)
	config = ocispec.Image{Created: &now, OS: "linux", Architecture: architecture, RootFS: ocispec.RootFS{Type: "layers"}}
	config.Config = ocispec.ImageConfig{Env: []string{"PATH=/usr/local/bin:/usr/bin:/bin", "TZ=UTC"}, Labels: map[string]string{
		ocispec.AnnotationTitle: name, ocispec.AnnotationDescription: b.description, ocispec.AnnotationVersion: b.tags[0],
		ocispec.AnnotationSource: b.source(), ocispec.AnnotationRevision: b.revision(),
	}}
	add := func(command string, files ...file) {
		packed, unpacked := archive(files...)
		layers = append(layers, newBlob(ocispec.MediaTypeImageLayerGzip, packed))
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, unpacked)
		config.History = append(config.History, ocispec.History{CreatedBy: command})
	}
	add("ADD "+b.base.id+"-rootfs.tar.gz /", b.base.files(architecture)...)
	add("COPY certificates/ zoneinfo/ /usr/share/", file{"usr/share/zoneinfo/all", noise("zoneinfo", 410)})
	config.History = append(config.History, ocispec.History{CreatedBy: `CMD ["/bin/sh"]`, EmptyLayer: true})
	if b.kib == 0 {
		config.Config.Cmd = []string{"/bin/sh"}
		return config, layers
	}
	if len(b.added) > 0 {
		add("RUN apk add nginx libwebp", b.base.with(b.added...).database(architecture))
		add("COPY assets/ /srv/", file{"srv/assets/bundle", noise("assets", 2600)})
	}
	add("COPY build/"+name+" /usr/local/bin/", file{"usr/local/bin/" + name, noise(b.revision()+architecture, b.kib)})
	config.Config.Entrypoint, config.Config.User, config.Config.WorkingDir = []string{"/usr/local/bin/" + name}, "10001", "/srv"
	if b.port != 0 {
		config.Config.ExposedPorts = map[string]struct{}{fmt.Sprintf("%d/tcp", b.port): {}}
	}
	return config, layers
}

// provenance says how the image was built, as SLSA has it.
func (b build) provenance() object {
	return object{
		"buildDefinition": object{
			"buildType":            "https://ci.example.com/build/v1",
			"externalParameters":   object{"repository": b.source(), "ref": "refs/tags/v" + b.tags[0]},
			"resolvedDependencies": []object{{"uri": "git+" + b.source(), "digest": object{"gitCommit": b.revision()}}},
		},
		"runDetails": object{"builder": object{"id": "https://ci.example.com/runners/release"}},
	}
}
