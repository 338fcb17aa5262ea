package standby

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// usualSeeds are known to draw every kind of step.
const usualSeeds = 4

var seeds = flag.Uint64("seeds", usualSeeds, "how many seeds the random tests try")

func TestNothingWaitsBehindALayer(t *testing.T) {
	run(t, func(w *world) {
		banned := w.main.Image("app", "old")
		w.pair()
		w.held.Store(digest.FromString("huge").String(), true)
		w.main.Image("app", "huge")
		pushed := w.main.Store.LocalLogIndex()
		w.main.Ban(banned)
		w.main.Image("app", "small")
		w.within(3*time.Second, "the ban and the small image arrive", func() bool {
			return w.second.Store.LocalRulings().Names(banned.Digest.String()) && w.second.has("app", "small")
		})
		w.newLeader(w.second)
		time.Sleep(time.Minute)
		if own := w.second.own(); w.second.has("app", "huge") || own.CompleteIndex >= pushed || own.LagSeconds < 60 {
			w.Errorf("the standby shows an image without its layer, or no lag: %+v", own)
		}
		w.says(w.second.site.promote(w.Context(), false), "has not caught up")
		w.held.Clear()
		w.awaitEqual(w.main, w.second)
	})
}

func TestFollowingBeginsAgainAfterAPanic(t *testing.T) {
	for name, part := range map[string]string{"in a download": pathBlobs, "in every request": "/"} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.pair()
				var panics atomic.Int32
				w.second.stop()
				optional := loop.Optional(w.Context(), func(*loop.Panic) { panics.Add(1) })
				w.second.stop = loop.Start(optional, w.second.site.Lead)
				w.panicsAt.Store(&part)
				w.main.Image("app", "v1")
				w.within(time.Minute, "the panic is reported", func() bool { return panics.Load() > 0 })
				w.panicsAt.Store(nil)
				w.within(2*loop.PanicPause, "the image arrives", func() bool { return w.second.has("app", "v1") })
			})
		})
	}
}

func TestWaitingManifestBringsNoDeletedBlobBack(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.held.Store(digest.FromString("v1").String(), true)
		image := w.main.Image("app", "v1")
		time.Sleep(2 * time.Second)
		w.main.Must(w.main.Store.DeleteForever(w.Context(), "app", image.Digest.String(), nil))
		w.main.Blob("app", "", "{}")
		w.main.Must(w.main.Store.DeleteBlob(w.Context(), "app", digest.FromString("{}").String()))
		time.Sleep(2 * time.Second)
		w.held.Clear()
		w.awaitEqual(w.main, w.second)
	})
}

func TestTagThatKeepsMovingArrives(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.within(3*time.Second, "the tag arrives", func() bool {
			layer := w.main.Blob("app", v1.MediaTypeImageLayer, time.Now().String())
			w.main.Manifest("app", v1.Manifest{Layers: []v1.Descriptor{layer}}, "latest")
			return w.second.has("app", "latest")
		})
	})
}

func TestResyncRemovesFirstAndSendsTheDifference(t *testing.T) {
	run(t, func(w *world) {
		for i := range 300 {
			w.main.Image("app", fmt.Sprint("v", i))
		}
		secret := w.main.Image("pay/app", "secret")
		w.pair()
		whole := w.sentBytes.Swap(0)
		w.second.stop()
		w.main.Must(w.main.Store.DeleteForever(w.Context(), "pay/app", secret.Digest.String(), nil))
		w.main.SetPolicy("")
		w.main.Image("app", "new")
		w.forgetFeed()
		w.newLeader(w.second)
		w.within(time.Minute, "the policy arrives", func() bool {
			policy, _ := w.second.Store.Policy(w.Context())
			return policy.GetRevision() > 0
		})
		if w.second.has("pay/app", "secret") || w.second.has("app", "new") {
			w.Error("the policy has arrived before the deletion, or after the push")
		}
		w.awaitEqual(w.main, w.second)
		if sent := w.sentBytes.Load(); sent > whole/5 || w.second.inHistory("pay/app") > 0 {
			w.Errorf("%d of %d bytes were sent again, or history has what was deleted forever", sent, whole)
		}
	})
}

func TestComparisonMendsAndReports(t *testing.T) {
	run(t, func(w *world) {
		w.main.Image("app", "v1")
		w.pair()
		w.second.stop()
		progress, err := w.second.Store.LocalStandbyProgress()
		w.second.Must(err)
		loss := &proto.FollowedRecord{Key: &proto.FollowedKey{Kind: "tags", Key: []byte("app\x00v1")}, Removed: true}
		adopt := &proto.AdoptRecords{SiteRevision: w.second.Store.LocalSite().GetRevision(), Progress: progress, Records: []*proto.FollowedRecord{loss}}
		w.second.Must(w.second.Store.Adopt(w.Context(), adopt))
		time.Sleep(compareEvery)
		w.says(w.main.own().State, standbys.Away)
		w.newLeader(w.second)
		w.within(time.Minute, "the primary shows the difference", func() bool { return w.main.own().Differences == 1 && w.second.has("app", "v1") })
		w.says(w.second.Store.Adopt(w.Context(), adopt), "changed meanwhile")
	})
}

func TestPullsCountAtThePrimary(t *testing.T) {
	run(t, func(w *world) {
		image := w.main.Image("app", "v1")
		w.pair()
		w.hosts.Delete("main")
		w.second.Store.CountPull("", "app", "v1", image.Digest.String())
		w.says(w.second.Store.FlushPulls(w.Context()), "no route")
		w.hosts.Store("main", w.main)
		w.second.Must(w.second.Store.FlushPulls(w.Context()))
		if pulls, err := w.main.Store.Pulls(w.Context(), "app", "v1"); pulls["v1"].Last.IsZero() {
			w.Errorf("the primary knows the pulls %v, %v", pulls, err)
		}
	})
}

func TestRandomHistories(t *testing.T) {
	for _, seed := range needtest.Seeds(t, 0, *seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, func(w *world) {
				random := rand.New(rand.NewPCG(seed, 0))
				w.second.Must(w.follow(w.second, "main", false))
				var happened happenings
				for range 5 {
					for range 40 {
						w.randomStep(random, &happened)
					}
					w.held.Clear()
					w.awaitEqual(w.main, w.second)
				}
				if seed < usualSeeds && min(happened.deletions, happened.heldLayers, happened.newLeaders, happened.lostFeeds) == 0 {
					w.Errorf("the seed lacks a kind of step: %+v", happened)
				}
			})
		})
	}
}

// happenings counts the steps that make following hard.
type happenings struct{ deletions, heldLayers, newLeaders, lostFeeds int }

// randomStep ignores the refusals of what does not exist.
func (w *world) randomStep(random *rand.Rand, happened *happenings) {
	ctx, store := w.Context(), w.main.Store
	repository, tag := fmt.Sprint("app", random.IntN(2)), fmt.Sprint("v", random.IntN(4))
	layer := strings.Repeat(fmt.Sprint(random.IntN(9)), 2500)
	current, _ := store.ManifestByTag(ctx, repository, tag)
	switch random.IntN(18) {
	case 0:
		_ = store.DeleteTag(ctx, repository, tag, nil)
	case 1, 2:
		if store.DeleteManifest(ctx, repository, current.GetDigest(), nil) == nil {
			happened.deletions++
		}
	case 3:
		_ = store.DeleteForever(ctx, repository, tag, nil)
	case 4:
		_ = store.DeleteRepository(ctx, repository)
	case 5:
		_, _ = store.RestoreRepository(ctx, repository)
	case 6:
		_ = store.DeleteBlob(ctx, repository, digest.FromString(layer).String())
	case 7:
		w.main.Index(repository, w.main.Image(repository, tag))
	case 8:
		_ = store.DescribeRepository(ctx, repository, &tag, nil)
	case 9:
		w.held.Store(digest.FromString(layer).String(), true)
		happened.heldLayers++
	case 10:
		w.second.stop()
		if random.IntN(3) == 0 {
			w.forgetFeed()
			happened.lostFeeds++
		}
		w.newLeader(w.second)
		happened.newLeaders++
	case 11, 12, 13:
		synctest.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
	default:
		w.main.Manifest(repository, v1.Manifest{Layers: []v1.Descriptor{w.main.Blob(repository, v1.MediaTypeImageLayer, layer)}}, tag)
	}
}

func TestLostBlobIsFetchedAgain(t *testing.T) {
	run(t, func(w *world) {
		layer := w.main.Blob("app", "", "layer").Digest.String()
		w.pair()
		w.held.Store(layer, true)
		blob, err := w.second.Store.StoredBlob(w.Context(), layer)
		w.second.Must(err)
		extent := blob.GetExtents()[0]
		w.second.Must(w.second.Store.ReportShards(w.Context(), []*proto.ShardRef{{ExtentId: extent.GetId(), NodeId: extent.GetHolders()[0]}}))
		w.says(w.second.site.promote(w.Context(), false), "has lost blob")
		time.Sleep(time.Minute)
		if seen := w.main.own(); seen.State != standbys.Failing || seen.LagSeconds < 58 {
			w.Errorf("the standby passes for complete: %+v", seen)
		}
		w.held.Clear()
		w.within(time.Minute, "the blob is back", func() bool { return w.second.Store.LocalHasSoundBlob(layer) })
	})
}

func TestImagesWaitForAdvisories(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.held.Store(digest.FromString("feed").String(), true)
		feed := w.main.Image(metadata.FeedRepository, "feed")
		w.main.Must(w.main.Store.ActivateFeed(w.Context(), &proto.ActivateFeed{Feed: &proto.AdvisoryFeed{Digest: feed.Digest.String()}}))
		w.main.Image("app", "v1")
		time.Sleep(30 * time.Second)
		w.says(w.second.has("app", "v1"), "false")
		w.held.Clear()
		w.awaitEqual(w.main, w.second)
	})
}

func TestDownloadOutlastsAResync(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		const size = 300_000 // 30 s
		w.main.Blob("app", "", strings.Repeat("x", size))
		synctest.Sleep(20 * time.Second)
		w.forgetFeed()
		w.awaitEqual(w.main, w.second)
		if sent := w.sentBytes.Load(); sent > size*5/4 {
			w.Errorf("%d bytes were sent for a blob of %d", sent, size)
		}
	})
}
