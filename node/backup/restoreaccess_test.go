package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// cluster is an operator's socket in front of a state of its own.
type cluster struct {
	dir   string
	store *metadata.Store
	log   *membertest.Log
}

func openCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{dir: t.TempDir()}
	c.store, c.log = membertest.OpenStore(t)
	listener, err := socket.Listen(c.dir)
	if err != nil {
		t.Fatal(err)
	}
	operations := &operator.Operations{Log: zerolog.Nop(), Store: c.store}
	routes := api.New(api.Config{})
	operations.Register(routes)
	operations.Registry = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := api.WithCaller(r.Context(), login.Identity{Method: login.MethodOperator}, api.Client{})
		routes.ServeHTTP(w, r.WithContext(ctx))
	})
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: operations.Handler(), ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return c
}

func (c *cluster) create(t *testing.T, made access.NewAccount) access.Secret {
	t.Helper()
	answer, err := remote.Call(t.Context(), c.dir, access.CreateAccount, api.WithBody(made))
	if err != nil {
		t.Fatal(err)
	}
	return answer.Secret
}

func (c *cluster) setPolicy(t *testing.T, text string) {
	t.Helper()
	_, err := remote.Call(t.Context(), c.dir, access.SetPolicy, api.WithBody(access.NewPolicy{Text: text}))
	if err != nil {
		t.Fatal(err)
	}
}

// logsIn reports whether a password or a secret is good now, and at a later time.
func (c *cluster) logsIn(t *testing.T, name string, secret access.Secret, after time.Duration) bool {
	t.Helper()
	account, err := c.store.LocalAccount(name)
	if err != nil {
		t.Fatal(err)
	}
	_, ok := metadata.CheckLogin(account, string(secret), time.Now().Add(after))
	return ok
}

// archiveOf is a copy of the cluster's state, as a backup has it.
func (c *cluster) archiveOf(t *testing.T) *metadata.Archive {
	t.Helper()
	state, _, _, err := c.log.Machine.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	archive, err := metadata.OpenArchive(t.TempDir(), state)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := archive.Close(); err != nil {
			t.Error(err)
		}
	})
	return archive
}

// A cluster restored from a backup lets in whom the old one has let in, to do the same;
// what its operator has made meanwhile stays.
func TestAccessIsRestored(t *testing.T) {
	t.Parallel()
	old := openCluster(t)
	password := old.create(t, access.NewAccount{Name: "alice", Kind: access.KindUser, Groups: []string{"team-a"}})
	secret := old.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot, TTL: time.Hour})
	for i := range accountsSent {
		old.create(t, access.NewAccount{Name: fmt.Sprintf("robot-%02d", i), Kind: access.KindRobot})
	}
	old.setPolicy(t, `rules:
  - subjects: ["group:team-a"]
    repositories: ["team-a/**"]
    rights: [push]
`)
	archive := old.archiveOf(t)

	next := openCluster(t)
	r := &restore{dataDir: next.dir, opened: &opened{archive: archive}}
	if err := r.access(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r.summary.Accounts != accountsSent+2 || !r.summary.Policy {
		t.Errorf("restored is %+v", r.summary)
	}
	if !next.logsIn(t, "alice", password, 0) || !next.logsIn(t, "ci", secret, 0) || next.logsIn(t, "ci", secret, 2*time.Hour) {
		t.Error("who could log in can't, or for longer")
	}
	check, err := remote.Call(t.Context(), next.dir, access.CheckPolicy, access.CheckPolicyInput{
		Subject: "user:alice", Repository: "team-a/app",
	})
	if err != nil || check.Rights != "pull, push" {
		t.Errorf("alice may %+v (%v)", check, err)
	}
	again := &restore{dataDir: next.dir, opened: &opened{archive: archive}}
	if err := again.access(t.Context()); err != nil || again.summary.Accounts != 0 || again.summary.Policy {
		t.Errorf("once more: %+v (%v)", again.summary, err)
	}

	used := openCluster(t)
	own := used.create(t, access.NewAccount{Name: "alice", Kind: access.KindRobot})
	used.setPolicy(t, "rules: []")
	r = &restore{dataDir: used.dir, opened: &opened{archive: archive}}
	if err := r.access(t.Context()); err != nil || r.summary.Accounts != accountsSent+1 || r.summary.Policy {
		t.Errorf("into a cluster with accounts: %+v (%v)", r.summary, err)
	}
	if !used.logsIn(t, "alice", own, 0) || used.logsIn(t, "alice", password, 0) {
		t.Error("an account of the cluster was overwritten")
	}
}

// A cluster that has changed nothing has nothing to restore.
func TestNoAccessIsRestored(t *testing.T) {
	t.Parallel()
	next := openCluster(t)
	r := &restore{dataDir: next.dir, opened: &opened{archive: openCluster(t).archiveOf(t)}}
	if err := r.access(t.Context()); err != nil || r.summary.Accounts != 0 || r.summary.Policy || next.store.LocalPolicy().Revision() != 0 {
		t.Errorf("restored is %+v (%v)", r.summary, err)
	}
}

// What robots may do by rights of their own is restored with them.
func TestOwnRightsAreRestored(t *testing.T) {
	t.Parallel()
	old, next := openCluster(t), openCluster(t)
	old.create(t, access.NewAccount{Name: "ci", Kind: access.KindRobot, Rules: []access.AccountRule{{Repositories: []string{"team/*"}, Rights: []string{"push"}}}})
	r := &restore{dataDir: next.dir, opened: &opened{archive: old.archiveOf(t)}}
	if err := r.access(t.Context()); err != nil {
		t.Fatal(err)
	}
	check, err := remote.Call(t.Context(), next.dir, access.CheckPolicy,
		access.CheckPolicyInput{Subject: "robot:ci", Repository: "team/app"})
	if err != nil || check.Rights != "pull, push" {
		t.Errorf("the robot may %+v (%v)", check, err)
	}
}

func TestDefaultPolicyOfAnotherReleaseIsRestored(t *testing.T) {
	t.Parallel()
	next := openCluster(t)
	if err := next.store.InitCluster(t.Context(), "next"); err != nil {
		t.Fatal(err)
	}
	r := &restore{dataDir: next.dir, opened: &opened{archive: openCluster(t).archiveOf(t)}}
	if err := r.access(t.Context()); err != nil || !r.summary.Policy {
		t.Errorf("restored is %+v (%v)", r.summary, err)
	}
}
