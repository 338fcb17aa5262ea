package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/settings"
)

func init() {
	capabilityCommands = append(capabilityCommands, []remoteCommand{
		{command: "cluster freeze", args: "moving"}, {command: "cluster unfreeze"}, {command: "backup now"},
	}...)
}

func TestFreeze(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	offer(hub, "base", "v1", "{}")
	s.atoll("upstream add hub.example " + hub.URL)
	old := s.push("shop/web", "1")
	s.push("shop/web", "2")
	s.atoll("tag delete shop/web:1")
	s.atoll("cluster unfreeze", "nothing was changed")
	s.refused("cluster freeze", "--reason")

	s.atoll("cluster freeze moving", "is frozen: moving")
	s.atoll("cluster freeze moving", "nothing was changed")
	other := s.emptySite()
	s.atoll("mirror add in --from " + hub.URL + " --repositories base")
	s.atoll("mirror add out --to " + other.Members[0].URL() + " --repositories shop/web")
	s.atoll("mirror run out")
	other.wantTags("shop/web", "2")
	s.has("a push", s.http(http.StatusForbidden, "POST", "/v2/shop/web/blobs/uploads/", ""), "frozen", "moving")
	for _, line := range []string{
		"tag delete shop/web:2", "tag restore shop/web:1", "image delete shop/web@" + old, "repository delete shop/web", "image copy shop/web:2 shop/other:2",
		"upstream remove hub.example", "mirror run in",
	} {
		s.refused(line, "frozen")
	}
	s.has("stderr", s.warnings("cluster gc --skip-grace --spare 0s"), "while the cluster is frozen")
	s.http(http.StatusOK, "GET", "/v2/shop/web/manifests/"+old, "")
	s.http(http.StatusOK, "GET", "/v2/hub.example/base/manifests/v1", "")
	s.atoll("repository list", "!hub.example")
	s.atoll("upstream list", "!removing")
	s.atoll("gate ban shop/web@" + old + " --reason leaked")
	s.atoll("status", "pushes are refused, since the cluster is frozen", "moving; 'atoll cluster unfreeze'")

	s.atoll("cluster unfreeze", "has ended")
	s.push("shop/web", "3")
	s.atoll("log", "cluster_frozen", "cluster_unfrozen")
}

func TestClusterPageFreezesAndBacksUp(t *testing.T) {
	folder := t.TempDir()
	s := startSite(t, 1, withLogins, func(cfg *settings.Config) { cfg.Backup.To = folder })
	s.apply("robots: {root: {groups: [admins], secret: {file: old}}}", "", "1 change made")
	s.as("root", oldSecret)
	s.push("app", "1")
	s.has("the page", s.http(200, "POST", "/ui/cluster", "do=freeze&reason=<moving>", "Content-Type", formType), "Read-only", "&lt;moving&gt;", "Unfreeze")
	s.has("the page", s.http(200, "POST", "/ui/cluster", "do=unfreeze", "Content-Type", formType), "!Unfreeze", "The last day")
	s.has("the page", s.http(200, "POST", "/ui/cluster", "do=backup", "Content-Type", formType), "Backup started")
	s.has("the day", s.http(200, "GET", "/api/v1"+timeline.GetClusterTraffic.Path, ""), "requests")
}

func TestBackUpNow(t *testing.T) {
	folder := t.TempDir()
	s := startSite(t, 3, func(cfg *settings.Config) { cfg.Backup.To = folder })
	s.atoll("backup now", "has a good backup")
	backups := func() int {
		out, err := runCommand(t, "backup", "list", folder)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(out, "metadata-")
	}
	before := backups()
	s.push("app", "late")
	s.atoll("backup now", "on n1", "on n2", "on n3")
	if made := backups() - before; made != 1 {
		t.Errorf("three nodes with one folder have made %d backups", made)
	}
	restored := s.emptySite()
	restored.atoll("cluster restore --from " + folder)
	restored.wantTags("app", "late")

	if err := os.Rename(folder, filepath.Join(t.TempDir(), "gone")); err != nil {
		t.Fatal(err)
	}
	s.refused("backup now", "has failed on n1")
}
