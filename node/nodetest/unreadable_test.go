package nodetest

import (
	"bytes"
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
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// startWithBackup starts three nodes that are never down on record. The backup of n1 has app:v1, whose layer it returns.
func startWithBackup(t *testing.T) (c *Cluster, layer []byte) {
	t.Helper()
	place := t.TempDir()
	c = Start(t, 3, func(cfg *settings.Config) {
		cfg.DownAfter = 24 * time.Hour
		if cfg.Name == "n1" {
			cfg.Backup.To = place
		}
	})
	layer = c.pushLayer("v1", 1)
	send := remote.Sender(c.Members[0].Config.Home())
	_, err := backups.BackUpNow.Call(t.Context(), send, api.None{})
	c.must(err)
	c.Eventually(settleTimeout, "the backup is done", func() error {
		nodes, err := backups.ListBackups.Call(t.Context(), send, api.None{})
		if err == nil && (*nodes)[0].Pending {
			return errors.New("it is pending")
		}
		return err
	})
	return c, layer
}

// emptyShards damages all shards of a member. A deleted file could still be read, if the member has it open.
func (m *Member) emptyShards() {
	for _, path := range m.ShardFiles() {
		m.cluster.must(os.Truncate(path, 0))
	}
}

func (m *Member) awaitLayer(limit time.Duration, layer []byte) {
	m.cluster.t.Helper()
	m.cluster.Eventually(limit, "the layer is served again", func() error {
		_, _, err := m.expect(http.StatusOK, "GET", "/v2/app/blobs/"+Digest(layer), nil)
		return err
	})
}

func (m *Member) wantNoBrokenImage() {
	t := m.cluster.t
	t.Helper()
	query := events.ListChangesInput{Action: []string{"image_broken"}}
	changes, err := events.ListChanges.Call(t.Context(), remote.Sender(m.Config.Home()), query)
	if err != nil || len(changes.Items) > 0 {
		t.Errorf("broken images were announced: %+v (%v)", changes, err)
	}
}

// recoverAlone has n2 and n3 die with their disks, and recovers n1.
func (c *Cluster) recoverAlone() {
	for _, m := range c.Members {
		m.Crash()
	}
	c.Members[1].Wipe()
	c.Members[2].Wipe()
	c.Members[0].recoverCluster(anyStep)
	c.Members[0].Start()
	c.Members[0].WaitReady()
}

// One shard is damaged, and the holder of another is away, but not down.
func TestUnreadableLayerIsRefilled(t *testing.T) { nettest.Run(t, testUnreadableLayerIsRefilled) }

func testUnreadableLayerIsRefilled(t *testing.T) {
	c, layer := startWithBackup(t)
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	unsaved := c.pushLayer("v2", 2)
	n3.Stop()
	n2.emptyShards()
	n1.awaitLayer(90*time.Second, layer)

	task, faults := n1.refill("")
	wantWords(t, faults, Digest(unsaved), "no copy is known", "bring back")
	if task.Faults != 1 {
		t.Errorf("the task is %+v", task)
	}
	n1.awaitStatus("lack a layer: app:v2;")
	n1.wantStatus(http.StatusOK, "HEAD", "/v2/app/manifests/v2", nil, nil)
	n3.Start()
	n1.awaitStatus("health ok")
	n1.wantNoBrokenImage()
	c.Check()
}

func TestShortRestartStartsNoRefill(t *testing.T) { nettest.Run(t, testShortRestartStartsNoRefill) }

func testShortRestartStartsNoRefill(t *testing.T) {
	c, layer := startWithBackup(t)
	n1, n3 := c.Members[0], c.Members[2]
	before := n1.extentsOf(t, Digest(layer))
	n3.Stop()
	c.Members[1].emptyShards()
	if _, _, err := n1.expect(http.StatusOK, "GET", "/v2/app/blobs/"+Digest(layer), nil); err == nil {
		t.Fatal("the layer can be read")
	}
	<-time.After(15 * time.Second)
	n3.Start()
	n1.awaitStatus("health ok")
	<-time.After(time.Minute)
	if after := n1.extentsOf(t, Digest(layer)); !bytes.Equal(after[0].GetId(), before[0].GetId()) {
		t.Error("the layer was stored again")
	}
	n1.wantNoBrokenImage()
}

// No pull and no scrub has met the damage.
func TestRefillTaskReadsAllLayers(t *testing.T) { nettest.Run(t, testRefillTaskReadsAllLayers) }

func testRefillTaskReadsAllLayers(t *testing.T) {
	c, layer := startWithBackup(t)
	n1 := c.Members[0]
	for _, m := range c.Members[1:] { // The last byte of each shard rots, which no reader has met.
		extent := m.extentsOf(t, Digest(layer))[0]
		path := m.shardFile(extent, slices.Index(extent.GetHolders(), m.running().ID()))
		content, err := os.ReadFile(path)
		c.must(err)
		content[len(layer)/2-1]++
		c.must(os.WriteFile(path, content, 0o600))
	}
	if task, faults := n1.refill(""); task.Blobs != 1 || task.Faults != 0 {
		t.Errorf("the task is %+v, with %s", task, faults)
	}
	n1.awaitLayer(time.Second, layer)
}

func TestRefillWaitsForNewMachines(t *testing.T) { nettest.Run(t, testRefillWaitsForNewMachines) }

func testRefillWaitsForNewMachines(t *testing.T) {
	c, layer := startWithBackup(t)
	n1, n2 := c.Members[0], c.Members[1]
	c.recoverAlone()
	task, faults := n1.refill("")
	wantWords(t, faults, "backups of node n1: it has a copy, but that can't be stored")
	if task.Faults != 1 || strings.Contains(faults, "no source has it") {
		t.Errorf("the task is %+v, with %s", task, faults)
	}
	n1.awaitStatus("lack a layer: app:v1;", "it has a copy, but that can't be stored")
	<-time.After(12 * time.Minute) // The pauses between attempts have grown.
	n2.Start()
	n2.WaitReady()
	n1.awaitLayer(20*time.Second, layer)
	n1.wantNoBrokenImage()
}

func TestLostUploadIsEnded(t *testing.T) { nettest.Run(t, testLostUploadIsEnded) }

func testLostUploadIsEnded(t *testing.T) {
	c := Start(t, 3)
	n1 := c.Members[0]
	response, _, err := n1.expect(http.StatusAccepted, "POST", "/v2/app/blobs/uploads/", nil)
	c.must(err)
	response, _, err = n1.expect(http.StatusAccepted, "PATCH", response.Header.Get("Location"), bytes.NewReader(Bytes(1, 700<<10)))
	c.must(err)
	c.recoverAlone()
	for _, m := range c.Members[1:] {
		m.Start()
		m.WaitReady()
	}
	c.Eventually(2*time.Minute, "a node may fail", func() error {
		status, err := n1.Status()
		if err == nil && (status.Survives == nil || status.Survives.Nodes != 1) {
			return fmt.Errorf("the status is %s, and survives %+v", status.Health, status.Survives)
		}
		return err
	})
	n1.wantStatus(http.StatusNotFound, "GET", response.Header.Get("Location"), nil, nil)
}

// The server of the backups takes connections, and never answers.
func TestStandstillIsAProblem(t *testing.T) { nettest.Run(t, testStandstillIsAProblem) }

func testStandstillIsAProblem(t *testing.T) {
	silent, err := nettest.SocketsOf(t, "bucket").Listen("127.0.0.1:0")
	mustSucceed(t, err)
	defer silent.Close()
	credentials := filepath.Join(t.TempDir(), "credentials")
	mustSucceed(t, os.WriteFile(credentials, []byte("access_key = key\nsecret_key = a-secret-for-tests\n"), 0o600))
	c := Start(t, 3, func(cfg *settings.Config) {
		if cfg.Name == "n1" {
			cfg.Backup.To = "s3://backups/atoll"
			cfg.Backup.S3.Endpoint = "http://" + silent.Addr().String()
			cfg.Backup.S3.CredentialsFile = credentials
		}
	})
	n2, send := c.Members[1], remote.Sender(c.Members[1].Config.Home())
	c.lose(t, c.pushLayer("v1", 1), c.Members...)
	task, err := tasks.Refill.Call(t.Context(), send, tasks.RefillInput{})
	c.must(err)
	<-time.After(30 * time.Second)
	if status := n2.awaitStatus(); strings.Contains(fmt.Sprint(status.Problems), "no byte has moved") {
		t.Errorf("a short silence is a problem: %q", status.Problems)
	}
	const waits = "the refill waits at backups of node n1: no byte has moved for a minute"
	n2.awaitStatus("fail on n1: no byte has moved for a minute", waits)
	<-time.After(2 * time.Second)
	task, err = tasks.GetTask.Call(t.Context(), send, tasks.OfTask{ID: task.ID})
	c.must(err)
	wantWords(t, task.Doing, "blob 1 of 1", waits)
}
