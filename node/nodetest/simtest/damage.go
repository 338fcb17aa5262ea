package simtest

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	shardFiles = "shards/??/*"
	// The cache has cacheFiles on the first disk, and furtherCacheFiles on others.
	cacheFiles, furtherCacheFiles = "cache/pieces/*", "shards/cache/pieces/*"
	// blobstore/DESIGN.md has the footer of a shard's file. These count from the file's end.
	footerBytes, dataShardsFromEnd, extentBytesFromEnd = 64, 28, 16
	// healTime is how long a site gets to notice damage, before its ok counts as healed.
	healTime = 30 * time.Second
)

// damage is what has happened to the bytes of a site.
type damage struct {
	// damaged has the machines that have lost shards or are new, with the time, until the site has healed.
	damaged map[*machine]time.Time
	// rotten has the checksums of the files that were changed, by name.
	rotten map[string][]uint32
	// overwhelmed says that the site has had more damage than it promises to survive.
	overwhelmed bool
	// lost has the layers of which that has left no copy.
	lost map[string]bool
	// left says where the other layers were last seen after such damage.
	left map[string]string
}

// isDamagedBeside reports whether another machine than this one has not healed.
func (d *damage) isDamagedBeside(m *machine) bool {
	_, itself := d.damaged[m]
	return len(d.damaged) > 1 || len(d.damaged) == 1 && !itself
}

func (s *site) noteDamage(m *machine) {
	if s.damaged == nil {
		s.damaged = map[*machine]time.Time{}
	}
	s.damaged[m] = time.Now()
}

// harm has destroy take bytes from some machines. Beyond what the site must survive, it finds out which layers have no copy left.
func (w *world) harm(machines []*machine, beyondPromise bool, destroy func()) {
	s := machines[0].site
	for _, m := range machines {
		s.noteDamage(m)
	}
	s.overwhelmed = s.overwhelmed || beyondPromise
	w.noteLosses(s, destroy)
}

// noteLosses has destroy take copies from a site. If that is overwhelmed, it notes the layers that had their last one there.
func (w *world) noteLosses(s *site, destroy func()) {
	if !s.overwhelmed {
		destroy()
		return
	}
	before := w.survey(s)
	destroy()
	after := w.survey(s)
	if s.lost == nil {
		s.lost = map[string]bool{}
		s.left = map[string]string{}
	}
	maps.Copy(s.left, after.layers)
	// A layer that was stored in several extents has no size that tells it, so it counts as lost with any such extent.
	partIsLost := slices.ContainsFunc(slices.Collect(maps.Keys(before.parts)), func(extent string) bool { return !after.parts[extent] })
	for _, digest := range w.layerOfSize {
		if after.layers[digest] == "" && (before.layers[digest] != "" || partIsLost) {
			s.lost[digest] = true
		}
	}
	w.say("the disks of %s had copies of %d layers, and have %d now", s.name, len(before.layers), len(after.layers))
}

// remains has what can be read from the disks of a site: whole layers by digest, and other extents by id.
type remains struct {
	// layers says where each is.
	layers map[string]string
	parts  map[string]bool
}

// survey looks at the files on all disks that a site has or had, and in its scheduled backups. It asks no node.
func (w *world) survey(s *site) remains {
	found := remains{map[string]string{}, map[string]bool{}}
	backedUp, _ := filepath.Glob(filepath.Join(w.scheduleFolder(s), "blobs/sha256/*/*")) // It fails only for a wrong pattern.
	for _, path := range backedUp {
		found.layers["sha256:"+filepath.Base(path)] = " a backup;"
	}
	sound := map[string][]string{}
	for _, m := range slices.Concat(s.machines, s.former) {
		for _, path := range files(m.volumes, shardFiles) {
			content, err := os.ReadFile(path)
			if err != nil || len(content) < footerBytes || s.isRotten(path, content) {
				continue
			}
			extent, number, _ := strings.Cut(filepath.Base(path), ".")
			if !slices.Contains(sound[extent], number) {
				sound[extent] = append(sound[extent], number)
			}
			if len(sound[extent]) < dataShards(content) {
				continue
			}
			if digest, whole := w.layerOfSize[binary.LittleEndian.Uint64(content[len(content)-extentBytesFromEnd:])]; whole {
				found.layers[digest] += fmt.Sprintf(" shards of %s up to %s (retired %t);", extent, m.name, m.retired)
			} else {
				found.parts[extent] = true
			}
		}
		if m.floods > 0 || m.isExhausted() || m.hasSmallCache { // Its cache gives way, unless a loss is known already.
			continue
		}
		for _, path := range cachedPieces(m.volumes) {
			if digest := w.layerInPiece(path); digest != "" {
				found.layers[digest] += " the cache of " + m.name + ";"
			}
		}
	}
	return found
}

// cachedPieces returns the files of the caches on some volumes.
func cachedPieces(volumes []*volume) []string {
	return slices.Concat(files(volumes, cacheFiles), files(volumes, furtherCacheFiles))
}

// layerInPiece returns the digest of the layer that a file of a cache has whole; empty for none.
func (w *world) layerInPiece(path string) string {
	content, _ := os.ReadFile(path) // One that has just been evicted has none.
	for size, id := range w.layerOfSize {
		if strings.Contains(path, short(id)) && uint64(len(content)) >= size && digest.FromBytes(content[:size]).String() == id {
			return id
		}
	}
	return ""
}

func (d *damage) isRotten(path string, content []byte) bool {
	sums := d.rotten[filepath.Base(path)]
	return len(sums) > 0 && slices.Contains(sums, crc32.ChecksumIEEE(content))
}

// hasRot reports whether a file on some volumes is as a fault has left it.
func (d *damage) hasRot(volumes []*volume) bool {
	return len(d.rotten) > 0 && slices.ContainsFunc(files(volumes, shardFiles), func(path string) bool {
		if len(d.rotten[filepath.Base(path)]) == 0 {
			return false
		}
		content, err := os.ReadFile(path)
		return err == nil && d.isRotten(path, content)
	})
}

// heal forgets the damage of a site that says ok, unless that may not have been met yet.
func (w *world) heal(s *site) {
	isOpen := func(m *machine) bool {
		return m.troubles > 0 || time.Since(s.damaged[m]) < healTime || !m.retired && s.hasRot(m.volumes)
	}
	hurt := slices.Collect(maps.Keys(s.damaged))
	if len(hurt) > 0 && !slices.ContainsFunc(hurt, isOpen) && w.checkOK(s) == nil && !slices.ContainsFunc(hurt, isOpen) {
		w.say("%s has healed", s.name)
		maps.DeleteFunc(s.damaged, func(m *machine, _ time.Time) bool { return slices.Contains(hurt, m) })
	}
}

// isWholeCopy reports whether a file is the only data shard of its extent, or a copy of that.
func isWholeCopy(path string) bool {
	content, err := os.ReadFile(path)
	return err == nil && len(content) >= footerBytes && dataShards(content) == 1
}

func dataShards(shard []byte) int {
	return int(binary.LittleEndian.Uint32(shard[len(shard)-dataShardsFromEnd:]))
}
