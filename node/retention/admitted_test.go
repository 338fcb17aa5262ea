package retention

import (
	"slices"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/retention"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

func TestTheLastAdmittedImageStays(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	now := time.Now()
	r.Store = metadata.NewStore(r.Log.Machine, r.Log, metadata.StoreConfig{KeepsTime: true, Now: func() time.Time { return now }})
	setRules := func(keep, mode string) {
		r.SetPolicy("retention: [{repositories: [app], keep: {" + keep + "}}]\n" +
			"gates: [{repositories: [app], vulnerabilities: {severity: high}, mode: " + mode + "}]")
	}
	admit := func(image v1.Descriptor) v1.Descriptor {
		now = now.Add(time.Minute)
		r.Must(r.Store.Admit(t.Context(), []*proto.Admission{{Repository: "app", Digest: image.Digest.String(), Examinations: []*proto.Examination{{}}}}))
		return image
	}
	expect := func(when string, spared v1.Descriptor, going ...string) *verdict {
		t.Helper()
		v, err := New(r.Store, zerolog.Nop()).judge(t.Context(), r.Store.Inventory, "app", true)
		r.Must(err)
		var tags []string
		for _, d := range v.decisions {
			if d.Tag != "" {
				tags = append(tags, d.Tag)
			}
			if v.spared != "" && (d.Digest == v.spared || d.With == v.spared) {
				t.Errorf("%s, %+v goes", when, d)
			}
		}
		if v.spared != spared.Digest.String() || !slices.Equal(tags, going) {
			t.Fatalf("%s, %q go and %q is spared", when, tags, v.spared)
		}
		return v
	}
	var none v1.Descriptor
	first := admit(r.Image("app", "v1"))
	second := admit(r.Image("app", "v2"))
	r.Manifest("app", v1.Manifest{Subject: &second, Layers: []v1.Descriptor{r.Blob("app", "application/cose", "signature")}})
	third := r.Image("app", "v3")

	setRules("newest: 1", "report")
	expect("while nothing is refused", none, "v1", "v2")
	setRules("tags: [other]", "enforce")
	expect("if the rules keep nothing", none, "v1", "v2", "v3")
	setRules("newest: 1", "enforce")
	expect("while the newest is refused", second, "v1")
	r.Must(r.Store.PutRuling(t.Context(), &proto.Ruling{Id: "e", Repositories: "app", Reason: "a hotfix", UntilUnixMs: now.Add(time.Hour).UnixMilli()}))
	expect("during an exception", second, "v1")
	r.Ban(second)
	expect("after a ban", first, "v2")
	admit(third)
	if since := expect("once the newest is admitted", none, "v1", "v2").decisions[0].Since; since.UnixMilli() != now.UnixMilli() {
		t.Errorf("the notice has begun %s before the admission", now.Sub(since))
	}
}

func TestAnIndexWithABannedPlatformIsNotAdmitted(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	r.SetPolicy("gates: [{repositories: [app], vulnerabilities: {severity: high}, mode: enforce}]")
	platform := r.Image("app", "v1")
	index := retention.Image{}
	index.Digest, index.Children = r.Index("app", platform).Digest.String(), []string{platform.Digest.String()}
	for _, digest := range []string{index.Digest, index.Children[0]} {
		r.Must(r.Store.Admit(t.Context(), []*proto.Admission{{Repository: "app", Digest: digest, Examinations: []*proto.Examination{{}}}}))
	}
	admitted := func() bool {
		images := []retention.Image{index}
		r.Must(New(r.Store, zerolog.Nop()).markAdmitted("app", r.Store.LocalPolicy(), images, time.Now()))
		return !images[0].Admitted.IsZero()
	}
	before := admitted()
	if r.Ban(platform); !before || admitted() {
		t.Errorf("it is admitted before the ban: %t, and after it: %t", before, admitted())
	}
}
