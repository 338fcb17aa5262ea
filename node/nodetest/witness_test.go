package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// placed puts n1, n2, ... into the zones that the letters name. A w makes a witness without a zone.
func placed(letters string) func(*settings.Config) {
	return func(cfg *settings.Config) {
		if letter := string(letters[cfg.Name[1]-'1']); letter == "w" {
			cfg.Witness, cfg.Registry.PlainHTTP = true, false
		} else {
			cfg.Zone = letter
		}
	}
}

// protectZones is 'atoll cluster settings set redundancy zone'.
func (m *Member) protectZones() {
	t := m.cluster.t
	t.Helper()
	err := m.running().Metadata().ChangeSettings(t.Context(), func(s *atoll.Settings) { s.Redundancy = atoll.Redundancy_REDUNDANCY_ZONE })
	if err != nil {
		t.Fatal(err)
	}
}

// refusesToStart starts a member that must end with an error that has the text.
func refusesToStart(t *testing.T, m *Member, text string) {
	t.Helper()
	m.Start()
	if err := m.WaitEnd(); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s ends with %v, not with %q", m.Config.Name, err, text)
	}
}

func TestEitherRoomMayBeLost(t *testing.T) { nettest.Run(t, testEitherRoomMayBeLost) }

func testEitherRoomMayBeLost(t *testing.T) {
	needtest.Slow(t, "has five nodes")
	c := Start(t, 5, placed("aabbw"))
	a, b, witness := c.Members[:2], c.Members[2:4], c.Members[4]
	witness.protectZones()
	if conn, err := c.dial(witness.Config.Registry.Listen); err == nil {
		conn.Close()
		t.Error("the witness has a registry port")
	}
	if witness.getOK("http://"+witness.Config.Operations.Listen+"/readyz/read") == nil {
		t.Error("the witness offers to serve pulls")
	}
	c.WaitWhole()
	if _, err := c.PushImage("team/app", "before", [][]byte{Bytes(1, 3<<20)}, a[0]); err != nil {
		t.Fatal(err)
	}
	before := c.Acked()
	for i, rooms := range [][2][]*Member{{a, b}, {b, a}} {
		lost, left := rooms[0], rooms[1]
		for _, m := range lost {
			c.Isolate(m)
		}
		c.Eventually(FormTimeout, "the other room serves pulls and pushes", func() error {
			for _, acked := range before {
				if err := left[0].Read(acked); err != nil {
					return err
				}
			}
			_, err := c.PushImage("team/app", fmt.Sprint("without-", i), [][]byte{Bytes(uint64(2+i), 1<<20)}, left...)
			return err
		})
		c.Eventually(FormTimeout, "a node of that room leads", func() error {
			status, err := witness.Status()
			if err != nil {
				return err
			}
			for _, n := range status.Nodes {
				if n.Leader && n.Zone == left[0].Config.Zone {
					return nil
				}
			}
			return fmt.Errorf("the nodes are %+v", status.Nodes)
		})
		for _, m := range lost {
			c.Rejoin(m)
		}
		c.WaitWhole()
	}
	if files := witness.ShardFiles(); len(files) > 0 {
		t.Errorf("the witness has shards: %v", files)
	}
	c.Check()
}

// The first rack has three of five votes when the third one is added. It may fail as soon as that one is ready.
func TestVotesAreSpreadWhenAThirdZoneIsReady(t *testing.T) {
	nettest.Run(t, testVotesAreSpreadWhenAThirdZoneIsReady)
}

func testVotesAreSpreadWhenAThirdZoneIsReady(t *testing.T) {
	c, spares := StartWithSpares(t, 5, 1, placed("aaabbc"))
	c.Add(spares...)
	for _, m := range c.Members[:3] {
		c.Isolate(m)
	}
	c.Eventually(FormTimeout, "the other zones have a quorum", func() error {
		return spares[0].running().Metadata().ChangeSettings(t.Context(), func(s *atoll.Settings) { s.RetentionPaused = true })
	})
}

func TestRolesAreFixed(t *testing.T) { nettest.Run(t, testRolesAreFixed) }

func testRolesAreFixed(t *testing.T) {
	c := Start(t, 3, placed("abw"))
	holder, witness := c.Members[1], c.Members[2]
	holder.Stop()
	holder.Config.Witness = true
	refusesToStart(t, holder, "'atoll node drain n2'")
	witness.Stop()
	witness.Config.Witness, witness.Config.Registry.PlainHTTP = false, true
	refusesToStart(t, witness, "start it with --witness")

	holder.Config.Witness = false
	holder.Start()
	holder.WaitReady()
	witness.Wipe()
	refusesToStart(t, witness, "node n3 was a witness")
	witness.Config.Witness = true
	witness.Start()
	witness.WaitReady()
}

// Three voters would let zone a fail, but are worth it only once the shards survive that too.
func TestFewerVotersOnlyForProtectedZones(t *testing.T) {
	nettest.Run(t, testFewerVotersOnlyForProtectedZones)
}

func testFewerVotersOnlyForProtectedZones(t *testing.T) {
	c := Start(t, 5, placed("aaabc"))
	votersAre := func(want int) error {
		status, err := c.Members[4].Status()
		if err != nil {
			return err
		}
		voters := slices.DeleteFunc(status.Nodes, func(n cluster.NodeStatus) bool { return !n.Voter })
		if len(voters) != want {
			return fmt.Errorf("%d nodes vote, not %d: %+v", len(voters), want, voters)
		}
		return nil
	}
	if err := votersAre(5); err != nil {
		t.Fatal(err)
	}
	c.Members[0].protectZones()
	c.Eventually(FormTimeout, "each zone has one vote", func() error { return votersAre(3) })
}

// One room is lost for good, and the witness has a write that the other room lacks. So the cluster is recovered from the witness.
func TestRecoverFromAWitness(t *testing.T) { nettest.Run(t, testRecoverFromAWitness) }

func testRecoverFromAWitness(t *testing.T) {
	c := Start(t, 3, placed("abw"))
	lost, left, witness := c.Members[0], c.Members[1], c.Members[2]
	if _, err := c.PushImage("team/app", "v1", [][]byte{Bytes(1, 1<<20)}, lost); err != nil {
		t.Fatal(err)
	}
	left.Stop()
	c.Eventually(FormTimeout, "a setting changes without n2", func() error {
		return lost.running().Metadata().ChangeSettings(t.Context(), func(s *atoll.Settings) { s.RetentionPaused = true })
	})
	c.Drop(lost)
	witness.Stop()

	witness.recoverCluster(anyStep)
	witness.Start()
	witness.WaitReady()
	left.rejoin(anyStep)
	left.Start()
	left.WaitReady()
	c.Eventually(FormTimeout, "the witness hands over", func() error {
		if c.Leader() != left {
			return errors.New("it still leads")
		}
		return nil
	})
	if !left.running().Metadata().LocalSettings().GetRetentionPaused() {
		t.Error("what only the witness had is lost")
	}
	for _, acked := range c.Acked() {
		if err := left.Read(acked); err != nil {
			t.Error(err)
		}
	}
}

func TestWitnessFormsNoCluster(t *testing.T) { nettest.Run(t, testWitnessFormsNoCluster) }

func testWitnessFormsNoCluster(t *testing.T) {
	c := &Cluster{t: t}
	c.Members = c.configure(2, 2, []func(*settings.Config){placed("wa")})
	t.Cleanup(c.stopAll)
	c.Members[1].Start()
	refusesToStart(t, c.Members[0], "put a node that holds shards first in join")
}

func TestWitnessInTheZoneOfADataNode(t *testing.T) { nettest.Run(t, testWitnessInTheZoneOfADataNode) }

func testWitnessInTheZoneOfADataNode(t *testing.T) {
	c := &Cluster{t: t}
	c.Members = c.configure(1, 2, []func(*settings.Config){placed("aw")})
	t.Cleanup(c.stopAll)
	first, witness := c.Members[0], c.Members[1]
	first.Config.Bootstrap = true
	first.Start()
	first.WaitReady()
	var log filetest.Log
	witness.Config.Zone, witness.Log = "a", &log
	witness.Start()
	witness.WaitReady()
	witness.Stop()
	if !log.Has("this witness is in zone a, like node n1") {
		t.Error("no warning of the witness's zone")
	}
}
