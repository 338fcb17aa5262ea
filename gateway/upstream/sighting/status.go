package sighting

import (
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxProblems bounds the images that the status names.
const maxProblems = 5

// Status tells of the images that were served, and lately withdrawn soon after they had appeared. A ban or an exception settles one.
type Status struct {
	// Problems name those that went before their minimum age. Later, a hijack looks like the end of a nightly tag, and is in the Notes.
	Problems, Notes []string
	// Suspects counts all of them whose source has a minimum age.
	Suspects int
}

// ReadStatus returns the Status of all sources.
func ReadStatus(store *metadata.Store) (status Status, _ error) {
	now, rulings := time.Now(), store.LocalRulings()
	err := store.EachSighting(metadata.ByWithdrawn, now.Add(-soon), "", func(_ string, image *proto.Sighting) bool {
		rule, followed := RuleFor(store, image)
		isSettled := rulings.Ban(image.GetRepository(), image.GetReference(), now) != nil || rulings.Releases(image, now)
		if followed && !rule.quiet && image.GetAnnounced() && rule.WentSoon(image) && !isSettled {
			status.add(image, rule)
		}
		return true
	})
	status.Problems = brief.List(status.Problems, maxProblems, "%d more images were withdrawn like that: 'atoll upstream withdrawn' lists them")
	return status, err
}

func (s *Status) add(image *proto.Sighting, rule Rule) {
	name := image.GetRepository()
	if len(image.GetTags()) > 0 {
		name += ":" + image.GetTags()[0]
	}
	what := fmt.Sprintf("%s has withdrawn an image of %s that was served here", spell(image.GetSource()), name)
	if rule.MinAge > 0 {
		s.Suspects++
	}
	if rule.MinAge > 0 && rule.wentYoung(image) {
		s.Problems = append(s.Problems, fmt.Sprintf("%s, before its minimum age: if it was hijacked, "+
			"run 'atoll gate ban %s@%s --with-derived --reason hijacked'", what, image.GetRepository(), image.GetReference()))
	} else {
		s.Notes = []string{what + ": 'atoll upstream withdrawn' lists all such images"} // The latest stands for all.
	}
}

// IsReplaced reports whether all tags of an image have moved on.
func IsReplaced(store *metadata.Store, image *proto.Sighting) bool {
	return len(image.GetTags()) > 0 && !slices.ContainsFunc(image.GetTags(), func(name string) bool {
		tag, _ := store.LocalSighting(image.GetRepository(), name, image.GetSource()) // A damaged state ends the node.
		digests := tag.GetDigests()
		return len(digests) > 0 && digests[len(digests)-1] == image.GetReference()
	})
}
