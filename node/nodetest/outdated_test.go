package nodetest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/backup"
	atoll "github.com/atollregistry/atoll/proto"
)

// secondRelease is a log that founds its cluster at level 2, and keeps it there until mayRise is set.
type secondRelease struct {
	metadata.Log
	mayRise *atomic.Bool
}

func (l secondRelease) Propose(ctx context.Context, encoded []byte) ([]byte, uint64, error) {
	var command atoll.Command
	if err := pb.Unmarshal(encoded[:len(encoded)-crc32.Size], &command); err != nil {
		return nil, 0, err
	}
	if command.GetRaiseLevel() != nil && !l.mayRise.Load() {
		return nil, 0, consensus.ErrNoLeader
	}
	if founding := command.GetInitCluster(); founding != nil {
		founding.Level = 2
		founding.Policy = nil
	}
	encoded, err := pb.Marshal(&command)
	if err != nil {
		return nil, 0, err
	}
	checksum := crc32.Checksum(encoded, crc32.MakeTable(crc32.Castagnoli))
	return l.Log.Propose(ctx, binary.BigEndian.AppendUint32(encoded, checksum))
}

// startOutdated returns three members of a cluster at level 2, whose upgrade an operator holds.
func startOutdated(t *testing.T) *Cluster {
	c := &Cluster{t: t}
	c.Members = c.configure(1, 3, nil)
	t.Cleanup(c.stopAll)
	first := c.Members[0]
	var mayRise atomic.Bool
	seams := node.Seams{Log: func(log metadata.Log) metadata.Log { return secondRelease{log, &mayRise} }}
	first.Config.Bootstrap = true
	first.Options = []node.Option{node.WithSeams(seams)}
	first.Start()
	first.awaitStatus("serves nothing until")
	hold := func(settings *atoll.Settings) { settings.UpgradeHeld = true }
	if err := first.running().Metadata().ChangeSettings(t.Context(), hold); err != nil {
		t.Fatal(err)
	}
	mayRise.Store(true)
	for _, m := range c.Members[1:] {
		m.Start()
	}
	c.Eventually(FormTimeout, "all are voters", func() error {
		status, err := first.Status()
		if err == nil && (len(status.Nodes) < 3 || !status.Nodes[1].Voter || !status.Nodes[2].Voter) {
			err = fmt.Errorf("the nodes are %+v", status.Nodes)
		}
		return err
	})
	return c
}

func TestOutdatedClusterServesOnceItIsRaised(t *testing.T) {
	nettest.Run(t, testOutdatedClusterServesOnceItIsRaised)
}

func testOutdatedClusterServesOnceItIsRaised(t *testing.T) {
	c := startOutdated(t)
	first, second, dead := c.Members[0], c.Members[1], c.Members[2]
	for _, m := range c.Members {
		status := m.awaitStatus("serves nothing until", "'atoll upgrade resume' releases it")
		if !strings.HasPrefix(status.Summary, "pulls and pushes fail") {
			t.Errorf("the summary of node %s is %q", m.Config.Name, status.Summary)
		}
		m.wantStatus(http.StatusServiceUnavailable, http.MethodGet, "/v2/app/tags/list", nil, nil)
		m.wantStatus(http.StatusServiceUnavailable, http.MethodPost, "/v2/app/blobs/uploads/", nil, nil)
		m.wantStatus(http.StatusServiceUnavailable, http.MethodPost, "/standby/v1/ask", nil, nil)
		if err := m.getOK("http://" + m.Config.Operations.Listen + "/readyz"); err == nil {
			t.Errorf("node %s is ready", m.Config.Name)
		}
		if err := m.getOK("http://" + m.Config.Operations.Listen + "/metrics"); err != nil {
			t.Errorf("metrics of node %s: %v", m.Config.Name, err)
		}
	}
	if _, err := second.running().Metadata().CollectNow(t.Context(), 0); !errors.Is(err, metadata.ErrOutdated) {
		t.Errorf("a collection: %v", err)
	}

	dead.Stop()
	second.wantAtSocket(http.StatusOK, http.MethodPost, "/upgrade/resume")
	first.WaitReady()
	second.WaitReady()
	if level := first.running().Metadata().Level(); level != metadata.ServedLevel {
		t.Errorf("the cluster has level %d", level)
	}

	dead.Start()
	dead.WaitReady()
	digest := first.pushSeeded("app", "v1", 1, 100<<10)
	dead.wantStatus(http.StatusOK, http.MethodGet, "/v2/app/manifests/"+digest, nil, nil)
}

func TestOutdatedClusterIsRecovered(t *testing.T) { nettest.Run(t, testOutdatedClusterIsRecovered) }

func testOutdatedClusterIsRecovered(t *testing.T) {
	c := startOutdated(t)
	survivor := c.Members[0]
	c.Members[1].Stop()
	c.Members[2].Stop()
	status := survivor.awaitStatus("node n3 does not answer", "'atoll cluster recover'")
	if strings.Contains(status.Remedy, "node remove") {
		t.Errorf("without a quorum, the remedy is %q", status.Remedy)
	}

	survivor.Stop()
	recovery := survivor.openRecovery(false)
	if _, err := recovery.Recover(anyStep); err != nil {
		t.Fatal(err)
	}
	survivor.closeRecovery(recovery)
	survivor.Config.Bootstrap = false
	survivor.Start()
	survivor.awaitStatus("'atoll upgrade resume' releases it")
	c.Eventually(FormTimeout, "the node leads", func() error { return survivor.running().Metadata().CatchUp(t.Context()) })
	survivor.wantAtSocket(http.StatusOK, http.MethodPost, "/upgrade/resume")
	survivor.WaitReady()
	survivor.wantStatus(http.StatusOK, http.MethodGet, "/v2/_catalog", nil, nil)
}

// A backup of a later level has records that the cluster can't store yet. None of them may be left out.
func TestRestoreWaitsForTheUpgrade(t *testing.T) { nettest.Run(t, testRestoreWaitsForTheUpgrade) }

func testRestoreWaitsForTheUpgrade(t *testing.T) {
	source, location := Start(t, 1).Members[0], backupAt(t.TempDir())
	overwritten := source.pushSeeded("app", "v1", 1, 1<<10)
	source.pushSeeded("app", "v1", 2, 1<<10)
	if _, err := location.Backup(t.Context(), source.Config.Home(), true, false); err != nil {
		t.Fatal(err)
	}
	source.Stop()

	c := startOutdated(t)
	target := c.Members[0]
	_, err := location.Restore(t.Context(), target.Config.Home(), backup.RestoreOptions{})
	if !strings.Contains(fmt.Sprint(err), "does not serve yet") {
		t.Errorf("a restore into a cluster that does not serve: %v", err)
	}
	target.wantAtSocket(http.StatusOK, http.MethodPost, "/upgrade/resume")
	for _, m := range c.Members {
		m.WaitReady()
	}
	for _, options := range []backup.RestoreOptions{{}, {Project: "app"}} {
		_, err := location.Restore(t.Context(), target.Config.Home(), options)
		if !strings.Contains(fmt.Sprint(err), "'atoll upgrade finish'") {
			t.Errorf("a restore with %+v: %v", options, err)
		}
	}
	target.wantStatus(http.StatusNotFound, http.MethodGet, "/v2/app/tags/list", nil, nil)

	target.wantAtSocket(http.StatusOK, http.MethodPost, "/upgrade/finish")
	summary, err := location.Restore(t.Context(), target.Config.Home(), backup.RestoreOptions{})
	if err != nil || summary.FaultCount > 0 {
		t.Fatalf("after the upgrade: %+v, %v", summary, err)
	}
	target.wantStatus(http.StatusOK, http.MethodGet, "/v2/app/manifests/"+overwritten, nil, nil)
}

// wantAtSocket asks the API as the operator.
func (m *Member) wantAtSocket(status int, method, path string) {
	t := m.cluster.t
	t.Helper()
	request := requesttest.New(t, method, "http://node/api/v1"+path, nil)
	transport := m.operator()
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		t.Errorf("%s %s at the socket of %s: %s, want %d", method, path, m.Config.Name, response.Status, status)
	}
}
