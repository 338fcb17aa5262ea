package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// startInZones starts one node for each letter, in the zone of that name. The letter w is a witness.
func startInZones(t *testing.T, zones string) *Cluster {
	t.Helper()
	next := 0
	c, witnesses := StartWithSpares(t, len(strings.TrimRight(zones, "w")), strings.Count(zones, "w"), func(cfg *settings.Config) {
		cfg.Zone, cfg.Witness = zones[next:next+1], zones[next] == 'w'
		cfg.Auth.EverybodyOperates, cfg.Registry.PlainHTTP = !cfg.Witness, !cfg.Witness
		next++
	})
	c.Add(witnesses...)
	return c
}

// inZones returns the members in the zones with these letters.
func (c *Cluster) inZones(zones string) []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return !strings.Contains(zones, m.Config.Zone) })
}

func (m *Member) setRedundancy(value string) {
	m.cluster.t.Helper()
	var setting cluster.Setting
	if status, code := m.ask("PUT", "/settings/redundancy?value="+value, &setting); status != http.StatusOK || setting.Value != value {
		m.cluster.t.Fatalf("set redundancy to %s: %d %s, %+v", value, status, code, setting)
	}
}

// waitZonesSurvived waits until the status says that any zone may be lost. The tests then try it.
func (m *Member) waitZonesSurvived() {
	m.cluster.t.Helper()
	m.cluster.Eventually(settleTimeout, "the cluster survives the loss of any zone", func() error {
		status, err := m.Status()
		if err == nil && (status.Survives == nil || !status.Survives.Zone) {
			err = fmt.Errorf("it survives %s: %q %q", status.SurvivesText, status.Problems, status.Notes)
		}
		return err
	})
}

// crashZone lets all nodes of a zone die at the same moment.
func (c *Cluster) crashZone(zone string) {
	for _, m := range c.inZones(zone) {
		c.Isolate(m)
	}
	for _, m := range c.inZones(zone) {
		m.cancelRun()
	}
	for _, m := range c.inZones(zone) {
		_ = m.wait() // It can't say goodbye, so it may well complain.
		c.Rejoin(m)
	}
}

func (c *Cluster) restartZone(zone string) {
	for _, m := range c.inZones(zone) {
		m.Start()
	}
	for _, m := range c.inZones(zone) {
		m.WaitReady()
	}
}

// readAll reads everything that was acknowledged, once there is a leader.
func (m *Member) readAll() {
	m.cluster.t.Helper()
	m.cluster.Eventually(FormTimeout, "there is a leader", func() error { return m.running().Metadata().CatchUp(m.cluster.t.Context()) })
	for _, acked := range m.cluster.Acked() {
		if err := m.Read(acked); err != nil {
			m.cluster.t.Fatal(err)
		}
	}
}

// Seven nodes in three racks begin without protection, get it, and lose one rack after the other.
func TestThreeZones(t *testing.T) { nettest.Run(t, testThreeZones) }

func testThreeZones(t *testing.T) {
	needtest.Slow(t, "starts seven nodes")
	c := startInZones(t, "aaabbcc")
	via := c.inZones("c")[0]
	via.setRedundancy("node")
	push(t, c, "app", "old", 1, via)
	large := Digest(Bytes(106, sizes[6]))
	if l := via.extentsOf(t, large)[0].GetLayout(); l.GetDataShards() != 5 {
		t.Fatalf("with redundancy node the layout is %v", l)
	}
	via.setRedundancy("auto")
	via.waitZonesSurvived()

	pushThrough(t, c, via, Bytes(2, 6<<20), func() { c.crashZone("a") })
	push(t, c, "app", "meanwhile", 3, c.inZones("bc")...)
	via.readAll()
	c.restartZone("a")

	drained := c.inZones("a")[0]
	c.Eventually(settleTimeout, "a node is drained", func() error {
		drain, err := via.Call(t.Context(), cluster.DrainNode, cluster.DrainInput{Node: drained.Config.Name})
		if err == nil && drain.Shards > 0 {
			err = fmt.Errorf("drain is %+v", drain)
		}
		return err
	})
	via.waitZonesSurvived()
	c.crashZone("b")
	via.readAll()
}

// The larger room takes pushes alone. The smaller one has a single node, which serves pulls and refuses pushes.
func TestTwoRoomsKeepAllLayers(t *testing.T) { nettest.Run(t, testTwoRoomsKeepAllLayers) }

func testTwoRoomsKeepAllLayers(t *testing.T) {
	c := startInZones(t, "aabw")
	a, b, witness := c.inZones("a")[0], c.inZones("b")[0], c.inZones("w")[0]
	push(t, c, "app", "old", 1, a, b)
	a.setRedundancy("zone")
	a.waitZonesSurvived()

	c.crashZone("b")
	a.readAll()
	push(t, c, "app", "meanwhile", 2, c.inZones("a")...)
	c.restartZone("b")
	b.waitZonesSurvived()

	c.crashZone("a")
	b.readAll()
	if _, err := c.PushBlob("app", Bytes(3, 1<<20), b); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a push to the only data node: %v", err)
	}
	if files := witness.ShardFiles(); len(files) > 0 {
		t.Errorf("the witness has the shards %q", files)
	}
}

func TestRedundancyIsSetAndRestored(t *testing.T) { nettest.Run(t, testRedundancyIsSetAndRestored) }

func testRedundancyIsSetAndRestored(t *testing.T) {
	m, to := startInZones(t, "a").Members[0], filepath.Join(t.TempDir(), "backup")
	if status, code := m.ask("PUT", "/settings/redundancy?value=rack", nil); status != http.StatusBadRequest {
		t.Errorf("an unknown value: %d %s", status, code)
	}
	m.setRedundancy("zone")
	if _, err := backupAt(to).Backup(t.Context(), m.Config.Home(), true, false); err != nil {
		t.Fatal(err)
	}
	restored := startInZones(t, "a").Members[0]
	if _, err := backupAt(to).Restore(t.Context(), restored.Config.Home(), backup.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := restored.running().Metadata().LocalSettings().GetRedundancy(); got != atoll.Redundancy_REDUNDANCY_ZONE {
		t.Errorf("after the restore, redundancy is %v", got)
	}
	var setting cluster.Setting
	if status, _ := restored.ask("DELETE", "/settings/redundancy", &setting); status != http.StatusOK || setting.Value != "auto" || setting.Set {
		t.Errorf("unset: %d, %+v", status, setting)
	}
}

// Shards without a record may belong to writes that the cluster has lost, so none is deleted while a node has such writes.
func TestNoShardIsSweptWhileWritesAreLost(t *testing.T) {
	nettest.Run(t, testNoShardIsSweptWhileWritesAreLost)
}

func testNoShardIsSweptWhileWritesAreLost(t *testing.T) {
	var log filetest.Log
	c := StartWithTokens(t, 3, func(m *Member) {
		m.Tune = func(cfg *blobstore.Config) { cfg.SweepInterval, cfg.SweepGrace = checkSweepInterval, 0 }
		if m.Config.Bootstrap {
			m.Log = &log
		}
	})
	m, marked := c.Members[0], c.Members[2].running().ID()
	store := m.running().Metadata()
	c.Members[2].Stop()
	m.readAll()
	if err := store.SetLostWrites(t.Context(), marked, true); err != nil {
		t.Fatal(err)
	}
	response := m.wantStatus(http.StatusAccepted, "POST", "/v2/app/blobs/uploads/", nil, nil)
	response = m.wantStatus(http.StatusAccepted, "PATCH", response.Header.Get("Location"), Bytes(1, 1<<20), nil)
	files := m.ShardFiles()
	m.wantStatus(http.StatusNoContent, "DELETE", response.Header.Get("Location"), nil, nil)
	dropped := store.Era()
	c.Eventually(settleTimeout, "the shards are old enough for the sweep", func() error {
		if store.Era() < dropped+3 || !log.Has("kept for 'atoll node rescue'") {
			return errors.New("not yet")
		}
		return nil
	})
	if now := m.ShardFiles(); len(files) == 0 || !slices.Equal(now, files) {
		t.Fatalf("of the shards %q, %q are left", files, now)
	}
	if err := store.SetLostWrites(t.Context(), marked, false); err != nil {
		t.Fatal(err)
	}
	c.Eventually(settleTimeout, "the shards are swept", func() error {
		if now := m.ShardFiles(); len(now) > 0 {
			return fmt.Errorf("%q are left", now)
		}
		return nil
	})
}
