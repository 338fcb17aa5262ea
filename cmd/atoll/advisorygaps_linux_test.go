package main

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/proto"
)

func TestWhatCannotBeCompared(t *testing.T) {
	cluster, nodes := startReadingSite(t, 1)
	s := &advised{site: cluster, nodes: nodes, date: time.Now().Add(-time.Hour).UTC()}
	for i := range 1000 { // The table must have shards.
		s.records = append(s.records, debianAdvisory(fmt.Sprint("CVE-2020-", 1000+i), nodetest.Digest(fmt.Append(nil, i))[7:], "1", "low", s.date))
	}
	s.atoll("cluster settings set inventory true")
	s.atoll("security advisories load " + s.export("CVE-2026-0001", "3.0.2-1", "high"))

	s.pushLayers("arch/app", "one", layerWith("etc/os-release", "ID=arch\nPRETTY_NAME=\"Arch Linux\"\n"))
	s.until("image vulnerabilities arch/app:one", "Not scanned: the system's packages, since the image is built on Arch Linux")
	s.policy(`{rules: [], gates: [{repositories: [arch/app], vulnerabilities: {severity: high}}]}`)
	s.until("gate check arch/app:one", "has no database")

	// Only folding shows that an image has too many layers, if they repeat. It does not wait for anything.
	base := debianLayer("3.0.1-1", 3)
	s.pushLayers("deep/app", "one", slices.Repeat([][]byte{base}, 257)...)
	s.until("security find --vulnerability CVE-2026-0001", "1 image has layers that were not examined")
	s.atoll("security find --vulnerability CVE-2026-0001", "deep/app:one", "!waiting")
	s.atoll("security find --package openssl", "0 waiting, 1 not examined")

	checkLostFeed(s, s.pushLayers("used/app", "one", base))
}

// checkLostFeed shows that a feed whose table is lost does not hold up the events of all later ones.
func checkLostFeed(s *advised, used string) {
	store, ctx := s.nodes[0].Metadata(), s.t.Context()
	store.CountPull("", "used/app", "one", used)
	err := store.FlushPulls(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	feed, err := store.Manifest(ctx, "atoll/advisories", s.status().Feed.Digest)
	if err != nil {
		s.t.Fatal(err)
	}
	table, err := store.Blob(ctx, "atoll/advisories", feed.GetBlobs()[1].GetDigest())
	if err != nil {
		s.t.Fatal(err)
	}
	m, id := s.Members[0], hex.EncodeToString(table.GetExtents()[0].GetId())
	move := func(from, to string) {
		m.Stop() // It has a copy of the table.
		if err := os.Rename(from, to); err != nil {
			s.t.Fatal(err)
		}
		m.Start()
		m.WaitReady()
	}
	files := m.ShardFiles()
	shard := files[slices.IndexFunc(files, func(file string) bool { return strings.Contains(file, id) })]
	aside := filepath.Join(s.t.TempDir(), "shard")
	move(shard, aside)
	defer move(aside, shard)
	for _, cve := range []string{"CVE-2026-0002", "CVE-2026-0003"} {
		s.atoll("security advisories load " + s.export(cve, "3.0.2-1", "high"))
		s.await("the feed is announced", func() bool { return !s.status().Announcing })
	}
	s.atoll("repository events --action vulnerabilities_found", "CVE-2026-0003")
}

func TestLayersOfAnOlderReaderAreReadAgain(t *testing.T) {
	cluster, nodes := startReadingSite(t, 1)
	s := &advised{site: cluster, nodes: nodes, date: time.Now().Add(-time.Hour).UTC()}
	s.atoll("cluster settings set inventory true")
	s.atoll("security advisories load " + s.export("CVE-2026-0001", "3.0.2-1", "high"))
	update := debianLayer("3.0.1-1", 3)
	s.pushLayers("prod/app", "one", debianLayer("3.0.2-1", 3), update, layerWith("srv/server", "\x7fELF"))
	s.until("image vulnerabilities prod/app:one", "CVE-2026-0001")
	s.until("image vulnerabilities prod/app:one", "Not scanned: 1 program (/srv/server)")

	// This older reader has found nothing in the second layer.
	store := nodes[0].Metadata()
	state, _, err := store.LocalLayer(nodetest.Digest(update))
	if err != nil {
		t.Fatal(err)
	}
	s.atoll("cluster settings set inventory false")
	state.List = &proto.StoredList{ReaderVersion: 1}
	if err := store.PutLayerState(t.Context(), &proto.PutLayerState{Digest: nodetest.Digest(update), State: state}); err != nil {
		t.Fatal(err)
	}
	s.until("image vulnerabilities prod/app:one", "1 layer (number 2), since an older release")
	s.policy(`{rules: [], gates: [{repositories: [prod/app], vulnerabilities: {severity: high}, mode: enforce}]}`)
	s.atoll("gate check prod/app:one", "admitted")

	s.Members[0].Stop()
	s.Members[0].Start()
	s.Members[0].WaitReady()
	s.atoll("cluster settings set inventory true")
	s.until("image vulnerabilities prod/app:one", "CVE-2026-0001")
	s.atoll("gate check prod/app:one", "admitted")
	s.policy(`{rules: [], gates: [{repositories: [prod/app], vulnerabilities: {severity: critical, gaps: refuse}}]}`)
	s.until("gate check prod/app:one", "the gate refuses those [1 program (/srv/server)")
}
