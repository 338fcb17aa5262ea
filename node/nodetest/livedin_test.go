package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

const quickDown = 15 * time.Second

func quicklyDown(cfg *settings.Config) { cfg.DownAfter = quickDown }

// awaitStatus waits until a member's health, problems and notes have all of these words.
func (m *Member) awaitStatus(words ...string) (status *cluster.Status) {
	m.cluster.t.Helper()
	m.cluster.Eventually(settleTimeout, fmt.Sprintf("the status says %q", words), func() (err error) {
		if status, err = m.Status(); err != nil {
			return err
		}
		said := fmt.Sprint("health ", status.Health, status.Problems, status.Notes)
		for _, word := range words {
			if !strings.Contains(said, word) {
				return errors.New(said)
			}
		}
		return nil
	})
	return status
}

// awaitLayout waits until all large extents have a layout, and the disks no other shards.
func (c *Cluster) awaitLayout(k, m uint32) {
	c.t.Helper()
	c.Eventually(settleTimeout, fmt.Sprintf("all extents are %d+%d", k, m), func() error {
		extents, err := c.Members[0].running().Metadata().Extents(nil, 1000)
		unrecorded := 0
		for _, member := range c.Members {
			unrecorded += len(member.ShardFiles())
		}
		for _, e := range extents {
			unrecorded -= len(e.GetHolders())
			if l := e.GetLayout(); e.GetSize() > 128<<10 && (l.GetDataShards() != k || l.GetParityShards() != m) {
				return fmt.Errorf("one is %v", l)
			}
		}
		if unrecorded != 0 {
			return fmt.Errorf("%d shards have no record", unrecorded)
		}
		return err
	})
}

func TestAbsentNodeCostsNoPushAndNoHistory(t *testing.T) {
	nettest.Run(t, testAbsentNodeCostsNoPushAndNoHistory)
}

func testAbsentNodeCostsNoPushAndNoHistory(t *testing.T) {
	const layerBytes = 200 << 10
	c := Start(t, 3, quicklyDown, func(cfg *settings.Config) { cfg.Capacity = 10 * layerBytes })
	n1, n3 := c.Members[0], c.Members[2]
	var deleted string
	for seed := range uint64(11) {
		deleted = n1.pushSeeded("app", fmt.Sprint("v", seed), seed, layerBytes)
	}
	_, _, err := n1.expect(http.StatusAccepted, "DELETE", "/v2/app/manifests/"+deleted, nil)
	c.must(err)
	c.Eventually(settleTimeout, "the status warns", func() error {
		if space := n1.awaitStatus("health ok").Space; space.Healing.MissingBytes == 0 || *space.PushableBytes > 9*layerBytes {
			return fmt.Errorf("%d bytes can be pushed, and %s", *space.PushableBytes, space.Healing.Summary)
		}
		return nil
	})

	n3.Crash()
	n1.awaitStatus("health degraded", "are missing beside the room that is kept for pushes: bring n3 back")
	n1.pushSeeded("app", "small", 20, layerBytes/4)
	n3.Start()
	n3.WaitReady()
	c.awaitLayout(2, 1)
	n1.awaitStatus("health ok")
	history, _, err := n1.running().Metadata().DeletedImages(t.Context(), "app", "", 10)
	if err != nil || len(history) != 1 {
		t.Errorf("history has %v: %v", history, err)
	}
}

func TestGrownClusterConvertsItsBlobs(t *testing.T) { nettest.Run(t, testGrownClusterConvertsItsBlobs) }

func testGrownClusterConvertsItsBlobs(t *testing.T) {
	c, spares := StartWithSpares(t, 1, 2, func(cfg *settings.Config) { cfg.Bootstrap = cfg.Name == "n1" })
	n1 := c.Members[0]
	digest := n1.pushSeeded("app", "v1", 1, 300<<10)
	pause := func(paused bool) {
		change := cluster.ChangeRepairInput{RebalancePaused: fmt.Sprint(paused)}
		_, err := n1.Call(t.Context(), cluster.ChangeRepair, change)
		c.must(err)
	}
	pause(true)
	for _, m := range spares {
		m.Start()
	}
	c.Members = append(c.Members, spares...)
	n1.awaitStatus("health degraded", "their conversion is paused")
	pause(false)
	c.awaitLayout(2, 1)
	c.Eventually(settleTimeout, "the cluster survives a failure", func() error {
		if status := n1.awaitStatus("health ok"); status.Survives == nil || status.Survives.Nodes != 1 {
			return errors.New(status.SurvivesText)
		}
		return nil
	})
	n1.Crash()
	spares[0].wantTag("app", "v1", digest)
	c.must(spares[0].Read(Acked{Repository: "app", Digest: Digest(Bytes(1, 300<<10))}))
}

func TestCopiesOfSmallLayersGainParity(t *testing.T) {
	nettest.Run(t, testCopiesOfSmallLayersGainParity)
}

func testCopiesOfSmallLayersGainParity(t *testing.T) {
	c, spares := StartWithSpares(t, 3, 2)
	for _, m := range slices.Concat(c.Members, spares) {
		m.Tune = func(cfg *blobstore.Config) { cfg.CopiedBlobBytes = blobstore.DefaultConfig().CopiedBlobBytes }
	}
	for _, m := range c.Members {
		m.Crash()
	}
	for _, m := range c.Members {
		m.Start()
	}
	c.WaitWhole()
	c.Members[0].pushSeeded("app", "v1", 1, 300<<10)
	c.awaitLayout(1, 1)
	for _, m := range spares {
		m.Start()
	}
	c.Members = append(c.Members, spares...)
	c.WaitWhole()
	c.awaitLayout(1, 2)
	for _, m := range c.Members {
		c.must(m.Read(Acked{Repository: "app", Digest: Digest(Bytes(1, 300<<10))}))
	}
}

// maintain puts a member into maintenance, through another.
func (m *Member) maintain(other *Member, lasts string) error {
	in := cluster.BeginMaintenanceInput{Node: other.Config.Name, For: lasts}
	_, err := cluster.BeginMaintenance.Call(m.cluster.t.Context(), remote.Sender(m.Config.Home()), in)
	return err
}

func TestMaintenance(t *testing.T) { nettest.Run(t, testMaintenance) }

func testMaintenance(t *testing.T) {
	c := Start(t, 5, quicklyDown)
	planned := c.Leader()
	var others []*Member
	for _, m := range c.Members {
		if m != planned {
			others = append(others, m)
		}
	}
	asked, failing := others[0], others[1]
	asked.pushSeeded("app", "v1", 1, 300<<10)
	c.Eventually(settleTimeout, "the cluster can do without its leader", func() error { return asked.maintain(planned, "3m") })
	if c.Leader() == planned {
		t.Error("the node still leads")
	}
	if err := asked.maintain(failing, "1h"); err == nil || !strings.Contains(err.Error(), planned.Config.Name+" is in maintenance") {
		t.Errorf("a second maintenance: %v", err)
	}

	planned.Stop()
	stopped := time.Now()
	c.Eventually(settleTimeout, "down-after has passed twice", func() error {
		if time.Since(stopped) < 2*quickDown {
			return errors.New("not yet")
		}
		return nil
	})
	asked.awaitStatus("health ok", planned.Config.Name+" is in maintenance until")
	repair, err := asked.Call(t.Context(), cluster.GetRepair, api.None{})
	if err != nil || repair.Done+repair.DownShards > 0 {
		t.Errorf("repair has begun: %+v, %v", repair, err)
	}

	failing.Crash()
	c.Eventually(settleTimeout, "a second failure is repaired", func() error {
		status := asked.awaitStatus("health degraded", "is in maintenance until")
		if status.Blobs.Degraded > 0 {
			return fmt.Errorf("%+v", status.Blobs)
		}
		return nil
	})
	c.Eventually(3*time.Minute, "the maintenance ends by itself", func() error {
		if status, err := asked.Status(); err != nil || !strings.Contains(fmt.Sprint(status.Problems), planned.Config.Name+" is down") {
			return fmt.Errorf("%+v: %w", status, err)
		}
		return nil
	})
}
