package blobstore

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep/upkeeptest"
)

// describedCluster has nothing but a description of its nodes.
type describedCluster struct {
	Cluster
	nodes func() []layout.NodeInfo
}

func (describedCluster) Self() string { return "n2" }

func (c describedCluster) Nodes() []layout.NodeInfo { return c.nodes() }

func TestPushBesideAReadOnlyNodeWaitsForReturningRoom(t *testing.T) {
	const size, sweepTime = 1 << 40, 3 * time.Second
	for name, test := range map[string]struct {
		returnsAt string
		wait      time.Duration
		err       error
	}{
		"at the full node":      {"n3", sweepTime, nil},
		"at the read-only node": {"n1", 0, layout.DiskReadOnly},
		"nowhere":               {"", 0, layout.DiskReadOnly},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			describe := func() []layout.NodeInfo {
				nodes := []layout.NodeInfo{{ID: "n1", Obstacle: layout.DiskReadOnly}, {ID: "n2", FreeBytes: size}, {ID: "n3"}}
				for i, n := range nodes {
					nodes[i].Healthy, nodes[i].CapacityBytes = true, size
					if n.ID == test.returnsAt {
						nodes[i].ReturningBytes = size / 2
					}
				}
				if time.Since(began) >= sweepTime {
					nodes[2].FreeBytes = nodes[2].ReturningBytes
				}
				return nodes
			}
			catalog := &testCluster{t: t, Records: upkeeptest.NewRecords()}
			s := &Store{cfg: testConfig(), cluster: describedCluster{nodes: describe}, catalog: catalog, nodeWait: nodeWait}
			_, err := s.planExtent(t.Context(), extentPlan{key: "upload"})
			if !errors.Is(err, test.err) || time.Since(began) != test.wait {
				t.Errorf("with bytes that return %s, the plan ends after %s with: %v", name, time.Since(began), err)
			}
		})
	}
}
