package metadata

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// This file says whether an image runs. Nothing is marked: the answer follows from the reports, the tags and the indexes as they are now.

const (
	// maxRelatives bounds the indexes above a manifest that count with it, and the platforms beside it. Beyond that, the index keeps it.
	maxRelatives = 64
)

// InUse reports whether an image is reported as running, or was requested lately. A retention rule may state another time for the latter.
func InUse(running bool, pulled, now time.Time) bool {
	return running || now.Sub(pulled) <= policy.InUseFor
}

// isReported reports whether a list has a reference of a repository or, without one, anything of it.
func (v view) isReported(repository string, reference ...string) (bool, error) {
	return v.hasReports(keyOf(slices.Concat([]string{repository}, reference, []string{""})...))
}

func (v view) hasReports(prefix []byte) (bool, error) {
	if level, err := v.Level(); err != nil || level < RunningLevel {
		return false, err
	}
	return v.HasPrefix(bucketRunning, prefix)
}

// runs reports whether a list has one of the names of a manifest, which may be in history or gone.
func (v view) runs(repository, digest string) (bool, error) {
	names, err := v.reportedNames(repository, digest)
	return len(names) > 0, err
}

// reportedNames returns the digests and tags of a manifest and its relatives that are on a list.
func (v view) reportedNames(repository, digest string) (reported []string, _ error) {
	if some, err := v.isReported(repository); err != nil || !some || digest == "" {
		return nil, err
	}
	relatives, err := v.relatives(repository, digest, maxRelatives)
	if err != nil {
		return nil, err
	}
	for _, relative := range relatives {
		tags, _, err := v.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, relative, "")}, math.MaxInt)
		if err != nil {
			return nil, err
		}
		for _, name := range append(tags, relative) {
			if listed, err := v.HasPrefix(bucketRunning, keyOf(repository, name, "")); err != nil {
				return nil, err
			} else if listed {
				reported = append(reported, name)
			}
		}
	}
	return reported, nil
}

// holdsTag reports whether a list has a tag, or the image that the tag is named after, as that of a signature is.
func (v view) holdsTag(repository, tag string) (bool, error) {
	if listed, err := v.isReported(repository, tag); err != nil || listed {
		return listed, err
	}
	return v.subjectRuns(repository, attachment.NamedAfter(tag))
}

// holdsManifest reports whether a manifest runs, or the image that it is attached to.
func (v view) holdsManifest(repository, digest string) (bool, error) {
	if some, err := v.hasReports([]byte(policy.ProjectName(repository))); err != nil || !some {
		return false, err
	}
	if runs, err := v.runs(repository, digest); err != nil || runs {
		return runs, err
	}
	live, liveErr := v.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
	deleted, deletedErr := v.deleted(repository, digest)
	if err := cmp.Or(liveErr, deletedErr); err != nil {
		return false, err
	}
	return v.subjectRuns(repository, cmp.Or(live.GetSubject(), subjectOfDeleted(deleted)))
}

// subjectRuns reports whether an image runs from any repository of the project, since signatures may be kept apart from their images.
// Among too many of them, it does.
func (v view) subjectRuns(repository, subject string) (runs bool, err error) {
	if some, err := v.hasReports([]byte(policy.ProjectName(repository))); err != nil || !some || subject == "" {
		return false, err
	}
	if runs, err = v.runs(repository, subject); err != nil || runs {
		return runs, err
	}
	project := policy.ProjectName(repository)
	rests, more, err := v.Suffixes(bucketRepositoriesByManifest, span{Prefix: keyOf(subject, project+"/")}, pageRecords)
	if err == nil {
		runs, err = v.runs(project, subject)
	}
	for i := 0; i < len(rests) && !runs && err == nil; i++ {
		runs, err = v.runs(project+"/"+rests[i], subject)
	}
	return runs || more, err
}

// digestOf returns a digest as it is, and for a tag the one that it points at; empty for none.
func (v view) digestOf(repository, reference string) (string, error) {
	if isDigest(reference) {
		return reference, nil
	}
	tag, err := v.findRecord[*proto.Tag](bucketTags, keyOf(repository, reference))
	return tag.GetDigest(), err
}

// mayRun returns the sorted digests of a repository among which are all that run.
func (v view) mayRun(repository string) (digests []string, _ error) {
	if some, err := v.isReported(repository); err != nil || !some {
		return nil, err
	}
	for rest := (span{Prefix: keyOf(repository, "")}); ; {
		next, _, err := v.Suffixes(bucketRunning, rest, 1)
		if err != nil || len(next) == 0 {
			slices.Sort(digests)
			return slices.Compact(digests), err
		}
		reference, _ := splitRepositoryKey(next[0])
		rest.After = behindKeysOf(reference)
		digest, digestErr := v.digestOf(repository, reference)
		relatives, err := v.relatives(repository, digest, math.MaxInt32)
		if err := cmp.Or(digestErr, err); err != nil {
			return nil, err
		}
		digests = append(digests, relatives...)
	}
}
