package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// usualGateSeeds, from 1 on, are known to stop and to open images.
const usualGateSeeds = 2

var (
	gateSeeds = flag.Uint64("gate-seeds", usualGateSeeds, "TestGatesNeverSurprise tries so many seeds")
	gateSeed  = flag.Uint64("gate-seed", 1, "TestGatesNeverSurprise begins with this seed")
)

// walkImage is a tagged image of prod/app.
type walkImage struct {
	name string
	// digests has its own manifest, and then its platforms. served says of each whether its last pull succeeded.
	digests []string
	served  map[string]bool
}

// gateWalk takes random steps. It has no model of verdicts: it compares what atoll says with what pulls get.
type gateWalk struct {
	*gatedSite
	*rand.Rand
	images  []*walkImage
	keys    []*signtest.Key
	signers map[string]bool
	rulings []string
	// fixes has the release of musl that fixes each of the two vulnerabilities.
	fixes [2]int
	// warnings are those of the last step, and mayOpen the images for which it has brought new evidence.
	warnings []string
	mayOpen  []*walkImage
	// stops and openings count what was rightly named.
	stops, openings int
}

func (w *gateWalk) drawn[T any](choices ...T) T { return choices[w.IntN(len(choices))] }

// toldChange has what the answers of all changes say about images.
type toldChange struct {
	ID         string
	Warnings   []string
	Revocation *gates.Revocation
}

// change makes a change after a dry run, which must change nothing and name the same images. It returns the id of a new ruling.
func (w *gateWalk) change(line string) string {
	w.t.Log(line)
	send := func(line string) toldChange {
		answer := w.site.printed[toldChange](line)
		answer.Warnings = append(answer.Warnings, answer.Revocation.GetWarnings()...)
		return answer
	}
	tried := send(line + " --dry-run")
	w.observe()
	made := send(line)
	for _, image := range w.images {
		if image.namedIn(tried.Warnings) != image.namedIn(made.Warnings) {
			w.t.Fatalf("the dry run says %q, and the change says %q", tried.Warnings, made.Warnings)
		}
	}
	w.warnings = made.Warnings
	return made.ID
}

type gateEffect struct{ stops, opens bool }

func (i *walkImage) namedIn(warnings []string) gateEffect {
	text := strings.Join(warnings, "\n")
	return gateEffect{strings.Contains(text, "the gates stop "+i.name+","), strings.Contains(text, "lets clients pull "+i.name+",")}
}

// pushImage pushes one platform, or an index of two. That is pulled before its second platform is there.
func (w *gateWalk) pushImage() {
	tag := fmt.Sprint("v", len(w.images))
	image := &walkImage{name: "prod/app:" + tag, served: map[string]bool{}}
	musl := []string{fmt.Sprint("1.2.5-r", w.IntN(5)), fmt.Sprint("1.2.5-r", w.IntN(5))}
	release := func(n int) string { return fmt.Sprint("3.20.", 2*len(w.images)+n) }
	platform := func(n int) string { return w.pushAlpine(tag, release(n), musl[n]) }
	image.digests = []string{platform(0)}
	var list string
	if w.IntN(2) == 0 {
		second := w.pushLayers("staging/app", tag, alpineLayer(release(1), musl[1]))
		list = index(image.digests[0], second)
		image.digests = []string{nodetest.Digest([]byte(list)), image.digests[0], second}
		w.http(http.StatusCreated, "PUT", "/v2/prod/app/manifests/"+tag, list)
	}
	if w.IntN(4) > 0 {
		w.attachTo(image, w.keys[0].Sign(image.digests[0]))
	}
	if list != "" {
		w.isServed(image.digests[0])
		platform(1)
		w.http(http.StatusCreated, "PUT", "/v2/prod/app/manifests/"+tag, list)
	}
	w.images = append(w.images, image)
	w.t.Log("push", image.name, image.digests, musl)
}

func (w *gateWalk) attachTo(image *walkImage, artifact signtest.Artifact) {
	artifact.Push(w.t, http.DefaultClient, w.Members[0].URL(), "prod/app")
	w.mayOpen = []*walkImage{image}
}

func (w *gateWalk) sign() {
	image := w.drawn(w.images...)
	w.t.Log("sign", image.name)
	w.attachTo(image, w.drawn(w.keys...).Sign(w.drawn(image.digests...)))
}

func (w *gateWalk) attestNotAffected() {
	image := w.drawn(w.images...)
	w.t.Log("attest", image.name)
	digest := w.drawn(image.digests...)
	document := fmt.Sprintf(`{"timestamp":"2026-01-01T00:00:00Z","statements":[{"vulnerability":{"name":"CVE-2025-1000"},
		"products":[{"@id":"pkg:oci/app@%s"}],"status":"not_affected","justification":"vulnerable_code_not_present"}]}`, digest)
	w.attachTo(image, w.drawn(w.keys...).Attest(digest, "https://openvex.dev/ns/v0.2.0", json.RawMessage(document)))
}

// loadFeed stops no image. It may open some only if it takes findings back.
func (w *gateWalk) loadFeed() {
	fixes := [2]int{w.IntN(5), w.IntN(2)}
	w.t.Log("load a feed with the fixes", fixes)
	if fixes[0] < w.fixes[0] || fixes[1] < w.fixes[1] {
		w.mayOpen = w.images
	}
	w.fixes = fixes
	w.loadMuslAdvisories(fmt.Sprint("1.2.5-r", fixes[0]), fmt.Sprint("1.2.5-r", fixes[1]))
}

func (w *gateWalk) addRuling() {
	manifest := "prod/app@" + w.drawn(w.drawn(w.images...).digests...)
	findings := w.drawn("--vulnerability CVE-2025-1000 ", "--package musl ")
	ruling := w.drawn("ban "+manifest, "except "+manifest, "except "+findings+w.drawn(manifest, "prod/**"))
	w.rulings = append(w.rulings, w.change("gate "+ruling+" --ttl 1d --reason chance"))
}

func (w *gateWalk) revokeRuling() {
	if len(w.rulings) > 0 {
		i := w.IntN(len(w.rulings))
		w.change("gate revoke " + w.rulings[i])
		w.rulings = slices.Delete(w.rulings, i, i+1)
	}
}

func (w *gateWalk) changeSigner() {
	name := w.drawn("release", "vendor")
	key := " --key " + w.file(w.drawn(w.keys...).PEM)
	switch {
	case !w.signers[name]:
		w.change("security signer add " + name + key)
		w.signers[name] = true
	case w.IntN(3) == 0:
		w.change("security signer remove " + name)
		w.signers[name] = false
	default:
		w.change("security signer change " + name + w.drawn(key, " --repositories "+w.drawn("**", "prod/**", "dev/**")))
	}
}

func (w *gateWalk) changeGate() {
	const signed, clean = "signed-by: [release, vendor]", "vulnerabilities: {severity: high}"
	requirements := w.drawn(signed, clean, signed+", "+clean, "signed-by: [release], "+clean)
	text := fmt.Sprintf(`{rules: [], gates: [{repositories: ["prod/**"], %s, mode: %s}]}`, requirements, w.drawn("enforce", "enforce", "enforce", "report"))
	w.t.Log(text)
	w.change("policy set --stop-images " + w.file(text))
}

func (w *gateWalk) deleteAndUndo() {
	image := w.drawn(w.images...)
	w.t.Log("delete and restore", image.name)
	w.atoll("image delete " + image.name)
	w.atoll("tag restore " + image.name)
}

func (w *gateWalk) restoreBackup() {
	w.t.Log("restore a backup")
	folder := w.t.TempDir()
	w.atoll("backup --blobs --to " + folder)
	w.Members[0].Stop()
	w.site = w.another()
	w.readLayers()
	w.atoll("cluster restore --from " + folder)
}

func (w *gateWalk) isServed(digest string) bool {
	response, body, err := w.Members[0].Do("GET", "/v2/prod/app/manifests/"+digest, nil, nil)
	if err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusForbidden {
		w.t.Fatalf("pull %s: %v, %s", digest, err, body)
	}
	return response.StatusCode == http.StatusOK
}

// pullAll pulls each manifest of an image, and says what has changed since the last time.
func (w *gateWalk) pullAll(image *walkImage) (whole bool, effect gateEffect) {
	whole = true
	for _, digest := range image.digests {
		before, known := image.served[digest]
		now := w.isServed(digest)
		effect.stops = effect.stops || before && !now
		effect.opens = effect.opens || known && !before && now
		image.served[digest] = now
		whole = whole && now
	}
	return whole, effect
}

// observe checks that all verdicts agree, and that the last step has named exactly the images that it has stopped or opened.
func (w *gateWalk) observe() {
	states := map[string]string{}
	for _, image := range w.images {
		for _, platform := range image.digests[min(1, len(image.digests)-1):] {
			w.awaitFindings("prod/app", platform)
		}
		verdict := w.gateCheck(image.name)
		whole, effect := w.pullAll(image)
		if verdict.Served != whole {
			w.t.Fatalf("pulls of %s get %v, and gate check says %+v", image.name, image.served, verdict)
		}
		if !verdict.Passes() {
			states[verdict.Digest] = verdict.State
		}
		effect.opens = effect.opens && !slices.Contains(w.mayOpen, image)
		if effect != image.namedIn(w.warnings) {
			w.t.Fatalf("the effect on %s is %+v, and the step says %q: %+v", image.name, effect, w.warnings, verdict)
		}
		if effect.stops {
			w.stops++
		}
		if effect.opens {
			w.openings++
		}
	}
	reported := map[string]string{}
	for _, image := range w.site.printed[gates.GateReport]("gate report").Images {
		reported[image.Digest] = image.State
	}
	if !maps.Equal(reported, states) {
		w.t.Fatalf("gate report says %v, and gate check says %v", reported, states)
	}
	w.warnings, w.mayOpen = nil, nil
}

func TestGatesNeverSurprise(t *testing.T) {
	needtest.Slow(t, "starts several clusters")
	t.Parallel()
	for _, seed := range needtest.Seeds(t, *gateSeed, *gateSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Logf("repeat this with -gate-seed=%d -gate-seeds=1", seed)
			s, _ := startReadingSite(t, 1)
			w := &gateWalk{gatedSite: &gatedSite{site: s}, Rand: rand.New(rand.NewPCG(seed, 0)), signers: map[string]bool{"release": true}}
			w.keys = []*signtest.Key{signtest.NewKey(), signtest.NewKey()}
			w.atoll("cluster settings set inventory true")
			w.atoll("security signer add release --key " + w.file(w.keys[0].PEM))
			kinds := []func(){
				w.pushImage, w.sign, w.attestNotAffected, w.loadFeed, w.addRuling, w.addRuling, w.revokeRuling,
				w.changeSigner, w.changeSigner, w.changeGate, w.deleteAndUndo,
			}
			steps := append(slices.Repeat(kinds, 4), w.restoreBackup)
			w.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
			for _, step := range append([]func(){w.loadFeed, w.changeGate, w.pushImage, w.pushImage}, steps...) {
				step()
				w.observe()
			}
			t.Logf("the steps have named %d stops and %d openings", w.stops, w.openings)
			if isUsual := seed >= 1 && seed <= usualGateSeeds; isUsual && min(w.stops, w.openings) == 0 {
				t.Error("the steps must both stop and open images, or the test shows nothing")
			}
		})
	}
}
