package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"oras.land/oras-go/v2/registry"
)

const (
	sumsFile      = "SHA256SUMS"
	signatureFile = "SHA256SUMS.sigstore.json"

	versionNumber  = `(0|[1-9]\d*)`
	preReleaseWord = `(` + versionNumber + `|\d*[A-Za-z-][0-9A-Za-z-]*)`
)

var (
	// publishedVersion is strict SemVer, as Helm wants it, and has no "+", which the tag of an image can't have.
	publishedVersion = regexp.MustCompile(`^v` + versionNumber + `(\.` + versionNumber + `){2}` +
		`(-` + preReleaseWord + `(\.` + preReleaseWord + `)*)?$`)
	githubRepository = regexp.MustCompile(`^[\w-]+/[\w.-]+$`)
)

// checkPublishFlags refuses what would fail only after the build.
func (r *release) checkPublishFlags() error {
	if r.registry == "" {
		if r.key != "" || r.github != "" {
			return errors.New("-key and -github are for publishing: add -publish")
		}
		return nil
	}
	if image, err := registry.ParseReference(r.imageRepository()); err != nil || image.Reference != "" {
		return fmt.Errorf("-publish: %q is not like registry.example.net/team, in lower case", r.registry)
	}
	if r.github != "" && !githubRepository.MatchString(r.github) {
		return fmt.Errorf("-github: %q is not like OWNER/REPOSITORY", r.github)
	}
	if r.native != "" {
		return errors.New("-publish builds the program from the tagged commit: leave out -program")
	}
	if !r.wants("image") || !r.wants("chart") || !strings.HasPrefix(r.platforms[0], "linux/") {
		return errors.New("-publish needs the formats image and chart, and a linux platform")
	}
	programs := []string{"git", "cosign"}
	if r.github != "" {
		programs = append(programs, "gh")
	}
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("install %s to publish: %w", name, err)
		}
	}
	return nil
}

// requireTag refuses sources other than those of the version's tag. Without -version, it takes the commit's tag.
func (r *release) requireTag(ctx context.Context) error {
	head, err := checkedOut(ctx, r.top)
	if err != nil {
		return fmt.Errorf("-publish needs a clone of the repository: %w", err)
	}
	if strings.HasSuffix(head.version, "+dirty") {
		return fmt.Errorf("%s has new or changed files that are not committed: see 'git status', and keep keys and secrets elsewhere", r.top)
	}
	if r.version == "" && strings.HasPrefix(head.version, "v0.0.0-") {
		return fmt.Errorf("commit %.12s has no version tag: give it one, as with 'git tag v1.2.0', or check out a tag", head.id)
	}
	r.version = cmp.Or(r.version, head.version)
	r.version = strings.TrimPrefix(r.version, "v")
	if !publishedVersion.MatchString(r.gitTag()) {
		return fmt.Errorf("%s can't be published: use a tag like v1.2.0 or v1.2.0-rc.1", r.gitTag())
	}
	tags, err := output(ctx, r.top, nil, "git", "tag", "--points-at=HEAD")
	if err != nil {
		return err
	}
	if !slices.Contains(strings.Fields(string(tags)), r.gitTag()) {
		return fmt.Errorf("commit %.12s does not have the tag %s: check out the tag of the version to publish", head.id, r.gitTag())
	}
	return nil
}

// checkAccess tries the key and the registry, so that a mistake shows before the build.
func (r *release) checkAccess(ctx context.Context) error {
	if r.key != "" {
		if _, err := output(ctx, "", nil, "cosign", "public-key", "--key="+r.key); err != nil {
			return fmt.Errorf("-key: check that %s is a private key of cosign, and that COSIGN_PASSWORD has its password: %w", r.key, err)
		}
	}
	image, err := newRepository(r.imageRepository() + ":" + r.tag())
	if err != nil {
		return err
	}
	_, err = publishedDigest(ctx, image)
	return err
}

func (r *release) gitTag() string { return "v" + r.version }

// publish signs and uploads the files in out. It changes nothing if any target has this version with other content. So, with
// builds being reproducible, a run that has failed can be repeated.
func (r *release) publish(ctx context.Context) error {
	image, err := r.imageArtifact(ctx)
	if err != nil {
		return err
	}
	chart, err := r.chartArtifact(ctx)
	if err != nil {
		return err
	}
	artifacts := []*artifact{image, chart}
	for _, a := range artifacts {
		if err := a.compare(ctx); err != nil {
			return err
		}
	}
	var page githubRelease
	if r.github != "" {
		if page, err = r.compareOnGitHub(ctx); err != nil {
			return err
		}
	}

	if err := r.cosign(ctx, "sign-blob", "--bundle="+filepath.Join(r.out, signatureFile), filepath.Join(r.out, sumsFile)); err != nil {
		return err
	}
	fmt.Fprintln(r.progress, "signed the checksums in", filepath.Join(r.out, signatureFile))
	// The tag comes last, so that it never names something unsigned.
	for _, a := range artifacts {
		if err := a.push(ctx); err != nil {
			return err
		}
		if err := r.cosign(ctx, "sign", a.byDigest()); err != nil {
			return err
		}
		if a == image {
			sbom := filepath.Join(r.out, r.name(sbomSuffix))
			if err := r.cosign(ctx, "attest", "--type=cyclonedx", "--predicate="+sbom, a.byDigest()); err != nil {
				return err
			}
		}
		if err := a.setTag(ctx); err != nil {
			return err
		}
		fmt.Fprintf(r.progress, "published %s@%s\n", a.repository.Reference, a.root.Digest)
	}
	if r.github == "" {
		return nil
	}
	return r.uploadToGitHub(ctx, page)
}

// cosign runs a command that signs. A signature by a key goes into no public log, so it needs no internet.
func (r *release) cosign(ctx context.Context, command string, args ...string) error {
	argv := []string{"cosign", command, "--yes"}
	if r.key != "" {
		argv = append(argv, "--key="+r.key, "--use-signing-config=false", "--tlog-upload=false")
	}
	_, err := output(ctx, "", nil, append(argv, args...)...)
	return err
}
