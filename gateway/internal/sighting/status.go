package sighting

import (
	"fmt"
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
		repository, digest := image.GetRepository(), image.GetReference()
		isSettled := rulings.Ban(repository, digest, now) != nil || rulings.Releases(repository, digest, now)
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

// WaitingUnder returns the image that a source with a minimum age has last shown for a tag; empty for none.
func WaitingUnder(store *metadata.Store, repository, tag string) (string, error) {
	all, err := store.LocalSightingsOf(repository, tag)
	for _, seen := range all {
		if rule, _ := RuleFor(store, seen); rule.Holds && len(seen.GetDigests()) > 0 {
			return seen.GetDigests()[len(seen.GetDigests())-1], err
		}
	}
	return "", err
}
