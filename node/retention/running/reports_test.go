package running

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

func put(t *testing.T, r *storetest.Registry, references ...string) {
	t.Helper()
	var list []*proto.RunningImage
	for _, named := range references {
		list = append(list, &proto.RunningImage{Repository: "app", Reference: named, Reporter: "prod"})
	}
	_, _, err := r.Store.ReportRunning(t.Context(), r.Store.LocalReporter("prod"), &proto.Reporter{Name: "prod"}, list)
	r.Must(err)
}

func TestReportAfterThePlanStillHolds(t *testing.T) {
	r := storetest.Open(t)
	runs, idle, named := r.Image("app", "runs").Digest.String(), r.Image("app", "idle").Digest.String(), r.Image("app", "named").Digest.String()
	plan, err := r.Store.Inventory(t.Context(), "app")
	r.Must(err)
	put(t, r, runs, "named")
	gone, err := r.Store.Retire(t.Context(), plan, []string{"runs", "idle", "named", runs, idle, named}, metadata.RetireOptions{Now: true})
	if err != nil || gone != (metadata.Retired{Tags: 2, Images: 1, Spared: 3}) {
		t.Errorf("%+v, %v", gone, err)
	}
	put(t, r)
	uses, err := r.Store.Pulls(t.Context(), "app", runs, "named")
	if err != nil || uses[runs].Last.IsZero() || uses["named"].Last.IsZero() || uses[runs].Count > 0 {
		t.Errorf("leaving the list is no last use: %+v, %v", uses, err)
	}
}

func TestSearchHasRunningImagesFirstAndAllOnce(t *testing.T) {
	r := storetest.Open(t)
	var all []string
	platform, sibling := r.Image("app", "platform"), r.Image("app", "sibling")
	r.Index("app", platform, sibling)
	for _, tag := range []string{"named", "pulled", "idle"} {
		all = append(all, r.Image("app", tag).Digest.String())
	}
	r.Store.CountPull("", "app", "named", all[0])
	r.Store.CountPull("", "app", "pulled", all[1])
	r.Must(r.Store.FlushPulls(t.Context()))
	put(t, r, platform.Digest.String(), "named", "absent")
	want := slices.Concat(slices.Sorted(slices.Values([]string{platform.Digest.String(), sibling.Digest.String(), all[0]})), all[1:])
	var got []string
	for place := new(metadata.FirstImagePlace()); place != nil && len(got) <= len(want); {
		slice, err := r.Store.LocalImagesByPull(t.Context(), []string{"app"}, *place)
		r.Must(err)
		if place = slice.Next; len(slice.Images) > 0 { // as with pages of one image
			got = append(got, slice.Images[0].Manifest.GetDigest())
			place = &slice.Images[0].Place
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestUnchangedReportIsOneEntry(t *testing.T) {
	r := storetest.Open(t)
	var tags []string
	for i := range 1000 {
		tags = append(tags, strconv.Itoa(i))
	}
	put(t, r, tags...)
	stale, before := r.Store.LocalReporter("prod"), r.Store.LocalLogIndex()
	put(t, r, tags...)
	if entries := r.Store.LocalLogIndex() - before; entries != 1 {
		t.Errorf("it took %d entries", entries)
	}
	if _, _, err := r.Store.ReportRunning(t.Context(), stale, stale, nil); !errors.Is(err, metadata.ErrChanged) {
		t.Errorf("a report that another has overtaken: %v", err)
	}
	listed := 0
	for _, err := range r.Store.LocalRunning("app", nil, func(string) bool { return true }) {
		r.Must(err)
		listed++
	}
	if listed != len(tags) {
		t.Errorf("the list has %d images", listed)
	}
}

func TestWrongLinesAreRefused(t *testing.T) {
	for _, text := range []string{"\t", "app\tsha256:12", "app\t\tmany", "app\t\t0\t\x1b[2J", "app\t\t0" + strings.Repeat("\tweb", running.MaxPlaces+1)} {
		if _, err := parseLine(text); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}

func TestHistoryKeepsWhatRuns(t *testing.T) {
	r := storetest.Open(t)
	r.Must(r.Store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(time.Hour.Milliseconds()) }))
	deleted := func(tag string) string {
		digest := r.Image("app", tag).Digest.String()
		r.Must(r.Store.DeleteManifest(t.Context(), "app", digest, nil))
		return digest
	}
	runs := deleted("runs")
	deleted("idle")
	put(t, r, runs)
	_, err := r.Store.GiveWay(t.Context(), "**", math.MaxInt32)
	r.Must(err)
	kept, _, err := r.Store.DeletedImages(t.Context(), "app", "", 10)
	if err != nil || len(kept) != 1 || kept[0].Manifest.GetDigest() != runs {
		t.Fatalf("after an eviction, history has %v, %v", kept, err)
	}
	waittest.For(t, time.Minute, "the clock has moved on", func() bool { return time.Since(kept[0].Since) > time.Millisecond })
	put(t, r)
	if renewed, _, err := r.Store.DeletedImages(t.Context(), "app", "", 10); err != nil || !renewed[0].Since.After(kept[0].Since) {
		t.Errorf("its time in history has not begun anew: %v, %v", renewed, err)
	}
}

func TestSignatureInAnotherRepositoryIsHeld(t *testing.T) {
	r := storetest.Open(t)
	image := r.Image("app", "v1")
	r.Image("app/signatures", "v1")
	tag := attachment.Tags(image.Digest.String())[1]
	byTag, bySubject := r.Image("app/signatures", tag), r.Manifest("app/signatures", v1.Manifest{Subject: &image}, "bundle")
	put(t, r, image.Digest.String())
	plan, err := r.Store.Inventory(t.Context(), "app/signatures")
	r.Must(err)
	all := []string{"v1", "bundle", tag, image.Digest.String(), byTag.Digest.String(), bySubject.Digest.String()}
	gone, err := r.Store.Retire(t.Context(), plan, all, metadata.RetireOptions{Now: true})
	if err != nil || gone != (metadata.Retired{Tags: 2, Images: 1, Spared: 3}) {
		t.Errorf("%+v, %v", gone, err)
	}
}

func TestHistoryKeepsSignatureTagsOfWhatRuns(t *testing.T) {
	for _, deletes := range []string{"the repository", "the image"} {
		t.Run(deletes, func(t *testing.T) {
			r := storetest.Open(t)
			r.Must(r.Store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(time.Hour.Milliseconds()) }))
			runs := r.Image("app", "runs").Digest.String()
			tag := attachment.Tags(runs)[1]
			r.Image("app", tag)
			idle := r.Image("app", "idle").Digest.String()
			put(t, r, runs)
			if deletes == "the repository" {
				r.Must(r.Store.DeleteRepository(t.Context(), "app"))
			} else {
				r.Must(r.Store.DeleteManifest(t.Context(), "app", idle, nil))
				done, err := r.Store.Delete(t.Context(), metadata.Deletion{Repository: "app", Reference: runs})
				if err != nil || len(done.Spared) > 0 {
					t.Fatalf("the deletion has done %+v: %v", done, err)
				}
			}
			if released, err := r.Store.GiveWay(t.Context(), "**", math.MaxInt32); err != nil || released == 0 {
				t.Fatalf("the eviction has released %d bytes: %v", released, err)
			}
			_, err := r.Store.RestoreTag(t.Context(), metadata.TagRestore{Repository: "app", Digest: runs})
			r.Must(err)
			_, err = r.Store.ManifestByTag(t.Context(), "app", tag)
			r.Must(err)
		})
	}
}

func TestDigestOfATwinLeadsToTheImage(t *testing.T) {
	r := storetest.Open(t)
	pulled, told := r.Image("app", "gzip").Digest.String(), r.Image("other", "zstd").Digest.String()
	for mayPull, want := range map[bool][]string{true: {pulled}, false: nil} {
		names := resolver{Keeper: &Keeper{Store: r.Store}, pulls: func(string) bool { return mayPull }}
		if got, err := names.twinsOf(t.Context(), "app", told); err != nil || !slices.Equal(got, want) {
			t.Errorf("with the permission %t: %q, %v", mayPull, got, err)
		}
	}
}
