package main

import (
	"time"

	"github.com/atollregistry/atoll/node/operator"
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
		{"GET", "/status", nil, operator.Status{}},
		{"POST", "/access", restoredAccess{Policy: []byte{}, Accounts: [][]byte{}}, accessRestored{}},
		{"PUT", "/policy", access.NewPolicy{Text: somePolicy, Revision: &revision, DryRun: true}, access.PolicyChange{}},
		{"GET", "/policy", nil, access.Policy{}},
		{"GET", "/policy/check?subject=user:bob&repository=app&group=admins", nil, access.PolicyCheck{}},
		{"POST", "/accounts", access.NewAccount{Name: "cd", Kind: access.KindRobot, TTL: life}, access.AccountAnswer{}},
		{"PATCH", "/accounts/cd", access.AccountChange{Kind: access.KindRobot, Rotate: &access.Rotation{TTL: &life, Keep: life}}, access.AccountAnswer{}},
		{"GET", "/accounts?kind=robot", nil, []access.Account{}},
		{"GET", "/accounts/cd?kind=robot", nil, access.Account{}},
		{"DELETE", "/accounts/cd?kind=robot", nil, access.AccountAnswer{}},
		{"POST", "/tokens?ttl=1h&uses=1&member=n1&description=x", nil, operator.JoinToken{}},
		{"GET", "/tokens", nil, []operator.JoinTokenInfo{}},
		{"DELETE", "/tokens/{token}", nil, empty{}},
		{"GET", "/ca", nil, operator.AuthorityStatus{}},
		{"POST", "/ca/rotate", nil, operator.AuthorityStatus{}},
		{"POST", "/keys/rotate", nil, operator.KeysRotated{}},
		{"GET", "/repair", nil, operator.Repair{}},
		{"POST", "/repair?bytes-per-second=2000000&concurrency=3&rebalance-paused=true&reencode=false", nil, operator.Repair{}},
		{"GET", "/scrub", nil, []operator.Scrub{}},
		{"POST", "/scrub", nil, []operator.Scrub{}},
		{"GET", "/drain?node=n1", nil, operator.Drain{}},
		{"POST", "/drain?node=n1&cancel=true", nil, operator.Drain{}},
		{"POST", "/remove?node=n1&force=false", nil, operator.Removal{}},
		{"POST", "/collect?dry-run=true", nil, operator.Collection{}},
		{"POST", "/verify?rate=0", nil, verify.Verified{}},
		{"GET", "/upgrade", nil, operator.Upgrade{}},
		{"POST", "/upgrade/hold", nil, operator.Upgrade{}},
		{"POST", "/upgrade/resume", nil, operator.Upgrade{}},
		{"POST", "/upgrade/finish", nil, operator.Upgrade{}},
		{"POST", "/upgrade/check", nil, operator.StopCheck{}},
		{"POST", "/upgrade/check?node=n1", nil, operator.StopCheck{}},
		{"DELETE", "/logins?user=sso:ann", nil, access.LoginsEnded{}},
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
