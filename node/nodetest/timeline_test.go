package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /timeline", "/timeline", "", operators, ""},
		{"GET /traffic", "/traffic", "", operators, ""},
	}...)
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		err := store.PutTimeline(ctx, &atoll.PutTimeline{Entries: []*atoll.TimelineEntry{{Kind: "repair", UntilUnixMs: 1}}})
		if errors.Is(err, metadata.ErrChanged) { // The leader has filled it.
			return nil
		}
		return err
	})
}

// timelineOf returns the entries whose summary has a text, in pages of two.
func (m *Member) timelineOf(text string) (entries []timeline.TimelineEntry) {
	for page := (api.Page{Limit: 2}); ; {
		list, err := timeline.ListTimeline.Call(m.cluster.t.Context(), remote.Sender(m.Config.Home()), page)
		if err != nil {
			m.cluster.t.Fatal(err)
		}
		entries = append(entries, list.Items...)
		if page.After = list.Next; page.After == "" {
			return slices.DeleteFunc(entries, func(e timeline.TimelineEntry) bool { return !strings.Contains(e.Summary, text) })
		}
	}
}

// awaitEntry waits until exactly one entry has a text, and passes the check.
func (m *Member) awaitEntry(text string, check func(timeline.TimelineEntry) bool) timeline.TimelineEntry {
	m.cluster.t.Helper()
	var found []timeline.TimelineEntry
	m.cluster.Eventually(2*time.Minute, "the timeline says: "+text, func() error {
		if found = m.timelineOf(text); len(found) != 1 || !check(found[0]) {
			return fmt.Errorf("it has %+v", m.timelineOf(""))
		}
		return nil
	})
	return found[0]
}

func endedTimes(count uint32) func(timeline.TimelineEntry) bool {
	return func(e timeline.TimelineEntry) bool { return e.Until != nil && e.Count == count }
}

func hasReason(text string) func(timeline.TimelineEntry) bool {
	return func(e timeline.TimelineEntry) bool { return strings.Contains(e.Reason, text) }
}

// startWithTimeline starts a cluster, and returns its members, the leader first, once the timeline knows them all.
func startWithTimeline(t *testing.T, n int, configure ...func(*settings.Config)) (*Cluster, []*Member) {
	c := Start(t, n, configure...)
	c.WaitWhole()
	leader := c.Leader()
	c.Eventually(FormTimeout, "the timeline knows all processes", func() error {
		stored, err := leader.running().Metadata().LocalTimeline()
		if nodes := stored.Basis.GetNodes(); len(nodes) < n || slices.ContainsFunc(nodes, func(n *atoll.TimelineNode) bool { return n.Process == 0 }) {
			return fmt.Errorf("it has %v", nodes)
		}
		return err
	})
	at := slices.Index(c.Members, leader)
	return c, slices.Concat(c.Members[at:], c.Members[:at])
}

func TestTimelineOfTwoDeadNodes(t *testing.T) { nettest.Run(t, testTimelineOfTwoDeadNodes) }

func testTimelineOfTwoDeadNodes(t *testing.T) {
	c, members := startWithTimeline(t, 3)
	dead, survivor := members[:2], members[2]
	push(t, c, "app", "v1", 1, survivor)
	died := time.Now()
	for _, m := range dead {
		c.Isolate(m)
	}
	for _, m := range dead {
		m.cancelRun()
		_ = m.wait() // It can't say goodbye.
	}
	_, _, err := survivor.expect(http.StatusServiceUnavailable, http.MethodGet, "/v2/app/manifests/v1", nil)
	mustSucceed(t, err)
	survivor.awaitEntry("has no contact with a quorum", func(e timeline.TimelineEntry) bool { return e.Until == nil })
	checkTrafficOfSurvivor(t, survivor)

	returned := time.Now()
	for _, m := range dead {
		c.Rejoin(m)
		m.Start()
	}
	for _, text := range []string{"had no quorum", dead[0].Config.Name + " was away", dead[1].Config.Name + " was away"} {
		e := survivor.awaitEntry(text, endedTimes(1))
		if e.Approximate || e.Reason == "" || e.Since.Sub(died).Abs() > 3*time.Second || e.Until.Sub(returned).Abs() > 10*time.Second {
			t.Errorf("the nodes were dead from %s to %s, and the timeline has %+v", died, returned, e)
		}
	}
	if wrong := survivor.timelineOf(survivor.Config.Name + " was away"); len(wrong) > 0 {
		t.Errorf("the survivor is blamed: %+v", wrong)
	}
}

// checkTrafficOfSurvivor expects a push and one failed pull there, and no figures of the others.
func checkTrafficOfSurvivor(t *testing.T, survivor *Member) {
	nodes, err := timeline.GetTraffic.Call(t.Context(), remote.Sender(survivor.Config.Home()), api.None{})
	mustSucceed(t, err)
	var sum timeline.TrafficMinute
	for _, n := range *nodes {
		if strings.Contains(n.Error, "does not answer") == (n.Node == survivor.Config.Name) {
			t.Errorf("the traffic is %+v", n)
		}
		for _, minute := range n.Minutes {
			sum.Requests += minute.Requests
			sum.Errors += minute.Errors
			sum.LatencyMicroseconds += minute.LatencyMicroseconds
			sum.SentBytes += minute.SentBytes
			sum.ReceivedBytes += minute.ReceivedBytes
		}
	}
	if len(*nodes) != 3 || sum.Requests < 2 || sum.Errors != 1 || min(sum.LatencyMicroseconds, sum.SentBytes, sum.ReceivedBytes) == 0 {
		t.Errorf("the traffic is %+v", *nodes)
	}
}

func TestTimelineOfAPowerLoss(t *testing.T) {
	needtest.Slow(t, "watches an idle cluster")
	nettest.Run(t, testTimelineOfAPowerLoss)
}

func testTimelineOfAPowerLoss(t *testing.T) {
	c, members := startWithTimeline(t, 3)
	died := time.Now()
	for _, m := range members {
		c.Isolate(m)
	}
	for _, m := range members {
		m.cancelRun()
		_ = m.wait() // It can't say goodbye.
	}
	<-time.After(20 * time.Second) // This is the fault, in virtual time.
	for _, m := range members {
		c.Rejoin(m)
		m.Start()
	}
	members[0].WaitReady()
	members[0].awaitEntry("had no quorum", hasReason("all nodes were away"))
	for _, text := range []string{"had no quorum", "n1 was away", "n2 was away", "n3 was away"} {
		e := members[0].awaitEntry(text, endedTimes(1))
		if !e.Approximate || died.Sub(e.Since).Abs() > 31*time.Second || e.TotalMS < 19_000 {
			t.Errorf("the power failed at %s, and the timeline has %+v", died, e)
		}
	}

	store := c.Leader().running().Metadata()
	before, err := store.LocalTimeline()
	mustSucceed(t, err)
	<-time.After(40 * time.Second) // This is the time that is measured.
	after, err := store.LocalTimeline()
	if err != nil || after.Basis.Revision != before.Basis.Revision {
		t.Errorf("an idle cluster has changed %v into %v: %v", before, after, err)
	}
}

func TestTimelineOfAFailingNode(t *testing.T) {
	needtest.Slow(t, "waits for several faults in turn")
	nettest.Run(t, testTimelineOfAFailingNode)
}

func testTimelineOfAFailingNode(t *testing.T) {
	c, members := startWithTimeline(t, 4, func(cfg *settings.Config) { cfg.DownAfter = time.Minute })
	failing, asked := members[0], members[1]
	away := failing.Config.Name + " was away"
	push(t, c, "app", "v1", 1, asked)
	for count := range uint32(4) { // Only absences with the same cause are one entry.
		failing.Crash()
		failing.Start()
		asked.awaitEntry(away, endedTimes(count+1))
		c.WaitWhole()
	}
	c.Firewall(failing)
	asked.awaitEntry("was set aside", hasReason("check the firewalls"))
	failing.Crash()
	asked.awaitEntry("counted as down", hasReason("down-after"))
	asked.awaitEntry("shards were rebuilt", endedTimes(1))
	if wrong := asked.timelineOf("quorum"); len(wrong) > 0 {
		t.Errorf("the cluster has always had a quorum: %+v", wrong)
	}
}
