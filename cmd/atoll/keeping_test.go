package main

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// usualKeepingSeeds are known to take each of keepingWays.
const usualKeepingSeeds = 2

var keepingWays = []string{"a signature", "another tag", "an import", "a mirror", "a restored repository", "a restored tag", "the rules"}

var keepingSeeds = flag.Uint64("keeping-seeds", usualKeepingSeeds, "TestNothingGoesThatShouldStay tries so many seeds")

// modelImage is an image with one tag, as docs/retention.md speaks of it.
type modelImage struct {
	tag, digest, config string
	// age orders images: the higher, the newer. Copies are older than all that were pushed here.
	age      int
	labelled bool
	// attached has the tags and digests of its signatures, as paths below /v2/.
	attached []string
}

// keeping is a cluster with one repository of images, and a model of what must stay there.
type keeping struct {
	*site
	*rand.Rand
	source *registrytest.Registry
	images map[string]*modelImage
	made   int
	// The rules keep the newest tags, and those that some of these name.
	newest                     int
	releases, labels, pinsSome bool
	gone                       int
	// taken has the steps that were drawn, and the ways that they took.
	taken map[string]bool
}

func (k *keeping) newImage(created string) *modelImage {
	k.made++
	image := &modelImage{age: k.made, labelled: k.IntN(6) == 0}
	image.config = fmt.Sprintf(`{"created":%q,"config":{"Labels":{"keep":"%t","n":"%d"}}}`, created, image.labelled, k.made)
	image.digest = sum(manifestWith(image.config, ""))
	image.tag = []string{
		fmt.Sprintf("1.%d.0", k.made), fmt.Sprint("build-", k.made), fmt.Sprint("build-", k.made), fmt.Sprint("pinned-", k.made),
		tagAfter(image.digest, ""), tagAfter(image.digest, ".imgpkg"),
	}[k.IntN(6)]
	k.images[image.tag] = image
	return image
}

func (k *keeping) any() *modelImage {
	if len(k.images) == 0 {
		k.pushImage()
	}
	return k.images[slices.Sorted(maps.Keys(k.images))[k.IntN(len(k.images))]]
}

// nextMoment waits for the clock, since tags of the same millisecond have no order.
func (k *keeping) nextMoment() {
	for now := time.Now().UnixMilli(); time.Now().UnixMilli() == now; {
	}
}

func (k *keeping) pushImage() {
	image := k.newImage("2011-01-01T00:00:00Z")
	k.nextMoment()
	k.build("app", image.tag, image.config, "")
}

// sign attaches something in one of the ways that cosign has.
func (k *keeping) sign() {
	image, repository := k.any(), []string{"app", "signatures"}[k.IntN(2)]
	k.made++
	config, name := fmt.Sprintf(`{"signature":%d}`, k.made), tagAfter(image.digest, ".sig")
	if k.IntN(2) == 0 {
		name = k.build(repository, "", config, fmt.Sprintf(`,"subject":{"mediaType":%q,"digest":%q,"size":1}`, manifestMediaType, image.digest))
	} else if !slices.Contains(image.attached, repository+"/manifests/"+name) {
		k.build(repository, name, config, "", "signer")
	}
	image.attached = append(image.attached, repository+"/manifests/"+name)
}

// copyImages has an import or a mirror bring signed images, which were built in any order.
func (k *keeping) copyImages() {
	var offered []string
	for range 3 {
		hours := k.IntN(100_000)
		image := k.newImage(time.Date(2012, 1, 1, hours, 0, k.made, 0, time.UTC).Format(time.RFC3339))
		image.age, image.attached = (hours-100_000)*3600+k.made, []string{"app/manifests/" + tagAfter(image.digest, ".att")}
		offer(k.source, "app", image.tag, image.config)
		offer(k.source, "app", tagAfter(image.digest, ".att"), "{}", image.digest)
		offered = append(offered, image.tag, tagAfter(image.digest, ".att"))
	}
	if k.IntN(2) == 0 {
		k.atoll("image import --overwrite " + k.source.URL)
		k.taken["an import"] = true
	} else {
		k.atoll("mirror add other --repositories app --from " + k.source.URL)
		k.atoll("mirror run other")
		k.atoll("mirror remove other")
		k.taken["a mirror"] = true
	}
	for _, tag := range offered {
		k.source.Delete("app", tag)
	}
}

func (k *keeping) isPinned(image *modelImage) bool {
	return k.pinsSome && strings.HasPrefix(image.tag, "pinned-")
}

// stays is the manual.
func (k *keeping) stays(image *modelImage) bool {
	newer := 0
	for _, other := range k.images {
		if other.age > image.age {
			newer++
		}
	}
	return newer < k.newest || k.releases && strings.HasPrefix(image.tag, "1.") || k.labels && image.labelled || k.isPinned(image)
}

// applyRules sets new rules and applies them. The model forgets what may go, once that has gone.
func (k *keeping) applyRules() {
	k.newest, k.releases, k.labels, k.pinsSome = 2+k.IntN(5), k.IntN(3) > 0, k.IntN(3) > 0, k.IntN(2) == 0
	choose := func(wanted bool, text string) string { return map[bool]string{true: text, false: "none"}[wanted] }
	k.policy(fmt.Sprintf(`{rules: [], immutable: [{repositories: [app], tags: [%q]}], retention: [{repositories: ["**"], untagged-after: 1ms, keep: {newest: %d, tags: [%q], labels: [%q]}}]}`,
		choose(k.pinsSome, "regex:pinned-[0-9]+"), k.newest, choose(k.releases, "semver:stable"), choose(k.labels, "keep=true")))
	k.atoll("retention resume")
	k.atoll("retention run" + []string{"", " --forever"}[k.IntN(2)])
	left, going := k.tags("app"), []string{}
	for tag, image := range k.images {
		if !k.stays(image) && !slices.Contains(left, tag) {
			going = append(going, tag)
		}
	}
	for _, tag := range going {
		delete(k.images, tag)
	}
	k.gone += len(going)
}

// tryAnotherTag gives an image a second tag, and deletes that for good.
func (k *keeping) tryAnotherTag() {
	k.build("app", "try", k.any().config, "")
	k.atoll("delete app:try --forever")
}

// undo deletes something and brings it back from history.
func (k *keeping) undo() {
	switch image := k.any(); {
	case k.isPinned(image):
		k.refused("delete app@"+image.digest, "immutable")
	case k.IntN(2) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(k.images)), k.isPinned):
		k.atoll("delete app")
		k.atoll("repository restore app")
		k.taken["a restored repository"] = true
	default:
		k.atoll("delete app@" + image.digest)
		k.nextMoment()
		k.atoll("tag restore app:" + image.tag)
		k.taken["a restored tag"] = true
		k.made++
		image.age = k.made
	}
}

// moveOn continues with a cluster that is restored from a backup.
func (k *keeping) moveOn() {
	dir := k.t.TempDir()
	k.atoll("backup --blobs --to " + dir)
	k.Members[0].Stop()
	k.site = k.emptySite()
	k.atoll("cluster restore --from " + dir)
}

// check looks at all that the model has, with its configs. It uses the API, since a pull would keep images.
func (k *keeping) check(after string) {
	k.t.Helper()
	k.atoll("gc --skip-grace --spare 0s")
	for _, image := range k.images {
		paths := append([]string{"app/manifests/" + image.tag}, image.attached...)
		for _, path := range paths {
			repository, reference, _ := strings.Cut(path, "/manifests/")
			response, body, err := k.Members[0].Do(http.MethodGet, "/api/v1/image?repository="+repository+"&reference="+reference, nil, nil)
			if err != nil || response.StatusCode != http.StatusOK || strings.Contains(string(body), `"problem"`) {
				k.t.Fatalf("after %s, %s of %+v is lost: %v, %s", after, path, image, err, body)
			}
		}
	}
}

// Random pushes, signatures, imports, mirrors, rules and restores never lose what the manual says stays.
func TestNothingGoesThatShouldStay(t *testing.T) {
	needtest.Slow(t, "starts several clusters")
	t.Parallel()
	for _, seed := range needtest.Seeds(t, 0, *keepingSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			k := &keeping{site: startSite(t, 1), Rand: rand.New(rand.NewPCG(seed, 0)), source: registrytest.New(t, registrytest.Options{}), images: map[string]*modelImage{}}
			k.taken = map[string]bool{}
			steps := map[string]func(){
				"a push": k.pushImage, "a signature": k.sign, "a copy": k.copyImages, "the rules": k.applyRules, "another tag": k.tryAnotherTag, "an undo": k.undo,
			}
			names := slices.Sorted(maps.Keys(steps))
			k.pushImage()
			for i := range 60 {
				name := names[k.IntN(len(names))]
				if i == 30 {
					k.moveOn()
					k.check("the restore of a backup")
				}
				steps[name]()
				k.taken[name] = true
				k.check(fmt.Sprintf("step %d, %s", i, name))
			}
			if k.applyRules(); seed < *keepingSeeds && k.gone == 0 {
				t.Error("the rules have taken nothing, so the test shows nothing")
			}
			k.check("the last rules")
			for _, way := range keepingWays {
				if seed < usualKeepingSeeds && !k.taken[way] {
					t.Errorf("the seed has not drawn %s", way)
				}
			}
		})
	}
}
