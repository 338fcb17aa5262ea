package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// TestCopiesByANode has a node copy, export and import in the name of who asks.
func TestCopiesByANode(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.policy(`{rules: [{repositories: ["**"], subjects: ["group:ops"], rights: [operate]}], immutable: [{repositories: ["prod/**"], tags: ["v*"]}]}`)
	s.beRobot("ci", "--push dev/** --push prod/** --group ops")
	platform := s.push("dev/app", "amd64")
	s.http(201, "PUT", "/v2/dev/app/manifests/v1", index(platform))
	image := nodetest.Digest([]byte(index(platform)))
	referrer, signature := s.attach("dev/app", platform), s.push("dev/app", cosignTag(image))
	isWhole := func(repository, tag string) {
		t.Helper()
		for reference, digest := range map[string]string{tag: image, platform: platform, referrer: referrer, cosignTag(image): signature} {
			s.awaitImage(repository, reference, digest)
		}
	}

	shards := s.Members[0].ShardFiles()
	copied := s.printed[copies.Copied]("image copy dev/app:v1 prod/app")
	if copied.Bytes != 0 || copied.Manifests != 4 || len(s.Members[0].ShardFiles()) != len(shards) {
		t.Errorf("bytes were moved: %+v", copied)
	}
	isWhole("prod/app", "v1")
	s.atoll("image copy dev/app:v1 prod/app:v1", "nothing was changed")
	s.refused("image copy dev/app:amd64 prod/app:v1", "immutable")
	s.refused("image copy dev/app:v1 other.invalid:5000/prod/app", "stays inside")
	s.atoll("image copy dev/app:v1 dev/app:amd64", "moved dev/app:amd64: from "+platform)
	s.refused("image copy dev/app:none prod/app", "there is no image none")
	s.atoll("image copy dev/app@" + image[7:19] + " secret/app:v1")
	s.http(403, "POST", "/api/v1/image/copy?repository=secret/app&reference=v1&to=dev/stolen", "")
	const page = "copy?repository=dev/app&reference=v1"
	s.has("the page", s.submit(403, page, "do=copy&target=secret/app&image="+image), "no permission to push")
	s.has("the page", s.submit(200, page, "do=copy&target=prod/web&tag=stable&image="+image), "Image copied", "by robot:ci")
	isWhole("prod/web", "stable")

	const download = "/api/v1/image/export?repository=dev/app&reference=v1"
	_, tar, err := s.Members[0].Do("GET", download, nil, nil)
	file := filepath.Join(t.TempDir(), "app.tar")
	if err != nil || os.WriteFile(file, tar, 0o600) != nil || len(tar) < 2*layerBytes {
		t.Fatalf("%v: %.200s", err, tar)
	}
	s.atoll("image import " + file + " --prefix prod/")
	isWhole("prod/dev/app", "v1")

	source := registrytest.New(t, registrytest.Options{User: "ann", Password: "s3cret"})
	imported := source.Image("dev/old", "v1", []byte("layer"))
	source.Image("secret/old", "v1", []byte("layer"))
	s.has("the page", s.submit(400, "import", "do=save&url="+source.URL), "401")
	s.has("the page", s.submit(200, "import", "do=save&user=ann&password=s3cret&url="+source.URL), "Import started")
	s.awaitOutput("cluster task list", "failed")
	s.atoll("cluster task show "+s.printed[[]tasks.Task]("cluster task list")[0].ID, "copied 1 tag", "secret/old:v1",
		"lacks the permission")
	s.awaitImage("dev/old", "v1", imported.Digest.String())

	hub := registrytest.New(t, registrytest.Options{})
	signed := cosignTag(hub.Image("team/base", "v1", []byte("base")).Digest.String())
	hubSignature := hub.Image("team/base", signed, []byte("signature"))
	s.atoll("upstream add hub.invalid " + hub.URL)
	s.atoll("image copy hub.invalid/team/base:v1 dev/base")
	s.has("a signature that nobody had pulled", s.http(200, "HEAD", "/v2/dev/base/manifests/"+signed, ""), hubSignature.Digest.String())

	source.On("/tags/list", registrytest.Hang())
	s.submit(200, "import", "do=save&user=ann&password=s3cret&url="+source.URL)
	s.atoll("robot disable ci --force")
	s.awaitOutput("cluster task list --json", "disabled or removed")
	s.atoll("robot enable ci")

	if !needtest.All() {
		return // The node tries for a long time.
	}
	for _, shard := range shards {
		nodetest.FlipBit(t, shard)
	}
	if answer, _, err := s.Members[0].Do("GET", download, nil, nil); err == nil && answer.StatusCode == 200 {
		t.Error("the download of a damaged image looks whole")
	}
}
