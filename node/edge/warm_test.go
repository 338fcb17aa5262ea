package edge

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// warm replaces the images that the edge must keep warm.
func (f *fixture) warm(repository string, tags ...string) {
	f.with(func(c *cluster) {
		c.orders.Warm = nil
		for _, tag := range tags {
			digest := digestOf(c.images[tag].manifest)
			c.orders.Warm = append(c.orders.Warm, edgewire.Image{ID: tag + "@" + digest, Repository: repository, Tag: tag, Digest: digest})
		}
	})
	f.settle()
}

// pushShare pushes an image that takes a share of the edge's budget. Its tag is one letter.
func (f *fixture) pushShare(tag string, percent int) image {
	return f.push(tag, strings.Repeat(tag, int(f.cfg.MaxBytes)*percent/100))
}

func TestWarming(t *testing.T) {
	run(t, "an image is evicted only after its order has ended", func(f *fixture) {
		model := f.pushShare("m", 40)
		fillCache := func(tags ...string) {
			for _, tag := range tags {
				f.pull(open, tag, f.pushShare(tag, 40))
			}
		}
		f.warm(open, "m")
		fillCache("a", "b")
		f.equal("it holds the warm image", f.holds(model), true)
		f.warm(open)
		fillCache("c", "d")
		f.equal("it still holds the image", f.holds(model), false)
	})
	run(t, "images get 90 percent of the budget, first to last", func(f *fixture) {
		first := f.pushShare("a", 50)
		second := f.pushShare("b", 42)
		third := f.pushShare("c", 38)
		f.warm(open, "a", "b", "c")
		f.equal("it holds the second", f.holds(second), false)
		f.with(func(c *cluster) {
			f.equal("images reported as warm", len(c.lastReport.Warm), 2)
			f.equal("it reports the reason", strings.Contains(fmt.Sprint(c.lastReport.Warming), "raise --max-size"), true)
		})
		f.cutOff()
		f.pull(open, "a", first)
		f.pull(open, "c", third)
	})
	run(t, "a lost blob is fetched again", func(f *fixture) {
		f.warm(open, "v1")
		f.process.session.Load().blobs.Drop(digestOf(f.v1.blob))
		time.Sleep(warmRounds.Max)
		f.equal("it holds the image", f.holds(f.v1), true)
	})
}

func TestSignaturesOfAWarmImage(t *testing.T) {
	const tag = "sha256-0123.sig"
	// sign warms v1, and then attaches one signature by a tag and one as a referrer.
	sign := func(f *fixture) (tagged, referrer image) {
		f.warm(open, "v1")
		tagged = f.push(tag, "a signature")
		referrer = newImage("a bundle")
		const form = `{"artifactType":"application/x.bundle","annotations":{"by":"ann"},"subject":{"mediaType":%q,"digest":%q,"size":%d},%s`
		referrer.manifest = fmt.Sprintf(form, v1.MediaTypeImageManifest, digestOf(f.v1.manifest), len(f.v1.manifest), referrer.manifest[1:])
		f.with(func(c *cluster) {
			c.images[digestOf(referrer.manifest)] = referrer
			c.images[digestOf(referrer.blob)] = referrer
			c.attached = []string{tag, digestOf(referrer.manifest)}
		})
		time.Sleep(2 * warmRounds.Max) // The pauses between rounds vary, and only a round asks again.
		return tagged, referrer
	}
	listPath := func(repository string, i image) string {
		return "/v2/" + repository + "/referrers/" + digestOf(i.manifest)
	}
	list := func(f *fixture, i image) (listed string) {
		var index v1.Index
		f.equal("the error", json.Unmarshal(f.get(listPath(open, i), http.StatusOK).Body.Bytes(), &index), nil)
		f.equal("the list is null", index.Manifests == nil, false)
		for _, d := range index.Manifests {
			listed += fmt.Sprintln(d.MediaType, d.Digest, d.Size, d.ArtifactType, d.Annotations["by"])
		}
		return listed
	}
	run(t, "they are served offline, also after a restart", func(f *fixture) {
		tagged, referrer := sign(f)
		f.cutOff()
		f.restart()
		f.pull(open, tag, tagged)
		f.equal("the referrers", list(f, f.v1), fmt.Sprintln(v1.MediaTypeImageManifest, digestOf(referrer.manifest), len(referrer.manifest), "application/x.bundle", "ann"))
		f.pull(open, digestOf(referrer.manifest), referrer)
		f.equal("the referrer's own", list(f, referrer), "")
		f.get(listPath(private, f.v1), unavailable)
		f.get(listPath(open, newImage("unknown")), unavailable)
	})
	run(t, "one that a review has dropped is not listed", func(f *fixture) {
		_, referrer := sign(f)
		f.with(func(c *cluster) {
			c.attached = nil
			c.doomed[digestOf(referrer.manifest)] = true
			c.orders.Review = "next"
		})
		f.settle()
		f.cutOff()
		f.equal("the referrers", list(f, f.v1), "")
	})
	run(t, "none is served if the group allows no time offline", func(f *fixture) {
		sign(f)
		f.with(func(c *cluster) { c.orders.OfflineSeconds = 0 })
		f.settle()
		f.cutOff()
		f.get(manifestPath(open, tag), unavailable)
		f.get(listPath(open, f.v1), unavailable)
	})
}
