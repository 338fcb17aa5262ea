package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/recovery/rescue"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/proto"
)

// loseWrites has the cluster lose what write does, which only keeper and the nodes in reset acknowledge. Then keeper is away, and
// those return to copies that are as new as all that anybody else knows. The cluster goes on with since, and keeper finds that out.
func (c *Cluster) loseWrites(keeper *Member, reset []*Member, write, since func()) {
	c.t.Helper()
	c.rollBack(keeper, reset, write, filepath.Join(keeper.Config.Home(), datafolder.StateDir)) // As after a kill, only its log has the last writes.
	since()
	keeper.findLostWrites()
}

// rollBack is the first part of that. It resets these further folders too.
func (c *Cluster) rollBack(keeper *Member, reset []*Member, write func(), folders ...string) {
	c.t.Helper()
	c.catchUp(c.Members...)
	c.stopAll()
	for _, m := range reset {
		folders = append(folders, m.Config.Home())
	}
	for _, folder := range folders {
		c.must(copyFolder(folder, folder+".copy"))
	}
	c.startTogether(append(reset, keeper))
	write()
	c.catchUp(keeper)
	c.stopAll()
	for _, folder := range folders {
		c.must(os.RemoveAll(folder), os.Rename(folder+".copy", folder))
	}
	c.startTogether(slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return m == keeper }))
}

func (c *Cluster) catchUp(members ...*Member) {
	c.t.Helper()
	for _, m := range members {
		c.Eventually(FormTimeout, m.Config.Name+" has caught up", func() error { return m.running().Metadata().CatchUp(c.t.Context()) })
	}
}

// findLostWrites starts a node and stops it once it has noticed its lost writes. It would soon end by itself, but without closing
// anything, as a process may. A long timeout puts that off.
func (m *Member) findLostWrites() {
	m.cluster.t.Helper()
	usual := m.Config.Cluster.ElectionTimeout
	m.Config.Cluster.ElectionTimeout = 10 * time.Second
	m.Start()
	m.Config.Cluster.ElectionTimeout = usual
	m.cluster.Eventually(FormTimeout, "the node notices its lost writes", func() error {
		log := consensus.Config{Dir: filepath.Join(m.Config.Home(), datafolder.RaftDir), GroupID: func() string { return "" }}
		if lost, err := consensus.HasLostWrites(log); err != nil || lost {
			return err
		}
		return errors.New("it has not")
	})
	m.Stop()
	if m.Start(); !errors.Is(m.WaitEnd(), consensus.ErrWritesLost) {
		m.cluster.t.Fatalf("the node with the lost writes ended with %v", m.WaitEnd())
	}
}

func (c *Cluster) startTogether(members []*Member) {
	c.t.Helper()
	for _, m := range members {
		m.Start()
	}
	for _, m := range members {
		m.WaitReady()
	}
}

func (c *Cluster) must(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

func (m *Member) rescue(discard bool) (report string, err error) {
	keepsCache := node.WithBlobstore(func(cfg *blobstore.Config) {
		if cfg.IsDeleted != nil {
			m.cluster.t.Error("a rescue that takes a minute would purge the lost layers from the cache")
		}
	})
	n, err := node.New(m.Config, m.logger(), append(m.networkOptions(), keepsCache)...)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*FormTimeout)
	defer cancel()
	var out strings.Builder
	err = n.Rescue(ctx, discard, &out)
	m.cluster.t.Logf("rescue: %v\n%s", err, &out)
	return out.String(), err
}

// keepsAllShards reports whether the cluster sweeps nothing because of lost writes.
func (m *Member) keepsAllShards() bool {
	_, _, err := m.running().Metadata().LiveShards(context.Background(), nil)
	return errors.Is(err, metadata.ErrPrecondition)
}

// pushSeeded pushes an image whose layer has so many bytes.
func (m *Member) pushSeeded(repository, tag string, seed uint64, size int) (digest string) {
	m.cluster.t.Helper()
	m.cluster.Eventually(FormTimeout, "an image is pushed", func() (err error) {
		digest, err = m.cluster.PushImage(repository, tag, [][]byte{Bytes(seed, size)}, m)
		return err
	})
	return digest
}

// pushIndex pushes an image index with these further fields, by its digest if tag is empty.
func (m *Member) pushIndex(repository, tag, fields string) (digest string) {
	m.cluster.t.Helper()
	const indexType = "application/vnd.oci.image.index.v1+json"
	content := fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,%s}`, indexType, fields)
	acked := Acked{Repository: repository, Digest: Digest(content), Manifest: true, Tag: tag}
	if tag == "" {
		tag = acked.Digest
	}
	response, answer, err := m.Do("PUT", "/v2/"+repository+"/manifests/"+tag, bytes.NewReader(content), http.Header{"Content-Type": {indexType}})
	if err != nil || response.StatusCode != http.StatusCreated {
		m.cluster.t.Fatalf("push an index: %v %s", err, answer)
	}
	m.cluster.remember(acked)
	return acked.Digest
}

func (m *Member) wantTag(repository, tag, digest string) {
	m.cluster.t.Helper()
	if got, err := m.running().Metadata().TagRecord(context.Background(), repository, tag); err != nil || got.GetDigest() != digest {
		m.cluster.t.Errorf("%s:%s points at %q (%v), want %q", repository, tag, got.GetDigest(), err, digest)
	}
}

func TestRescue(t *testing.T) { nettest.Run(t, testRescue) }

func testRescue(t *testing.T) {
	const large, small = 1 << 20, 100
	c := Start(t, 3)
	n1, n2 := c.Members[0], c.Members[1]
	ctx := t.Context()
	c.Forget(n1.pushSeeded("app", "moved", 1, small))
	c.Forget(n1.pushSeeded("app", "contested", 2, small))
	n1.pushSeeded("app", "undeleted", 3, small)
	n1.pushSeeded("app", "confirmed", 13, small)
	unwanted := n1.pushSeeded("app", "unwanted", 4, small)
	c.Forget(unwanted)
	n1.pushSeeded("doomed", "old", 5, small)
	var fresh, contested, referrer string
	var hidden []string
	c.loseWrites(n1, []*Member{n2}, func() {
		fresh = n1.pushSeeded("app", "fresh", 6, large)
		n1.pushSeeded("app", "moved", 7, large)
		contested = n1.pushSeeded("app", "contested", 8, large)
		c.Forget(n1.pushSeeded("app", "confirmed", 14, small))
		n1.pushSeeded("doomed", "new", 9, small)
		image := fmt.Sprintf(`{"mediaType":%q,"digest":%q,"size":1}`, manifestType, fresh)
		n1.pushIndex("app", "index", `"manifests":[`+image+`],"annotations":{"large":"`+strings.Repeat("x", metadata.MaxInlineManifest)+`"}`)
		referrer = n1.pushIndex("app", "", `"manifests":[],"subject":`+image)
		_, err := c.PushBlob("unfinished", Bytes(10, large), n1)
		c.must(err, n1.running().Metadata().DeleteTag(ctx, "app", "undeleted", nil))
		c.must(n1.running().Metadata().ChangeSettings(ctx, func(s *proto.Settings) { s.Redundancy = proto.Redundancy_REDUNDANCY_NODE }))
		c.must(n1.running().Metadata().PutAccount(ctx, &proto.Account{Name: "alice", Kind: proto.AccountKind_ACCOUNT_KIND_USER, Disabled: true}, nil))
		before := n1.ShardFiles()
		n1.pushSeeded("other", "late", 11, large)
		hidden = slices.DeleteFunc(n1.ShardFiles(), func(file string) bool { return slices.Contains(before, file) })
	}, func() {
		c.Forget(contested)
		n2.pushSeeded("app", "contested", 12, large)
		n2.pushSeeded("app", "confirmed", 13, small)
		c.must(n2.running().Metadata().DeleteManifest(ctx, "app", unwanted, nil), n2.running().Metadata().DeleteRepository(ctx, "doomed"))
		n2.wantTag("app", "fresh", "")
	})
	c.acked = slices.DeleteFunc(c.acked, func(a Acked) bool { return a.Repository == "doomed" })

	// While a layer can't be read, the rescue does the rest and does not end.
	for _, file := range hidden {
		c.must(os.Rename(file, filepath.Join(n1.Config.Home(), filepath.Base(file))))
	}
	report, err := n1.rescue(false)
	if !errors.Is(err, rescue.ErrIncomplete) || !strings.Contains(report, "failed        other:late") {
		t.Fatalf("without a layer's shards, the rescue ended with %v", err)
	}
	n2.wantTag("app", "fresh", fresh)
	n2.wantTag("other", "late", "")
	if n1.Start(); !errors.Is(n1.WaitEnd(), datafolder.ErrRescuing) || !n2.keepsAllShards() {
		t.Fatalf("during a rescue the node ended with %v, and the cluster keeps all shards: %t", n1.WaitEnd(), n2.keepsAllShards())
	}
	for _, file := range hidden {
		c.must(os.Rename(filepath.Join(n1.Config.Home(), filepath.Base(file)), file))
	}
	report, err = n1.rescue(false)
	c.must(err)
	spare := "rescued-contested-" + contested[len("sha256:"):][:12]
	for _, want := range []string{
		"brought back  other:late", "is now app:" + spare, "left out      doomed:new", "tag deleted: app:undeleted",
		"old state: redundancy node; cluster: redundancy auto", "old state: user, disabled, no groups, no description; cluster: no such account",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if _, err := n1.rescue(false); !errors.Is(err, rescue.ErrNothingLost) {
		t.Errorf("after the rescue, another one ended with %v", err)
	}

	n1.Start()
	n1.WaitReady()
	if _, err := n1.rescue(false); err == nil || !strings.Contains(err.Error(), "first check that 'atoll status' names this node") {
		t.Errorf("on a node that runs, a rescue ended with %v", err)
	}
	c.remember(Acked{Repository: "app", Digest: contested, Manifest: true, Tag: spare})
	store := n1.running().Metadata()
	if referrers, _, err := store.Referrers(ctx, "app", fresh, "", 2); err != nil || len(referrers) != 1 || referrers[0].GetDigest() != referrer {
		t.Errorf("referrers of the rescued image: %v, %v", referrers, err)
	}
	if _, err := store.Manifest(ctx, "app", unwanted); !errors.Is(err, metadata.ErrManifestUnknown) {
		t.Errorf("an image that was deleted since: %v", err)
	}
	if back, err := store.HasRepository(ctx, "doomed"); back || err != nil {
		t.Errorf("a repository that was deleted since is back: %t, %v", back, err)
	}
	c.Check()
}

// The lost writes include a rotation of the CA, so the node that has them needs a token before it can be rescued.
func TestRescueAfterALostRotation(t *testing.T) { nettest.Run(t, testRescueAfterALostRotation) }

func testRescueAfterALostRotation(t *testing.T) {
	c := StartWithTokens(t, 3, func(m *Member) { m.Config.DownAfter = 15 * time.Second })
	n1, n2 := c.Members[0], c.Members[1]
	var fresh string
	c.rollBack(n1, []*Member{n2}, func() {
		_, err := n1.Call(t.Context(), cluster.RotateAuthority, api.None{})
		c.must(err)
		n1.rotated("settled")
		fresh = n1.pushSeeded("app", "fresh", 1, 100)
	})
	n2.wantTag("app", "fresh", "")
	n1.Config.Token = c.token(1, n1.Config.Name)
	n1.Config.Join = []string{n2.Config.Cluster.Address}
	n1.findLostWrites()
	_, err := n1.rescue(false)
	c.must(err)
	n2.wantTag("app", "fresh", fresh)

	n1.Start()
	n1.WaitReady()
	c.WaitWhole()
	_, err = n2.Call(t.Context(), cluster.RotateAuthority, api.None{})
	c.must(err)
	n1.rotated("settled")
	c.Check()
}

// If the nodes with most shards of a layer were reset, only a cache can have it. The rest is given up.
func TestRescueWithTooFewShards(t *testing.T) { nettest.Run(t, testRescueWithTooFewShards) }

func testRescueWithTooFewShards(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.CacheBytes = 64 << 20 })
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	n1.Tune = func(cfg *blobstore.Config) { cfg.LocalBlob = nil } // It caches only what is pulled, even as a home.
	var pulled string
	c.loseWrites(n1, []*Member{n2, n3}, func() {
		c.WaitWhole()
		n1.pushSeeded("gone", "unread", 1, 1<<20)
		pulled = n1.pushSeeded("app", "pulled", 2, 1<<20)
		layer := Acked{Repository: "app", Digest: Digest(Bytes(2, 1<<20))}
		c.must(n1.Read(layer), n1.Read(layer), n1.Read(layer))
	}, func() {})
	report, err := n1.rescue(false)
	if !errors.Is(err, rescue.ErrIncomplete) || !strings.Contains(report, "failed        gone:unread") {
		t.Fatalf("the rescue ended with %v", err)
	}
	if !strings.Contains(report, "went with the rollback") || !strings.Contains(err.Error(), "back: push the failed images again") {
		t.Errorf("the rescue does not say that the shards are gone: %v", err)
	}
	_, err = n1.rescue(true)
	c.must(err)
	n1.Start()
	n1.WaitReady()
	n2.wantTag("app", "pulled", pulled)
	if left, err := n2.running().Metadata().HasRepository(t.Context(), "gone"); left || err != nil {
		t.Errorf("an empty repository is left: %t, %v", left, err)
	}
	if n2.keepsAllShards() {
		t.Error("the cluster still keeps all shards")
	}
}

// A witness has no shards and serves no clients, but it can push what it has acknowledged.
func TestRescueOnAWitness(t *testing.T) { nettest.Run(t, testRescueOnAWitness) }

func testRescueOnAWitness(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.Witness = cfg.Name == "n3" })
	n1, n2, witness := c.Members[0], c.Members[1], c.Members[2]
	var kept string
	var shards [][2]string
	c.loseWrites(witness, []*Member{n1, n2}, func() {
		kept = n1.pushSeeded("app", "kept", 1, 1<<20)
		for _, file := range n1.ShardFiles() { // They are on a disk that the snapshot leaves out.
			shards = append(shards, [2]string{filepath.Join(t.TempDir(), "shard"), file})
			c.must(os.Link(file, shards[len(shards)-1][0]))
		}
	}, func() {
		for _, shard := range shards {
			c.must(os.MkdirAll(filepath.Dir(shard[1]), 0o700), os.Rename(shard[0], shard[1]))
		}
	})
	// A first run has crashed between moving the state and the log.
	aside := filepath.Join(witness.Config.Home(), datafolder.RescueDir, "1")
	c.must(os.MkdirAll(aside, 0o700), os.Rename(filepath.Join(witness.Config.Home(), datafolder.StateDir), filepath.Join(aside, datafolder.StateDir)))
	_, err := witness.rescue(false)
	c.must(err)
	witness.Start()
	witness.WaitReady()
	n2.wantTag("app", "kept", kept)
	c.must(n2.Read(Acked{Repository: "app", Digest: Digest(Bytes(1, 1<<20))}))
}

func TestLostWritesBehindAFirewall(t *testing.T) {
	for name, firewall := range map[string]func(c *Cluster, m *Member){
		"it can't be called": (*Cluster).Firewall,
		"it can't call": func(c *Cluster, m *Member) {
			c.others(m, func(_, other *Member) { c.links.setOneWay(m, other, true) })
		},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			c := Start(t, 3)
			n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
			var lost string
			var machine consensus.StateMachine
			var before uint64
			n2.Options = []node.Option{node.WithSeams(node.Seams{Machine: func(inner consensus.StateMachine) consensus.StateMachine {
				machine = inner
				return inner
			}})}
			c.loseWrites(n1, []*Member{n2, n3}, func() { lost = n1.pushSeeded("app", "lost", 1, 100) }, func() {
				n2.pushSeeded("app", "since", 2, 100)
				_, before = machine.Applied()
				firewall(c, n1)
			})
			c.Eventually(FormTimeout, "the cluster knows of the lost writes", func() error {
				if !n2.keepsAllShards() {
					return errors.New("it does not")
				}
				return nil
			})
			n3.pushSeeded("app", "afterwards", 3, 100)
			c.catchUp(n2)
			if _, after := machine.Applied(); after != before {
				t.Errorf("the term has changed from %d to %d", before, after)
			}
			c.Rejoin(n1)
			_, err := n1.rescue(false)
			c.must(err)
			n2.wantTag("app", "lost", lost)
		})
	}
}
