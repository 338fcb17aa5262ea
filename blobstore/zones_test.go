package blobstore

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

// startZones starts one node for each letter, in the zone of that name.
func startZones(t *testing.T, zones string, change func(*Config)) *testCluster {
	t.Helper()
	c := startCluster(t, len(zones), change)
	for i, n := range c.nodes {
		n.mu.Lock()
		n.zone = zones[i : i+1]
		n.mu.Unlock()
	}
	return c
}

func (c *testCluster) setRedundancy(redundancy proto.Redundancy) {
	_ = c.ChangeSettings(c.t.Context(), func(s *proto.Settings) { s.Redundancy = redundancy }) // never fails
}

func (c *testCluster) inZone(zone string) []*testNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool { return n.zone != zone })
}

// exposed describes the first extent of the blobs that the loss of a zone would make unreadable; empty if there is none.
func (c *testCluster) exposed(blobs ...*blob) string {
	for _, b := range blobs {
		for _, e := range c.Now(b.extents) {
			for _, lost := range c.nodes {
				left := slices.DeleteFunc(slices.Clone(e.GetHolders()), func(id string) bool { return id == "" || c.node(id).zone == lost.zone })
				if len(left) < int(e.GetLayout().GetDataShards()) {
					return fmt.Sprintf("an extent of %v on %q needs zone %s", e.GetLayout(), e.GetHolders(), lost.zone)
				}
			}
		}
	}
	return ""
}

// pushAnd stores a blob, and calls midway once its first extent has been begun.
func (n *testNode) pushAnd(midway func()) *blob {
	n.cluster.t.Helper()
	content := filetest.Noise(250_000, 1)
	_, extents, err := n.appendAll(Progress{UploadID: "upload"}, &gateReader{content: content, gate: 50_000, reached: midway})
	if err != nil {
		n.cluster.t.Fatal(err)
	}
	return &blob{content: content, extents: extents}
}

// Five shards of 4+2 survive the loss of a node, but not that of a zone. So such an extent must not be acknowledged.
func TestWriteWithoutAHolderSurvivesAZone(t *testing.T) {
	t.Parallel()
	nettest.Subtest(t, "dead", func(t *testing.T) {
		c := startZones(t, "aaabbcc", nil)
		b := c.nodes[0].pushAnd(c.nodes[3].cut)
		if why := c.exposed(b); why != "" {
			t.Error(why)
		}
		c.nodes[5].checkPull(b)
	})
	nettest.Subtest(t, "late", func(t *testing.T) {
		c := startZones(t, "aaabbcc", func(cfg *Config) { cfg.LateDelay, cfg.StallTimeout = testHedge, 3*testStall })
		defer c.nodes[3].hang()()
		if why := c.exposed(c.nodes[0].push(20_000, 1)); why != "" {
			t.Error(why)
		}
	})
}

// A zone is lost in the middle of a push. The push goes on, and its extents are brought into line when the zone is back.
func TestZoneIsLostAndReturns(t *testing.T) {
	for _, zones := range []string{"aaabbcc", "aabb", "aaabb", "aaabc"} {
		t.Run(zones, func(t *testing.T) {
			t.Parallel()
			c := startZones(t, zones, nil)
			c.setRedundancy(proto.Redundancy_REDUNDANCY_ZONE)
			blobs, via := c.pushMany(), c.nodes[len(zones)-1]
			blobs = append(blobs, via.pushAnd(func() {
				for _, n := range c.inZone("a") {
					n.cut()
				}
			}), via.push(100, 20))
			for _, b := range blobs {
				via.checkPull(b)
			}
			for _, n := range c.inZone("a") {
				n.kill()
				n.start()
			}
			for _, n := range c.inZone("a") {
				n.heal()
			}
			defer via.lead()()
			waittest.For(t, waitLimit, "all extents are in line", func() bool { return c.exposed(blobs...) == "" })
			c.waitWhole(via, blobs...)
		})
	}
}

func TestReadsPreferTheirZone(t *testing.T) {
	c := startZones(t, "aaabbb", nil)
	c.setRedundancy(proto.Redundancy_REDUNDANCY_ZONE)
	for _, size := range []int{100, 50_000} { // 1+2 and 2+2: either zone has enough shards.
		e := c.nodes[0].push(size, 1).extents[0]
		l, err := layout.Of(e)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range c.nodes {
			for range 20 { // Each reader has a random order.
				fetch, _ := n.store.newExtentSource(e, l).choose(0, l.Data-1)
				if len(fetch) != l.Data || slices.ContainsFunc(fetch, func(number int) bool { return c.holderOf(e, number).zone != n.zone }) {
					t.Fatalf("%s in zone %s reads the shards %v of %q", n.id, n.zone, fetch, e.GetHolders())
				}
			}
		}
	}
}

// The manual's table of clusters is what the code does.
func TestManualOfZones(t *testing.T) {
	page := filetest.Read(t, "../docs/requirements.md")
	rows := regexp.MustCompile(`(?m)^\| (\d+(?:, \d+)*) \|.*$`).FindAllStringSubmatch(page, -1)
	if len(rows) == 0 {
		t.Fatal("the page has no table of clusters")
	}
	for _, row := range rows {
		var nodes []layout.NodeInfo
		for zone, text := range strings.Split(row[1], ", ") {
			count, _ := strconv.Atoi(text) // The pattern allows only numbers.
			for range count {
				nodes = append(nodes, layout.NodeInfo{ID: strconv.Itoa(len(nodes)), Zone: strconv.Itoa(zone), Healthy: true, FreeBytes: 1})
			}
		}
		if want := fmt.Sprintf("| %s | %s |", row[1], strings.Join(cellsOfManual(nodes), " | ")); row[0] != want {
			t.Errorf("the manual says\n%s\nbut the code does\n%s", row[0], want)
		}
	}
}

// cellsOfManual returns what the manual's table has to say about a cluster.
func cellsOfManual(nodes []layout.NodeInfo) []string {
	cfg := DefaultConfig()
	rules := cfg.rules()
	auto := layout.Protect(nodes, rules)
	rules.Redundancy = proto.Redundancy_REDUNDANCY_ZONE
	zone := layout.Protect(nodes, rules)
	cost := func(p layout.Protection) string { return fmt.Sprintf("%d+%d, %.2f×", p.Data, p.Parity, p.Factor()) }
	cells := []string{strconv.Itoa(auto.Parity), cost(auto), "no", cost(zone), "go on"}
	switch {
	case !zone.Zones:
		cells[3], cells[4] = "not possible", "stop"
	case auto.Zones:
		cells[2], cells[3] = "yes", "the same"
	}
	if zone.Zones && len(zone.NoPushesWithout) > 0 {
		cells[4] = "stop if one node is left"
	}
	return cells
}
