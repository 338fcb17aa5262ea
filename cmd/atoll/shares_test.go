package main

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/uploads"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

func init() {
	capabilityCommands = append(capabilityCommands, remoteCommand{command: "repository upload list"},
		remoteCommand{command: "repository upload cancel", args: "app --idle 10m"})
}

// beginUpload returns the path of an upload that has one chunk.
func (s *site) beginUpload(repository string, chunk []byte) string {
	s.t.Helper()
	_, rest, _ := strings.Cut(s.http(http.StatusAccepted, "POST", "/v2/"+repository+"/blobs/uploads/", ""), " Location:[")
	path, _, _ := strings.Cut(rest, "?")
	s.http(http.StatusAccepted, "PATCH", path, string(chunk))
	return path
}

func TestUnfinishedUploadsCount(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	owner := basicLogin("tom", access.Secret(s.atoll("user add tom")))
	s.atoll("project add ci --owner user:tom --quota 150KiB")
	s.beRobot("all", "--push **")
	layer := nodetest.Bytes(1, layerBytes)

	hopeless := s.beginUpload("ci/app", layer)
	s.has("a second chunk", s.http(http.StatusForbidden, "PATCH", fmt.Sprint(hopeless, "?offset=", layerBytes), string(layer)), "ask an operator to raise the quota")
	s.http(http.StatusNotFound, "GET", hopeless, "")

	// Jobs send the same layer at once, and one of them twice. It is even pushed again after the quota was lowered.
	same := []string{s.beginUpload("ci/app", layer), s.beginUpload("ci/app", layer)}
	s.http(http.StatusAccepted, "PATCH", same[0], string(layer))
	for _, path := range same {
		s.http(http.StatusCreated, "PUT", path+"?digest="+nodetest.Digest(layer), "")
	}
	s.atoll("project change ci --quota 50KiB")
	s.http(http.StatusCreated, "POST", "/v2/ci/app/blobs/uploads/?digest="+nodetest.Digest(layer), string(layer))

	s.beginUpload("ci/app", layer)
	s.beginUpload("pay/app", layer)
	s.beginUpload("pay", layer)
	s.atoll("repository usage", "unfinished uploads to ** hold another 300 KiB",
		"unfinished uploads to ci/** hold another 100 KiB")
	s.atoll("repository usage pay", "hold another 200 KiB")
	s.atoll("repository upload list pay", "pay/app robot:all 100 KiB", "pay robot:all", "!ci/app")
	s.atoll("repository upload cancel pay --idle 1h", "cancelled 0 uploads")
	s.refused("repository upload cancel pay --idle soon", "idle: ")

	s.Members[0].User = nil
	s.has("the owner's page", s.http(http.StatusOK, "GET", "/ui/uploads", "", "Authorization", owner), "ci/app", "!pay/app")
	s.has("the owner's cancellation", s.callAs(owner, http.StatusOK, "DELETE", "/uploads?repository=**", ""), `"uploads":1,`)
	id := s.printed[[]uploads.Upload]("repository upload list")[0].ID
	s.callAs(owner, http.StatusNotFound, "DELETE", "/uploads?repository=**&id="+id, "")
	s.atoll("repository upload cancel "+id, "cancelled 1 upload with 100 KiB")
	s.atoll("repository upload cancel pay", "cancelled 1 upload")
	s.awaitLayers(1)
}

func TestUploadWithoutAQuotaLeavesRoom(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Capacity = 24 << 20 })
	path := s.beginUpload("free/app", []byte("x"))
	s.has("a huge chunk", s.http(http.StatusInsufficientStorage, "PATCH", path+"?offset=1", strings.Repeat("x", 19<<20)), "their share of the free space")
	s.atoll("status", "unfinished uploads to free/** have reached")
	s.push("pay/app", "1")
}

func TestProjectsHaveLimitsOnTheirRecords(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("cluster settings list", "projects.max-repositories 10000", "projects.max-tags 250000",
		"projects.max-changes 6000")
	s.refused("cluster settings set projects.max-tags many", "projects.max-tags: ")
	platforms := map[string]string{}
	for _, project := range []string{"ci", "big"} {
		s.atoll("project add " + project)
		s.push(project+"/app", "1")
		platforms[project] = s.push(project+"/app", "2")
	}
	s.atoll("cluster settings set projects.max-tags 1,big=0")
	s.atoll("cluster settings set projects.max-repositories 1,big=2")
	s.atoll("cluster dump", "1,big=2")
	putTag := func(status int, repository, tag string) string {
		release := index(platforms[path.Dir(repository)])
		return s.http(status, "PUT", "/v2/"+repository+"/manifests/"+tag, release, "Content-Type", "application/vnd.oci.image.index.v1+json")
	}
	s.has("a new tag", putTag(http.StatusForbidden, "ci/app", "3"), "ask an operator to raise the setting projects.max-tags")
	putTag(http.StatusCreated, "ci/app", "2")
	putTag(http.StatusCreated, "big/other", "1")
	layer := nodetest.Bytes(99, layerBytes)
	s.has("a new repository", s.http(http.StatusForbidden, "POST", "/v2/big/third/blobs/uploads/?digest="+nodetest.Digest(layer), string(layer)), "may have 2 repositories")
	s.awaitLayers(4)

	s.atoll("cluster settings set projects.max-changes 1")
	putTag(http.StatusCreated, "ci/app", "1")
	s.has("a loop", putTag(http.StatusTooManyRequests, "ci/app", "1"), "Retry-After", "ask an operator to raise the setting projects.max-changes")
	s.http(http.StatusAccepted, "DELETE", "/v2/ci/app/manifests/1", "")
	putTag(http.StatusCreated, "big/app", "1")
	s.atoll("status", "project ci makes more than 1 changes a minute", "was refused, since project")
}
