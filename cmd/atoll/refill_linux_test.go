package main

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/nodetest"
)

func TestLostLayerComesBackFromAnEdge(t *testing.T) {
	s := startEdgeSite(t, 1)
	e := s.newEdge("one").start()
	saved := s.imageOf("team/app", "saved", nodetest.Bytes(0, 1<<20)) // An edge stores that in several frames.
	s.image("team/app", "gone")
	e.pulls("kubelet", saved)
	s.atoll("cluster refill", "no blob is known to be lost")
	for _, path := range s.Members[0].ShardFiles() {
		nodetest.FlipBit(t, path)
	}
	s.refused("cluster scrub --now", "2 shards were damaged")
	s.await("the edge has sent the layer", func() bool { return strings.Contains(s.atoll("status --history"), "stored again (edges)") })
	s.has("the layer", s.as("kubelet", s.Members[0], "GET", "/v2/"+saved.blob, ""), "status 200")

	out, err := s.try("cluster refill")
	if err == nil {
		t.Error("a refill that leaves a blob lost does not fail")
	}
	s.has("the refill", out, "breaks team/app:gone", "tried edges: asked", "!team/app:saved")
	tasks := s.site.printed[[]tasks.Task]("cluster task list")
	s.has("the task's page", s.http(200, "GET", "/ui/tasks?of="+tasks[0].ID, ""), "team/app:gone", "Tried edges")
	s.atoll("image show team/app:gone", "a layer is lost")
	s.has("the page", s.http(200, "GET", "/ui/repository?name=team/app", ""), ">broken<")
	s.has("a folder from afar", s.as("ci", s.Members[0], "POST", "/api/v1/tasks/refill?from=/", ""), "status 400", "its socket")
	s.has("who may only pull", s.as("kubelet", s.Members[0], "HEAD", "/v2/team/app/manifests/gone", ""), "status 200")
	s.has("who may push", s.as("ci", s.Members[0], "HEAD", "/v2/team/app/manifests/gone", ""), "status 404")
}
