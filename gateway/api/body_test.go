package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

type teamMember struct {
	Subject string `json:"subject"`
	Role    string `json:"role"`
}

type team struct {
	Name    string       `json:"name,omitempty"`
	Members []teamMember `json:"members,omitempty"`
}

// teamAPI has a route that refuses every team with a name, and quotes the name.
func teamAPI(t *testing.T) *API {
	a := testAPI(t, Config{})
	op := Op[Body[team], None]{Method: "POST", Path: "/teams", Needs: NeedsLogin, Audit: NoAudit}
	op.Handle(Group{API: a}, func(_ context.Context, in *Body[team]) (None, error) {
		if in.Body.Name != "" {
			return None{}, Invalid("the name %q is taken", in.Body.Name)
		}
		return None{}, nil
	})
	return a
}

func post(t *testing.T, who, path string, body *strings.Reader) *http.Request {
	return httptest.NewRequestWithContext(WithCaller(t.Context(), user(who), Client{}), "POST", Prefix+path, body)
}

func members(entry string, count int) string {
	return `{"members":[` + strings.Repeat(entry+",", count-1) + entry + `]}`
}

var largeBodies = []struct {
	name, body string
	status     int
	says       string
}{
	{"too many values", members("{}", 300_000), 413, "more than 20000 values"},
	{"too many bytes", strings.Repeat(" ", maxBodyBytes+1), 413, "at most 1048576 bytes"},
	{"many errors", members("{}", 9000), 422, "body.members[9]: expected required property subject to be present: and more"},
	{"many maps", members(`{"a":{"a":{"a":1}}}`, 4900), 422, "more"},
	{"deep", strings.Repeat("[", 9000) + strings.Repeat("]", 9000), 422, "expected object"},
	{"long key", `{"` + strings.Repeat("k", 900_000) + `":1}`, 422, "unexpected property"},
	{"long value", `{"name":"` + strings.Repeat(`\",[{`, 100_000) + `"}`, 400, "cut short"},
	{"most members", members(`{"subject":"user:a","role":"owner"}`, policy.MaxMembers), 200, ""},
}

func TestBodyThatIsNotUTF8IsRefused(t *testing.T) {
	w := httptest.NewRecorder()
	body := members("{\"subject\":\"group:B\xfcro\",\"role\":\"owner\"}", 1)
	teamAPI(t).ServeHTTP(w, post(t, "bob", "/teams", strings.NewReader(body)))
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "not UTF-8") {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}

func TestLargeBodiesGetShortAnswers(t *testing.T) {
	a := teamAPI(t)
	for _, test := range largeBodies {
		t.Run(test.name, func(t *testing.T) {
			alloctest.Limit(t, 16<<20)
			w := httptest.NewRecorder()
			a.ServeHTTP(w, post(t, "bob", "/teams", strings.NewReader(test.body)))
			if w.Code != test.status || w.Body.Len() > 100_000 || !strings.Contains(w.Body.String(), test.says) {
				t.Errorf("status %d with %d bytes: %.300s", w.Code, w.Body.Len(), w.Body)
			}
		})
	}
}

// FuzzBody holds a request to the memory that it reserves. Garbage counts too, so it may allocate a multiple.
func FuzzBody(f *testing.F) {
	for _, test := range largeBodies {
		f.Add(test.body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		a := teamAPI(t)
		reserved, _ := Route{}.checkBody([]byte(body)) // A refused body reserves nothing.
		alloctest.Limit(t, 3*(len(body)+int(reserved)))
		w := httptest.NewRecorder()
		a.ServeHTTP(w, post(t, "bob", "/teams", strings.NewReader(body)))
		if w.Code >= 500 {
			t.Errorf("status %d: %.300s", w.Code, w.Body)
		}
	})
}

// stalledWriter is a client that does not read its answer.
type stalledWriter struct {
	http.ResponseWriter
	gone <-chan struct{}
}

func (w stalledWriter) Write(p []byte) (int, error) {
	<-w.gone
	return len(p), nil
}

func TestSlowReadersHoldNoMemoryForParsing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := teamAPI(t)
		body := "{}" + strings.Repeat(" ", policy.MaxProjectRulesBytes)
		for range parsingBytes / (costOfRulesByte * policy.MaxProjectRulesBytes) {
			go a.ServeHTTP(stalledWriter{httptest.NewRecorder(), t.Context().Done()}, post(t, "bob", "/teams", strings.NewReader(body)))
		}
		synctest.Wait()
		w := httptest.NewRecorder()
		a.ServeHTTP(w, post(t, "bob", "/teams", strings.NewReader(body)))
		if w.Code != http.StatusOK {
			t.Errorf("status %d: %s", w.Code, w.Body)
		}
	})
}

func TestRefusalComesBeforeTheBody(t *testing.T) {
	type input struct {
		To     string `path:"to"`
		From   string `query:"from"`
		DryRun bool   `query:"dry_run"`
		Body   team
	}
	notEve := Require("", func(ctx context.Context, _ Group, _ string) error {
		if CallerOf(ctx).Subject.Name == "eve" {
			return Denied("eve may not")
		}
		return nil
	})
	recorded := May(policy.Push, "to")
	recorded[0].RecordsRefusal = true
	op := Op[input, None]{Method: "POST", Path: "/{to}", Needs: NeedsLogin, Audit: "move",
		On: notEve.And(recorded).And(May(policy.Pull, "from")).And(May(policy.Pull, "name"))}
	for _, test := range []struct {
		who, path, name string
		status, records int
		read            bool
	}{
		{"eve", "/team", "team", 403, 0, false},
		{"ann", "/other", "team", 403, 1, false},
		{"ann", "/other?dry_run=true", "team", 403, 0, false},
		{"ann", "/team?from=other", "team", 403, 0, false},
		{"ann", "/team", "other", 403, 0, true},
		{"ann", "/team", "team", 200, 1, true},
	} {
		a := testAPI(t, Config{})
		trail := &testTrail{}
		op.Handle(Group{API: a, Trail: trail}, func(context.Context, *input) (None, error) { return None{}, nil })
		body := strings.NewReader(`{"name":"` + test.name + `"}`)
		w := httptest.NewRecorder()
		a.ServeHTTP(w, post(t, test.who, test.path, body))
		if w.Code != test.status || len(trail.records) != test.records || (body.Len() == 0) != test.read {
			t.Errorf("%+v: status %d, records %q, %d bytes unread", test, w.Code, trail.records, body.Len())
		}
	}
}
