package nodetest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/settings"
)

// What is pushed again, or in vain, leaves nothing on the disks; what was dropped and waits for the sweep is told of.
func TestPushedAgain(t *testing.T) { nettest.Run(t, testPushedAgain) }

func testPushedAgain(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) {
		cfg.Collect = settings.CollectConfig{Grace: time.Second, Interval: time.Hour}
	})
	m, layer := c.Members[0], Bytes(1, 3<<20)
	files := func() (all []string) {
		for _, m := range c.Members {
			all = append(all, m.ShardFiles()...)
		}
		return all
	}
	var first []string
	var digest string
	for i := range 5 {
		var err error
		if digest, err = c.PushBlob(fmt.Sprint("app", i), layer, c.Members...); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = files()
		}
	}
	c.Eventually(FormTimeout, "the copies to go", func() error {
		if now := files(); !slices.Equal(now, first) {
			return fmt.Errorf("there are %d shards, not the %d of the first push", len(now), len(first))
		}
		return nil
	})
	status, err := m.Status()
	if err != nil || status.Unrecorded.Shards != 0 {
		t.Errorf("shards without a record: %+v %v", status.Unrecorded, err)
	}
	c.Check()

	for i := range 5 {
		if _, _, err := m.expect(http.StatusAccepted, "DELETE", fmt.Sprintf("/v2/app%d/blobs/%s", i, digest), nil); err != nil {
			t.Fatal(err)
		}
	}
	c.Forget(digest)
	c.Eventually(FormTimeout, "the blob to be collected and to wait for the sweep", func() error {
		collection, err := m.Call(t.Context(), cluster.Collect, cluster.CollectInput{})
		if err != nil || collection.Unrecorded.Shards != uint64(len(first)) || collection.Unrecorded.Bytes < 3<<20 {
			return fmt.Errorf("collection is %+v, %w", collection, err)
		}
		return nil
	})
	if status, err := m.Status(); err != nil || status.Unrecorded.Shards != uint64(len(first)) {
		t.Errorf("shards without a record: %+v %v", status.Unrecorded, err)
	}
}
