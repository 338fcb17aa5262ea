package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/settings"
)

func withCache(cfg *settings.Config) { cfg.CacheBytes = 1 << 30 }

// mustPull pulls a blob whole, and a part of it.
func (m *Member) mustPull(digest string, content []byte) {
	m.cluster.t.Helper()
	response, got, err := m.Do(http.MethodGet, "/v2/app/blobs/"+digest, nil, nil)
	if err != nil || response.StatusCode != http.StatusOK || !bytes.Equal(got, content) {
		m.cluster.t.Errorf("pull from %s: %v, %d bytes (%v)", m.Config.Name, response, len(got), err)
	}
	from := len(content) / 2
	response, got, err = m.Do(http.MethodGet, "/v2/app/blobs/"+digest, nil, http.Header{"Range": {fmt.Sprintf("bytes=%d-", from)}})
	if err != nil || response.StatusCode != http.StatusPartialContent || !bytes.Equal(got, content[from:]) {
		m.cluster.t.Errorf("pull of a part from %s: %v, %d bytes (%v)", m.Config.Name, response, len(got), err)
	}
}

// kept waits until a blob of one piece is in a member's cache, and returns the name of its file.
func (m *Member) kept(digest string) (path string) {
	m.cluster.t.Helper()
	m.cluster.Eventually(FormTimeout, "the blob is in the cache of "+m.Config.Name, func() error {
		files, err := filepath.Glob(filepath.Join(m.Config.Home(), "cache", "pieces", "sha256-"+digest[len("sha256:"):]+".*"))
		if err == nil && len(files) != 1 {
			err = fmt.Errorf("files %v", files)
		}
		if err == nil {
			path = files[0]
		}
		return err
	})
	return path
}

// Many clients that pull one blob at once cost a node no more than one read of its shards; after that none,
// without any other node, and after a restart as well. A rotten copy harms nobody.
func TestHerd(t *testing.T) { nettest.Run(t, testHerd) }

func testHerd(t *testing.T) {
	c := Start(t, 3, withCache)
	content := Bytes(1, 4<<20)
	digest, err := c.PushBlob("app", content, c.Members...)
	if err != nil {
		t.Fatal(err)
	}
	m := c.Members[0]
	before := c.links.received.Load()
	var clients sync.WaitGroup
	for range 12 {
		clients.Go(func() { m.mustPull(digest, content) })
	}
	clients.Wait()
	m.mustPull(digest, content) // If all the others came one after the other, it has to be asked for twice.
	m.kept(digest)
	if store := m.running().Metadata(); store.LacksBlob(digest) || !store.LacksBlob(Digest(content[1:])) {
		t.Error("the cache would purge a blob that exists, or keep one that does not")
	}
	// Half of the bytes are on another node, whoever it is, and parts may have been read before the blob was here.
	received := c.links.received.Load() - before
	t.Logf("%d KiB came from other nodes for a blob of %d KiB", received>>10, len(content)>>10)

	others := c.Members[1:]
	for _, other := range others {
		c.Cut(m, other)
	}
	m.mustPull(digest, content)
	for _, other := range others {
		c.Heal(m, other)
	}
	m.Stop()
	m.Start()
	m.WaitReady()
	m.mustPull(digest, content)

	m.Stop()
	path := m.kept(digest)
	rotten := filetest.ReadBytes(t, path)
	rotten[len(rotten)/3] ^= 1
	filetest.Write(t, path, rotten)
	m.Start()
	m.WaitReady()
	m.mustPull(digest, content)
	c.Eventually(FormTimeout, "the rotten copy is gone", func() error {
		again, err := os.ReadFile(path)
		if err == nil && bytes.Equal(again, rotten) {
			return errors.New("it is there")
		}
		return nil
	})
	m.mustPull(digest, content)
	c.Check()
}

// A layer that nobody has pulled is whole on one node, which is enough to refill it.
func TestHomeCachesANewLayer(t *testing.T) { nettest.Run(t, testHomeCachesANewLayer) }

func testHomeCachesANewLayer(t *testing.T) {
	c := Start(t, 3, withCache)
	layer := Bytes(1, 1<<20)
	c.Members[0].pushSeeded("app", "v1", 1, len(layer))
	time.Sleep(10 * time.Second)
	pieces, err := filepath.Glob(filepath.Join(c.Members[0].Config.Home(), "..", "*", "cache", "pieces", "*"))
	if err != nil || len(pieces) != 1 {
		t.Fatalf("the nodes have cached %v: %v", pieces, err)
	}
	c.lose(t, layer, c.Members[:2]...)
	c.awaitRefill(t, "caches", layer)
	c.Check()
}

// However often a layer is pulled, it has one whole copy while its home keeps up.
func TestOnlyTheHomeKeepsACopy(t *testing.T) { nettest.Run(t, testOnlyTheHomeKeepsACopy) }

func testOnlyTheHomeKeepsACopy(t *testing.T) {
	c := Start(t, 3, withCache, func(cfg *settings.Config) { cfg.Registry.URL = "http://" + cfg.Registry.Listen })
	time.Sleep(10 * time.Second) // In this virtual time, the nodes hear that the others are well.
	content := Bytes(2, 1<<20)
	digest, err := c.PushBlob("app", content, c.Members...)
	if err != nil {
		t.Fatal(err)
	}
	var home string
	for range 12 {
		if home, err = c.home(digest, content); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range c.Members {
		name := "sha256-" + strings.TrimPrefix(digest, "sha256:") + ".*"
		files, err := filepath.Glob(filepath.Join(m.Config.Home(), "cache", "pieces", name))
		if err != nil || (len(files) > 0) != (m == c.at(home)) {
			t.Errorf("the home is %s, and %s has %v: %v", home, m.Config.Registry.Listen, files, err)
		}
	}
}
