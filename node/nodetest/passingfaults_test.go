//go:build linux

package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// array stands for the storage with the second disks of some nodes. While it stalls, their calls hang.
type array struct {
	over atomic.Pointer[chan struct{}]
	hung atomic.Int64
}

func (a *array) stall() (end func()) {
	over := make(chan struct{})
	a.over.Store(&over)
	return sync.OnceFunc(func() { close(over) })
}

func (a *array) wait(path string) {
	if over := a.over.Load(); over != nil && strings.Contains(path, "disk2") {
		a.hung.Add(1)
		<-*over
	}
}

// startOnArray starts three nodes with two disks each. The second disks of the first so many are on the array.
func startOnArray(t *testing.T, nodes int) (*Cluster, *array) {
	a := &array{}
	c := StartWithTokens(t, 3, func(m *Member) {
		m.Config.Data = append(m.Config.Data, filepath.Join(t.TempDir(), "disk2"))
		m.Config.CacheBytes = 0
		if nodes--; nodes < 0 {
			return
		}
		m.Tune = func(cfg *blobstore.Config) {
			cfg.MaxShardReads = 2
			cfg.WatchReads = func(folder string, _ bool) { a.wait(folder) }
			cfg.WatchSteps = func(step disk.Step) {
				if step.Op == disk.OpSync {
					a.wait(step.Path)
				}
			}
		}
	})
	fillDisks(t, c, 0)
	return c, a
}

func (m *Member) shardsOnDisk(number int) int {
	files, _ := filepath.Glob(filepath.Join(m.Config.Data[number], "shards", "??", "*.?")) // It fails only for a wrong pattern.
	return len(files)
}

func (m *Member) checkStop(t *testing.T) *cluster.StopCheck {
	t.Helper()
	check, err := cluster.CheckStop.Call(t.Context(), remote.Sender(m.Config.Home()), cluster.CheckStopInput{})
	m.cluster.must(err)
	return check
}

func TestHangingDiskFailsAloneAndReturns(t *testing.T) {
	nettest.Run(t, testHangingDiskFailsAloneAndReturns)
}

func testHangingDiskFailsAloneAndReturns(t *testing.T) {
	c, array := startOnArray(t, 1)
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	end := array.stall()
	defer end()
	c.checkContent()
	status := n2.awaitStatus("of node n1 is out of service")
	c.Eventually(3*time.Second, "no promise counts on the disk", func() (err error) {
		if status, err = n2.Status(); err == nil && status.Survives != nil && status.Survives.Nodes > 0 {
			return errors.New(status.SurvivesText)
		}
		return err
	})
	if check := n2.checkStop(t); check.Ready || array.hung.Load() == 0 {
		t.Errorf("after %d calls have hung, the stop check says %+v", array.hung.Load(), check)
	}
	c.Eventually(3*time.Minute, "the shards are rebuilt on the sound disk", func() error {
		if check := n2.checkStop(t); !check.Ready {
			return fmt.Errorf("%q", check.Reasons)
		}
		return nil
	})
	n2.Stop()
	for _, acked := range c.Acked() {
		c.must(n1.Read(acked), n3.Read(acked))
	}
	n2.Start()
	end()
	n3.awaitStatus("health ok")
	before := n1.shardsOnDisk(1)
	fillDisks(t, c, 100)
	if n1.shardsOnDisk(1) <= before {
		t.Error("the disk that is back gets no shards")
	}
	c.checkContent()
}

func TestStallOfAllNodesStartsNoRepair(t *testing.T) {
	nettest.Run(t, testStallOfAllNodesStartsNoRepair)
}

func testStallOfAllNodesStartsNoRepair(t *testing.T) {
	c, array := startOnArray(t, 3)
	n1 := c.Members[0]
	before := n1.shardsOnDisk(0)
	end := array.stall()
	defer end()
	time.Sleep(4 * time.Minute) // of virtual time
	n1.awaitStatus("of node n1 is out of service", "of node n3 is out of service")
	end()
	n1.awaitStatus("health ok")
	repair, err := n1.Call(t.Context(), cluster.GetRepair, api.None{})
	c.must(err)
	if now := n1.shardsOnDisk(0); now != before || repair.DegradedExtents > 0 {
		t.Errorf("the disk with the metadata had %d shards and has %d; %d extents are degraded", before, now, repair.DegradedExtents)
	}
	fillDisks(t, c, 100)
	c.Check()
}

func TestShardsOutOfReachHideNoTag(t *testing.T) { nettest.Run(t, testShardsOutOfReachHideNoTag) }

func testShardsOutOfReachHideNoTag(t *testing.T) {
	c, array := startOnArray(t, 2)
	n3 := c.Members[2]
	const images = 24
	for i := range uint64(images) {
		_, err := c.PushImage("app", fmt.Sprint("t", i), [][]byte{Bytes(500+i, 150<<10)}, n3)
		c.must(err)
	}
	end := array.stall()
	defer end()
	c.Eventually(3*time.Minute, "blobs are out of reach", func() error {
		status, err := n3.Status()
		degraded, countErr := n3.running().Metadata().CountDegraded()
		if err == nil && (status.Blobs.OutOfReach < 2 || degraded < 2) {
			return fmt.Errorf("%+v, and %d extents lack shards on record", status.Blobs, degraded)
		}
		return errors.Join(err, countErr)
	})
	time.Sleep(30 * time.Second) // of virtual time, in which the second node reports its shards
	for i := range images {
		_, _, err := n3.expect(http.StatusOK, http.MethodHead, fmt.Sprint("/v2/app/manifests/t", i), nil)
		c.must(err)
	}
	time.Sleep(10 * time.Minute) // of virtual time, in which the leader's pauses grow
	end()
	back := time.Now()
	n3.awaitStatus("health ok")
	if took := time.Since(back); took > 30*time.Second {
		t.Errorf("the shards count again only after %s", took)
	}
	c.checkContent()
}

func TestPushOutlastsRollingRestart(t *testing.T) { nettest.Run(t, testPushOutlastsRollingRestart) }

// The client sends nothing while a node stops, and a little more as the next one is about to.
func testPushOutlastsRollingRestart(t *testing.T) {
	c := Start(t, 3)
	n1 := c.Members[0]
	passHeartbeats()
	const piece = 1300 << 10
	layer := Bytes(1, 5*piece)
	body, client := io.Pipe()
	pushed := make(chan error, 1)
	go func() {
		_, _, err := n1.expect(http.StatusCreated, http.MethodPost, "/v2/app/blobs/uploads/?digest="+Digest(layer), body)
		pushed <- errors.Join(err, body.Close())
	}()
	rest := bytes.NewReader(layer)
	for _, m := range []*Member{c.Members[1], c.Members[2], c.Members[1]} {
		_, err := io.CopyN(client, rest, piece)
		c.must(err)
		c.Eventually(10*time.Second, "the node may stop", func() error {
			if check := m.checkStop(t); !check.Ready {
				return fmt.Errorf("%q", check.Reasons)
			}
			return nil
		})
		began := time.Now()
		m.Stop()
		if took := time.Since(began); took > 8*time.Second {
			t.Errorf("the stop of %s took %s", m.Config.Name, took)
		}
		m.Start()
		m.WaitReady()
	}
	_, err := io.Copy(client, rest)
	c.must(err, client.Close(), <-pushed)
	extents := n1.extentsOf(t, Digest(layer))
	if len(extents) < 3 {
		t.Errorf("the layer has %d extents, so no stop has met it", len(extents))
	}
	_, got, err := n1.expect(http.StatusOK, http.MethodGet, "/v2/app/blobs/"+Digest(layer), nil)
	if err != nil || !bytes.Equal(got, layer) {
		t.Errorf("the pull has %d bytes of %d: %v", len(got), len(layer), err)
	}
}

func TestOneStartWithEmptyMountPoint(t *testing.T) { nettest.Run(t, testOneStartWithEmptyMountPoint) }

func testOneStartWithEmptyMountPoint(t *testing.T) {
	c := StartWithTokens(t, 3, nil)
	n1, n3 := c.Members[0], c.Members[2]
	n3.Stop()
	n3.Config.Token = c.Token(1) // The empty folder uses it up.
	n3.Start()
	n3.WaitReady()
	passHeartbeats()
	layer := c.pushLayer("v1", 1)
	former := n3.running().ID()
	loseShards(t, n1.extentsOf(t, Digest(layer)), n1)
	n3.Stop()
	unmounted := n3.Config.Home() + ".unmounted"
	c.must(os.Rename(n3.Config.Home(), unmounted))
	n3.Start()
	n3.WaitReady()
	if n3.running().ID() == former {
		t.Fatal("the empty folder has not replaced the node")
	}
	n3.Stop()
	n3.Wipe()
	c.must(os.Rename(unmounted, n3.Config.Home()))
	n3.Start()
	n1.awaitStatus("health ok")
	n3.WaitReady()
	c.Check()
}
