package nodetest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// waitStatus returns the member's first status that is as wanted.
func (m *Member) waitStatus(what string, wanted func(*cluster.Status) bool) (status *cluster.Status) {
	m.cluster.t.Helper()
	m.cluster.Eventually(FormTimeout, what, func() (err error) {
		if status, err = m.Status(); err == nil && !wanted(status) {
			err = fmt.Errorf("%s, survives %s: %q, %q", status.Condition, status.SurvivesText, status.Problems, status.Notes)
		}
		return err
	})
	return status
}

// waitSurvives is waitStatus for what the cluster survives.
func (m *Member) waitSurvives(text string) *cluster.Status {
	m.cluster.t.Helper()
	return m.waitStatus("the cluster survives "+text, func(s *cluster.Status) bool { return s.SurvivesText == text })
}

// wantSamples fails unless the member's metrics have these lines.
func (m *Member) wantSamples(samples ...string) {
	t := m.cluster.t
	t.Helper()
	text, err := m.operationsPage("/metrics")
	for _, sample := range samples {
		if !strings.Contains(text, "\n"+sample+"\n") {
			t.Errorf("the metrics of %s lack %s (%v)", m.Config.Name, sample, err)
		}
	}
}

// What the status says of an outage is compared with what clients get.
func TestStatusOfAnOutage(t *testing.T) { nettest.Run(t, testStatusOfAnOutage) }

func testStatusOfAnOutage(t *testing.T) {
	c := Start(t, 3, placed("abc"))
	n1, others := c.Members[0], c.Members[1:]
	c.WaitWhole()
	if _, err := c.PushImage("app", "v1", [][]byte{Bytes(1, 3<<20)}, n1); err != nil {
		t.Fatal(err)
	}
	before := n1.waitSurvives("any one zone")
	if *before.Survives != (cluster.Survival{Nodes: 1, Zone: true}) || before.Remedy != "" || before.Space.Nodes != 3 {
		t.Errorf("before the outage: %+v", before)
	}
	n1.wantSamples("atoll_survives_nodes 1", "atoll_survives_zone 1", `atoll_node_info{name="n2",role="data",zone="b"} 1`)

	for _, m := range others {
		m.Crash()
	}
	s := n1.waitStatus("the outage shows", func(s *cluster.Status) bool {
		return s.Condition == "unavailable" && s.Space.Nodes == 1 && s.Blobs.Lost > 0
	})
	if s.Health != cluster.HealthLosing || s.Blobs.OutOfReach != s.Blobs.Lost || *s.Works != (cluster.Works{}) ||
		s.SurvivesText != "nothing more" ||
		s.Space.FreeBytes != s.Nodes[0].FreeBytes || !strings.HasPrefix(s.Remedy, "start n2 and n3 again") {
		t.Errorf("during the outage: %+v", s)
	}
	if response, _, err := n1.Do("GET", "/v2/app/manifests/v1", nil, nil); err != nil || response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a tag during the outage: %v, %v", response, err)
	}
	repair, err := n1.Call(t.Context(), cluster.GetRepair, api.None{})
	if err != nil || !strings.Contains(repair.Blocked, "without a quorum") {
		t.Errorf("repair during the outage: %+v, %v", repair, err)
	}

	for _, m := range others {
		m.Start()
	}
	n1.waitSurvives("any one zone")
	c.Check()
}

func TestStatusAndCommandsKnowZones(t *testing.T) { nettest.Run(t, testStatusAndCommandsKnowZones) }

func testStatusAndCommandsKnowZones(t *testing.T) {
	c := Start(t, 5, placed("aabbw"))
	n1, n2, n3, witness := c.Members[0], c.Members[1], c.Members[2], c.Members[4]
	ctx, home := t.Context(), n3.Config.Home()
	c.WaitWhole()
	if _, err := c.PushImage("app", "v1", [][]byte{Bytes(1, 3<<20)}, n1); err != nil {
		t.Fatal(err)
	}
	s := n3.waitSurvives("any one node, but not zone a or b")
	if !strings.Contains(fmt.Sprint(s.Notes), "take 2 times their size instead of 1.33") || s.Space.Nodes != 4 || !s.Nodes[4].Witness {
		t.Errorf("with redundancy auto: %+v", s)
	}
	n3.wantSamples("atoll_survives_zone 0", "atoll_survives_zone_expected 1", `atoll_node_info{name="n5",role="witness",zone=""} 1`)
	_, err := witness.Call(ctx, cluster.Collect, cluster.CollectInput{})
	wantError(t, err, "a witness collects no garbage")

	n3.protectZones()
	n3.waitSurvives("any one zone")
	_, err = remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n9"})
	wantError(t, err, "its nodes are n1, n2, n3, n4, n5")
	drain, err := remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n1", Cancel: true})
	if err != nil || !strings.Contains(drain.Warning, "is not draining") {
		t.Errorf("without a drain to cancel: %+v, %v", drain, err)
	}
	drain, err = remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n1"})
	if err != nil || !strings.Contains(drain.Warning, "the loss of zone b would stop pushes") {
		t.Errorf("the drain of one node of a room: %+v, %v", drain, err)
	}
	_, err = remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n2"})
	wantError(t, err, "the setting redundancy is zone")
	drain, err = remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n1", Cancel: true})
	if err != nil || drain.Warning != "" {
		t.Fatalf("the cancelled drain: %+v, %v", drain, err)
	}

	c.WaitWhole()
	n3.waitSurvives("any one zone")
	n1.Stop()
	c.Eventually(FormTimeout, "the rest of the room may stop", func() error {
		check, err := n2.Call(ctx, cluster.CheckStop, cluster.CheckStopInput{})
		if err == nil && !check.Ready {
			err = fmt.Errorf("%q", check.Reasons)
		}
		return err
	})
	check, err := remote.Call(ctx, home, cluster.CheckStop, cluster.CheckStopInput{})
	if err != nil || !slices.Contains(check.Reasons, "node n1 does not answer") {
		t.Errorf("may a node of the other room stop? %+v, %v", check, err)
	}

	n2.Crash()
	c.Eventually(settleTimeout, "a drain warns that a zone is away", func() error {
		_, cancelErr := remote.Call(ctx, home, cluster.DrainNode,
			cluster.DrainInput{Node: witness.Config.Name, Cancel: true})
		drain, err := remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: witness.Config.Name})
		if cancelErr != nil || err != nil || !strings.Contains(drain.Warning, "no node answers in zone a") {
			return fmt.Errorf("drain is %+v, %v, %v", drain, cancelErr, err)
		}
		return nil
	})
	_, err = remote.Call(ctx, home, cluster.DrainNode, cluster.DrainInput{Node: "n4"})
	wantError(t, err, "first bring back what does not answer: n1 and n2")
}

func TestStatusNamesBrokenLinks(t *testing.T) { nettest.Run(t, testStatusNamesBrokenLinks) }

func testStatusNamesBrokenLinks(t *testing.T) {
	c := Start(t, 5, placed("aabbw"))
	witness := c.Members[4]
	witness.protectZones()
	c.WaitWhole()
	witness.waitSurvives("any one zone")
	// The room that leads is near, so that no cut causes an election.
	near, far := c.Members[:2], c.Members[2:4]
	leads := func(n cluster.NodeStatus) bool { return n.Leader }
	s := witness.waitStatus("a room leads", func(s *cluster.Status) bool {
		return slices.ContainsFunc(s.Nodes[:4], leads)
	})
	if slices.ContainsFunc(s.Nodes[2:4], leads) {
		near, far = far, near
	}
	names := func(room []*Member) string { return room[0].Config.Name + " and " + room[1].Config.Name }
	says := func(s *cluster.Status, text string) bool { return strings.Contains(fmt.Sprint(s.Problems), text) }

	for _, m := range far {
		c.Cut(witness, m)
	}
	near[0].waitStatus("the link to the witness shows", func(s *cluster.Status) bool {
		return says(s, "separates "+names(far)+" from n5") && s.SurvivesText == "any one node, but not zone "+near[0].Config.Zone
	})

	for _, m := range far {
		c.Heal(witness, m)
		c.Cut(near[0], m)
		c.Cut(near[1], m)
	}
	witness.waitStatus("the split shows at the witness", func(s *cluster.Status) bool {
		return s.Health == cluster.HealthDegraded && says(s, "stays unready") && s.SurvivesText == "nothing more" &&
			s.Remedy == "mend the link that separates n1 and n2 from n3 and n4"
	})
	far[0].waitStatus("the split shows in the room", func(s *cluster.Status) bool {
		return strings.HasPrefix(s.Remedy, "mend the link from this node to "+names(near)) && !says(s, "start ")
	})

	for _, m := range far {
		c.Rejoin(m)
	}
	witness.waitStatus("all is well again", func(s *cluster.Status) bool {
		return s.Health == cluster.HealthOK && s.SurvivesText == "any one zone"
	})
}
