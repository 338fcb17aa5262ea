package edgehub

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

func TestReportIsHeldUntilOrdersChange(t *testing.T) {
	const changeAfter = 10 * time.Second
	for _, test := range []struct {
		name   string
		change func(*fixture)
		held   time.Duration
		code   string
		// warm is the tag in the new orders, if there are any, and review says that they call for one.
		warm   string
		review bool
	}{
		{"a push that no rule matches", func(f *fixture) { f.Image(app, "dev") }, edgewire.Hold, accepted, "", false},
		{"a push that a rule matches", func(f *fixture) { f.Image(app, "v2") }, changeAfter, accepted, "v2", false},
		{"a ban", func(f *fixture) { f.Ban(f.Image(app, "dev")) }, changeAfter, accepted, "v1", true},
		{"no more time offline", (*fixture).endOffline, changeAfter, accepted, "v1", true},
		{"the edge is removed", func(f *fixture) { f.remove("e1") }, changeAfter, edgewire.CodeRemoved, "", false},
		{"the group is removed", (*fixture).removeGroup, changeAfter, edgewire.CodeUnknown, "", false},
		{"the node stops", func(f *fixture) { f.hub.End() }, changeAfter, accepted, "", false},
		{"the node loses its quorum", (*fixture).loseQuorum, edgewire.Hold, accepted, "", false},
	} {
		run(t, test.name, func(f *fixture) {
			f.Image(app, "v1")
			f.edit(func(g *proto.EdgeGroup) { g.Rules = []*proto.WarmRule{{Repositories: app, Tags: "v*", Newest: 1}} })
			f.runHub()
			old := f.orders()
			began := time.Now()
			time.AfterFunc(changeAfter, func() { test.change(f) })
			next := f.report(f.e1, edgewire.Report{Orders: old.Version}, test.code)
			synctest.Wait()
			f.equal("held for", time.Since(began).Truncate(time.Second), test.held)
			if test.warm != "" {
				f.equal("the warm tag", next.Warm[0].Tag, test.warm)
				f.equal("a review is due", next.Review != old.Review, test.review)
			} else if test.code == accepted {
				f.equal("orders", next, edgewire.Orders{Version: old.Version, Issuer: f.e1.Issuer})
			}
		})
	}
}

func (f *fixture) runHub() {
	f.Cleanup(loop.Start(f.Context(), func(ctx context.Context) { f.equal("the hub's error", f.hub.Run(ctx), nil) }))
}

// warm keeps an image warm for an hour, and returns its id.
func (f *fixture) warm(tag string, image v1.Descriptor) string {
	record := &proto.WarmImage{Repository: app, Tag: tag, Digest: image.Digest.String(), UntilUnixMs: time.Now().Add(time.Hour).UnixMilli()}
	f.edit(func(g *proto.EdgeGroup) { g.Images = []*proto.WarmImage{record} })
	return f.orders().Warm[0].ID
}

func (f *fixture) resolve(id, platform, wantCode string) edgewire.Contents {
	f.Helper()
	return f.call[edgewire.Contents](f.e1.Pass, edgewire.PathResolve, edgewire.Resolve{ID: id, Platform: platform}, wantCode)
}

func TestOrders(t *testing.T) {
	run(t, "all nodes give the same, and none without a quorum", func(f *fixture) {
		f.warm("v1", f.Image(app, "v1"))
		f.remove("e2")
		first := f.orders()
		f.equal("the time offline", time.Duration(first.OfflineSeconds)*time.Second, day)
		f.equal("the epoch", first.Epoch, uint64(1))
		f.hub = New(f.hub.cfg)
		f.equal("orders of another node", f.orders(), first)
		f.loseQuorum()
		f.report(f.e1, edgewire.Report{Orders: "from a node that is ahead"}, unavailable)
	})
}

func TestResolve(t *testing.T) {
	for _, test := range []struct {
		name              string
		change            func(*fixture, v1.Descriptor)
		code              string
		grants, manifests int
		tagged            bool
	}{
		{"open offline", func(*fixture, v1.Descriptor) {}, accepted, 2, 1, true},
		{"not open offline", func(f *fixture, _ v1.Descriptor) { f.endOffline() }, accepted, 2, 0, false},
		{"the tag has moved", func(f *fixture, _ v1.Descriptor) { f.moveTag("v1") }, accepted, 2, 1, false},
		{"no longer warm", func(*fixture, v1.Descriptor) { time.Sleep(time.Hour) }, "denied", 0, 0, false},
		{"the registry refuses it", (*fixture).Ban, "image_refused", 0, 0, false},
	} {
		run(t, test.name, func(f *fixture) {
			image := f.Image(app, "v1")
			id := f.warm("v1", image)
			test.change(f, image)
			contents := f.resolve(id, "linux/amd64", test.code)
			f.equal("grants", len(contents.Grants), test.grants)
			f.equal("manifests", len(contents.Manifests), test.manifests)
			f.equal("tagged", contents.Tagged, test.tagged)
		})
	}
	run(t, "only the best platform is granted", func(f *fixture) {
		build := func(tag, platform string) v1.Descriptor {
			image := f.Image(app, tag)
			image.Platform = new(platforms.MustParse(platform))
			return image
		}
		arm := f.Index(app, build("v6", "linux/arm/v6"), build("v7", "linux/arm/v7"), build("v5", "linux/arm/v5"))
		id := f.warm("", f.Index(app, arm, build("amd", "linux/amd64")))
		for platform, layer := range map[string]string{"linux/amd64": "amd", "linux/arm/v6": "v6", "linux/arm/v7": "v7"} {
			granted := map[digest.Digest]bool{}
			for _, grant := range f.resolve(id, platform, accepted).Grants {
				blob, err := f.hub.Granted(f.Context(), f.caller(f.e1), grant)
				f.Must(err)
				granted[digest.Digest(blob.GetDigest())] = true
			}
			f.equal(platform, granted, map[digest.Digest]bool{digest.FromString("{}"): true, digest.FromString(layer): true})
		}
		f.resolve(id, "linux/s390x", "invalid")
	})
}
