package gates

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/node/security/signers"
	"github.com/atollregistry/atoll/proto"
)

const (
	app = "prod/app"

	requireSignature  = `gates: [{repositories: ["prod/**"], signed-by: [release], mode: enforce}]`
	reportSignature   = `gates: [{repositories: ["prod/**"], signed-by: [release], mode: report}]`
	requireProvenance = `gates: [{repositories: ["prod/**"], attestations: ["` + provenance + `"], mode: enforce}]`
	requireClean      = `gates: [{repositories: ["prod/**"], vulnerabilities: {severity: high}, mode: enforce}]`
	provenance        = "https://slsa.dev/provenance/v1"

	// These are parts of what a pull is told.
	served   = "<served>"
	unsigned = "it is not signed by release"
	banned   = "banned"
	checking = "it is being checked"
	cve      = "CVE-2099-1"
)

var vulnerable = facts{scan: gate.Scan{Findings: []gate.Finding{{IDs: []string{cve}, Severity: "critical", Package: "kelp"}}}}

// facts are what the verifier and the scanner say about a manifest, after a delay.
type facts struct {
	signers.Result
	scan  gate.Scan
	err   error
	delay time.Duration
}

// fixture is a Keeper on a real store, which has the signer release and an unsigned image in app.
type fixture struct {
	// hurried has the digests that were to be scanned first.
	hurried sync.Map
	*testing.T
	*storetest.Registry
	keeper *Keeper
	image  v1.Descriptor
	facts  sync.Map
	// lookups counts the calls of the verifier and the scanner.
	lookups atomic.Int32
}

// run runs a subtest under a policy, in virtual time.
func run(t *testing.T, name, policy string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{T: t, Registry: storetest.Open(t)}
			f.keeper = New(Config{
				Store: f.Store, Blobs: f.Registry, Verify: f.verify, Scan: f.scan,
				CannotScan: func() string { return "" }, FlushPulls: f.Store.FlushPulls,
				Hurry: func(_, digest string) { f.hurried.Store(digest, true) },
			})
			t.Cleanup(func() { f.Must(f.keeper.Close()) })
			f.setKey("first")
			f.SetPolicy(policy)
			f.image = f.Image(app, "v1")
			test(f)
		})
	})
}

func (f *fixture) lookUp(ctx context.Context, digest string) (facts, error) {
	f.lookups.Add(1)
	stored, _ := f.facts.Load(digest)
	known, _ := stored.(facts)
	if err := loop.Sleep(ctx, known.delay); err != nil {
		return facts{}, err
	}
	return known, known.err
}

func (f *fixture) verify(ctx context.Context, _, _, digest string) (signers.Result, error) {
	known, err := f.lookUp(ctx, digest)
	return known.Result, err
}

func (f *fixture) scan(ctx context.Context, _, digest string) (gate.Scan, error) {
	known, err := f.lookUp(ctx, digest)
	return known.scan, err
}

func (f *fixture) set(image v1.Descriptor, known facts) { f.facts.Store(image.Digest.String(), known) }

func (f *fixture) setKey(key string) {
	f.Must(f.Store.PutSigner(f.Context(), &proto.Signer{Name: "release", Key: key}, f.Store.LocalSigner("release").GetRevision()))
}

// signed returns the facts of a manifest that has a signature of subject, which is itself or its index.
func (f *fixture) signed(subject v1.Descriptor) facts {
	signature := signers.Signature{Signer: "release", Revision: f.Store.LocalSigner("release").GetRevision(), Subject: subject.Digest.String()}
	return facts{Signatures: []signers.Signature{signature}}
}

func (f *fixture) sign(image v1.Descriptor) { f.set(image, f.signed(image)) }

func (f *fixture) attest(image v1.Descriptor, predicateType string) {
	attestation := signers.Attestation{Signature: f.signed(image).Signatures[0], PredicateType: predicateType}
	f.set(image, facts{Attestations: []signers.Attestation{attestation}})
}

// attach pushes a referrer of the image, with a layer that claims to be a signature.
func (f *fixture) attach(content string) v1.Descriptor {
	return f.Manifest(app, v1.Manifest{Subject: &f.image, Layers: []v1.Descriptor{f.Blob(app, "application/jose+json", content)}})
}

// except adds an exception for an hour: for one vulnerability, or for everything if that is empty.
func (f *fixture) except(vulnerability string) {
	f.Must(f.Store.PutRuling(f.Context(), &proto.Ruling{
		Id: "hotfix", Repositories: app, Vulnerability: vulnerability, Reason: "a hotfix", UntilUnixMs: time.Now().Add(time.Hour).UnixMilli(),
	}))
}

func told(refusal string, err error) string {
	switch {
	case err != nil:
		return "error: " + err.Error()
	case refusal == "":
		return served
	}
	return refusal
}

// pull asks as the gateway does, and returns what the client is told.
func (f *fixture) pull(image v1.Descriptor, cutOff bool) string {
	c, passes, err := f.keeper.Look(app, image.Digest.String())
	if err != nil || passes {
		return told("", err)
	}
	return told(f.keeper.Decide(f.Context(), c, cutOff))
}

func (f *fixture) expect(got, want string) {
	f.Helper()
	if !strings.Contains(got, want) {
		f.Errorf("got %q, want %q in it", got, want)
	}
}

func (f *fixture) expectPull(image v1.Descriptor, want string) {
	f.Helper()
	f.expect(f.pull(image, false), want)
}

// expectAdmitted checks what is stored, without asking for a verdict.
func (f *fixture) expectAdmitted(image v1.Descriptor, want bool) {
	f.Helper()
	c, err := f.Store.LocalCase(app, image.Digest.String(), func(*gate.Case) bool { return false })
	f.Must(err)
	if c.Admitted(f.Store.LocalPolicy().Gates(app)[0]) != want {
		f.Errorf("admitted is %t, want %t", !want, want)
	}
}
