package metadata

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/proto"
)

var usageSeeds = flag.Uint64("usage-seeds", 3, "how many random histories TestUsageIsExact tries")

// TestUsageIsExact does everything at random, through an upgrade, and compares the counters with a scan. A node that applies
// the same log in one batch must come to the same state.
func TestUsageIsExact(t *testing.T) {
	t.Parallel()
	for _, seed := range needtest.Seeds(t, 0, *usageSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			k, random := openKeeper(t, OldestLevel), rand.New(rand.NewPCG(seed, 1))
			other, log := openMachine(t, copyState(t, k.machine, nil)), &keptLog{localLog: k.local}
			k.log = log
			accepted := 0
			for step := 0; step < 200 && !t.Failed(); step++ {
				k.advance(time.Duration(random.IntN(8)) * time.Hour)
				switch {
				case step == 40:
					raiseTo(t, k.Store, historyLevel)
					k.setPolicy(`quotas: [{repositories: ["a/b/**"], bytes: 4500, tags: 4}]`)
				case step > 40 && step < 100:
					_, err := k.expireBefore(t.Context(), &proto.Expire{Limit: 2}, 1)
					noError(t, err)
				case step >= 100 && step%10 == 0:
					k.pass(5 * day)
					checkInvariants(t, k.machine)
				}
				err := k.anything(random)
				if errors.Is(err, ErrInvalid) || k.machine.db.Err() != nil {
					t.Fatalf("step %d: %v", step, err)
				}
				if err == nil {
					accepted++
				}
			}
			if seed < *usageSeeds && accepted < 60 {
				t.Errorf("only %d steps were accepted, which leaves little to count", accepted)
			}
			_, err := other.Apply(log.entries)
			noError(t, err)
			expect(t, "the other node's state", other.at.Load().Hash, k.machine.at.Load().Hash)
		})
	}
}

// keptLog keeps its entries.
type keptLog struct {
	*localLog
	entries []consensus.Entry
}

func (l *keptLog) Propose(ctx context.Context, data []byte) ([]byte, uint64, error) {
	l.entries = append(l.entries, consensus.Entry{Index: l.last + 1, Term: 1, Data: data})
	return l.localLog.Propose(ctx, data)
}

func (k *keeper) anything(random *rand.Rand) (err error) {
	ctx := k.t.Context()
	pick := func(names ...string) string { return names[random.IntN(len(names))] }
	repository, tag, n := pick("a", "a/b", "a/b/c", "a/b-c", "z"), pick("t1", "t2", "t3"), random.IntN(6)
	manifest, layers := manifestOf(fmt.Sprint("m", n)), []string{fmt.Sprint("l", n), fmt.Sprint("l", n/2)}
	digest := manifest.GetDigest()
	switch random.IntN(20) {
	case 0, 1, 2:
		err = k.DeleteManifest(ctx, repository, digest, nil)
	case 3:
		err = errors.Join(k.DeleteTag(ctx, repository, tag, nil), k.DeleteBlob(ctx, repository, digestOf(layers[0])))
	case 4:
		err = k.DeleteRepository(ctx, repository)
	case 5:
		err = k.DeleteForever(ctx, repository, pick(tag, tag, digest, digest, ""), nil)
	case 6, 7:
		_, err = k.RestoreTag(ctx, TagRestore{Repository: repository, Tag: tag, Digest: pick("", digest)})
	case 8:
		_, err = k.RestoreRepository(ctx, repository)
	case 9:
		_, err = k.CollectNow(ctx, DefaultSpare)
	case 10:
		k.CountPull("", repository, pick("", tag), digest)
		if k.Level() >= historyLevel {
			_, err = k.Retire(ctx, k.inventory(repository), []string{tag, digestOf("m0"), digestOf("m4"), digestOf("m5")}, RetireOptions{Now: true})
		}
	default:
		put := &proto.PutManifest{Repository: repository, Manifest: manifest, Tags: []string{tag}}
		manifest.Blobs, manifest.OptionalBlobs = described(layers...), described("l3")
		switch n {
		case 1:
			manifest.Content, manifest.StoredAsBlob = nil, true
			put.Extents = []*proto.Extent{extentOf(fmt.Sprint(k.extents.Add(1)), manifest.GetSize(), "n1")}
		case 4:
			manifest.Manifests = described("m0", "m1")
		case 5:
			manifest.Subject = digestOf("m4")
		}
		err = errors.Join(k.layer(repository, layers[0]), k.layer(repository, layers[1]), k.PutManifest(ctx, put))
	}
	return err
}

func TestPullsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, OldestLevel), t.Context()
	k.signed("team/app", "v1")
	pushed := k.now()
	_, err := k.Usage(ctx, "**")
	expectError(t, "at level 1", err, ErrLevel)
	k.advance(day)
	raiseTo(t, k.Store, historyLevel)
	upgraded := k.now()
	_, err = k.Usage(ctx, "**")
	expectError(t, "before the backfill", err, ErrCounting)
	k.pass(day)
	expect(t, "last pull of what was never counted", k.inventory("team/app").Tags[1].Pulled.Last, upgraded)

	k.set(func(s *proto.Settings) { s.UncountedAccounts = []string{"robot:scanner"} })
	for _, account := range []string{"user:ann", "user:bob", "robot:scanner"} {
		k.CountPull(account, "team/app", "v1", digestOf("index"))
		noError(t, k.FlushPulls(ctx)) // as if another node served the part
		k.CountPull(account, "team/app", "", digestOf("amd64"))
	}
	k.CountPull("", "team/app", "", digestOf("arm64"))
	ended, end := context.WithCancel(ctx)
	end()
	expectError(t, "a flush that fails", k.FlushPulls(ended), ErrUnavailable)
	before := k.local.last
	noError(t, errors.Join(k.FlushPulls(ctx), k.FlushPulls(ctx)))
	expect(t, "commands", k.local.last-before, 1)
	pulls, err := k.Pulls(ctx, "team/app", "v1", digestOf("index"))
	noError(t, err)
	expect(t, "the tag", pulls["v1"], Pulled{Count: 2, Last: k.now()})
	expect(t, "the index", pulls[digestOf("index")], Pulled{Count: 3, Last: k.now()})
	for above, want := range map[string]string{"**": "team/**", "team/**": "team/app"} {
		rows, _, err := k.UsageBelow(ctx, above, "", 10)
		if err != nil || len(rows) != 1 || rows[0].Scope != want || rows[0].GetPulls() != 3 || rows[0].GetPushedUnixMs() != pushed.UnixMilli() {
			t.Errorf("below %s: %v, %v", above, rows, err)
		}
	}
}
