package metadata

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

// TestRetireSpares plans to delete a whole signed image, and lets something happen before that is done.
func TestRetireSpares(t *testing.T) {
	t.Parallel()
	const rule = "retention: [{repositories: [app], keep: {newest: 1}}]\n"
	index := digestOf("index")
	for name, c := range map[string]struct {
		policy  string
		between func(*keeper)
		left    int
		err     error
	}{
		"nothing":          {between: func(*keeper) {}},
		"immutable":        {policy: `immutable: [{repositories: [app], tags: [v1]}]`, between: func(*keeper) {}, left: 7},
		"pulled by tag":    {between: func(k *keeper) { k.CountPull("", "app", "v1", index) }, left: 7},
		"a part is used":   {between: func(k *keeper) { k.NoteUse("", "app", "", digestOf("amd64")) }, left: 7},
		"pushed again":     {between: func(k *keeper) { k.signed("app", "v1") }, left: 7},
		"another tag":      {between: func(k *keeper) { k.restores(TagRestore{Tag: "v2", Digest: index}, index, nil) }, left: 6},
		"the tag moves":    {between: func(k *keeper) { k.image("app", "new", "v1") }, left: 1},
		"a part is pushed": {between: func(k *keeper) { k.image("app", "amd64") }, left: 1},
		"a part is asked for": {between: func(k *keeper) {
			_, err := k.RetainManifest(k.t.Context(), "app", digestOf("arm64"))
			noError(k.t, err)
		}, left: 2},
		"it is asked for": {between: func(k *keeper) {
			_, err := k.RetainManifest(k.t.Context(), "app", index)
			noError(k.t, err)
		}, left: 6},
		"new rules": {between: func(k *keeper) { k.setPolicy("") }, left: 7, err: ErrChanged},
		"paused":    {between: func(k *keeper) { k.set(func(s *proto.Settings) { s.RetentionPaused = true }) }, left: 7, err: ErrRetentionPaused},
	} {
		t.Run(name, func(t *testing.T) {
			k := openKeeper(t, ServedLevel)
			all := k.signed("app", "v1")
			k.setPolicy(rule + c.policy)
			inventory := k.inventory("app")
			c.between(k)
			noError(t, k.FlushPulls(t.Context()))
			retired, err := k.Retire(t.Context(), inventory, all, RetireOptions{Now: true})
			expectError(t, "retire", err, c.err)
			expect(t, "pullable, and said to be spared", [2]int{k.pullable("app", all...), retired.Spared}, [2]int{c.left, c.left})
		})
	}
}

func TestRetireWaitsForTheIndex(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.setPolicy(`retention: [{repositories: [app], untagged-after: 1d}]`)
	all := append(k.signed("app", "v1"), k.image("app", "first platform"))
	for _, left := range []int{1, 0} {
		_, err := k.Retire(t.Context(), k.inventory("app"), all, RetireOptions{Now: true})
		noError(t, err)
		expect(t, "pullable", k.pullable("app", all...), left)
		k.advance(confirmedFor)
	}
}

func TestPruneChecksInTheLog(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	all := k.signed("app", "v1")
	p := pruning{store: k.Store, command: &proto.Prune{Repository: "app", Basis: &k.inventory("app").basis}, pacer: loop.NewPacer(0)}
	noError(t, p.propose(t.Context(), []*proto.Target{{Digest: digestOf("index")}, {Digest: digestOf("amd64")}, {Digest: digestOf("sbom")}}))
	expect(t, "pullable", k.pullable("app", all...), len(all))
}

func TestPlanSaysWhatItFrees(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	all := k.signed("app", "v1")
	k.image("other", "amd64")
	own := attachment.Tags(digestOf("mirrored"))[0]
	all = append(all, own, k.image("app", "mirrored", own))
	before, inventory := k.used("**").GetBytes(), k.inventory("app")
	foreseen, freesErr := k.Frees(t.Context(), inventory, all)
	_, err := k.Retire(t.Context(), inventory, all, RetireOptions{Now: true, Forever: true})
	noError(t, errors.Join(freesErr, err))
	expect(t, "bytes left, and foreseen", [2]uint64{k.used("**").GetBytes(), before - foreseen}, [2]uint64{1005, 1005})
}

func TestUntaggedImagesOfNewClustersGo(t *testing.T) {
	t.Parallel()
	expect(t, "age after an upgrade", openKeeper(t, ServedLevel).Ages().Untagged, 0)
	k, ctx := openKeeper(t, OldestLevel), t.Context()
	_, err := k.propose(ctx, &proto.Command{Body: &proto.Command_InitCluster{InitCluster: &proto.InitCluster{ClusterId: "new", Level: historyLevel}}})
	noError(t, err)
	k.setPolicy(`retention: [{repositories: [ruled], untagged-after: 365d}]`)
	k.signed("ruled", "v1")
	idle, used, ruled, pushed := k.image("app", "idle"), k.image("app", "used"), k.image("ruled", "ruled"), k.now()
	for range 4 {
		k.CountPull("", "app", "", used)
		noError(t, k.FlushPulls(ctx))
		k.pass(60 * day)
	}
	expect(t, "idle and used", [2]int{k.pullable("app", idle), k.pullable("app", used)}, [2]int{0, 1})
	images, _, err := k.UntaggedImages(ctx, "ruled", "", 10)
	if err != nil || len(images) != 1 || images[0].Digest != ruled || !images[0].Untagged.Equal(pushed) {
		t.Errorf("left to the rule: %+v, %v", images, err)
	}
	expect(t, "age on a node that is told to keep them", NewStore(k.machine, k.local, StoreConfig{UntaggedAge: -1}).Ages().Untagged, 0)
	expectError(t, "no interval", k.ChangeSettings(ctx, func(s *proto.Settings) { s.CollectIntervalMs = new(int64) }), ErrInvalid)
}

// BenchmarkRetention measures the state's part of a day's retention among 100,000 tagged images: four inventories, and 1,000
// images that go. A client pushes and reads meanwhile, and before.
func BenchmarkRetention(b *testing.B) {
	const images, runs, daily = 100_000, 4, 1000
	k, ctx := openKeeper(b, ServedLevel), b.Context()
	for n := range images {
		k.image("ci/app", fmt.Sprint(n), fmt.Sprintf("%06d", n))
	}
	rules := func() {
		for range runs {
			inventory := k.inventory("ci/app")
			var going []string
			for _, tag := range inventory.Tags[:daily/runs] {
				going = append(going, tag.Name, tag.Digest)
			}
			retired, err := k.Retire(ctx, inventory, going, RetireOptions{})
			expect(b, fmt.Sprint("retired, with error ", err), retired, Retired{Tags: daily / runs, Images: daily / runs})
		}
	}
	client := func(name string, meanwhile func()) {
		var done atomic.Bool
		go func() { defer done.Store(true); meanwhile() }()
		var times []time.Duration
		for ; !done.Load(); time.Sleep(time.Millisecond) {
			began := time.Now()
			noError(b, k.put("ci/app", manifestOf(fmt.Sprint("moving ", len(times)%2)), "latest"))
			k.pullable("ci/app", "latest")
			times = append(times, time.Since(began))
		}
		slices.Sort(times)
		b.ReportMetric(microseconds(times[len(times)/2]), "µs-median-"+name)
		b.ReportMetric(microseconds(times[len(times)*99/100]), "µs-p99-"+name)
	}
	for b.Loop() {
		before := alloctest.ProcessorTime()
		rules()
		b.ReportMetric((alloctest.ProcessorTime() - before).Seconds(), "processor-s/day")
		client("before", func() { time.Sleep(10 * time.Second) })
		client("meanwhile", rules)
	}
}
