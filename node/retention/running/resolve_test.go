package running

import (
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// wantList reports lines as a reporter that may pull everything but secret/**, and compares its list. This registry is own.test.
func wantList(t *testing.T, r *storetest.Registry, lines []string, want ...string) {
	t.Helper()
	names := resolver{
		Keeper:   &Keeper{Store: r.Store},
		reporter: "prod",
		pulls:    func(repository string) bool { return !strings.HasPrefix(repository, "secret/") },
		ownHosts: map[string]bool{"own.test": true, "vendor.test": false},
		images:   map[imageName]*proto.RunningImage{},
	}
	r.Must(names.addLines(t.Context(), strings.Join(lines, "\n")))
	_, _, err := r.Store.ReportRunning(t.Context(), r.Store.LocalReporter("prod"), &proto.Reporter{Name: "prod"}, slices.Collect(maps.Values(names.images)))
	r.Must(err)
	var got []string
	for name := range names.images {
		if isElsewhere(name.repository) {
			name.repository = "elsewhere"
		}
		got = append(got, name.repository+" "+name.reference)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%q gives\n     %q\nwant %q", lines, got, want)
	}
}

func TestDigestIsHeldWhereverItMayBePulled(t *testing.T) {
	r := storetest.Open(t)
	digest := r.Image("mirror/etcd", "3.5").Digest.String()
	r.Image("copy", "3.5")
	r.Image("secret/etcd", "3.5")
	for _, name := range []string{"vendor.test/etcd", "own.test/copy", "own.test/secret/etcd"} {
		wantList(t, r, []string{name + "@" + digest}, "copy "+digest, "mirror/etcd "+digest)
	}
	// A pull of this name fails, so it stays on the list as missing.
	wantList(t, r, []string{"own.test/gone@" + digest}, "copy "+digest, "mirror/etcd "+digest, "gone "+digest)

	hidden := r.Image("secret/etcd", "hidden").Digest.String()
	wantList(t, r, []string{"vendor.test/etcd@" + hidden}, "elsewhere "+hidden)
}

func TestEnginesIDIsHeldUnderAnotherPath(t *testing.T) {
	r := storetest.Open(t)
	config := r.Blob("mirror/etcd", v1.MediaTypeImageConfig, `{"os":"linux"}`)
	digest := r.Manifest("mirror/etcd", v1.Manifest{Config: config}, "3.5").Digest.String()
	wantList(t, r, []string{"vendor.test/etcd:3.5\t" + config.Digest.String()}, "mirror/etcd 3.5", "mirror/etcd "+digest)
}

func TestTagsFollowTheDigestToAnotherPath(t *testing.T) {
	r := storetest.Open(t)
	digest := r.Image("mirror/etcd", "3.5").Digest.String()
	r.Image("mirror/etcd", "3.4")
	r.Image("mirror/etcd", "3.3")
	wantList(t, r, []string{"vendor.test/etcd:3.3", "vendor.test/etcd:3.5", "vendor.test/etcd@" + digest, "vendor.test/other:3.4"},
		"mirror/etcd 3.3", "mirror/etcd 3.5", "mirror/etcd "+digest, "elsewhere 3.3", "elsewhere 3.4", "elsewhere 3.5")

	// A name that leads to its image holds no tag of a copy.
	r.Image("etcd", "3.5")
	wantList(t, r, []string{"own.test/etcd:3.5", "own.test/etcd@" + digest}, "etcd 3.5", "etcd "+digest, "mirror/etcd "+digest)
}

func TestNameWithTagAndDigestHoldsBoth(t *testing.T) {
	r := storetest.Open(t)
	digest := r.Image("app", "v1").Digest.String()
	wantList(t, r, []string{"own.test/app:v1@" + digest}, "app v1", "app "+digest)
	wantList(t, r, []string{"vendor.test/other:v1@" + digest}, "app v1", "app "+digest)
	// A pull by digest needs no tag, so an absent one is not missing.
	wantList(t, r, []string{"own.test/app:absent@" + digest}, "app "+digest)
}
