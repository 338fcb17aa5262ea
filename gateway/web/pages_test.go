package web

import (
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

// cannedAPI has JSON for routes like "GET /status". It answers all others with null.
type cannedAPI map[string]string

func (c cannedAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route := r.Method + " " + strings.TrimPrefix(r.URL.Path, api.Prefix)
	_, _ = io.WriteString(w, cmp.Or(c[route], "null"))
}

// page returns the HTML that a reader at registry.example.net gets.
func (c cannedAPI) page(method, address, form string) string {
	r := httptest.NewRequest(method, Prefix+address, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	ctx := api.WithCaller(r.Context(), login.Identity{}, api.Client{Host: "registry.example.net", Secure: true})
	w := httptest.NewRecorder()
	New(c).ServeHTTP(w, r.WithContext(ctx))
	return w.Body.String()
}

// wantTexts fails unless a page has all texts, and none of those that follow a "!".
func wantTexts(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		bare, unwanted := strings.CutPrefix(text, "!")
		if strings.Contains(page, bare) == unwanted {
			t.Errorf("want %q in\n%s", text, page)
		}
	}
}

func TestBannedTagShowsNoSignature(t *testing.T) {
	for state, want := range map[string]string{"banned": "!Signed by release", "refused": "Signed by release"} {
		tag := `{"name": "v1", "refusal": {"state": "` + state + `"}, "verification": {"signed_by": ["release"]}}`
		answers := cannedAPI{"GET /tags": `{"items": [` + tag + `]}`}
		wantTexts(t, answers.page("GET", "repository?name=shop/web", ""), `class="badge bad"`, want)
	}
}

func TestOnlyTheImmutableTagIsMarked(t *testing.T) {
	answers := cannedAPI{"GET /tags": `{"items": [{"name": "latest"}, {"name": "v1", "immutable": true}]}`}
	page := answers.page("GET", "repository?name=shop/web", "")
	wantTexts(t, page, ">latest</a>", "!immutable</span>")
	link := regexp.MustCompile(`(?s)reference=v1">.*?</a>`).FindString(page)
	wantTexts(t, link, "immutable")
}

func TestClusterPageSaysThatNoBackupsAreScheduled(t *testing.T) {
	for fields, want := range map[string]string{
		`"nodes": [{"state": "active"}]`:      "No backups are scheduled.",
		`"nodes": [{"state": "down"}]`:        "No backups are scheduled on the nodes that answer.",
		`"backups": [{"folder": "/backups"}]`: "!No backups",
	} {
		answers := cannedAPI{"GET /status": `{"condition": "ok", ` + fields + `}`}
		wantTexts(t, answers.page("GET", "cluster", ""), "Backups", want)
	}
}

func TestActivityLeadsOperatorsToTheTimeline(t *testing.T) {
	for reader, want := range map[string]string{`{"name": "root", "operates": true}`: "cluster#timeline", `{"name": "ann"}`: "!cluster#timeline"} {
		answers := cannedAPI{"GET /me": reader}
		wantTexts(t, answers.page("GET", "activity", ""), want)
	}
}

func TestRepairIsNotIdleWhileANodeIsAway(t *testing.T) {
	answers := cannedAPI{"GET /status": `{"condition": "degraded"}`, "GET /repair": `{"unreachable_shards": 34}`}
	wantTexts(t, answers.page("GET", "cluster", ""), "waits for nodes", "!idle")
}
