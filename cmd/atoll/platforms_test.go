package main

import (
	"net/url"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest"
)

func TestDeletionsOfReleasesNameWhatStays(t *testing.T) {
	s := startSite(t, 1)
	shared, own := s.push("app", "stable"), s.push("app", "1-arm64")
	s.http(201, "PUT", "/v2/app/manifests/1", index(shared, own))
	s.http(201, "PUT", "/v2/app/manifests/pr-7", index(shared, own))
	release := nodetest.Digest([]byte(index(shared, own)))

	s.atoll("image rm app:pr-7@"+release, "deleted tag app:pr-7")
	s.http(200, "GET", "/v2/app/manifests/1", "")

	s.atoll("image delete app:1", shared+" stays, since it has the tag stable")
	s.http(404, "GET", "/v2/app/manifests/1-arm64", "")
	s.atoll("tag restore app:1", release)
	s.http(200, "GET", "/v2/app/manifests/1-arm64", "")

	s.http(202, "DELETE", "/v2/app/manifests/"+own, "")
	status, _ := s.try("status") // It fails while the cluster is degraded.
	s.has("status", status, "app:1 is broken", "atoll image restore app@"+own)
	s.http(404, "HEAD", "/v2/app/manifests/1", "")
	s.atoll("image restore app@" + own)
	s.http(200, "HEAD", "/v2/app/manifests/1", "")

	form := url.Values{"digest": {release}}
	page := s.http(200, "POST", "/ui/image?repository=app", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	s.has("the page", page, "Not all is deleted", shared+" stays")
}
