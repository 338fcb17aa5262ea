package main

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
)

// TestHarborsIndexesAndTimesLast has retention go by Harbor's times, for images of several platforms, and also after a restore.
func TestHarborsIndexesAndTimesLast(t *testing.T) {
	s, h := startSite(t, 1), harbortest.New(t)
	ago, never := func(days int) time.Time { return time.Now().AddDate(0, 0, -days) }, time.Time{}
	used := h.Index("payments/api", ago(70), ago(2), "in-use")
	pinned := h.Index("payments/api", ago(80), ago(3))
	abandoned := h.Index("payments/api", ago(90), ago(40), "abandoned")
	h.Artifact("payments/api", ago(5), never, "fresh")
	s.atoll("retention pause")
	s.policy(`{rules: [], retention: [{repositories: ["**"], keep: {pushed-within: 14d, pulled-within: 30d, by-image: true}, untagged-after: 30d}]}`)
	s.atoll("project add payments")
	s.atoll("image import --images --repositories payments/api "+harborLogin(t, h, t.TempDir()),
		"imported 3 tags and 10 manifests")
	plan := []string{"abandoned", "!in-use", "!fresh"}
	for i := range abandoned {
		plan = append(plan, abandoned[i], "!"+used[i], "!"+pinned[i])
	}
	s.atoll("retention plan --json", plan...)

	dir, next := t.TempDir(), s.emptySite()
	s.atoll("backup --blobs --to " + dir)
	next.atoll("cluster restore --from " + dir)
	next.atoll("retention plan --json", plan...)
	for _, digest := range append(used, pinned...) {
		next.http(200, "GET", "/v2/payments/api/manifests/"+digest, "")
	}
}

func TestHarborsPrivateImagesNeedAPrivateProjectWhereThereAreLogins(t *testing.T) {
	s, h := startSite(t, 1, enableLogins), harbortest.New(t)
	h.Artifact("payments/api", time.Now(), time.Time{}, "1")
	command := "image import --images --repositories payments/api " + harborLogin(t, h, t.TempDir())
	s.refused(command, "1 fault")
	s.emptySite().atoll(command, "imported 1 tag")
}
