package nodetest

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node"
)

// slowMachine applies nothing while it is held.
type slowMachine struct {
	consensus.StateMachine
	held *atomic.Bool
}

func (m slowMachine) Apply(entries []consensus.Entry) ([][]byte, error) {
	for m.held.Load() {
		time.Sleep(pollInterval)
	}
	return m.StateMachine.Apply(entries)
}

func TestFollowerThatLagsSaysSo(t *testing.T) { nettest.Run(t, testFollowerThatLagsSaysSo) }

func testFollowerThatLagsSaysSo(t *testing.T) {
	c := Start(t, 3)
	n1, n3 := c.Members[0], c.Members[2]
	var held atomic.Bool
	defer held.Store(false)
	n3.Stop()
	n3.Options = []node.Option{node.WithSeams(node.Seams{
		Machine: func(inner consensus.StateMachine) consensus.StateMachine { return slowMachine{inner, &held} },
	})}
	c.Leader()
	n3.Start()
	n3.WaitReady()
	old := n1.pushSeeded("app", "old", 1, 100)
	c.catchUp(n3)
	held.Store(true)
	n1.pushSeeded("app", "new", 2, 100)

	const behind = "behind the cluster"
	says := func(what, text, want string) {
		t.Helper()
		if !strings.Contains(text, want) || want == behind && strings.Contains(text, "quorum") {
			t.Errorf("%s says %q, want %q", what, text, want)
		}
	}
	get := func(path string, status int) string {
		t.Helper()
		response, body, err := n3.Do("GET", path, nil, nil)
		if c.must(err); response.StatusCode != status {
			t.Fatalf("%s: status %d, want %d", path, response.StatusCode, status)
		}
		return response.Header.Get("Warning") + string(body)
	}
	readyz := func() string { return fmt.Sprint(n3.getOK("http://" + n3.Config.Operations.Listen + "/readyz")) }
	says("a pull by digest", get("/v2/app/manifests/"+old, http.StatusOK), behind)
	says("a pull by tag", get("/v2/app/manifests/old", http.StatusServiceUnavailable), behind)
	says("the API", get("/api/v1/repositories", http.StatusServiceUnavailable), behind)
	says("/readyz", readyz(), behind)
	status, err := n3.Status()
	c.must(err)
	says("the status", status.Summary+strings.Join(status.Problems, "\n"), behind)
	if !status.Works.Quorum || status.Works.Tags {
		t.Errorf("the status says that this works: %+v", status.Works)
	}

	// A node that is behind can lose its quorum too.
	c.Isolate(n3)
	says("a pull by tag", get("/v2/app/manifests/old", http.StatusServiceUnavailable), "no quorum")
	says("/readyz", readyz(), "no contact with a majority")
	c.Rejoin(n3)
	held.Store(false)
	n3.WaitReady()
}
