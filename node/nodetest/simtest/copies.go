package simtest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/blobstore/cache"
)

// The steps of this file have the whole copies in the nodes' caches made, evicted, damaged and orphaned.

const (
	// copiedLayerBytes bounds layers that are large enough for their homes to cache them.
	copiedLayerBytes = 1 << 20
	// copyTime is how long a step waits for a home to cache a new layer.
	copyTime = 10 * time.Second
	// purgeTime is how long a cache may keep a blob that is on record no more.
	purgeTime = 2 * time.Minute
)

var copyKinds = []kind{
	{name: "a copy is made", weight: 4, take: (*step).makeCopy},
	{name: "copies are evicted", weight: 2, take: (*step).evictCopies},
	{name: "copies are damaged", weight: 3, take: (*step).damageCopies},
	{name: "a copy is orphaned", weight: 2, take: (*step).orphanCopy},
}

// awaitCopy returns a machine of the primary that has cached a layer; nil if none does in time.
func (s *step) awaitCopy(layer []byte) (home *machine) {
	isOfLayer := func(path string) bool { return strings.Contains(path, digest.FromBytes(layer).Encoded()) }
	hasCopy := func(m *machine) bool { return len(those(cachedPieces(m.volumes), isOfLayer)) > 0 }
	s.await(copyTime, func() bool {
		home = s.dice.oneOf(those(s.primary.machines, hasCopy)...)
		return home != nil
	})
	return home
}

// makeCopy pushes an image, and pulls it once its layer is cached.
func (s *step) makeCopy() {
	c := s.builder(s.dice.oneOf(repositories...))
	layer := s.newLayer(s.dice, copiedLayerBytes)
	pushed := s.newImage(layer)
	s.aside("push").pushBuild(c, pushed, 0)
	if home := s.awaitCopy(layer); home != nil {
		s.tell("%s has the layer of %s", home.name, pushed)
		s.aside("pull").pullAt(key{ofImage, c.repository, pushed.digest})
	}
}

// evictCopies restarts a node with a cache that has room for half of its copies, and which stays that small.
func (s *step) evictCopies() {
	m := s.victim()
	if m == nil || len(cachedPieces(m.volumes)) == 0 {
		return
	}
	s.outage([]*machine{m}, func(m *machine) func() {
		m.stop()
		s.rest()
		s.noteLosses(m.site, func() { m.hasSmallCache = true })
		m.config.CacheBytes = max(cachedBytes(m)/2, 1)
		return func() {}
	})
}

func cachedBytes(m *machine) (bytes uint64) {
	for _, path := range cachedPieces(m.volumes) {
		piece, _ := cache.ForeignPieceAt(path) // Any other file has no bytes.
		bytes += piece.Bytes
	}
	return bytes
}

// damageCopies changes, cuts off or deletes the cached files of a machine, tells nobody, and has clients pull.
func (s *step) damageCopies() {
	s.rest()
	m := s.victim()
	if m == nil {
		return
	}
	isWritten := func(path string) bool { return s.layerInPiece(path) != "" }
	hit := those(cachedPieces(m.volumes), isWritten)
	if len(hit) == 0 {
		return
	}
	s.tell("%d files of %s", len(hit), m.name)
	s.noteLosses(m.site, func() {
		for _, path := range hit {
			switch s.IntN(3) {
			case 0:
				s.changeByte(path)
			case 1:
				s.must(os.Truncate(path, s.Int64N(64<<10)))
			default:
				s.must(os.Remove(path))
			}
		}
	})
	for range 4 {
		s.aside("pull").pull()
	}
}

// orphanCopy uploads a layer that no image will have, and which its home caches all the same. The home may then be away
// when the blob is collected.
func (s *step) orphanCopy() {
	layer := s.newLayer(s.dice, copiedLayerBytes)
	id := digest.FromBytes(layer).String()
	if s.builder(s.dice.oneOf(repositories...)).upload("", id, layer, 1) != nil {
		return
	}
	home := s.awaitCopy(layer)
	if home == nil {
		return
	}
	s.tell("%s has the blob %s", home.name, short(id))
	if s.chance(30) && home.isFree() && s.faults < maxFaults {
		s.outage([]*machine{home}, s.switchOff)
	}
}

// checkOrphanedCopies waits until the caches have dropped the blobs that are on record no more.
func (s *step) checkOrphanedCopies(at *site) {
	waiting := map[*machine][]string{}
	for _, m := range at.machines {
		waiting[m] = orphanedCopies(m, cachedPieces(m.volumes))
	}
	s.insist(removedStaysGone, purgeTime, func() error {
		var errs []error
		for m, paths := range waiting {
			if left := orphanedCopies(m, paths); len(left) > 0 {
				errs = append(errs, fmt.Errorf("%s caches %d pieces of deleted blobs, such as %s", m.name, len(left), left[0]))
			}
		}
		return errors.Join(errs...)
	})
}

// orphanedCopies returns those of some files that exist, and whose blobs the node's records lack.
func orphanedCopies(m *machine, paths []string) []string {
	if !m.runs() || m.process.ended || m.process.node.Metadata() == nil {
		return nil
	}
	return those(paths, func(path string) bool {
		piece, isPiece := cache.ForeignPieceAt(path)
		_, err := os.Stat(path)
		return isPiece && err == nil && m.process.node.Metadata().LacksBlob(piece.Digest)
	})
}
