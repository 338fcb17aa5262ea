package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/web/help"
)

func TestEveryPageHasASectionOfTheManual(t *testing.T) {
	for name := range pageTemplates() {
		if helpTopics[name] == "" {
			t.Errorf("helpTopics lacks the page %s", name)
		}
	}
	for name, topic := range helpTopics {
		if _, found := help.Find(topic); !found {
			t.Errorf("the help of the page %s is %s, which the manual lacks", name, topic)
		}
	}
	robots := view{Name: "project", tabs: []menuLink{{Title: "Members"}, {Title: "Robots", Current: true}}}
	if got := robots.Help(); got != "help?page=projects#robots" {
		t.Errorf("the help of a project's robots is %s", got)
	}
}

func TestHelpNeedsNoCluster(t *testing.T) {
	pages := New(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	for _, test := range []struct {
		address string
		status  int
		has     string
	}{
		{"help", http.StatusOK, `href="help?page=troubleshooting"`},
		{"help?page=backup", http.StatusOK, `<h2 id="verify">`},
		{"help?words=imagePullSecrets", http.StatusOK, `href="help?page=pull-secrets#`},
		{"help?words=%22%3Ezzyzx", http.StatusOK, `value="&#34;&gt;zzyzx"`},
		{"help?page=backups", http.StatusNotFound, `href="help?page=backup`},
		{"static/style.css", http.StatusOK, ".manual"},
		{"static/manual/pages-home.webp", http.StatusOK, "WEBP"},
	} {
		for _, serve := range []http.HandlerFunc{pages.ServeHTTP, pages.ServeNoQuorum} {
			answer := httptest.NewRecorder()
			serve(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, Prefix+test.address, nil))
			if page := answer.Body.String(); answer.Code != test.status || !strings.Contains(page, test.has) || strings.Contains(page, `role="alert"`) {
				t.Errorf("%s is answered with %d, want %d and %s without an error", test.address, answer.Code, test.status, test.has)
			}
		}
	}
}

func TestProblemsAndOutagesLinkToTheManual(t *testing.T) {
	answers := cannedAPI{"GET /status": `{"condition": "degraded", "problems": ["halted (docs/halt.md)"]}`}
	wantTexts(t, answers.page("GET", "cluster", ""), `href="help?page=recover#nodes-have-halted"`, `href="help?page=operations">Help`)

	outage := httptest.NewRecorder()
	New(answers).ServeNoQuorum(outage, httptest.NewRequestWithContext(t.Context(), http.MethodGet, Prefix, nil))
	wantTexts(t, outage.Body.String(), `href="help?page=operations#during-an-outage"`)
}

func TestMessagesLinkToTheManual(t *testing.T) {
	got, err := showMessage("<b> is lost (docs/backup.md#verify), see docs/later.md")
	const want = `&lt;b&gt; is lost (<a href="help?page=backup#verify">Backups: Verify</a>), see docs/later.md`
	if err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
