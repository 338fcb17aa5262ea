package simtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/retention"
)

// This file has clients who promote platforms and pin digests, while others clear the builds away. They know what they still want from
// what they have done, and nothing of how atoll groups manifests. No other step touches their repositories.

var wantingKinds = []kind{
	{name: "promote a platform, and delete its build", weight: 3, take: (*step).promotePlatform, routes: []string{contents.PlanDeletion.ID, contents.RunDeletion.ID}},
	{name: "pin a platform, and delete a build that lists it", weight: 2, take: (*step).pinPlatform},
	{name: "pin a build that a rule takes", weight: 2, take: (*step).pinBuild},
	{name: "pin an image whose tag moves on", weight: 1, take: (*step).pinStable},
}

// shopRepository has no rule, and ciRepository one that keeps the newest tag and says nothing else.
const (
	shopRepository = "red/shop"
	ciRepository   = "red/ci"
)

// want is an image that a client relies on.
type want struct {
	// write is in doubt if a disaster may have undone the step.
	*write
	image *image
	// site, unless it is nil, is the only one that surely knows of the use.
	site *site
}

// wanting takes a step whose result is the tag or digest of an image that its client wants from then on.
func (s *step) wanting(repository string, take func(c registryClient) (string, want, error)) {
	c := s.clientOf(s.node(s.primary), repository, s.admin)
	if c.at.site.open {
		return
	}
	begun := s.begin(key{ofWanted, repository, s.name("want")}, present)
	reference, wanted, err := take(c)
	s.tell("%s %s is wanted at %s: %s", repository, short(reference), c.at.name, told(err))
	if err != nil || c.at.site != s.primary {
		s.settle(refused, begun)
		return
	}
	s.settle(acknowledged, begun)
	wanted.write = begun
	s.wants[key{ofWanted, repository, reference}] = wanted
}

// drawRelease returns an index of an arm64 and an amd64 image, which a build may tag by platform, and may merge from the indexes of jobs.
func (s *step) drawRelease(arm64 *image) *image {
	return s.newBuild([]*image{arm64, s.newImage(s.newLayer(s.dice, 8<<10))}, s.chance(40), s.chance(40), s.chance(50))
}

func (s *step) pushRelease(c registryClient, tag string, release *image) error {
	if err := s.pushParts(c, release, tag, 0); err != nil {
		return err
	}
	return c.putManifest(tag, release)
}

// promotePlatform publishes one platform of a build under a tag that contains the build's. That tag may move on, and its digest stay in use.
func (s *step) promotePlatform() {
	s.wanting(shopRepository, func(c registryClient) (reference string, _ want, err error) {
		platform := s.newImage(s.newLayer(s.dice, 8<<10))
		release, build := s.drawRelease(platform), s.name("sha-")
		reference = s.dice.oneOf("prod-"+build, build+"-lts", build+"-amd64") // It is the arm64 image.
		if release.tagsPlatforms && reference == build+"-amd64" {
			reference = build + ".stable"
		}
		if err = s.pushRelease(c, build, release); err == nil {
			err = c.putManifest(reference, platform)
		}
		if err == nil && s.chance(30) {
			err = c.push(s.dice, reference, s.newImage(s.newLayer(s.dice, 8<<10)))
			reference = platform.digest
		}
		if err == nil {
			s.clearAway(c, build, release)
		}
		return reference, want{image: platform}, err
	})
}

// pinPlatform runs an image by its digest before a build reuses it. A node records that download only if it reaches the leader at once.
func (s *step) pinPlatform() {
	s.wanting(shopRepository, func(c registryClient) (string, want, error) {
		platform := s.newImage(s.newLayer(s.dice, 8<<10))
		err := c.push(s.dice, platform.digest, platform)
		for range 2 {
			s.sleep(time.Second)
			if err == nil {
				err = c.pull(platform.digest)
			}
		}
		if err == nil && !s.hasNoFault() {
			err = errors.New("a fault may have hidden the download")
		}
		release, build := s.drawRelease(platform), s.name("pr-")
		if err == nil {
			err = s.pushRelease(c, build, release)
		}
		if err == nil {
			s.clearAway(c, build, release)
		}
		return platform.digest, want{image: platform, site: c.at.site}, err
	})
}

// clearAway deletes a build for good. The answer must have the tags of the plan, among them those of both platforms.
func (s *step) clearAway(c registryClient, build string, release *image) {
	by, reference := caller{c.at, c.login}, s.dice.oneOf(build, release.digest)
	planned, err := s.planDeletion(by, c.repository, reference)
	if err != nil {
		return
	}
	agreed := contents.AgreedDeletion{References: []string{reference}, Forever: true, Planned: planned.Planned}
	report, err := s.world.call(by, contents.RunDeletion, contents.RunDeletionInput{Repository: c.repository, Body: agreed})
	if err != nil || !s.hasNoFault() || c.at.site != s.primary {
		return
	}
	s.judgeCleared(build, release, planned, report)
}

func (s *step) planDeletion(by caller, repository, reference string) (*contents.DeletionPlan, error) {
	query := contents.DeletionQuery{Of: contents.OfImages, References: []string{reference}, Forever: true}
	return s.world.call(by, contents.PlanDeletion, contents.PlanDeletionInput{Repository: repository, Body: query})
}

func (s *step) judgeCleared(build string, release *image, plan, report *contents.DeletionPlan) {
	tags := []string{build}
	for _, part := range those(release.parts, func(part *image) bool { return part.isPlatform && release.tagsPlatforms }) {
		tags = append(tags, platformTag(build, part))
	}
	slices.Sort(tags)
	if !slices.Equal(plan.Tags, tags) || !slices.Equal(report.Tags, tags) {
		s.violate(removedStaysGone, "the deletion of %s should take the tags %s: its plan has %s, and its answer %s", release, tags, plan.Tags, report.Tags)
	}
	amd64 := those(release.parts, func(part *image) bool { return part.isPlatform })[1]
	if !slices.Contains(report.Manifests, amd64.digest) {
		s.violate(removedStaysGone, "the deletion of %s leaves a platform that nobody wants: %v", release, report.Spared)
	}
}

// pinBuild runs a build by its digest, whose tag a rule then takes.
func (s *step) pinBuild() {
	s.wanting(ciRepository, func(c registryClient) (string, want, error) {
		pinned := s.newImage(s.newLayer(s.dice, 8<<10))
		err := c.push(s.dice, s.name("build-"), pinned)
		if err == nil {
			err = s.pullOnRecord(c, pinned)
		}
		if err == nil {
			err = c.push(s.dice, s.name("next-"), s.newImage(s.newLayer(s.dice, 8<<10)))
		}
		if err == nil {
			run := retention.RunRetentionInput{Repository: ciRepository, Forever: s.chance(50)}
			s.say("the rule runs: %s", told(s.request(s.operator(c.at.site), retention.RunRetention, run)()))
		}
		return pinned.digest, want{image: pinned, site: c.at.site}, err
	})
}

// pullOnRecord pulls an image, and fails unless the site shows that pull. A node that crashes loses those that it has only in memory.
func (s *step) pullOnRecord(c registryClient, pinned *image) error {
	by := caller{c.at, c.login}
	if err := c.pull(pinned.digest); err != nil {
		return err
	}
	plan := retention.PlanRetentionInput{Repository: c.repository}
	if _, err := s.world.call(by, retention.PlanRetention, plan); err != nil {
		return err
	}
	tags, err := s.world.call(by, contents.ListTags, contents.ListTagsInput{Repository: c.repository, Limit: 1000})
	if err == nil && !slices.ContainsFunc(tags.Items, func(tag contents.Tag) bool { return tag.Digest == pinned.digest && tag.Pulls > 0 }) {
		err = errors.New("the pull is not on record")
	}
	return err
}

// pinStable keeps running what a tag once was, and no rule is about it.
func (s *step) pinStable() {
	s.wanting(shopRepository, func(c registryClient) (string, want, error) {
		pinned, tag := s.newImage(s.newLayer(s.dice, 8<<10)), s.name("stable-")
		err := c.push(s.dice, tag, pinned)
		if err == nil {
			err = c.push(s.dice, tag, s.newImage(s.newLayer(s.dice, 8<<10)))
		}
		return pinned.digest, want{image: pinned}, err
	})
}

// checkWants pulls all that clients still want from the primary.
func (s *step) checkWants() error {
	var errs []error
	for k, wanted := range s.wants {
		if wanted.doubted || s.primary.open || s.primary.restore != nil || wanted.site != nil && wanted.site != s.primary {
			continue
		}
		c := s.clientOf(s.node(s.primary), k.scope, s.admin)
		served, _, err := c.getManifest(k.name)
		if err == nil && served != wanted.image {
			err = &failure{http.StatusNotFound, "it is " + served.String()}
		}
		if err == nil {
			err = c.getBlobs(served)
		}
		if blob, _ := errors.AsType[blobError](err); err != nil && !s.primary.lost[blob.digest] {
			errs = append(errs, fmt.Errorf("a client still wants %s %s: %w", k.scope, short(k.name), err))
		}
		s.report.Taken[checkOfWants]++
	}
	return errors.Join(errs...)
}
