package retention

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
)

// release is an image as its author thinks of it: an index with all that belongs to it.
type release struct {
	index Image
	tags  []Tag
	// parts are the digests and tags of its platforms, attestations and signatures. Releases share some.
	parts []string
}

// repository makes releases at random, and has their records.
type repository struct {
	*rand.Rand
	releases  []release
	platforms [][]string
	tags      []Tag
	images    []Image
}

func (r *repository) time() time.Time { return now.Add(-time.Duration(r.Int64N(int64(40 * day)))) }

// add adds an image with signatures of both kinds, which may be signed themselves. It returns all their names, the image's first.
func (r *repository) add(made Image) (parts []string) {
	name := fmt.Sprint(len(r.images))
	made.Digest, made.Pushed = digest(name), ago(100)
	r.images, parts = append(r.images, made), []string{made.Digest}
	if r.IntN(3) == 0 {
		parts = append(parts, r.add(Image{Subject: made.Digest, Pulled: r.time()})...)
	}
	if r.IntN(3) == 0 {
		signature := r.add(Image{Pulled: r.time()})
		r.tags = append(r.tags, Tag{Name: about(name), Digest: signature[0], Pushed: r.time()})
		parts = append(append(parts, about(name)), signature...)
	}
	return parts
}

func (r *repository) addRelease() {
	pulled := r.time()
	made := release{index: Image{Pulled: pulled, PulledByDigest: pulled}}
	for range r.IntN(4) {
		r.platforms = append(r.platforms, r.add(Image{}))
		for _, parts := range [][]string{r.platforms[len(r.platforms)-1], r.platforms[r.IntN(len(r.platforms))]} {
			made.index.Children, made.parts = append(made.index.Children, parts[0]), append(made.parts, parts...)
		}
	}
	own := r.add(made.index)
	made.index.Digest = own[0]
	made.parts = append(made.parts, own...)
	for i := range r.IntN(3) {
		name := fmt.Sprintf("%c%d.%d", "vabc"[r.IntN(4)], len(r.releases), i)
		made.tags = append(made.tags, Tag{Name: name, Digest: own[0], Pushed: r.time(), Pulled: r.time(), Immutable: r.IntN(10) == 0})
	}
	r.releases, r.tags = append(r.releases, made), append(r.tags, made.tags...)
}

// stays is the model: it knows releases, and no graph.
func (r *repository) stays(rules *policy.Retention) map[string]bool {
	stays := map[string]bool{}
	// An untagged index that lists only platforms of tagged or larger ones is their helper.
	ownersOf := func(helper release) []release {
		return slices.DeleteFunc(slices.Clone(r.releases), func(owner release) bool {
			isOther := func(part string) bool { return !slices.Contains(owner.index.Children, part) }
			canOwn := len(owner.tags) > 0 || len(owner.index.Children) > len(helper.index.Children)
			return len(helper.tags) > 0 || len(helper.index.Children) == 0 || !canOwn || slices.ContainsFunc(helper.index.Children, isOther)
		})
	}
	ownersFirst := slices.SortedStableFunc(slices.Values(r.releases), func(a, b release) int {
		return cmp.Or(len(b.tags)-len(a.tags), len(b.index.Children)-len(a.index.Children))
	})
	for _, release := range ownersFirst {
		owners := ownersOf(release)
		kept := now.Sub(release.index.Pulled) < rules.UntaggedAfter || len(release.tags)+len(owners) == 0 && rules.UntaggedAfter == 0
		for _, owner := range owners {
			kept = kept || stays[owner.index.Digest]
		}
		for _, tag := range release.tags {
			newer := slices.DeleteFunc(slices.Clone(r.tags), func(o Tag) bool { return !o.Pushed.After(tag.Pushed) || strings.HasPrefix(o.Name, "sha256-") })
			stays[tag.Name] = tag.Immutable || len(rules.TagRules) == 0 || len(newer) < rules.Newest || tag.Name[0] == 'v' ||
				now.Sub(tag.Pushed) < rules.PushedWithin || min(now.Sub(tag.Pulled), now.Sub(release.index.Pulled)) < rules.PulledWithin
			kept = kept || stays[tag.Name]
		}
		for _, part := range release.parts {
			stays[part] = stays[part] || kept
		}
	}
	return stays
}

// Multi-arch images with attestations and signatures stay whole or go whole, and no part is due before its release.
func TestReleasesStayWhole(t *testing.T) {
	t.Parallel()
	outcomes := map[bool]int{}
	for seed := range uint64(500) {
		r := &repository{Rand: rand.New(rand.NewPCG(seed, 0))}
		for range 8 {
			r.addRelease()
		}
		span := func() time.Duration { return time.Duration(r.IntN(3)) * 7 * day }
		rules := &policy.Retention{TagRules: make([]int, r.IntN(4)), Newest: r.IntN(4), PushedWithin: span(), PulledWithin: span(), Tags: []string{"v*"}, UntaggedAfter: span()}
		r.Shuffle(len(r.images), func(i, j int) { r.images[i], r.images[j] = r.images[j], r.images[i] })
		since := map[string]time.Time{}
		for _, d := range Decide(rules, r.tags, r.images, now) {
			since[d.Reference()] = d.Since
		}
		for name, stays := range r.stays(rules) {
			if _, goes := since[name]; goes == stays {
				t.Fatalf("seed %d, %+v: %s goes: %t, unlike in the model", seed, rules, name, goes)
			}
			outcomes[stays]++
		}
		for _, release := range r.releases {
			for _, tag := range release.tags {
				for _, part := range release.parts {
					if at, goes := since[part]; goes && at.Before(since[tag.Name]) {
						t.Fatalf("seed %d: %s is due before its tag %s", seed, part, tag.Name)
					}
				}
			}
		}
	}
	if min(outcomes[true], outcomes[false]) < 1000 {
		t.Errorf("the repositories are one-sided: %v", outcomes)
	}
}
