package contents

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

func (r *registry) describe(who login.Identity, repository, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	request := httptest.NewRequest(http.MethodPatch, api.Prefix+"/repository?repository="+repository, strings.NewReader(body))
	r.api.ServeHTTP(w, request.WithContext(api.WithCaller(r.Context(), who, api.Client{})))
	return w
}

func TestListsAreSortedAndFiltered(t *testing.T) {
	r := open(t, nil)
	r.pushImage("public/base", []byte(`{"config":{"Labels":{"org.opencontainers.image.description":"A small Base"}}}`), []int64{300_000}, "1")
	r.pushImage("team/app", []byte(`{"config":{"Labels":{"description":"Built on the base"}}}`), []int64{200_000}, "main-9fceb02")
	r.pushImage("vault/keys", []byte(`{"config":{"Labels":{"description":"Not on the base"}}}`), []int64{400_000}, "old-9fceb02")
	for _, c := range []struct {
		who         login.Identity
		asked, want string
	}{
		{root, "order size", "vault/keys public/base team/app"},
		{root, "visibility private", "team/app vault/keys"},
		{root, "visibility public", "public/base"},
		{root, "visibility internal", ""},
		{root, "kind chart", ""},
		{root, "search base", "public/base"},
		{root, "project team kind image order pulls", "team/app"},
		{user("bob"), "text BASE order size", "public/base team/app"},
		{nobody, "text base order newest", "public/base"},
		{nobody, "project vault order size", ""},
	} {
		var got []string
		for list, more := (api.List[Repository]{}), true; more; more = list.Next != "" {
			w := r.ask(c.who, http.MethodGet, "/repositories", append(strings.Fields(c.asked), "limit", "1", "after", list.Next)...)
			if list = (api.List[Repository]{}); w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &list) != nil {
				t.Fatal(c.asked, w.Code, w.Body)
			}
			for _, item := range list.Items {
				got = append(got, item.Name)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s, %s: %q, want %q", c.who.Name(), c.asked, got, c.want)
		}
	}
	if got := r.get[RepositoryDetails]("/repository", "repository", "public/base"); got.Kind != "image" || got.Description != "A small Base" || got.Visibility != "public" || got.Bytes < 300_000 || got.MainTag != "1" {
		t.Errorf("the repository is %+v", got)
	}
	for _, asked := range [][]string{{"text", "9fceb02"}, {"text", "team:9fceb02"}, {"text", "app:fceb"}, {"text", "9fceb02", "project", "team"}} {
		var found Found
		r.must(json.Unmarshal(r.ask(user("bob"), http.MethodGet, "/search", asked...).Body.Bytes(), &found))
		if !slices.Equal(found.Tags, []FoundTag{{"team/app", "main-9fceb02"}}) || found.CutShort {
			t.Errorf("%q finds %+v", asked, found)
		}
	}
	if found := r.get[Found]("/search", "text", "9fceb02", "project", "vault"); len(found.Tags) != 1 {
		t.Errorf("in one project: %+v", found)
	}
}

func TestReadmes(t *testing.T) {
	r := open(t, nil)
	const long = "An app.\n\nIt has a second paragraph."
	r.pushImage("team/app", encode(t, map[string]any{"config": map[string]any{"Labels": map[string]string{"description": long}}}), nil, "1")
	want := func(text, tag, description string) {
		t.Helper()
		readme, details := r.get[Readme]("/repository/readme", "repository", "team/app"), r.get[RepositoryDetails]("/repository", "repository", "team/app")
		if readme.Text != text || readme.Tag != tag || details.Description != description {
			t.Errorf("the README is %+v, and the description %q", readme, details.Description)
		}
	}
	want(long, "1", "An app.")
	for _, c := range []struct {
		who    login.Identity
		body   string
		status int
	}{
		{user("bob"), `{"description":"no"}`, http.StatusForbidden}, {robot("ci"), `{}`, http.StatusBadRequest}, {robot("ci"), `{"description":"a\nb"}`, http.StatusBadRequest},
		{robot("ci"), `{"readme":"# App"}`, http.StatusOK}, {robot("ci"), `{"description":" Ours "}`, http.StatusOK},
	} {
		if w := r.describe(c.who, "team/app", c.body); w.Code != c.status {
			t.Errorf("%s: %d %s", c.body, w.Code, w.Body)
		}
	}
	want("# App", "", "Ours")
	r.describe(root, "team/app", `{"description":"","readme":"\n"}`)
	want(long, "1", "An app.")
}
