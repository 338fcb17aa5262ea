package main

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest"
)

func TestDeletionsOfReleasesNameWhatStays(t *testing.T) {
	s := startSite(t, 1)
	shared, own := s.push("app", "stable"), s.push("app", "1-arm64")
	content := strings.Replace(index(shared, own), own+`"`, own+`","platform":{"os":"linux","architecture":"arm64"}`, 1)
	s.http(201, "PUT", "/v2/app/manifests/1", content)
	s.http(201, "PUT", "/v2/app/manifests/pr-7", content)
	release := nodetest.Digest([]byte(content))

	s.atoll("image rm app:pr-7@"+release, "deleted tag app:pr-7")
	s.http(200, "GET", "/v2/app/manifests/1", "")

	plan := []string{"with the 2 tags 1, 1-arm64", shared + " stays, since it has the tag stable"}
	s.atoll("delete --dry-run app@"+release, plan...)
	s.atoll("image delete app:1", plan...)
	s.http(404, "GET", "/v2/app/manifests/1-arm64", "")
	s.atoll("tag restore app:1", release)
	s.http(200, "GET", "/v2/app/manifests/1-arm64", "")

	form := url.Values{"digest": {release}, "seen": {"1"}}
	post := func() string {
		return s.http(200, "POST", "/ui/image?repository=app", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	}
	question := post()
	s.has("the question", question, plan...)
	s.http(200, "GET", "/v2/app/manifests/1", "")
	form.Set("planned", regexp.MustCompile(`name="planned" value="(\d+)"`).FindStringSubmatch(question)[1])
	s.has("the answer", post(), append(plan, "Not all is deleted")...)
	s.atoll("tag restore app:1", release)

	s.http(202, "DELETE", "/v2/app/manifests/"+own, "")
	status, _ := s.try("status") // It fails while the cluster is degraded.
	s.has("status", status, "app:1 is broken", "atoll image restore app@"+own)
	s.http(404, "HEAD", "/v2/app/manifests/1", "")
	s.atoll("image restore app@" + own)
	s.http(200, "HEAD", "/v2/app/manifests/1", "")

	s.http(201, "PUT", "/v2/app/manifests/1", content) // Now no push waits for the restored platform.
	s.atoll("image delete app:1")
	s.atoll("delete app:? --forever --dry-run", "would delete tag app:1 forever")
	s.atoll("image delete app:1 --forever", "deleted image app@"+release)
	s.refused("image restore app@"+own, "history")
}

func TestPurgeOfADeletedTagLeavesItsPromotedImage(t *testing.T) {
	s := startSite(t, 1)
	s.push("app", "rc-1")
	s.atoll("image copy app:rc-1 app:v1")
	s.atoll("tag delete app:rc-1")
	s.atoll("image delete app:rc-1 --forever", "stays, since it has the tag v1")
	s.http(200, "GET", "/v2/app/manifests/v1", "")
}

func TestDeletionGoesOnAfterAnImmutableTag(t *testing.T) {
	s := startSite(t, 1)
	s.push("app", "v1")
	s.push("app", "pr-1")
	s.atoll("immutable add app --tags v*")
	s.refused("delete app:v1 app:pr-1", "tag v1 is immutable")
	s.http(200, "GET", "/v2/app/manifests/v1", "")
	s.http(404, "GET", "/v2/app/manifests/pr-1", "")
}

// A pull that another node has only in memory keeps the image, and marks its tag.
func TestRetentionKnowsThePullsOfAllNodes(t *testing.T) {
	s := startSite(t, 2)
	used, idle := s.push("app", "1"), s.push("app", "2")
	s.push("app", "3")
	s.atoll("retention add app --keep-newest 1")
	pull := func(digest string) {
		if response, _, err := s.Members[1].Do("GET", "/v2/app/manifests/"+digest, nil, nil); err != nil || response.StatusCode != 200 {
			t.Fatalf("the pull of %s: %v, %v", digest, response, err)
		}
	}
	pull(used)
	s.atoll("retention run", "deleted 2 tags and 1 image")
	s.http(404, "GET", "/v2/app/manifests/"+idle, "")
	pull(used)

	pull("3")
	s.push("app", "4")
	s.atoll("retention plan", "tag 3 rule 1: not kept; IN USE", "its image stays")
	s.has("the page", s.http(200, "GET", "/ui/retention", ""), "in use", "its image stays")
}
