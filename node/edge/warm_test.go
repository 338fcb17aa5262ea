package edge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/internal/edgewire"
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
