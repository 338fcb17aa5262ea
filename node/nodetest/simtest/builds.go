package simtest

import (
	"errors"
	"net/http"
	"slices"
	"time"
)

// This file pushes images as builders do: first the platforms by digest, then their index, and then the signatures.

var pipelineKinds = []kind{
	{name: "build slowly", weight: 4, take: (*step).buildSlowly},
	{name: "delete the last release", weight: 3, take: (*step).deleteLastRelease},
	{name: "delete a platform", weight: 1, take: (*step).deletePlatform},
}

// drawBuild returns a new image. Most are indexes, which may share a platform with the last release of the repository.
func (s *step) drawBuild(repository string) *image {
	if s.chance(40) {
		return s.sign(s.drawImage(s.dice))
	}
	platforms := []*image{s.newImage(s.newLayer(s.dice, 8<<10)), s.drawImage(s.dice)}
	if last := s.releases[repository]; last != nil && s.chance(50) {
		platforms[0] = last.parts[0]
	}
	return s.sign(s.newBuild(platforms, s.chance(30), s.chance(15), s.chance(15)))
}

// newBuild returns the index of an arm64 and an amd64 image. In a matrix build, the job of each has pushed an index of its own.
func (s *step) newBuild(platforms []*image, isAttested, isMatrix, tagsPlatforms bool) *image {
	var parts, helpers []*image
	for at, platform := range platforms {
		platform.architecture = []string{"arm64", "amd64"}[at]
		ofJob := []*image{platform}
		if isAttested {
			ofJob = append(ofJob, s.newArtifact(attestationType, nil))
		}
		if isMatrix {
			helpers = append(helpers, s.newIndex(ofJob))
		}
		parts = append(parts, ofJob...)
	}
	index := s.newIndex(parts)
	index.helpers = helpers
	index.tagsPlatforms = tagsPlatforms
	return index
}

// platformTag puts the architecture first, so that the tag is not immutable with its release.
func platformTag(release string, platform *image) string {
	return platform.architecture + "-" + release
}

// sign gives some images a signature, and enters the image as an owner of its members.
func (s *step) sign(i *image) *image {
	switch s.IntN(6) {
	case 0:
		i.signatures = []*image{s.newArtifact(bundleType, i)}
	case 1:
		i.signatures = []*image{s.newArtifact(signatureType, nil)}
		i.signatures[0].tag = "sha256-" + i.digest[len("sha256:"):] + ".sig"
	}
	for _, member := range i.members() {
		member.owners = append(member.owners, i)
	}
	return i
}

func (s *step) push() {
	repository := s.dice.oneOf(repositories...)
	pushed := s.images[s.drawKey(ofImage).name]
	if pushed == nil || s.chance(85) {
		pushed = s.drawBuild(repository)
	}
	s.pushBuild(s.builder(repository), pushed, 0)
}

// buildSlowly has other steps come between the platforms of an image.
func (s *step) buildSlowly() {
	repository := s.drawPipeline()
	s.spawn(func() {
		s.pushBuild(s.builder(repository), s.drawBuild(repository), s.between(time.Second, 15*time.Second))
	})
}

// drawPipeline returns one of the repositories in which releases follow each other quickly.
func (s *step) drawPipeline() string { return s.dice.oneOf("blue/tool", "blue/tool", "red/app") }

func (s *step) builder(repository string) registryClient {
	return s.clientOf(s.node(s.primary), repository, s.drawLogin(projectOf(repository), "developer"))
}

// pushBuild pushes an image with its members, and pauses after each part. Some builds fail before their index.
func (s *step) pushBuild(c registryClient, i *image, pause time.Duration) {
	tag := s.drawTag(c.repository)
	family := s.begin(key{ofFamily, c.repository, i.digest}, partial)
	err := s.pushParts(c, i, tag, pause)
	if err == nil && len(i.parts) > 0 && s.chance(8) {
		err = errors.New("the build fails before its index")
	}
	if err == nil {
		err = c.pushBlobs(s.dice, i)
	}
	if err == nil {
		err = s.tagAs(caller{c.at, c.login}, c.repository, tag, i, func() error { return c.putManifest(tag, i) })
	}
	if err == nil && len(i.parts) > 0 {
		s.releases[c.repository] = i
	}
	for _, signature := range i.signatures {
		if err == nil {
			err = c.push(s.dice, signature.reference(), signature)
		}
	}
	s.settleFamily(family, c.at.site, err, true)
	s.tell("%s:%s = %s as %s at %s: %s", c.repository, tag, i, c.login.name, c.at.name, told(err))
}

// pushParts sends what an index lists, unless the repository has it, and then what the jobs of the build leave behind.
func (s *step) pushParts(c registryClient, i *image, tag string, pause time.Duration) error {
	for _, part := range slices.Concat(i.parts, i.helpers) {
		got, err := c.do(http.MethodHead, c.path("manifests", part.digest), nil)
		if err != nil || got.isStale() {
			err = c.push(s.dice, part.digest, part)
		}
		if err == nil && i.tagsPlatforms && part.isPlatform {
			err = c.putManifest(platformTag(tag, part), part)
		}
		if err != nil {
			return err
		}
		s.await(pause, func() bool { return s.closing })
	}
	return nil
}

// settleFamily enters the end of a push or a copy. Even one that is refused may have left members behind.
func (s *step) settleFamily(family *write, at *site, err error, mustBeWhole bool) {
	family.doubted = family.doubted || at != s.primary
	if outcomeOf(err) != unknown {
		s.settle(acknowledged, family)
	}
	if err == nil && mustBeWhole {
		s.ripen(family, whole)
	}
}

// deleteLastRelease does what a pipeline does with the images of a pull request.
func (s *step) deleteLastRelease() {
	repository := s.drawPipeline()
	if last := s.releases[repository]; last != nil {
		s.deleteStored(key{ofImage, repository, last.digest}, gone)
	}
}

// deletePlatform deletes a platform's own tag as skopeo does, by its digest.
func (s *step) deletePlatform() {
	repository := s.drawPipeline()
	last := s.releases[repository]
	if last == nil {
		return
	}
	c := s.clientOf(s.node(s.primary), repository, s.admin)
	part := key{ofPart, repository, last.parts[0].digest}
	err := s.change(c.at.site, func() error { return c.deleteManifest(part.name) }, s.begin(part, inHistory))
	s.tell("%s@%s at %s: %s", repository, short(part.name), c.at.name, told(err))
}
