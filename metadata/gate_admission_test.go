package metadata

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestFirstPusherLastsAnHour(t *testing.T) {
	t.Parallel()
	now := time.UnixMilli(1_000_000)
	s, _ := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }})
	raiseTo(t, s, GatesLevel)
	for _, push := range []struct{ account, content string }{{"robot:ci", "m"}, {"robot:other", "m"}, {"robot:other", "n"}} {
		if err := s.PutManifest(WithAccount(t.Context(), push.account), putOf("app", push.content, push.content)); err != nil {
			t.Fatal(err)
		}
		now = now.Add(time.Minute)
	}
	manifest, err := s.Manifest(t.Context(), "app", digestOf("m"))
	if err != nil {
		t.Fatal(err)
	}
	for after, want := range map[time.Duration]string{time.Hour - time.Second: "robot:ci", time.Hour: ""} {
		now = time.UnixMilli(manifest.GetCreatedUnixMs()).Add(after)
		if got, err := s.LocalFirstPusher("app", manifest); got != want || err != nil {
			t.Errorf("after %s it is %q, want %q: %v", after, got, want, err)
		}
	}
}

// Anything may be committed between a verdict and its Admit.
func TestALateAdmit(t *testing.T) {
	t.Parallel()
	s, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, GatesLevel)
	ctx, digest, signer := t.Context(), digestOf("m"), &proto.Signer{Name: "release", Key: "stolen"}
	admit := func() error {
		return s.Admit(ctx, []*proto.Admission{{Repository: "app", Digest: digest, Proofs: []*proto.Proof{{Signer: "release", Revision: signer.GetRevision()}}}})
	}
	check := func(when string, want bool, steps ...error) {
		t.Helper()
		c, err := s.LocalCase("app", digest, func(*gate.Case) bool { return false })
		if err := errors.Join(append(steps, err)...); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		if c.Admitted(&policy.Gate{Gate: &proto.Gate{SignedBy: []string{"release"}}}) != want {
			t.Errorf("%s, admitted is %t", when, !want)
		}
	}
	check("at first", false, s.PutManifest(ctx, putOf("app", "m", "v1")), s.PutSigner(ctx, signer, 0))
	check("after the signer's removal", false, s.DeleteSigner(ctx, signer), admit())
	next := &proto.Signer{Name: "release", Key: "new"}
	check("with another key under its name", false, s.PutSigner(ctx, next, 0), admit())
	signer = next
	check("by the new key", true, admit())
	check("after the manifest's deletion", false, s.DeleteManifest(ctx, "app", digest, nil))
	if err := admit(); !errors.Is(err, ErrManifestUnknown) {
		t.Errorf("admitting a deleted manifest: %v", err)
	}
	check("after another push", false, s.PutManifest(ctx, putOf("app", "m", "v1")))
}

func TestAnAdmissionLastsAsLongAsHistory(t *testing.T) {
	t.Parallel()
	for level, lasts := range map[uint32]bool{GatesLevel: false, keptAdmissionsLevel: true} {
		s := openClockSite(t, level)
		ctx, digest := t.Context(), digestOf("v1")
		check := func(when string, want bool) {
			t.Helper()
			c, err := s.LocalCase("app", digest, func(*gate.Case) bool { return true })
			s.must(err)
			if got := len(c.Admission.GetExaminations()) > 0; got != want {
				t.Errorf("at level %d, %s, admitted is %t", level, when, got)
			}
		}
		s.push("v1")
		s.must(s.Admit(ctx, []*proto.Admission{{Repository: "app", Digest: digest, Examinations: []*proto.Examination{{Feed: "feed"}}}}))
		s.must(s.DeleteManifest(ctx, "app", digest, nil))
		_, err := s.RestoreTag(ctx, TagRestore{Repository: "app", Tag: "v1"})
		s.must(err)
		check("after a restore", lasts)

		s.must(s.DeleteManifest(ctx, "app", digest, nil))
		_, err = s.GiveWay(ctx, "app", 1<<30)
		s.must(err)
		check("after history has dropped it", false)
	}
}
