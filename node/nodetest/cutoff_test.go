package nodetest

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/settings"
)

// A node that is cut off can't know a secret that was made since, so it must not call it wrong without a warning.
func TestStaleRefusalHasAWarning(t *testing.T) { nettest.Run(t, testStaleRefusalHasAWarning) }

func testStaleRefusalHasAWarning(t *testing.T) {
	c := Start(t, 3, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	leader, stale := leaderAndFollower(c)
	admin, err := leader.Call(t.Context(), access.CreateAccount, api.WithBody(access.NewAccount{
		Name: "admin", Kind: access.KindRobot, Groups: []string{"admins"},
	}))
	mustSucceed(t, err)
	stale.User = url.UserPassword("admin", string(admin.Secret))
	blob, err := c.PushBlob("app", []byte("layer"), stale)
	mustSucceed(t, err)
	c.Isolate(stale)
	made, err := leader.Call(t.Context(), access.CreateAccount,
		api.WithBody(access.NewAccount{Name: "ci", Kind: access.KindRobot}))
	mustSucceed(t, err)
	stale.User = url.UserPassword("ci", string(made.Secret))
	for _, path := range []string{"/token?service=atoll", "/v2/app/manifests/" + Digest(nil)} {
		response, _, err := stale.Do(http.MethodGet, path, nil, nil)
		mustSucceed(t, err)
		if response.StatusCode != http.StatusUnauthorized || response.Header.Get("Warning") == "" {
			t.Errorf("%s: %s with the warning %q, want 401 with one", path, response.Status, response.Header.Get("Warning"))
		}
	}
	stale.User = url.UserPassword("admin", string(admin.Secret))
	response, _, err := stale.Do(http.MethodGet, "/v2/app/blobs/"+blob, nil, nil)
	mustSucceed(t, err)
	if warnings := response.Header.Values("Warning"); response.StatusCode != http.StatusOK || len(warnings) != 1 {
		t.Errorf("a login that the node knows gets %s with the warnings %q, want 200 with one", response.Status, warnings)
	}
}

func leaderAndFollower(c *Cluster) (leader, follower *Member) {
	leader = c.Leader()
	if leader == c.Members[0] {
		return leader, c.Members[1]
	}
	return leader, c.Members[0]
}

// logThen calls a function after each of a node's proposals.
type logThen struct {
	metadata.Log
	then func()
}

func (l logThen) Propose(ctx context.Context, command []byte) ([]byte, uint64, error) {
	defer l.then()
	return l.Log.Propose(ctx, command)
}

// The node that was asked loses its quorum between the removal and the change of the Raft group.
func TestHalfDoneRemovalSaysSo(t *testing.T) { nettest.Run(t, testHalfDoneRemovalSaysSo) }

func testHalfDoneRemovalSaysSo(t *testing.T) {
	c := Start(t, 5)
	leader, asked := leaderAndFollower(c)
	var armed atomic.Bool
	asked.Stop()
	asked.Options = append(asked.Options, node.WithSeams(node.Seams{Log: func(log metadata.Log) metadata.Log {
		return logThen{log, func() {
			if armed.Load() {
				c.Isolate(asked)
			}
		}}
	}}))
	asked.Start()
	asked.WaitReady()
	c.WaitWhole()
	removed := c.Members[4]
	if removed == leader {
		removed = c.Members[3]
	}
	armed.Store(true)
	_, err := removeNode(t.Context(), asked.Config.Home(), removed.Config.Name, true)
	wantError(t, err, "the node was removed, but is still in the Raft group")
	if status := api.StatusOf(err); status != http.StatusServiceUnavailable {
		t.Errorf("the answer has the status %d, want 503", status)
	}
}
