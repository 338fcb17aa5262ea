package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /compact", "/compact", "", operators, ""},
		{"POST /compact", "/compact", "", operators, ""},
	}...)
}

func TestStateShrinksWhileANodeIsDown(t *testing.T) {
	needtest.Slow(t, "it fills three states")
	nettest.Run(t, testStateShrinksWhileANodeIsDown)
}

func testStateShrinksWhileANodeIsDown(t *testing.T) {
	c := Start(t, 3)
	asked, down := c.Members[0], c.Members[2]
	push(t, c, "app", "v1", 1, asked)
	for seed := range uint64(1200) { // The file grows in steps of 16 MiB.
		digest, err := c.PushBlob("runaway", Bytes(100+seed, 16_000), asked)
		if err != nil {
			t.Fatal(err)
		}
		c.Forget(digest)
	}
	send := remote.Sender(asked.Config.Home())
	if _, err := cluster.CollectNow.Call(t.Context(), send, cluster.CollectNowInput{Spare: "0s"}); err != nil {
		t.Fatal(err)
	}
	down.Stop()
	if _, err := cluster.Compact.Call(t.Context(), send, api.None{}); err != nil {
		t.Fatal(err)
	}
	c.Eventually(time.Minute, "the running nodes have compacted", func() error {
		nodes, err := cluster.GetCompaction.Call(t.Context(), send, api.None{})
		if err != nil {
			return err
		}
		for _, n := range *nodes {
			shrunk := n.State == cluster.CompactionDone && n.AfterBytes < n.BeforeBytes
			if shrunk == (n.Node == down.Config.Name) {
				return fmt.Errorf("%+v", n)
			}
		}
		return nil
	})
	down.Start()
	down.WaitReady()
	push(t, c, "app", "v2", 2, asked)
	c.Check()
}
