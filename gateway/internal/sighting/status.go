package sighting

import (
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxProblems bounds the images that the status names.
const maxProblems = 5

// Suspects returns the images that were served, and lately withdrawn soon after they had appeared. A ban or an exception settles one.
func Suspects(store *metadata.Store) (images []*proto.Sighting, _ error) {
	now, rulings := time.Now(), store.LocalRulings()
	err := store.EachSighting(metadata.ByWithdrawn, now.Add(-soon), "", func(_ string, image *proto.Sighting) bool {
		rule, followed := RuleFor(store, image)
		isSettled := rulings.Ban(image.GetRepository(), image.GetReference(), now) != nil || rulings.Releases(image, now)
		if followed && !rule.quiet && image.GetAnnounced() && rule.WentSoon(image) && !isSettled {
			images = append(images, image)
		}
		return true
	})
	return images, err
}

// Problems returns the status's lines about Suspects.
func Problems(images []*proto.Sighting) (problems []string) {
	for _, image := range images {
		name := image.GetRepository()
		if len(image.GetTags()) > 0 {
			name += ":" + image.GetTags()[0]
		}
		problems = append(problems, fmt.Sprintf("%s has withdrawn an image of %s soon after it was first seen, and it was served here: "+
			"if it was hijacked, run 'atoll gate ban %s@%s --with-derived --reason hijacked'",
			spell(image.GetSource()), name, image.GetRepository(), image.GetReference()))
	}
	return brief.List(problems, maxProblems, "%d more images were withdrawn like that: 'atoll upstream withdrawn' lists them")
}

// IsReplaced reports whether all tags of an image have moved on.
func IsReplaced(store *metadata.Store, image *proto.Sighting) bool {
	return len(image.GetTags()) > 0 && !slices.ContainsFunc(image.GetTags(), func(name string) bool {
		tag, _ := store.LocalSighting(image.GetRepository(), name, image.GetSource()) // A damaged state ends the node.
		digests := tag.GetDigests()
		return len(digests) > 0 && digests[len(digests)-1] == image.GetReference()
	})
}
