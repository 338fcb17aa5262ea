package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// wantRemovedEnd fails unless the node ends by itself since it was removed.
func (m *Member) wantRemovedEnd() {
	m.cluster.t.Helper()
	if err := m.WaitEnd(); !errors.Is(err, identity.ErrRemoved) {
		m.cluster.t.Errorf("node %s ended with %v", m.Config.Name, err)
	}
}

// drop takes a member that was removed out of the closing checks.
func (c *Cluster) drop(m *Member) {
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(other *Member) bool { return other == m })
}

func wantError(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("error is %v, want %q", err, words)
	}
}

// The node that leads is emptied under load and taken out of the cluster, at the
// word of another one.
func TestDrainAndRemoveTheLeader(t *testing.T) { nettest.Run(t, testDrainAndRemoveTheLeader) }

func testDrainAndRemoveTheLeader(t *testing.T) {
	c := Start(t, 3, quickExpiry)
	for seed := range 5 {
		push(t, c, "app", fmt.Sprint("v", seed), uint64(seed), c.Members...)
	}
	victim := c.Leader()
	name, victimData := victim.Config.Name, victim.Config.Home()
	data := c.Members[0].Config.Home()
	if victim == c.Members[0] {
		data = c.Members[1].Config.Home()
	}
	_, err := remote.Call(t.Context(), data, cluster.DrainNode, cluster.DrainInput{Node: "n9"})
	wantError(t, err, `no node "n9": its nodes are`)
	removal, err := removeNode(t.Context(), data, name, false)
	if err != nil || removal.Removed || !strings.Contains(removal.Refusal, "drain") {
		t.Fatalf("removal of a node that holds shards: %+v, %v", removal, err)
	}
	drain, err := remote.Call(t.Context(), victimData, cluster.DrainNode, cluster.DrainInput{Node: name})
	if err != nil || !drain.Draining || drain.Shards == 0 {
		t.Fatalf("drain is %+v, %v", drain, err)
	}
	drain, err = remote.Call(t.Context(), data, cluster.DrainNode, cluster.DrainInput{Node: name, Cancel: true})
	if err != nil || drain.Draining {
		t.Fatalf("cancelled drain is %+v, %v", drain, err)
	}

	l := c.startLoad()
	if _, err := remote.Call(t.Context(), data, cluster.DrainNode, cluster.DrainInput{Node: name}); err != nil {
		t.Fatal(err)
	}
	c.Eventually(settleTimeout, "the node is empty", func() error {
		drain, err := remote.Call(t.Context(), data, cluster.GetDrain, cluster.AboutNode{Node: name})
		if err == nil && (!drain.Draining || drain.Shards > 0) {
			err = fmt.Errorf("drain is %+v", drain)
		}
		return err
	})
	l.without(victim)
	removal, err = removeNode(t.Context(), data, name, false)
	if err != nil || !removal.Removed {
		t.Fatalf("removal of an empty node: %+v, %v", removal, err)
	}
	victim.wantRemovedEnd()
	t.Logf("%d images pushed and pulled meanwhile", l.end())

	// It stays out, and neither of the two that are left can be spared.
	victim.Start()
	victim.wantRemovedEnd()
	c.drop(victim)
	left := c.Leader()
	_, err = left.Call(t.Context(), cluster.DrainNode, cluster.DrainInput{Node: left.Config.Name})
	wantError(t, err, "can't hold its shards")
	c.Check()
}

// Of three nodes one can be spared. Two of them are to be drained at the same moment,
// each through another node: one is, the other is refused.
func TestTwoDrainsAtOnce(t *testing.T) { nettest.Run(t, testTwoDrainsAtOnce) }

func testTwoDrainsAtOnce(t *testing.T) {
	c := Start(t, 3)
	for round := range 5 {
		errs := make([]error, 2)
		var both sync.WaitGroup
		for i := range errs {
			both.Go(func() {
				_, errs[i] = c.Members[i].Call(t.Context(), cluster.DrainNode,
					cluster.DrainInput{Node: c.Members[i].Config.Name})
			})
		}
		both.Wait()
		for i, err := range errs {
			if err == nil {
				wantError(t, errs[1-i], "can't hold its shards")
			}
		}
		if errs[0] != nil && errs[1] != nil {
			t.Errorf("round %d: neither is drained: %v", round, errs)
		}
		for _, m := range c.Members[:2] {
			_, err := c.Members[2].Call(t.Context(), cluster.DrainNode,
				cluster.DrainInput{Node: m.Config.Name, Cancel: true})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A node that is gone is not removed while that costs data or the quorum, unless
// the data is given up. When it is back, it is told so.
func TestRemoveDeadNode(t *testing.T) { nettest.Run(t, testRemoveDeadNode) }

func testRemoveDeadNode(t *testing.T) {
	c := Start(t, 3, withoutHistory, func(cfg *settings.Config) { cfg.Parity, cfg.Collect.Interval = 0, time.Second })
	digest := push(t, c, "app", "v1", 1, c.Members...)
	dead, other := c.Members[2], c.Members[1]
	data, name := c.Members[0].Config.Home(), dead.Config.Name
	remove := func(name string, force bool) (*cluster.Removal, error) {
		return removeNode(t.Context(), data, name, force)
	}
	dead.Crash()
	c.Eventually(FormTimeout, "the removal is refused for what would be lost", func() error {
		removal, err := remove(name, false)
		if err != nil {
			return err
		}
		if removal.Removed || removal.Blobs == 0 || !slices.Contains(removal.Lost[0].Repositories, "app") {
			return fmt.Errorf("removal is %+v", removal)
		}
		return nil
	})
	removal, err := remove(other.Config.Name, true)
	if err != nil || removal.Removed || !strings.Contains(removal.Refusal, "lose its quorum") {
		t.Errorf("removal of a voter that is needed: %+v, %v", removal, err)
	}
	removal, err = remove(name, true)
	if err != nil || !removal.Removed || removal.Blobs == 0 {
		t.Fatalf("forced removal: %+v, %v", removal, err)
	}
	_, err = remove(name, true)
	wantError(t, err, "no node")

	dead.Start()
	dead.wantRemovedEnd()
	dead.Wipe()
	dead.Start()
	dead.WaitReady()
	// What was given up goes once nothing names it any more.
	if _, _, err := dead.expect(http.StatusAccepted, "DELETE", "/v2/app/manifests/"+digest, nil); err != nil {
		t.Fatal(err)
	}
	for _, acked := range c.Acked() {
		c.Forget(acked.Digest)
	}
	push(t, c, "app", "v2", 2, c.Members...)
	other.shortenGrace()
	c.Check()
}

// A new machine takes the place of a dead one: the same name, another address.
func TestReplaceOnAnotherAddress(t *testing.T) { nettest.Run(t, testReplaceOnAnotherAddress) }

func testReplaceOnAnotherAddress(t *testing.T) {
	c := Start(t, 3, quickExpiry)
	push(t, c, "app", "v1", 1, c.Members...)
	dead := c.Members[1]
	addresses := freeAddresses(t, clusterHost(), 3)
	replacement := &Member{cluster: c, Config: dead.Config}
	replacement.Config.Data = []string{filepath.Join(t.TempDir(), "n2")}
	replacement.Config.Registry.Listen, replacement.Config.Cluster.Listen, replacement.Config.Operations.Listen = addresses[0], addresses[1], addresses[2]
	replacement.Config.Cluster.Address = replacement.Config.Cluster.Listen
	replacement.Start()
	wantEnd(t, replacement, "node name is taken", "is alive")

	dead.Crash()
	replacement.Start() // At once: it waits until the old one has been silent for long enough.
	replacement.WaitReady()
	old := dead
	c.Members = []*Member{c.Members[0], replacement, c.Members[2]}
	c.WaitWhole()
	old.Start()
	old.wantRemovedEnd()
	push(t, c, "app", "v2", 2, c.Members...)
	c.Check()
}

// Every rate that an operator sets holds, also the one that used to be the default, until it is taken back.
func TestRepairRateIsSetOrAuto(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		home := Start(t, 1).Members[0].Config.Home()
		auto := cluster.RepairSettings{BytesPerSecond: 64 << 20, AutoRate: true, Concurrency: 4}
		for _, step := range []struct {
			change cluster.ChangeRepairInput
			want   cluster.RepairSettings
		}{
			{cluster.ChangeRepairInput{Concurrency: "4"}, auto}, // This stores the default, as earlier releases did.
			{
				cluster.ChangeRepairInput{BytesPerSecond: "67108864"},
				cluster.RepairSettings{BytesPerSecond: 64 << 20, Concurrency: 4},
			},
			{
				cluster.ChangeRepairInput{Concurrency: "4"},
				cluster.RepairSettings{BytesPerSecond: 64 << 20, Concurrency: 4},
			},
			{cluster.ChangeRepairInput{BytesPerSecond: "0"}, cluster.RepairSettings{Concurrency: 4}},
			{cluster.ChangeRepairInput{BytesPerSecond: "auto"}, auto},
		} {
			got, err := remote.Call(t.Context(), home, cluster.ChangeRepair, step.change)
			if err != nil || got.Settings != step.want {
				t.Fatalf("repair is %+v, want the settings %+v (%v)", got, step.want, err)
			}
		}
	})
}

// Every node shows how the repair is doing, which only the leader knows, and takes
// changes of its settings for all.
func TestRepairIsShownAndChangedAnywhere(t *testing.T) {
	nettest.Run(t, testRepairIsShownAndChangedAnywhere)
}

func testRepairIsShownAndChangedAnywhere(t *testing.T) {
	c := Start(t, 3)
	for i, m := range c.Members {
		rate, concurrency, paused := uint64(i+1)<<20, uint32(i+1), i%2 == 0
		want := cluster.RepairSettings{BytesPerSecond: rate, Concurrency: concurrency, RebalancePaused: paused}
		got, err := m.Call(t.Context(), cluster.ChangeRepair, cluster.ChangeRepairInput{
			BytesPerSecond: fmt.Sprint(rate), Concurrency: fmt.Sprint(concurrency), RebalancePaused: fmt.Sprint(paused),
		})
		if err != nil || got.Settings != want {
			t.Fatalf("settings changed through %s are %+v, want %+v (%v)", m.Config.Name, got.Settings, want, err)
		}
		_, err = m.Call(t.Context(), cluster.ChangeRepair, cluster.ChangeRepairInput{Concurrency: "0"})
		wantError(t, err, "concurrency is 0")
		for _, other := range c.Members {
			c.Eventually(FormTimeout, other.Config.Name+" knows it", func() error {
				repair, err := other.Call(t.Context(), cluster.GetRepair, api.None{})
				if err == nil && (repair.Settings != want || repair.Leader != c.Leader().Config.Name) {
					err = fmt.Errorf("repair is %+v", repair)
				}
				return err
			})
		}
	}
	c.Check()
}

// TestEmptyFolderIsNoReplacement: a node on an empty folder does not take its old place
// while what it had can't be done without, since its disk may only not be mounted.
func TestEmptyFolderIsNoReplacement(t *testing.T) { nettest.Run(t, testEmptyFolderIsNoReplacement) }

func testEmptyFolderIsNoReplacement(t *testing.T) {
	needtest.Slow(t, "runs a cluster until a node counts as unreachable")
	c := Start(t, 5, func(cfg *settings.Config) { cfg.Parity = 1 })
	push(t, c, "app", "v1", 1, c.Members...)
	away, empty := c.Members[3], c.Members[4]
	away.Stop()
	empty.Stop()
	mounted := empty.Config.Home()
	if err := os.Rename(mounted, mounted+".disk"); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.Members[:3] { // whichever leads
		c.Eventually(settleTimeout, "it is known that one node is away", func() error {
			return m.wantMetric(fmt.Sprintf(`atoll_node_state{name=%q,state="unreachable"} 1`, away.Config.Name))
		})
	}
	log := &filetest.Log{}
	empty.Log = log
	empty.Start()
	c.Eventually(settleTimeout, "the node on the empty folder is refused", func() error {
		if !log.Has("check that its disk is mounted") {
			return errors.New("its log does not say so")
		}
		return nil
	})
	empty.cancelRun()
	_ = empty.wait() // It was no member.
	if err := errors.Join(os.RemoveAll(mounted), os.Rename(mounted+".disk", mounted)); err != nil {
		t.Fatal(err)
	}
	empty.Start()
	empty.WaitReady()
	c.Members[0].WaitReady()
	if err := empty.Read(c.Acked()[0]); err != nil {
		t.Errorf("with its disk: %v", err)
	}
	empty.Stop()
	empty.Wipe()
	away.Start()
	away.WaitReady()
	empty.Start()
	empty.WaitReady()
	c.Check()
}

// removeNode asks until the removal no longer waits for a repair, as 'atoll node remove' does.
func removeNode(ctx context.Context, home, name string, force bool) (*cluster.Removal, error) {
	for {
		removal, err := remote.Call(ctx, home, cluster.RemoveNode, cluster.RemoveNodeInput{Node: name, Force: force})
		if err != nil || removal.Waits == nil {
			return removal, err
		}
	}
}
