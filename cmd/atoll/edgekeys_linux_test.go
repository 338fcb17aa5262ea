package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

func TestEdgesMoveToANewKey(t *testing.T) {
	s, layer := startEdgeSite(t, 1), nodetest.Bytes(99, 1<<20)
	if _, err := s.PushImage("team/app", "large", [][]byte{layer}, s.Members...); err != nil {
		t.Fatal(err)
	}
	large, small := "team/app/blobs/"+nodetest.Digest(layer), s.image("team/app", "small")
	running, off := s.newEdge("running").start(), s.newEdge("off").withMetrics().start()
	s.atoll("edge revoke 1 --group gpu") // So they can't enrol instead.
	off.pulls("kubelet", small)
	off.stop()

	// This pull gets its grant and its frames under the old key, and reads them under the new one.
	asked, release := s.holdFrames()
	pulled := make(chan string, 1)
	go func() { pulled <- running.send("kubelet", "GET", large) }()
	<-asked
	s.atoll("edge group rotate gpu", "by themselves", "--revoke")
	running.awaitLog("renewed its credentials")
	release()
	s.has("the running pull", <-pulled, bytesOf(layer))

	off.start().pulls("kubelet", small)
	off.awaitLog("renewed its credentials")
	s.holdFrames() // So only the neighbour can send the layer, even if a busy machine makes the edge try the cluster.
	off.get("kubelet", large, bytesOf(layer))
	off.awaitMetric("atoll_edge_wrong_pieces_total 0")
	s.atoll("edge group list --json", "key_created")
	s.refused("edge group rotate cpu", "no group of edges cpu")
}

func TestEdgesNeedATokenAfterARevokedKey(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit.log")
	s := startEdgeSite(t, 1, func(cfg *settings.Config) { cfg.Audit.File = audit })
	s.atoll("edge group set gpu --open apps/** --offline 1d")
	e, image := s.newEdge("one").start(), s.image("apps/web", "v1")
	e.pulls("", image)
	s.http(200, "POST", "/ui/edges?group=gpu", "group=gpu&do=rotate&revoke=true", "Content-Type", "application/x-www-form-urlencoded")
	e.get("", image.blob, "status 503")
	s.newEdge("two").launch().isRefused("was revoked")

	s.newToken()
	s.await("the edge has enrolled", func() bool { return strings.Contains(e.send("", "GET", image.tag), "status 200") })
	if e.stores(image.layer) {
		t.Error("the edge keeps bytes for which only the revoked key vouches")
	}
	e.pulls("", image, "!Warning")
	log, err := os.ReadFile(audit)
	e.must(err)
	s.has("the audit log", string(log), "edge group rotate", "all tokens revoked")
}
