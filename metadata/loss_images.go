package metadata

import (
	"cmp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Nobody can push a layer's digest, so losses are told in images. An image is broken while it needs a blob that is lost, unless that only
// waits for nodes.

const (
	// maxAnnounced bounds the images that get an event for one blob, and maxBrokenTags the tags that are named for each.
	maxAnnounced  = 100
	maxBrokenTags = 20
	// maxExaminedParts bounds the manifests that IsBroken looks at.
	maxExaminedParts = 4096
)

// The details of a change about a broken image begin with one of these.
const (
	detailTag   = "tag "
	detailTried = "tried "
)

// BrokenImage is a manifest that needs a lost blob.
type BrokenImage struct {
	Repository, Digest string
	// Tags are the first that point at it, or at an index that lists it.
	Tags []string
}

// Names returns what people pull it by: its tags, or else its digest.
func (b BrokenImage) Names() (names []string) {
	for _, tag := range b.Tags {
		names = append(names, b.Repository+":"+tag)
	}
	if len(names) == 0 {
		return []string{b.Repository + "@" + b.Digest}
	}
	return names
}

// imagesWith returns at most limit manifests that refer to a blob, or are stored in it.
func (v view) imagesWith(blob string, limit int) (images []BrokenImage, err error) {
	add := func(repository, manifest string) error {
		if len(images) == limit {
			return errStop
		}
		tags, err := v.tagsOf(repository, manifest, maxBrokenTags)
		images = append(images, BrokenImage{repository, manifest, tags})
		return err
	}
	err = v.Scan(bucketRepositoriesByBlob, span{Prefix: keyOf(blob, "")}, func(repository, _ []byte) error {
		if len(images) == limit {
			return errStop
		}
		return v.Scan(bucketBlobReferences, span{Prefix: keyOf(string(repository), blob, "")}, func(manifest, _ []byte) error {
			return add(string(repository), string(manifest))
		})
	})
	if err != nil {
		return nil, err
	}
	if level, err := v.Level(); err != nil || level < digestSearchLevel {
		return images, err
	}
	err = v.Scan(bucketRepositoriesByManifest, span{Prefix: keyOf(blob, "")}, func(repository, _ []byte) error {
		return add(string(repository), blob)
	})
	return images, err
}

// announceLoss records an event for each image. Whoever may pull reads it, so it names only the kinds of sources.
func (c *commandTx) announceLoss(loss *proto.Loss) error {
	images, err := c.imagesWith(loss.GetDigest(), maxAnnounced)
	if err != nil {
		return err
	}
	var sources []string
	for _, tried := range loss.GetTried() {
		sources = append(sources, detailTried+tried.GetSource())
	}
	sources = slices.Compact(sources)
	for _, image := range images {
		if err := c.announceBroken(image, loss.GetDigest(), sources); err != nil {
			return err
		}
	}
	return nil
}

// announceBroken records that an image lacks a blob or a manifest.
func (c *commandTx) announceBroken(image BrokenImage, lacking string, sources []string) error {
	change := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN, Repository: image.Repository, NewDigest: image.Digest, Subject: lacking}
	for _, tag := range image.Tags {
		change.Details = append(change.Details, detailTag+tag)
	}
	change.Details = append(change.Details, sources...)
	return c.recordChange(change)
}

// DetailsOfLoss returns the tags and the sources in a change about a broken image.
func DetailsOfLoss(change *proto.Change) (tags, tried []string) {
	for _, detail := range change.GetDetails() {
		if tag, isTag := strings.CutPrefix(detail, detailTag); isTag {
			tags = append(tags, tag)
		} else {
			tried = append(tried, strings.TrimPrefix(detail, detailTried))
		}
	}
	return tags, tried
}

// ImagesWith returns at most limit images that need a blob, from this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) ImagesWith(blob string, limit int) ([]BrokenImage, error) {
	return s.readLocal(func(v view) ([]BrokenImage, error) { return v.imagesWith(blob, limit) })
}

// ImageNamesWith returns the Names of the first images that need a blob. Errors: ErrCorrupt, ErrClosed.
func (s *Store) ImageNamesWith(blob string) (names []string, err error) {
	images, err := s.ImagesWith(blob, maxAnnounced)
	for _, image := range images {
		names = append(names, image.Names()...)
	}
	return names[:min(len(names), maxAnnounced)], err
}

// DescribeTried returns a line for each source that has failed, for operators.
func DescribeTried(tried []*proto.TriedSource) (lines []string) {
	for _, source := range tried {
		place := source.GetSource()
		if source.GetNode() != "" {
			place += " of node " + source.GetNode()
		}
		lines = append(lines, place+": "+source.GetFailure())
	}
	return lines
}

// IsBroken reports whether a manifest, or one that it lists, is torn or needs a blob that BreaksImages in this node's state. That costs
// next to nothing while no shard and no part is missing. Errors: ErrCorrupt, ErrClosed.
func (s *Store) IsBroken(repository string, manifest *proto.Manifest) (bool, error) {
	return s.holdsWithDisksBack(func(v view, lacksDisk map[string]bool) (bool, error) {
		lacks, err := v.lacksShards(s.LocalNodes())
		if err == nil && !lacks {
			lacks, err = v.HasPrefix(bucketListedDeleted, keyOf(repository, ""))
		}
		if err != nil || !lacks {
			return false, err
		}
		return s.isBroken(v, repository, manifest, lacksDisk)
	})
}

// holdsWithDisksBack reports whether damage is found by the records, and also if the disks return that are out of reach.
func (s *Store) holdsWithDisksBack(isDamaged func(v view, lacksDisk map[string]bool) (bool, error)) (bool, error) {
	damaged, err := s.readLocal(func(v view) (bool, error) { return isDamaged(v, nil) })
	if err != nil || !damaged || s.cfg.LackingDisks == nil {
		return damaged, err
	}
	lacksDisk := s.cfg.LackingDisks()
	return s.readLocal(func(v view) (bool, error) { return isDamaged(v, lacksDisk) })
}

func (v view) lacksShards(nodes []*proto.Node) (lacks bool, err error) {
	lacks, err = v.HasPrefix(bucketDegraded, nil)
	for _, node := range nodes {
		if !lacks && err == nil && !countsShards(node) {
			lacks, err = v.Has(bucketShardUsage, keyOf(node.GetId()))
		}
	}
	return lacks, err
}

// BreaksImages reports whether a blob is lost, and lacks a shard that no node or disk brings back by answering. Errors: ErrCorrupt, ErrClosed.
func (s *Store) BreaksImages(blob string) (bool, error) {
	return s.holdsWithDisksBack(func(v view, lacksDisk map[string]bool) (bool, error) { return v.breaksImages(blob, lacksDisk) })
}

func (v view) breaksImages(blob string, lacksDisk map[string]bool) (bool, error) {
	_, lost, err := v.lostExtents(blob)
	for _, extent := range lost {
		for number, holder := range extent.GetHolders() {
			node, err := v.findRecord[*proto.Node](bucketNodes, keyOf(holder))
			isGone := node == nil || node.GetState() == proto.NodeState_NODE_STATE_REMOVED
			if err != nil || isGone || isDamaged(extent, number) && !lacksDisk[holder] {
				return err == nil, err
			}
		}
	}
	return false, err
}

func (s *Store) isBroken(v view, repository string, top *proto.Manifest, lacksDisk map[string]bool) (broken bool, err error) {
	looks := 0
	err = walk([]string{top.GetDigest()}, func(digest string) (_ []string, err error) {
		manifest := top
		if digest != top.GetDigest() {
			manifest, err = v.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
		}
		looks++
		if err != nil || manifest == nil || looks > 1+maxExaminedParts {
			return nil, err
		}
		for _, blob := range append(blobsOf(manifest), digest) {
			if broken, err = v.breaksImages(blob, lacksDisk); err != nil || broken {
				return nil, cmp.Or(err, errStop)
			}
		}
		for _, part := range DirectParts(manifest) {
			if broken, err = s.hasLost(v, repository, manifest, part); broken && err == nil {
				broken, err = v.needsPart(repository, manifest, part)
			}
			if err != nil || broken {
				return nil, cmp.Or(err, errStop)
			}
		}
		return DirectParts(manifest), nil
	})
	return broken, err
}

const (
	// SourceShardFiles names the source of a refill that reads a blob as clients do.
	SourceShardFiles = "shard files"
	// NotStored is part of the failure of a source that has a blob, and is not to blame.
	NotStored = "that can't be stored"
)

// MayBeInShardFiles reports whether no attempt has found that a lost blob can't be read from the files of its shards.
func MayBeInShardFiles(loss *proto.Loss) bool {
	hasFailed := func(tried *proto.TriedSource) bool {
		return tried.GetSource() == SourceShardFiles && !strings.Contains(tried.GetFailure(), NotStored)
	}
	return !loss.GetUnreadable() && !slices.ContainsFunc(loss.GetTried(), hasFailed)
}
