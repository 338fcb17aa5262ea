package nodetest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

const twoTeams = `rules: [{repositories: ["team/**"], subjects: ["user:lea"], rights: [admin]}, {repositories: ["other/**"], subjects: ["user:bob"], rights: [admin]}]`

func TestWebhooksOfTeams(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled, cfg.Audit.File = true, audit })
	m := c.Members[0]
	c.addUser("lea", "password of lea")
	c.addUser("bob", "password of bob")
	c.setPolicy(twoTeams)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	hook := func(url, repositories string) string {
		return fmt.Sprintf(`{"name": "ci", "url": "%s/s3cret", "secret": "s3cret", "headers": {"Token": "s3cret"}, "repositories": [%s]}`, url, repositories)
	}
	for _, step := range []struct {
		who, method, path, body string
		status                  int
		want                    string
	}{
		{"lea", "POST", "", hook(endpoint.URL, ``), 403, "**"},
		{"lea", "POST", "", hook(endpoint.URL, `"team/**", "other/app"`), 403, "other/app"},
		{"lea", "POST", "", hook("http://"+m.Config.Operations.Listen, `"team/**"`), 400, "port of this node"},
		{"lea", "POST", "", hook(endpoint.URL, `"team/**"`), 200, `"account":"user:lea"`},
		{"lea", "POST", "", hook(endpoint.URL, `"team/app"`), 409, "change it"},
		{"lea", "PATCH", "/ci", `{"repositories": ["**"]}`, 403, "**"},
		{"lea", "PATCH", "/ci", `{"url": "` + endpoint.URL + `"}`, 400, "give them again"},
		{"lea", "POST", "/ci/pause", "", 200, `"paused"`},
		{"lea", "PATCH", "/ci", `{"repositories": ["team/app"]}`, 200, `"headers":["Token"],"signed":true,"account":"user:lea","state":"paused"`},
		{"bob", "GET", "", "", 200, `"items":[]`},
		{"bob", "GET", "/ci", "", 404, "webhook_unknown"},
		{"bob", "POST", "/ci/resume", "", 404, "webhook_unknown"},
		{"bob", "POST", "/ci/test", "", 404, "webhook_unknown"},
		{"bob", "DELETE", "/ci", "", 404, "webhook_unknown"},
		{"bob", "PATCH", "/ci", `{"repositories": ["other/**"]}`, 404, "webhook_unknown"},
		{"lea", "GET", "", "", 200, `["team/app"]`},
		{"lea", "POST", "/ci/test", "", 200, "404 Not Found"},
		{"lea", "DELETE", "/ci", "", 200, ""},
		{"lea", "GET", "/ci", "", 404, "webhook_unknown"},
	} {
		m.User = url.UserPassword(step.who, "password of "+step.who)
		response, body, err := m.Do(step.method, "/api/v1/webhooks"+step.path, strings.NewReader(step.body), http.Header{"Content-Type": {"application/json"}})
		if err != nil || response.StatusCode != step.status || !strings.Contains(string(body), step.want) || strings.Contains(string(body), "s3cret") {
			t.Fatalf("%+v: %v: %s", step, err, body)
		}
	}
	if log, err := os.ReadFile(audit); !strings.Contains(string(log), "webhook remove") || strings.Contains(string(log), "s3cret") {
		t.Errorf("audit log: %v\n%s", err, log)
	}
}

// After a restore a webhook is paused, and never hears of what was restored.
func TestWebhookAfterRestore(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	events := make(chan string, 100)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		events <- r.Header.Get("Token") + string(body)
	}))
	defer endpoint.Close()
	old, restored, dir := Start(t, 1), Start(t, 1), t.TempDir()
	from, to := old.Members[0], restored.Members[0]
	must(old.PushImage("app", "old", [][]byte{Bytes(1, 100)}, from))
	hook := map[string]any{"name": "ci", "url": endpoint.URL, "headers": map[string]string{"Token": "s3cret"}}
	must(nil, remote.SendAPI(t.Context(), from.Config.Home(), "POST", "/webhooks", hook, &struct{}{}))
	must(backupAt(dir).Backup(t.Context(), from.Config.Home(), true, false))
	must(backupAt(dir).Restore(t.Context(), to.Config.Home(), backup.RestoreOptions{}))
	must(restored.PushImage("app", "new", [][]byte{Bytes(2, 100)}, to))
	if status, err := to.Status(); err != nil || !strings.Contains(fmt.Sprint(status.Notes), "webhook ci is paused") {
		t.Fatalf("status %+v, %v", status, err)
	}
	delete(hook, "name") // The backup has left its URL and its header out.
	must(nil, remote.SendAPI(t.Context(), to.Config.Home(), "PATCH", "/webhooks/ci", hook, &struct{}{}))
	must(nil, remote.SendAPI(t.Context(), to.Config.Home(), "POST", "/webhooks/ci/resume", nil, &struct{}{}))
	select {
	case first := <-events:
		if !strings.Contains(first, `"tag":"new"`) || !strings.HasPrefix(first, "s3cret") {
			t.Errorf("the first event is %s", first)
		}
	case <-time.After(FormTimeout):
		t.Fatal("no event")
	}
}

func TestPageOfWebhooks(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	m := c.Members[0]
	c.addUser("lea", "password of lea")
	c.setPolicy(twoTeams)
	var mended atomic.Bool
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !mended.Load() || r.Header.Get("Token") != "s3cret" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer endpoint.Close()
	awaitProblem := func(want bool) {
		t.Helper()
		c.Eventually(FormTimeout, "the status tells of refused events", func() error {
			status, err := m.Status()
			if err == nil && strings.Contains(fmt.Sprint(status.Problems), "webhook ci has refused 1") != want {
				err = errors.New(strings.Join(status.Problems, "; "))
			}
			return err
		})
	}

	relay := startRelay(t, func() []string { return []string{m.Config.Registry.Listen} })
	v := newVisitor(t, browser, fmt.Sprintf("http://127.0.0.1:%d", relay))
	v.logIn("lea")
	v.press("header nav a[href=activity]")
	v.want(200, v.press(".tabs a[href=webhooks]"), "No webhooks")
	v.fill("[name=name]", "ci", "[name=url]", endpoint.URL, "[name=repositories]", "other/app", "[name=headers]", "Token: s3cret")
	v.want(403, v.press("[value=save]"), "other/app")
	v.inspect("webhooks")
	v.fill("[name=repositories]", "team/**")
	v.want(200, v.press("[value=save]"), "Webhook saved", "push, delete in team/**")
	v.want(424, v.press("[value=test]"), "403 Forbidden")
	m.User = url.UserPassword("lea", "password of lea")
	if _, err := c.PushImage("team/app", "v1", [][]byte{Bytes(1, 100)}, m); err != nil {
		t.Fatal(err)
	}
	awaitProblem(true)
	v.want(200, v.press("[value=pause]"), "paused", "refused 1 event", "team/app:v1")
	v.inspect("webhook")
	mended.Store(true)
	v.want(200, v.press("[value=retry]"), "Retry started")
	v.want(200, v.press("[value=resume]"), "Webhook resumed")
	awaitProblem(false)
	v.want(200, v.press("[value=test]"), "took the test event")
	v.fill("[name=actions]", "tag")
	v.want(200, v.press("[value=save]"), "Webhook saved", "tag in team/**")
	v.want(200, v.press("[value=remove]"), "Webhook removed", "No webhooks")
}
