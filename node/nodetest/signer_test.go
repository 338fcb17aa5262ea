package nodetest

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/node/settings"
)

func TestWhoSeesSigners(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled, cfg.Audit.File = true, audit })
	m := c.Members[0]
	for _, name := range []string{"lea", "root"} {
		c.addUser(name, "password of "+name)
	}
	c.setPolicy(`rules: [{repositories: ["team/**"], subjects: ["user:lea"], rights: [admin]}, {repositories: ["**"], subjects: ["user:root"], rights: [admin]}]`)
	signer := func(name, repositories string) string {
		return fmt.Sprintf(`{"name": %q, "key": %q, "repositories": [%s]}`, name, signtest.NewKey().PEM, repositories)
	}
	for _, step := range []struct {
		who, method, path, body string
		status                  int
		want                    string
	}{
		{"root", "POST", "", signer("all", ``), 200, `"changed_by":"user:root"`},
		{"root", "POST", "", signer("both", `"team/app", "secret/**", "*/base"`), 200, `["*/base","secret/**","team/app"]`},
		{"root", "POST", "", signer("secret", `"secret/**"`), 200, ""},
		{"lea", "POST", "", signer("own", `"team/**"`), 403, "may not operate"},
		{"lea", "GET", "", "", 200, `"name":"all"`},
		{"lea", "GET", "?after=all&limit=1", "", 200, `["*/base","team/app"]`},
		{"lea", "GET", "/both", "", 200, "BEGIN PUBLIC KEY"},
		{"lea", "GET", "/secret", "", 404, "signer_unknown"},
	} {
		m.User = url.UserPassword(step.who, "password of "+step.who)
		response, body, err := m.Do(step.method, "/api/v1/signers"+step.path, strings.NewReader(step.body), http.Header{"Content-Type": {"application/json"}})
		if err != nil || response.StatusCode != step.status || !strings.Contains(string(body), step.want) {
			t.Fatalf("%+v: %v: %s", step, err, body)
		}
		if text := string(body); step.who == "lea" && step.status == 200 && (strings.Contains(text, "secret") || strings.Contains(text, "root")) {
			t.Errorf("%+v tells too much: %s", step, body)
		}
	}
	if log, err := os.ReadFile(audit); !strings.Contains(string(log), "signer add") || !strings.Contains(string(log), "ECDSA P-256") {
		t.Errorf("audit log: %v\n%s", err, log)
	}
}

// BenchmarkSignedTags lists a page of 100 tags, each with a signature and an attestation. The first request verifies them all.
func BenchmarkSignedTags(b *testing.B) {
	c := Start(b, 1, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	m, key := c.Members[0], signtest.NewKey()
	signer := strings.NewReader(fmt.Sprintf(`{"name": "release", "key": %q}`, key.PEM))
	if response, body, err := m.Do("POST", "/api/v1/signers", signer, http.Header{"Content-Type": {"application/json"}}); err != nil || response.StatusCode != 200 {
		b.Fatalf("%s, %v", body, err)
	}
	for i := range 100 {
		digest, err := c.PushImage("app", fmt.Sprint(i), [][]byte{Bytes(uint64(i), 100)}, m)
		if err != nil {
			b.Fatal(err)
		}
		key.Sign(digest).Push(b, http.DefaultClient, m.URL(), "app")
		key.Attest(digest, "https://spdx.dev/Document", i).Push(b, http.DefaultClient, m.URL(), "app")
	}
	list := func() {
		if _, body, err := m.Do("GET", "/api/v1/tags?repository=app", nil, nil); strings.Count(string(body), `"signed_by":["release"]`) != 100 {
			b.Fatalf("%s, %v", body, err)
		}
	}
	began := time.Now()
	list()
	first := time.Since(began)
	for b.Loop() {
		list()
	}
	b.ReportMetric(float64(first.Milliseconds()), "ms/first")
}
