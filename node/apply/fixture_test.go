package apply

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/node/retention"
	"github.com/atollregistry/atoll/proto"
)

const testSecret = "q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG"

// everything has an object of each kind. Nothing connects to its URLs.
const everything = `
settings: {retention.history: 336h}
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]}
projects: {pay: {quota: 2GiB, members: {user:lea: owner}, rules: {immutable: [{tags: ["v*"]}]}}}
users: {lea: {groups: [admins]}}
robots: {pay+ci: {secret: {env: SECRET}}}
signers: {release: {key: {env: KEY}}}
webhooks: {pay+cd: {url: "https://cd.test/path", headers: {token: {env: SECRET}}, secret: {env: SECRET}, ca: {env: CA}, actions: [tag]}}
upstreams: {hub: {url: "https://hub.test", user: ann, password: {env: SECRET}, ca: {env: CA}, ttl: 0, default: true}}
mirrors: {west: {to: "https://west.test", user: ann, password: {env: SECRET}, ca: {env: CA}, repositories: [a], tags: [v1], every: 1d}}
edge-groups: {gpu: {open: ["apps/**"], offline: 7d, warm: [{repositories: "apps/**"}]}}
`

var (
	keeping = configfile.ApplyRequest{}
	pruning = configfile.ApplyRequest{Prune: true}
)

// fixture is an Engine on a store without Raft.
type fixture struct {
	*Engine
	t      *testing.T
	log    *membertest.Log
	values map[string]string
}

func newFixture(t *testing.T) *fixture {
	store, log := membertest.OpenStore(t)
	guard := &outbound.Guard{}
	f := &fixture{t: t, log: log, Engine: New(Config{
		Access:        &access.Access{Store: store, Now: time.Now},
		Space:         retention.New(store, zerolog.Nop()),
		CheckWebhook:  func(hook *proto.Webhook) error { return webhook.Check(hook, *guard) },
		CheckUpstream: func(u *proto.Upstream) error { return upstream.Check(u, guard) },
		CheckMirror:   (&mirror.Mirrors{Guard: guard}).Check,
	})}
	f.must(store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, store, metadata.NewestLevel)
	key := ed25519.NewKeyFromSeed([]byte(testSecret))
	publicKey, err := x509.MarshalPKIXPublicKey(key.Public())
	f.must(err)
	f.values = map[string]string{
		"env:SECRET": testSecret,
		"env:KEY":    string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: publicKey})),
		"env:CA":     certtest.PEM(certtest.IssueFor(key, &x509.Certificate{}, nil)),
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) try(request configfile.ApplyRequest, text string) (*configfile.ApplyResult, error) {
	request.Force = true // These tests add and remove the only operator at will.
	request.Files = []configfile.ConfigSource{{Name: "f", Text: text, Values: f.values}}
	answer, _, err := f.apply(f.t.Context(), request)
	return answer, err
}

func (f *fixture) applied(request configfile.ApplyRequest, text string) *configfile.ApplyResult {
	f.t.Helper()
	answer, err := f.try(request, text)
	f.must(err)
	return answer
}

// wantChanges applies a text, and compares its changes with their details.
func (f *fixture) wantChanges(request configfile.ApplyRequest, text string, want ...string) {
	f.t.Helper()
	var got []string
	for _, change := range f.applied(request, text).Changes {
		got = append(got, strings.Join(append([]string{change.String()}, change.Details...), "; "))
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		f.t.Errorf("%s\nchanges %q\nwant    %q", text, got, want)
	}
}

// wantRefusal checks how the error begins, that it has no secret, and that nothing was written.
func (f *fixture) wantRefusal(request configfile.ApplyRequest, text, want string) {
	f.t.Helper()
	before := f.log.Count()
	_, err := f.try(request, text)
	if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), testSecret) {
		f.t.Errorf("%.200s\nerror %v\nwant  %s", text, err, want)
	}
	if f.log.Count() != before {
		f.t.Errorf("%.200s has written to the log", text)
	}
}

func (f *fixture) dumped() string {
	f.t.Helper()
	dump, err := f.dump(f.t.Context(), nil)
	f.must(err)
	return dump.Text
}
