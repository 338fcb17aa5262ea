package metadata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// untaggedLooks bounds the manifests that one page of untagged images looks at.
const untaggedLooks = 100_000

// TagFacts is what retention rules know of a tag.
type TagFacts struct {
	Name, Digest string
	Pushed       time.Time
	// Pulled has the pulls by this tag; its image has others.
	Pulled Pulled
	// Copied says that an import or a mirror has set it, so that Pushed is only when it arrived. FirstPushed is as that function says.
	Copied      bool
	FirstPushed time.Time
	// Restored says that it has come back from history, at the time Pushed.
	Restored bool
	// SubjectExists says that some repository has the image that it is named after.
	SubjectExists bool
	// Running says that a report holds it.
	Running bool
}

// ImageFacts is what retention rules know of a manifest.
type ImageFacts struct {
	Digest, MediaType, ArtifactType, Subject string
	Kind                                     artifact.Kind
	// Children are the manifests that an index lists.
	Children []string
	// Bytes is the size of the manifest and its blobs, without children.
	Bytes  uint64
	Pushed time.Time
	// SourcePushed is when it was pushed to the registry that an import has brought it from, with its pulls; else zero.
	SourcePushed time.Time
	// Untagged is zero while a tag or an index names it. A push, a pull or a restore renews it.
	Untagged time.Time
	Pulled   Pulled
	// SubjectExists says that some repository has its subject.
	SubjectExists bool
	// Running says that a report holds it.
	Running bool
	// Platforms, FormerTags and Downloaded are as in family.Manifest, but tags that attach it are among them. Only an Inventory has the first.
	Platforms  family.Platforms
	FormerTags []family.FormerTag
	Downloaded bool
	// Retired is when a tag last left it, if a rule took that tag; else zero.
	Retired time.Time
	// Unwanted says that collect.untagged may take it.
	Unwanted bool
}

// Inventory is the content of a repository. Each record is as it was at some moment while it was read.
type Inventory struct {
	Repository string
	// Policy has the rules to decide by, Now a time that most clocks have passed.
	Policy *proto.Policy
	Now    time.Time
	// Outages count for no age.
	Outages Outages
	// Project has further rules; nil if the repository is in none.
	Project *proto.Project
	// CountingSince is zero if pulls have always been counted.
	CountingSince time.Time
	// Tags are sorted by name, Images by digest.
	Tags   []TagFacts
	Images []ImageFacts

	basis proto.RetentionBasis
}

// Inventory reads a repository, a page in each transaction. An unknown one is empty. Error: ErrUnavailable.
func (s *Store) Inventory(ctx context.Context, repository string) (*Inventory, error) {
	return s.inventory(ctx, repository, 0)
}

// InventoryInBackground is like Inventory, but spreads its reads out.
func (s *Store) InventoryInBackground(ctx context.Context, repository string) (*Inventory, error) {
	return s.inventory(ctx, repository, backgroundRest)
}

func (s *Store) inventory(ctx context.Context, repository string, restFactor int) (*Inventory, error) {
	now, known := s.cfg.Passed()
	if !known {
		return nil, fmt.Errorf("%w: too few nodes have told their time to know how old images are", ErrUnavailable)
	}
	in := &Inventory{Repository: repository, Now: now}
	var counting int64
	var feeds []string // Rules don't see them, so that no plan lists them.
	err := s.read(ctx, func(v view) (err error) {
		if feeds, err = v.feedsInUse(repository); err != nil {
			return err
		}
		if counting, err = v.countingSince(); err != nil {
			return err
		}
		if in.Outages, err = s.outages(v, now); err != nil {
			return err
		}
		in.CountingSince = timeOf(counting)
		return in.begin(v)
	})
	if err != nil {
		return nil, err
	}
	err = s.eachRecordPaced(ctx, restFactor, bucketTags, keyOf(repository, ""), decoding(bucketTags, func(v view, name string, tag *proto.Tag) error {
		if slices.Contains(feeds, tag.GetDigest()) {
			return nil
		}
		facts, err := v.tagFacts(repository, name, tag, counting)
		in.Tags = append(in.Tags, facts)
		return err
	}))
	if err != nil {
		return nil, err
	}
	hasIndexes := false
	err = s.eachRecordPaced(ctx, restFactor, bucketManifests, keyOf(repository, ""), decoding(bucketManifests, func(v view, digest string, manifest *proto.Manifest) error {
		if slices.Contains(feeds, digest) {
			return nil
		}
		facts, err := v.imageFacts(repository, manifest, counting)
		if err == nil {
			facts.Platforms, err = v.statedPlatforms(repository, manifest)
		}
		hasIndexes = hasIndexes || len(facts.Children) > 0
		in.Images = append(in.Images, facts)
		return err
	}))
	if err != nil || !hasIndexes { // Only in an index do former tags matter by their names.
		return in, err
	}
	trailTags, err := s.readLocal(func(v view) (map[string][]family.FormerTag, error) { return s.trailTags(v, repository) })
	for i, image := range in.Images {
		in.Images[i].FormerTags = slices.Concat(trailTags[image.Digest], image.FormerTags)
	}
	return in, err
}

// begin notes the state from which the inventory is read.
func (in *Inventory) begin(v view) error {
	current, policyErr := v.currentPolicy()
	at, positionErr := v.Position()
	clock, clockErr := v.clock()
	usage, usageErr := v.scopeUsage(policy.Scope{Name: in.Repository})
	project, projectErr := v.project(policy.ProjectName(in.Repository))
	in.Project = project
	in.Policy, in.Tags, in.Images = current, make([]TagFacts, 0, usage.GetTags()), make([]ImageFacts, 0, usage.GetImages())
	in.basis = proto.RetentionBasis{PolicyRevision: current.GetRevision(), LogIndex: at.LogIndex, ClockUnixMs: clock, ProjectRevision: project.GetRevision()}
	return errors.Join(policyErr, positionErr, clockErr, usageErr, projectErr)
}

func (v view) tagFacts(repository, name string, tag *proto.Tag, countingSince int64) (TagFacts, error) {
	activity, err := v.activity(repository, name)
	pushed := tag.GetUpdatedUnixMs()
	facts := TagFacts{
		Name: name, Digest: tag.GetDigest(), Pushed: time.UnixMilli(pushed), Pulled: pulledOf(activity, pushed, countingSince),
		Copied: isCopy(tag), FirstPushed: FirstPushed(tag), Restored: tag.GetRestoration() != nil,
	}
	if named := attachment.NamedAfter(name); named != "" && err == nil {
		facts.SubjectExists, err = v.isAnywhere(named)
	}
	if err == nil {
		facts.Running, err = v.holdsTag(repository, name)
	}
	return facts, err
}

func (v view) imageFacts(repository string, m *proto.Manifest, countingSince int64) (ImageFacts, error) {
	since, _, ageErr := v.untaggedSince(repository, m.GetDigest())
	activity, err := v.activity(repository, m.GetDigest())
	facts := ImageFacts{
		Digest: m.GetDigest(), MediaType: m.GetMediaType(), ArtifactType: m.GetArtifactType(), Subject: m.GetSubject(), Children: DirectParts(m),
		Bytes: m.GetSize(), Pushed: time.UnixMilli(m.GetCreatedUnixMs()), Untagged: timeOf(trulyUntagged(since, activity)),
		Pulled: pulledOf(activity, m.GetCreatedUnixMs(), countingSince), SourcePushed: timeOf(activity.GetSourcePushedUnixMs()),
		Kind: artifact.KindOf(m), FormerTags: formerTagsOf(activity, nil), Downloaded: activity.GetDownloaded(),
		Retired: timeOf(activity.GetRetiredUnixMs()),
	}
	if err == nil {
		facts.Unwanted, err = v.isUnwanted(repository, m, activity)
	}
	for _, blob := range m.GetBlobs() {
		facts.Bytes += blob.GetSize()
	}
	if m.GetSubject() != "" && err == nil {
		facts.SubjectExists, err = v.isAnywhere(m.GetSubject())
	}
	if err == nil {
		facts.Running, err = v.holdsManifest(repository, m.GetDigest())
	}
	return facts, errors.Join(ageErr, err)
}

// UntaggedImages returns at most limit manifests that no tag, index or subject keeps, after a digest in byte order, and where
// the next page begins; empty at the end. A page may be short. Errors: ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) UntaggedImages(ctx context.Context, repository, after string, limit int) (images []ImageFacts, next string, err error) {
	limit = max(1, pageLimit(limit))
	err = s.readNamed(ctx, func(v view) error {
		if err := v.notFound(repository, nil); err != nil {
			return err
		}
		counting, err := v.countingSince()
		if err != nil {
			return err
		}
		var last []byte
		looks, named := 0, make([]byte, 8)
		return v.Scan(bucketManifestAges, span{Prefix: keyOf(repository, ""), After: []byte(after)}, func(digest, age []byte) error {
			untagged := !bytes.Equal(age, named)
			if looks++; looks > untaggedLooks || untagged && len(images) == limit {
				next = string(last)
				return errStop
			}
			if last = digest; !untagged {
				return nil
			}
			var manifest proto.Manifest
			if err := v.MustRecord(bucketManifests, keyOf(repository, string(digest)), &manifest); err != nil {
				return err
			}
			if kept, err := v.isKeptBySubject(repository, &manifest); err != nil || kept {
				return err
			}
			facts, err := v.imageFacts(repository, &manifest, counting)
			images = append(images, facts)
			return err
		})
	})
	return images, next, err
}

// Frees returns the bytes of the manifests among the references, and of the blobs that nothing else has: no other manifest, no
// other repository, no history. Error: ErrUnavailable.
func (s *Store) Frees(ctx context.Context, inventory *Inventory, references []string) (freed uint64, err error) {
	return s.frees(ctx, inventory, references, view.freedWith)
}

// FreesAtMost is Frees as if there were no other repository and no history, so it tells nothing about them.
func (s *Store) FreesAtMost(ctx context.Context, inventory *Inventory, references []string) (freed uint64, err error) {
	return s.frees(ctx, inventory, references, view.unlinkedWith)
}

func (s *Store) frees(ctx context.Context, inventory *Inventory, references []string, sizeOf func(view, string, string, map[string]bool) (uint64, error)) (freed uint64, err error) {
	going, seen := setOf(references), map[string]bool{}
	for some := range slices.Chunk(slices.Sorted(maps.Keys(going)), pageRecords) {
		err := s.read(ctx, func(v view) error {
			for _, digest := range some {
				var manifest proto.Manifest
				if _, err := v.Record(bucketManifests, keyOf(inventory.Repository, digest), &manifest); err != nil {
					return err
				}
				freed += manifest.GetSize()
				for _, blob := range blobsOf(&manifest) {
					if seen[blob] {
						continue
					}
					size, err := sizeOf(v, inventory.Repository, blob, going)
					if err != nil {
						return err
					}
					freed, seen[blob] = freed+size, true
				}
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return freed, nil
}

// freedWith returns a blob's size if only the given manifests of the repository have it, otherwise 0.
func (v view) freedWith(repository, blob string, going map[string]bool) (size uint64, err error) {
	first, others, err := v.Suffixes(bucketBlobClaims, span{Prefix: keyOf(blob, "")}, 1)
	if err != nil || others || !bytes.Equal(keyOf(blob, cmp.Or(first...)), claimKey(blob, repository, "")) {
		return 0, err
	}
	return v.unlinkedWith(repository, blob, going)
}

// unlinkedWith returns a blob's size if the repository has it, and needs it only for the given manifests, otherwise 0.
func (v view) unlinkedWith(repository, blob string, going map[string]bool) (size uint64, err error) {
	if linked, err := v.Has(bucketLinks, keyOf(repository, blob)); err != nil || !linked {
		return 0, err
	}
	if _, size, err = v.garbageBlob(blob); err != nil {
		return 0, err
	}
	err = v.Scan(bucketBlobReferences, span{Prefix: keyOf(repository, blob, "")}, func(manifest, _ []byte) error {
		if going[string(manifest)] {
			return nil
		}
		size = 0
		return errStop
	})
	return size, err
}
