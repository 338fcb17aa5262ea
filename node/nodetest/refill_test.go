package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// pushLayer pushes app:TAG with one layer that has two data shards on three nodes.
func (c *Cluster) pushLayer(tag string, seed uint64) (layer []byte) {
	c.t.Helper()
	layer = Bytes(seed, 700<<10)
	_, err := c.PushImage("app", tag, [][]byte{layer}, c.Members[0])
	c.must(err)
	return layer
}

// lose rots the shards of a layer on some members, and has the scrub find that.
func (c *Cluster) lose(t *testing.T, layer []byte, on ...*Member) {
	t.Helper()
	extent := c.Members[0].extentsOf(t, Digest(layer))[0]
	for _, m := range on {
		FlipBit(t, m.shardFile(extent, slices.Index(extent.GetHolders(), m.running().ID())))
	}
	if c.scrubAll() == 0 {
		t.Fatal("the scrub has found no damage")
	}
	c.Eventually(settleTimeout, "the loss is on record, or over", func() error {
		now := c.Members[0].extentsOf(t, Digest(layer))[0]
		if bytes.Equal(now.GetId(), extent.GetId()) && !c.Members[0].running().Metadata().IsLost(Digest(layer)) {
			return fmt.Errorf("damaged are %v", now.GetDamagedShards())
		}
		return nil
	})
}

// awaitRefill waits until the timeline names a layer's source, and all nodes read it from new shards.
func (c *Cluster) awaitRefill(t *testing.T, source string, layer []byte) {
	t.Helper()
	c.Members[0].awaitEntry("stored again ("+source+")", func(e timeline.TimelineEntry) bool { return strings.Contains(e.Reason, Digest(layer)) })
	if bad := c.verify(t); len(bad) > 0 {
		t.Errorf("after the refill from %s, these are bad: %v", source, bad)
	}
}

// refill runs the task, and returns it with its faults as text.
func (m *Member) refill(from string) (task *tasks.Task, faults string) {
	c, ctx, send := m.cluster, m.cluster.t.Context(), remote.Sender(m.Config.Home())
	c.t.Helper()
	task, err := tasks.Refill.Call(ctx, send, tasks.RefillInput{From: from})
	c.must(err)
	c.Eventually(5*time.Minute, "the refill ends", func() (err error) {
		if task, err = tasks.GetTask.Call(ctx, send, tasks.OfTask{ID: task.ID}); err == nil && task.Ended == nil {
			err = errors.New("it runs")
		}
		return err
	})
	found, err := tasks.ListTaskFaults.Call(ctx, send, tasks.ListTaskFaultsInput{ID: task.ID})
	c.must(err)
	return task, fmt.Sprint(found.Items)
}

func wantWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is missing in: %s", word, text)
		}
	}
}

func TestRefillFromACache(t *testing.T) { nettest.Run(t, testRefillFromACache) }

func testRefillFromACache(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.CacheBytes = 16 << 20 })
	layer, holder := c.pushLayer("v1", 1), c.follower()
	holder.mustPull(Digest(layer), layer)
	holder.mustPull(Digest(layer), layer)
	holder.kept(Digest(layer))
	c.lose(t, layer, c.Members[:2]...)
	c.awaitRefill(t, "caches", layer)
	c.Check()
}

// Each damaged shard still has sound cells, but the records count whole shards.
func TestRefillFromDamagedShards(t *testing.T) { nettest.Run(t, testRefillFromDamagedShards) }

func testRefillFromDamagedShards(t *testing.T) {
	c := Start(t, 3)
	layer := Bytes(1, 3<<20)
	digest, err := c.PushBlob("app", layer, c.Members[0])
	c.must(err)
	extent := c.Members[0].extentsOf(t, digest)[0]
	for i, m := range c.Members {
		path := m.shardFile(extent, slices.Index(extent.GetHolders(), m.running().ID()))
		content, err := os.ReadFile(path)
		c.must(err)
		content[i*300<<10]++
		c.must(os.WriteFile(path, content, 0o600))
	}
	if found := c.scrubAll(); found == 0 {
		t.Fatal("the scrub has found no damage")
	}
	c.Check()
}

// The records call the layer sound, so the bytes of the second push are a duplicate.
func TestPushHealsRotThatNobodyHasMet(t *testing.T) { nettest.Run(t, testPushHealsRotThatNobodyHasMet) }

func testPushHealsRotThatNobodyHasMet(t *testing.T) {
	c := Start(t, 3)
	layer := c.pushLayer("v1", 1)
	for _, m := range c.Members[:2] {
		path, old := m.ShardFiles()[0], time.Now().Add(-time.Hour)
		FlipBit(t, path)
		c.must(os.Chtimes(path, old, old))
	}
	_, err := c.PushBlob("other", layer, c.Members[0])
	c.must(err)
	c.awaitRefill(t, "shard files", layer)
	c.Check()
}

func TestLossIsToldInImages(t *testing.T) { nettest.Run(t, testLossIsToldInImages) }

func testLossIsToldInImages(t *testing.T) {
	c := Start(t, 3)
	m, send := c.Members[2], remote.Sender(c.Members[2].Config.Home())
	layer := c.pushLayer("seven", 1)
	c.pushLayer("eight", 2)
	c.lose(t, layer, c.Members[:2]...)
	status := m.awaitStatus("lack a layer: app:seven;", "has tried caches, shard files")
	if strings.Contains(fmt.Sprint(status.Problems), "eight") {
		t.Errorf("a sound image is named: %v", status.Problems)
	}
	task, faults := m.refill("")
	wantWords(t, faults, Digest(layer), "[app:seven]", "caches of node n1: the blob is not cached", "shard files: too few")
	if task.Faults != 1 || task.Blobs != 0 {
		t.Errorf("the task is %+v", task)
	}
	tags, err := contents.ListTags.Call(t.Context(), send, contents.ListTagsInput{Repository: "app"})
	c.must(err)
	for _, tag := range tags.Items {
		if tag.Broken != (tag.Name == "seven") {
			t.Errorf("tag %s is broken: %t", tag.Name, tag.Broken)
		}
	}
	<-time.After(time.Minute) // More attempts must bring no more events.
	changes, err := events.ListChanges.Call(t.Context(), send, events.ListChangesInput{Action: []string{"image_broken"}})
	if err != nil || len(changes.Items) != 1 || fmt.Sprint(*changes.Items[0].Loss) != "{"+Digest(layer)+" [seven] [caches shard files]}" {
		t.Errorf("the events are %+v (%v)", changes.Items, err)
	}

	m.wantStatus(http.StatusNotFound, "HEAD", "/v2/app/manifests/seven", nil, nil)
	m.wantStatus(http.StatusOK, "HEAD", "/v2/app/manifests/seven", nil, http.Header{"User-Agent": {"containerd/2.0"}})
	m.wantStatus(http.StatusOK, "GET", "/v2/app/manifests/seven", nil, nil)
	m.wantStatus(http.StatusOK, "HEAD", "/v2/app/manifests/eight", nil, nil)
	c.pushLayer("seven", 1)
	m.wantStatus(http.StatusOK, "HEAD", "/v2/app/manifests/seven", nil, nil)
	m.awaitEntry("too few shards", func(e timeline.TimelineEntry) bool { return e.Until != nil })
	c.Check()
}

// A node is dead, and another has lost a shard without knowing it.
func TestRemovalWaitsForTheRepair(t *testing.T) { nettest.Run(t, testRemovalWaitsForTheRepair) }

func testRemovalWaitsForTheRepair(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.DownAfter = time.Hour })
	n1, n3 := c.Members[0], c.Members[2]
	layer := c.pushLayer("v1", 1)
	c.pushLayer("v2", 2)
	loseShards(t, n1.extentsOf(t, Digest(layer)), n1)
	n3.Crash()
	c.Eventually(settleTimeout, "n3 is away on record", func() error {
		if n1.recordOf("n3").GetLiveness() == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	removal, err := removeNode(ctx, n1.Config.Home(), "n3", false)
	if err != nil || removal.Removed || len(removal.Lost) != 1 || !slices.Equal(removal.Lost[0].Images, []string{"app:v1"}) {
		t.Fatalf("the removal is %+v (%v)", removal, err)
	}
	wantWords(t, removal.Refusal, "'atoll node drain n3 --cancel'")
	if task, faults := n1.refill(""); task.Faults != 1 {
		t.Errorf("while n3 is not down yet, the refill is %+v, with %s", task, faults)
	}

	removal, err = removeNode(ctx, n1.Config.Home(), "n3", true)
	if err != nil || !removal.Removed {
		t.Fatalf("the removal by force is %+v (%v)", removal, err)
	}
	c.drop(n3)
	for from, says := range map[string]string{t.TempDir(): "is mounted there", filepath.Join(t.TempDir(), "none"): "no such file"} {
		task, _ := n1.refill(from)
		wantWords(t, task.Error, says)
	}
	before := n3.ShardFiles()
	if task, faults := n1.refill(n3.Config.Home()); task.Blobs != 1 || task.Faults != 0 || !slices.Equal(before, n3.ShardFiles()) {
		t.Errorf("the refill from the old folder is %+v, with %s", task, faults)
	}
	c.awaitRefill(t, "shard files", layer)
	c.Check()
}

func TestRefillFromTheCacheOfAnOldFolder(t *testing.T) {
	nettest.Run(t, testRefillFromTheCacheOfAnOldFolder)
}

func testRefillFromTheCacheOfAnOldFolder(t *testing.T) {
	c, old := Start(t, 3), t.TempDir()
	cached := Start(t, 3, withCache)
	layer, holder := c.pushLayer("v1", 1), cached.Members[0]
	cached.pushLayer("v1", 1)
	holder.mustPull(Digest(layer), layer)
	holder.mustPull(Digest(layer), layer)
	piece := holder.kept(Digest(layer))
	c.must(os.Link(piece, filepath.Join(old, filepath.Base(piece))))
	c.lose(t, layer, c.Members...)
	if task, faults := c.Members[0].refill(old); task.Blobs != 1 {
		t.Errorf("the refill is %+v, with %s", task, faults)
	}
	c.awaitRefill(t, "old folder", layer)

	// The shards of another cluster have only the size in common.
	other := Start(t, 1)
	other.pushLayer("v1", 1)
	decoy := other.pushLayer("v2", 2)
	c.lose(t, layer, c.Members...)
	if task, faults := c.Members[0].refill(other.Members[0].Config.Home()); task.Blobs != 1 || len(decoy) != len(layer) {
		t.Errorf("the refill is %+v, with %s", task, faults)
	}
	c.awaitRefill(t, "shard files", layer)
	c.Check()
}

func TestRemovedNodeReturnsWithItsShards(t *testing.T) {
	nettest.Run(t, testRemovedNodeReturnsWithItsShards)
}

func testRemovedNodeReturnsWithItsShards(t *testing.T) {
	c := StartWithTokens(t, 3, nil)
	n1, n3 := c.Members[0], c.Members[2]
	layer := c.pushLayer("v1", 1)
	former := n3.running().ID()
	loseShards(t, n1.extentsOf(t, Digest(layer)), n1)
	n3.Stop()
	_, err := removeNode(t.Context(), n1.Config.Home(), "n3", true)
	c.must(err)
	n1.awaitStatus("lack a layer: app:v1")
	n3.Start()
	n3.wantRemovedEnd()

	pipe, feed, err := os.Pipe() // As with --token-file <(COMMAND), it can be read only once.
	c.must(err)
	defer pipe.Close()
	_, err = feed.WriteString(c.Token(1))
	c.must(err, feed.Close())
	n3.Config.Token, n3.Config.TokenFile = "", fmt.Sprint("/dev/fd/", pipe.Fd())
	n3.Start()
	n3.WaitReady()
	if n3.running().ID() == former {
		t.Error("the node has its former id")
	}
	n1.awaitStatus("health ok")
	c.Check()
}

func TestRefillBetweenSites(t *testing.T) {
	t.Parallel()
	main, second := Start(t, 1), Start(t, 1)
	atMain, atSecond := remote.Sender(main.Members[0].Config.Home()), remote.Sender(second.Members[0].Config.Home())
	one, two := main.pushLayer("v1", 1), main.pushLayer("v2", 2)
	token, err := standbys.AddToken.Call(t.Context(), atMain, struct{ Body standbys.NewStandbyToken }{})
	main.must(err)
	follow := standbys.PrimaryToFollow{URL: main.Members[0].URL(), Token: token.Token}
	_, err = standbys.Follow.Call(t.Context(), atSecond, struct{ Body standbys.PrimaryToFollow }{follow})
	main.must(err)
	second.Eventually(3*time.Minute, "the first copy is complete", func() error {
		status, err := standbys.GetStatus.Call(t.Context(), atSecond, api.None{})
		if err == nil && status.Standbys[0].State != standbys.Following {
			return fmt.Errorf("%+v", status)
		}
		return err
	})
	main.lose(t, one, main.Members...)
	second.lose(t, two, second.Members...)
	main.awaitRefill(t, "standbys", one)
	second.awaitRefill(t, "primary", two)
}

func TestRefillFromOtherRegistries(t *testing.T) {
	t.Parallel()
	c := Start(t, 1)
	r := c.Members[0].addUpstream(t, "hub", "1h", registrytest.Options{})
	cached, pulled := Bytes(1, 200<<10), Bytes(2, 200<<10)
	r.wantContent("base/blobs/"+Digest(cached), r.Image("base", "v1", cached).Layers[0])
	r.Image("library/tool", "v1", pulled)
	r.operate("POST", "/mirrors", map[string]any{"name": "in", "from": r.URL, "ca": r.CA, "repositories": []string{"library/tool"}, "prefix": "copy/", "strip": "1"})
	c.Eventually(settleTimeout, "both layers are stored", func() error {
		_, err := c.Members[0].running().Metadata().ManifestByTag(t.Context(), "copy/tool", "v1")
		_, missing := c.Members[0].running().Metadata().StoredBlob(t.Context(), Digest(cached))
		return errors.Join(err, missing)
	})
	loseShards(t, c.Members[0].extentsOf(t, Digest(cached)), c.Members...)
	c.lose(t, pulled, c.Members...)
	c.awaitRefill(t, "mirrors", pulled)
	c.awaitRefill(t, "upstreams", cached)
}
