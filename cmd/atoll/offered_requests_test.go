package main

import (
	"time"

	accessapi "github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/keys"
	"github.com/atollregistry/atoll/node/operator/access"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/node/verify"
)

// adminRequest is a request to admin.sock that is carried out.
type adminRequest struct {
	method string
	// path has a query with every parameter that the route knows, and {NAME} for what
	// differs from run to run.
	path string
	// body and answer are values of the types that go there and back; nil for none, or for
	// what is no JSON.
	body, answer any
}

// adminRequests has every route, in an order in which they work. What a route learns
// later gets a request of its own, since those that are here are in the list.
func adminRequests() []adminRequest {
	revision, life := uint64(1), time.Hour
	return []adminRequest{
		{"GET", "/status", nil, cluster.Status{}},
		{"POST", "/access", restoredAccess{Policy: []byte{}, Accounts: [][]byte{}}, accessRestored{}},
		{"PUT", "/policy", accessapi.NewPolicy{Text: somePolicy, Revision: &revision, DryRun: true}, accessapi.PolicyChange{}},
		{"GET", "/policy", nil, accessapi.Policy{}},
		{"GET", "/policy/check?subject=user:bob&repository=app&group=admins", nil, accessapi.PolicyCheck{}},
		{"POST", "/accounts", accessapi.NewAccount{Name: "cd", Kind: accessapi.KindRobot, TTL: life}, accessapi.AccountAnswer{}},
		{"PATCH", "/accounts/cd", accessapi.AccountChange{Kind: accessapi.KindRobot, Rotate: &accessapi.Rotation{TTL: &life, Keep: life}}, accessapi.AccountAnswer{}},
		{"GET", "/accounts?kind=robot", nil, []accessapi.Account{}},
		{"GET", "/accounts/cd?kind=robot", nil, accessapi.Account{}},
		{"DELETE", "/accounts/cd?kind=robot", nil, accessapi.AccountAnswer{}},
		{"POST", "/tokens?ttl=1h&uses=1&member=n1&description=x", nil, cluster.JoinToken{}},
		{"GET", "/tokens", nil, []cluster.JoinTokenInfo{}},
		{"DELETE", "/tokens/{token}", nil, empty{}},
		{"GET", "/ca", nil, cluster.AuthorityStatus{}},
		{"POST", "/ca/rotate", nil, cluster.AuthorityStatus{}},
		{"POST", "/keys/rotate", nil, keys.KeysRotated{}},
		{"GET", "/repair", nil, cluster.Repair{}},
		{"POST", "/repair?bytes-per-second=2000000&concurrency=3&rebalance-paused=true&reencode=false", nil, cluster.Repair{}},
		{"GET", "/scrub", nil, []cluster.Scrub{}},
		{"POST", "/scrub", nil, []cluster.Scrub{}},
		{"GET", "/drain?node=n1", nil, cluster.Drain{}},
		{"POST", "/drain?node=n1&cancel=true", nil, cluster.Drain{}},
		{"POST", "/remove?node=n1&force=false", nil, cluster.Removal{}},
		{"POST", "/collect?dry-run=true", nil, cluster.Collection{}},
		{"POST", "/verify?rate=0", nil, verify.Verified{}},
		{"GET", "/upgrade", nil, cluster.Upgrade{}},
		{"POST", "/upgrade/hold", nil, cluster.Upgrade{}},
		{"POST", "/upgrade/resume", nil, cluster.Upgrade{}},
		{"POST", "/upgrade/finish", nil, cluster.Upgrade{}},
		{"POST", "/upgrade/check", nil, cluster.StopCheck{}},
		{"POST", "/upgrade/check?node=n1", nil, cluster.StopCheck{}},
		{"DELETE", "/logins?user=sso:ann", nil, accessapi.LoginsEnded{}},
		{"POST", "/restore/import", access.ImportedPart{Part: []byte{}}, true},
		{"POST", "/restore", access.RestoreNote{Cluster: "other", LogIndex: 1, Complete: true}, empty{}},
		{"GET", "/debug/settings", nil, []settings.Shown{}},
		{"GET", "/debug/metrics", nil, nil},
		{"GET", "/blobs/{digest}", nil, nil},
		{"GET", "/backup", nil, nil},
		{"GET", "/v2/app/blobs/{digest}", nil, nil},
		{"GET", "/debug/pprof/", nil, nil},
		{"GET", "/debug/pprof/heap", nil, nil},
		{"GET", "/debug/pprof/goroutine", nil, nil},
		{"GET", "/debug/pprof/profile?seconds=1", nil, nil},
		{"GET", "/debug/pprof/trace?seconds=0.1", nil, nil},
	}
}

// These types node has for itself: the answer that there is nothing to tell, and what a
// restore sends of who may do what, and is answered.
type (
	empty          struct{}
	restoredAccess struct {
		Policy   []byte   `json:"policy"`
		Accounts [][]byte `json:"accounts"`
	}
	accessRestored struct {
		Policy   bool   `json:"policy"`
		Accounts uint64 `json:"accounts"`
	}
)

const somePolicy = "rules:\n  - {repositories: [\"**\"], subjects: [\"group:admins\"], rights: [pull, push, delete, admin]}\n"

// registryPaths are the forms of what the registry port answers. By which methods, it
// says itself.
var registryPaths = []string{
	"/v2/", "/v2/_catalog", "/v2/{name}/tags/list", "/v2/{name}/referrers/{digest}", "/v2/{name}/manifests/{reference}",
	"/v2/{name}/blobs/{digest}", "/v2/{name}/blobs/uploads/", "/v2/{name}/blobs/uploads/{id}", "/token",
}

// operationsPaths are those of the operations port.
var operationsPaths = []string{"/livez", "/readyz", "/readyz/read", "/metrics"}
