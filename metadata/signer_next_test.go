package metadata

import (
	"encoding/pem"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

func notationSigner(identity string, certificates ...string) *proto.Signer {
	signer := &proto.Signer{Name: "release", Identity: identity}
	for _, certificate := range certificates {
		signer.Authorities += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(certificate)}))
	}
	return signer
}

func TestWhichChangesOfASignerKeepProofs(t *testing.T) {
	t.Parallel()
	named := func(issuer, identity string) *proto.Signer {
		return &proto.Signer{TrustedRoot: "{}", Issuer: issuer, Identity: identity}
	}
	root := func(authorities, logs string) *proto.Signer {
		return &proto.Signer{TrustedRoot: `{"certificateAuthorities": [` + authorities + `], "tlogs": [` + logs + `]}`}
	}
	const log, ended = `{"logId": 1}`, `{"logId": 1, "end": 2020}`
	for name, test := range map[string]struct {
		old, next *proto.Signer
		keeps     bool
	}{
		"a replaced key":        {&proto.Signer{Key: "a"}, &proto.Signer{Key: "b"}, false},
		"another kind":          {notationSigner("*", "a"), named("i", "*"), false},
		"an added CA":           {notationSigner("*", "a"), notationSigner("*", "b", "a"), true},
		"a removed CA":          {notationSigner("*", "a", "b"), notationSigner("*", "a"), false},
		"any subject":           {notationSigner("O=x", "a"), notationSigner("*", "a"), true},
		"fewer attributes":      {notationSigner("C=US, O=x, CN=y", "a"), notationSigner("O=x,C=US", "a"), true},
		"more attributes":       {notationSigner("O=x", "a"), notationSigner("O=x, CN=y", "a"), false},
		"an escaped comma":      {notationSigner(`CN=y\, O=x`, "a"), notationSigner("O=x", "a"), false},
		"a wider identity":      {named("i", "org/app/*"), named("i", "org/*"), true},
		"a narrower identity":   {named("i", "org/*"), named("i", "org/*@main"), false},
		"another issuer":        {named("i", "org/*"), named("j", "org/*"), false},
		"a larger root":         {root("1", log), root("2, 1", log+`, {"logId": 2}`), true},
		"a smaller root":        {root("1, 2", log), root("1", log), false},
		"the first log":         {root("1", ""), root("1", log), false},
		"a log that ends":       {root("1", log), root("1", ended), false},
		"a log that is in anew": {root("1", log), root("1", log+","+ended), false},
	} {
		old := NextSigner(nil, test.old)
		if got := slices.Contains(NextSigner(old, test.next).GetEarlierRevisions(), old.GetRevision()); got != test.keeps {
			t.Errorf("%s keeps proofs: %t", name, got)
		}
	}
}

func TestProofsOutlastChangesThatTakeNoTrustAway(t *testing.T) {
	t.Parallel()
	s := openClockSite(t, ServedLevel)
	ctx, first := t.Context(), notationSigner("*", "a")
	first.Repositories = []string{"app"}
	s.push("v1")
	s.must(s.PutSigner(ctx, first, 0))
	proofs := []*proto.Proof{{Signer: "release", Revision: first.GetRevision()}}
	s.must(s.Admit(ctx, []*proto.Admission{{Repository: "app", Digest: digestOf("v1"), Proofs: proofs}}))
	for _, step := range []struct {
		repositories string
		certificates []string
		counts       bool
	}{
		{"**", []string{"a"}, true},
		{"**", []string{"a", "b"}, true},
		{"**", []string{"a"}, true},
		{"a*", []string{"a"}, true},
		{"other", []string{"a"}, false},
		{"app", []string{"b"}, false},
		{"**", []string{"b"}, false},
	} {
		next := notationSigner("*", step.certificates...)
		next.Repositories = []string{step.repositories}
		s.must(s.PutSigner(ctx, next, s.LocalSigner("release").GetRevision()))
		c, err := s.LocalCase("app", digestOf("v1"), func(*gate.Case) bool { return true })
		s.must(err)
		if got := len(c.Signers()) > 0; got != step.counts {
			t.Errorf("after %+v, the proof counts: %t", step, got)
		}
	}
}
