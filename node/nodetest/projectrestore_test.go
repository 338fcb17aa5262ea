package nodetest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// What was private stays so through a recovery and a restore, whatever projects the new cluster has.
func TestProjectsAreRestored(t *testing.T) {
	needtest.Slow(t, "takes a cluster")
	t.Parallel()
	const open = `rules: [{repositories: ["**"], subjects: ["user:ops"], rights: [admin]}, {repositories: ["**"], subjects: [anonymous], rights: [pull]}]`
	old, from := startWithTwoProjects(t, 2)
	old.setPolicy(open)
	for _, repository := range []string{"pay/app", "loose/app"} {
		if _, err := old.PushImage(repository, "v1", [][]byte{Bytes(1, 100)}, from); err != nil {
			t.Fatal(err)
		}
	}
	checkRights := func(m *Member) {
		t.Helper()
		m.takeSteps(t,
			apiStep{"lea", "GET", "/projects/pay", "", 200, `"created_by":"user:ops"`},
			apiStep{"lea", "GET", "/log?project=pay", "", 200, "+ user:lea as owner"},
			apiStep{"lea", "GET", "/usage?name=pay/**", "", 200, `"tags":1,`},
			apiStep{"lea", "GET", "/retention/plan?repository=pay", "", 200, ""},
			apiStep{"lea", "GET", "/retention/plan?repository=shop", "", 403, ""})
		m.User = nil
		for repository, want := range map[string]int{"pay/app": http.StatusUnauthorized, "loose/app": http.StatusOK} {
			if response, _, err := m.Do("GET", "/api/v1/tags?repository="+repository, nil, nil); err != nil || response.StatusCode != want {
				t.Fatalf("anonymous reads %s: %v, %v", repository, response, err)
			}
		}
	}
	lost := old.Members[1]
	lost.Crash()
	from.Crash()
	old.Drop(lost)
	from.recoverCluster(anyStep)
	from.Start()
	from.WaitReady()
	checkRights(from)
	dir := t.TempDir()
	if _, err := backupAt(dir).Backup(t.Context(), from.Config.Home(), true, false); err != nil {
		t.Fatal(err)
	}

	next := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	to := next.Members[0]
	next.setPolicy(open)
	operate := func(method, path string, body map[string]any) {
		t.Helper()
		if err := remote.SendAPI(t.Context(), to.Config.Home(), method, "/projects"+path, body, &struct{}{}); err != nil {
			t.Fatal(err)
		}
	}
	for objection, project := range map[string]map[string]any{
		"it is public, while the backup's is private": {"name": "pay", "visibility": "public"},
		"it has user:eve as reader":                   {"name": "pay", "members": []map[string]string{{"subject": "user:eve", "role": "reader"}}},
	} {
		operate("POST", "", project)
		if _, err := backupAt(dir).Restore(t.Context(), to.Config.Home(), backup.RestoreOptions{}); !strings.Contains(fmt.Sprint(err), objection) {
			t.Fatalf("the cluster has %v: %v", project, err)
		}
		operate("DELETE", "/pay", nil)
	}
	operate("POST", "", map[string]any{"name": "shop"})
	summary, err := backupAt(dir).Restore(t.Context(), to.Config.Home(), backup.RestoreOptions{})
	if err != nil || summary.Projects != 2 || summary.Tags != 2 || len(summary.Warnings) > 0 ||
		!slices.ContainsFunc(summary.ProjectWarnings, func(w string) bool { return strings.Contains(w, "own project shop stays") }) {
		t.Fatalf("%+v: %v", summary, err)
	}
	checkRights(to)
}
