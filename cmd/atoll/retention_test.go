package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
)

const (
	manifestMediaType = "application/vnd.oci.image.manifest.v1+json"
	configMediaType   = "application/vnd.oci.image.config.v1+json"
)

// manifestWith is an image's manifest. Each of its signers has a layer, as cosign writes them. more are further fields.
func manifestWith(config, more string, signers ...string) string {
	layers := make([]string, len(signers))
	for i, signer := range signers {
		layers[i] = fmt.Sprintf(`{"mediaType":"application/vnd.dev.cosign.simplesigning.v1+json","digest":%q,"size":%d,"annotations":{"signature":%q}}`, sum(config), len(config), signer)
	}
	return fmt.Sprintf(`{"schemaVersion":2,"mediaType":%q,"config":{"mediaType":%q,"digest":%q,"size":%d},"layers":[%s]%s}`,
		manifestMediaType, configMediaType, sum(config), len(config), strings.Join(layers, ","), more)
}

// build pushes that manifest with its config, by a tag or else by its digest, and returns the digest.
func (s *site) build(repository, tag, config, more string, signers ...string) string {
	s.t.Helper()
	manifest := manifestWith(config, more, signers...)
	if tag == "" {
		tag = sum(manifest)
	}
	s.http(http.StatusCreated, http.MethodPost, "/v2/"+repository+"/blobs/uploads/?digest="+sum(config), config)
	s.http(http.StatusCreated, http.MethodPut, "/v2/"+repository+"/manifests/"+tag, manifest, "Content-Type", manifestMediaType)
	return sum(manifest)
}

// offer adds such an image to another registry.
func offer(r *registrytest.Registry, repository, tag, config string, signers ...string) string {
	r.Blob(repository, configMediaType, []byte(config))
	return r.Manifest(repository, tag, manifestMediaType, []byte(manifestWith(config, "", signers...))).Digest.String()
}

func tagAfter(digest, suffix string) string { return strings.Replace(digest, ":", "-", 1) + suffix }

func (s *site) tags(repository string) (names []string) {
	s.t.Helper()
	for _, tag := range s.printed[[]contents.Tag]("tag list " + repository) {
		names = append(names, tag.Name)
	}
	return names
}

func (s *site) wantTags(repository string, want ...string) {
	s.t.Helper()
	if got := s.tags(repository); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("%s has the tags %q, want %q", repository, got, want)
	}
}

// Copies arrive in the order of their names, in which 1.10 is before 1.9.
func TestNewestOfCopies(t *testing.T) {
	s := startSite(t, 1)
	source, other := &site{Cluster: nodetest.Start(t, 1), t: t}, registrytest.New(t, registrytest.Options{})
	for i := 8; i <= 11; i++ {
		source.build("pushed", fmt.Sprint("1.", 19-i), fmt.Sprintf(`{"created":"20%d-01-01T00:00:00Z"}`, 30-i), "")
		// These configs are too large for the state.
		offer(other, "built", fmt.Sprint("1.", i), fmt.Sprintf(`{"created":"20%d-01-01T00:00:00Z","comment":%q}`, 30-i, strings.Repeat("x", 40<<10)))
		offer(other, "reproducible", fmt.Sprint("1.", i), fmt.Sprintf(`{"created":"1970-01-01T00:00:%d0Z"}`, 12-i))
	}
	for name, url := range map[string]string{"atoll": source.Members[0].URL(), "other": other.URL} {
		s.atoll("image import --prefix imported/ " + url)
		s.atoll("mirror add " + name + " --prefix mirrored/ --repositories ** --from " + url)
		s.atoll("mirror run " + name)
		s.atoll("mirror remove " + name)
	}
	s.policy(`{rules: [], retention: [{repositories: ["**"], keep: {newest: 2}}]}`)
	s.atoll("retention plan imported/built", "tag 1.11 rule 1: not kept, although it is a higher version than every tag that stays", "2 tags of imported/built may be newer")
	s.atoll("retention plan imported/reproducible", "!although")
	s.has("the page", s.http(http.StatusOK, http.MethodGet, "/ui/retention?repository=imported/built", ""), "higher version than all that stay")
	s.atoll("retention run")
	for _, prefix := range []string{"imported/", "mirrored/"} {
		s.wantTags(prefix+"pushed", "1.8", "1.9")
		s.wantTags(prefix+"built", "1.8", "1.9")
		s.wantTags(prefix+"reproducible", "1.10", "1.11")
	}
}

func TestRetentionByPatternsAndLabels(t *testing.T) {
	s := startSite(t, 1)
	for _, tag := range []string{"release-1", "1.2.0", "pr-1", "pr-2", "build-1"} {
		s.build("app", tag, `{"author":"`+tag+`"}`, "")
	}
	platform := s.build("app", "", `{"config":{"Labels":{"stage":"production"}}}`, "")
	s.http(http.StatusCreated, http.MethodPut, "/v2/app/manifests/labelled", index(platform))
	s.build("app", "annotated", "{}", `,"annotations":{"stage":"prod"}`)
	s.build("quay", "short", `{"config":{"Labels":{"quay.expires-after":"1s"}}}`, "")
	s.build("quay", "long", `{"config":{"Labels":{"quay.expires-after":"2w"}}}`, "")
	s.build("quay", "never", `{"config":{"Labels":{"quay.expires-after":"never"}}}`, "")

	s.policy(`{rules: [], immutable: [{repositories: [app], tags: ["v*"]}], retention: [{repositories: [app], keep: {tags: ["release-.*"]}}]}`,
		`warning: immutable 1: the pattern "v*" matches no existing tag in app, and not 1.2.0 either`, `write "release-*" or "regex:release-.*"`)
	s.policy(`{rules: [], retention: [{repositories: [quay], expire-by-label: true}, {repositories: [app], keep: {
		tags: ["regex:release-.*", "semver:stable"], newest-of: [{tags: ["pr-*"], newest: 1}], labels: ["stage=prod*"]}}]}`, "!the pattern")
	s.await("a second has passed", func() bool { return strings.Contains(s.atoll("retention plan"), "tag short rule 1: expired") })
	s.atoll("retention run")
	s.wantTags("app", "release-1", "1.2.0", "pr-2", "labelled", "annotated")
	s.wantTags("quay", "long", "never")

	s.atoll("tag restore app:pr-1")
	s.atoll("tag list app", "restored by operator")
	s.has("the page", s.http(http.StatusOK, http.MethodGet, "/ui/image?repository=app&reference=pr-1", ""), "restored <time")
}

func TestTagsNamedAfterDigests(t *testing.T) {
	s, r := startSite(t, 1), registrytest.New(t, registrytest.Options{})
	app, tool := offer(r, "vendor", "v1", `{"author":"app"}`), offer(r, "vendor", "", `{"author":"tool"}`)
	offer(r, "vendor", tagAfter(app, ""), `{"author":"app"}`)
	offer(r, "vendor", tagAfter(tool, ".imgpkg"), `{"author":"tool"}`)
	offer(r, "vendor", tagAfter(app, ".sig"), "{}", "vendor")
	offer(r, "signatures", tagAfter(tool, ".sig"), "{}", "vendor")
	s.atoll("mirror add some --prefix some/ --repositories vendor --tags v* --from " + r.URL)
	s.atoll("mirror run some")
	s.wantTags("some/vendor", "v1", tagAfter(app, ".sig"))
	s.atoll("mirror add all --repositories vendor --repositories signatures --delete --from " + r.URL)
	s.atoll("mirror run all")
	s.wantTags("signatures", tagAfter(tool, ".sig"))
	s.wantTags("vendor", "v1", tagAfter(app, ""), tagAfter(app, ".sig"), tagAfter(tool, ".imgpkg"))

	// A mirror that deletes takes a name of an image, and leaves a signature that was added here.
	s.build("vendor", tagAfter(app, ".att"), "{}", "", "ours")
	r.Delete("vendor", tagAfter(tool, ".imgpkg"))
	_, _ = s.try("mirror run all") // It is held, since more than a tenth would go.
	s.atoll("mirror show all", "lacks 1 of the target's 3 tags", tagAfter(tool, ".imgpkg"), "!.att")
	s.atoll("mirror remove all")
	s.atoll("mirror remove some")

	s.has("the page", s.http(http.StatusOK, http.MethodGet, "/ui/repository?name=vendor", ""), "!"+tagAfter(app, ".sig"), ">v1</a>")
	s.atoll("delete vendor:* --dry-run", tagAfter(tool, ".imgpkg"), "!.sig")

	s.policy(`{rules: [], immutable: [{repositories: [vendor], tags: [v1]}]}`)
	s.build("vendor", tagAfter(app, ".sig"), "{}", "", "vendor", "ours")
	s.has("a list without our signature", s.http(http.StatusForbidden, http.MethodPut, "/v2/vendor/manifests/"+tagAfter(app, ".sig"), manifestWith("{}", "", "vendor")), "can only be added to")
	padding := `,"annotations":{"padding":"` + strings.Repeat("x", 140<<10) + `"}` // Such lists are stored as blobs.
	s.http(http.StatusForbidden, http.MethodPut, "/v2/vendor/manifests/"+tagAfter(app, ".sig"), manifestWith("{}", padding, "vendor", "thief"))
	s.build("vendor", tagAfter(app, ".att"), "{}", padding, "ours", "more")
	s.build("vendor", tagAfter(app, ".att"), "{}", padding, "ours", "more", "most")
	s.refused("delete vendor:"+tagAfter(app, ".sig"), "tag v1 is immutable")
	offer(r, "vendor", tagAfter(app, ".sig"), "{}", "vendor", "auditor")
	for _, flag := range []string{"--overwrite", ""} {
		s.atoll("image import --repositories vendor " + flag + " " + r.URL)
		s.has("the signatures", s.http(http.StatusOK, http.MethodGet, "/v2/vendor/manifests/"+tagAfter(app, ".sig"), ""), `"vendor"`, `"ours"`, `"auditor"`)
	}
}

func TestUnfinishedPushesAreNamed(t *testing.T) {
	s := startSite(t, 1)
	s.policy(`{rules: [], quotas: [{repositories: ["team/**"], bytes: 150KiB}]}`)
	if _, err := s.PushBlob("team/app", nodetest.Bytes(0, layerBytes), s.Members...); err != nil {
		t.Fatal(err)
	}
	_, err := s.PushBlob("team/app", nodetest.Bytes(1, layerBytes), s.Members...)
	s.has("the refusal", fmt.Sprint(err), "unfinished pushes hold 100 KiB", "for an hour", "!delete images")
	s.atoll("repository usage", "unfinished pushes hold 100 KiB of team/**")
	s.has("the page", s.http(http.StatusOK, http.MethodGet, "/ui/usage", ""), "in unfinished pushes")
}
