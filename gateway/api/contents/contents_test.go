package contents

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

// TestRights asks for every route as everybody. Who has no rights in a repository learns nothing of it, not even whether it is there.
func TestRights(t *testing.T) {
	r := open(t, nil)
	const gone = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	routes := []struct {
		method, path string
		parameters   []string
	}{
		{"GET", "/repository", nil},
		{"GET", "/tags", nil},
		{"GET", "/image", []string{"reference", "v1"}},
		{"GET", "/referrers", []string{"reference", "v1"}},
		{"GET", "/difference", []string{"from", "v1", "to", "v1"}},
		{"DELETE", "/tag", []string{"tag", "none"}},
		{"DELETE", "/image", []string{"digest", gone}},
		{"DELETE", "/reference", []string{"reference", gone}},
		{"DELETE", "/repository", nil},
	}
	asked := map[string]bool{ // These have tests of their own.
		"/repositories": true, "/search": true, "/name": true, "/usage": true, "/usage/below": true, "/usage/untagged": true, "/deletion/plan": true,
		"/deletion": true,
	}
	for _, test := range []struct {
		name       string
		who        login.Identity
		repository string
		want       string // one status for each route
	}{
		{"nobody", nobody, "team/app", "401 401 401 401 401 401 401 401 401"},
		{"nobody", nobody, "team/none", "401 401 401 401 401 401 401 401 401"},
		{"nobody", nobody, "public/app", "200 200 200 200 200 401 401 401 401"},
		{"a stranger", user("eve"), "team/app", "403 403 403 403 403 403 403 403 403"},
		{"a stranger", user("eve"), "team/none", "403 403 403 403 403 403 403 403 403"},
		{"a reader", user("bob"), "team/app", "200 200 200 200 200 403 403 403 403"},
		{"a reader", user("bob"), "team/none", "404 404 404 404 404 403 403 403 403"},
		{"a robot", robot("ci"), "team/app", "200 200 200 200 200 404 404 404 403"},
		{"a robot of a user's name", robot("ann"), "team/app", "403 403 403 403 403 403 403 403 403"},
		{"admin of the team", user("ann"), "team/app", "200 200 200 200 200 404 404 404 200"},
		{"admin of the team", user("ann"), "other/app", "403 403 403 403 403 403 403 403 403"},
	} {
		for _, repository := range []string{"team/app", "public/app", "other/app"} {
			r.pushImage(repository, []byte(`{}`), []int64{10}, "v1")
		}
		var got []string
		for _, route := range routes {
			asked[route.path] = true
			w := r.ask(test.who, route.method, route.path, append(route.parameters, "repository", test.repository)...)
			got = append(got, fmt.Sprint(w.Code))
		}
		if got := strings.Join(got, " "); got != test.want {
			t.Errorf("%s in %s: %s, want %s", test.name, test.repository, got, test.want)
		}
	}
	for _, path := range []string{"/repository/readme", "/manifests", "/images/untagged", "/images/deleted", "/tag/history", "/tag/restore", "/image/restore", "/repository/restore", "/history"} {
		method, want := "GET", "401 403 200 200 "
		if asked[path] = true; strings.HasSuffix(path, "restore") {
			method, want = "POST", "401 403 403 404 "
		} else if path == "/history" {
			method, want = "DELETE", "401 403 403 200 "
		}
		r.pushImage("team/kept", []byte(`{}`), []int64{10}, "v1")
		got := ""
		for _, who := range []login.Identity{nobody, user("eve"), user("bob"), user("ann")} {
			got += fmt.Sprint(r.ask(who, method, path, "repository", "team/kept", "tag", "v1", "digest", gone).Code, " ")
		}
		if got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	for _, route := range r.api.Routes() {
		if !asked[route.Path] {
			t.Errorf("nobody has asked for %s", route.Path)
		}
	}
	if w := r.ask(user("eve"), "GET", "/difference", "repository", "public/app", "from-repository", "team/app", "from", "v1", "to", "v1"); w.Code != http.StatusForbidden {
		t.Errorf("an image is compared with one that can't be read: %d", w.Code)
	}
}

func TestRepositories(t *testing.T) {
	r := open(t, nil)
	for _, name := range []string{"public/app", "public/web", "team/app", "team/b", "team/c", "other/app"} {
		r.pushImage(name, []byte(`{}`), nil, "v1", "v2")
	}
	for _, test := range []struct {
		who                  login.Identity
		after, limit, search string
		want, next           string
	}{
		{root, "", "100", "", "other/app public/app public/web team/app team/b team/c", ""},
		{root, "", "2", "", "other/app public/app", "public/app"},
		{root, "public/app", "2", "", "public/web team/app", "team/app"},
		{root, "public/p", "100", "APP", "team/app", ""},
		{root, "zzz", "100", "", "", ""},
		{nobody, "", "100", "", "public/app public/web", ""},
		{nobody, "", "1", "", "public/app", "public/app"},
		{nobody, "", "100", "team", "", ""},
		{user("bob"), "", "100", "app", "public/app team/app", ""},
	} {
		w := r.ask(test.who, "GET", "/repositories", "after", test.after, "limit", test.limit, "search", test.search)
		var list api.List[Repository]
		r.must(json.Unmarshal(w.Body.Bytes(), &list))
		var names []string
		for _, item := range list.Items {
			names = append(names, item.Name)
			if item.Tags != 2 || item.MoreTags || item.Created == nil || item.Pushed == nil {
				t.Errorf("%+v", item)
			}
		}
		if got := strings.Join(names, " "); got != test.want || list.Next != test.next {
			t.Errorf("%+v: %s, next %q", test, w.Body, list.Next)
		}
	}
	if one := r.get[RepositoryDetails]("/repository", "repository", "team/b"); one.Name != "team/b" || !slices.Equal(one.Rights, []string{"pull", "push", "delete", "admin"}) {
		t.Errorf("%+v", one)
	}
}

func TestTags(t *testing.T) {
	r := open(t, nil)
	config := []byte(`{"os":"linux","architecture":"arm64","variant":"v8"}`)
	image := r.pushImage("app", config, []int64{1000, 20_000}, "b", "release-1")
	r.pushImage("app", []byte(`{"os":"linux","architecture":"amd64"}`), nil, "a")
	index := ocispec.Index{SchemaVersion: 2, Manifests: []ocispec.Descriptor{image, image}}
	index.Manifests[0].Platform = &ocispec.Platform{OS: "linux", Architecture: "arm64"}
	index.Manifests[1].Platform = &ocispec.Platform{OS: "unknown", Architecture: "unknown"}
	listed := r.putManifest("app", index, ocispec.MediaTypeImageIndex, "c")

	list := r.get[api.List[Tag]]("/tags", "repository", "app")
	var got []string
	for _, tag := range list.Items {
		got = append(got, fmt.Sprint(tag.Name, tag.Bytes, tag.Platforms, tag.By, tag.Immutable))
	}
	size := image.Size + int64(len(config)) + 21_000
	want := []string{
		"a", // whose size is that of its manifest and config
		fmt.Sprint("b", size, []string{"linux/arm64/v8"}, "user:ann", false),
		fmt.Sprint("c", size+listed.Size, []string{"linux/arm64"}, "user:ann", false),
		fmt.Sprint("release-1", size, []string{"linux/arm64/v8"}, "user:ann", true),
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) || list.Items[1].Digest != string(image.Digest) {
		t.Errorf("%q\nwant %q", got, want)
	}
	for _, test := range []struct{ order, prefix, want string }{
		{"name", "", "a b c release-1"}, {"name", "rel", "release-1"}, {"name", "x", ""}, {"newest", "", "c a release-1 b"}, {"version", "", "release-1 c b a"},
	} {
		var names []string
		after := ""
		for { // one by one
			page := r.get[api.List[Tag]]("/tags", "repository", "app", "order", test.order, "prefix", test.prefix, "limit", "1", "after", after)
			for _, tag := range page.Items {
				names = append(names, tag.Name)
			}
			if after = page.Next; after == "" {
				break
			}
		}
		// Pushes of one millisecond are in the order of their names.
		if test.order == newestFirst {
			slices.Sort(names)
			test.want = "a b c release-1"
		}
		if strings.Join(names, " ") != test.want {
			t.Errorf("%+v: %q", test, names)
		}
	}
}

// TestDelete deletes by the conditions that the registry has, too.
func TestDelete(t *testing.T) {
	r := open(t, nil)
	one := r.pushImage("team/app", []byte(`{}`), nil, "v1", "v2")
	two := r.pushImage("team/app", []byte(`{"os":"linux"}`), nil, "release-1")
	del := func(path, ifMatch string, parameters ...string) *httptest.ResponseRecorder {
		request := httptest.NewRequest(http.MethodDelete, api.Prefix+path+"?repository=team/app&"+strings.Join(parameters, "&"), nil)
		if ifMatch != "" {
			request.Header.Set("If-Match", ifMatch)
		}
		w := httptest.NewRecorder()
		r.api.ServeHTTP(w, request.WithContext(api.WithCaller(t.Context(), user("ann"), api.Client{})))
		return w
	}
	for _, test := range []struct {
		path, parameter, ifMatch string
		status                   int
		code                     string
	}{
		{"/tag", "tag=v1", `"` + string(two.Digest) + `"`, 412, "precondition_failed"},
		{"/tag", "tag=v1", `nonsense`, 400, "invalid"},
		{"/tag", "tag=v1", `"` + string(one.Digest) + `"`, 200, ""},
		{"/tag", "tag=v1", "", 404, "tag_unknown"},
		{"/tag", "tag=release-1", "", 409, "tag_immutable"},
		{"/tag", "tag=../x", "", 400, "invalid"},
		{"/image", "digest=" + string(two.Digest), "", 409, "tag_immutable"},
		{"/image", "digest=v2", "", 400, "invalid"},
		{"/image", "digest=" + string(one.Digest), "*", 200, ""},
		{"/image", "digest=" + string(one.Digest), "", 404, "manifest_unknown"},
		{"/repository", "", "", 409, "tag_immutable"},
	} {
		w := del(test.path, test.ifMatch, test.parameter)
		var refused api.Error
		_ = json.Unmarshal(w.Body.Bytes(), &refused) // An answer that is no error has no code.
		if w.Code != test.status || refused.Code != test.code {
			t.Errorf("%+v: %d %s", test, w.Code, w.Body)
		}
	}
	if left := r.get[api.List[Tag]]("/tags", "repository", "team/app").Items; len(left) != 1 || left[0].Name != "release-1" {
		t.Errorf("left are %+v", left)
	}
}

func TestSearch(t *testing.T) {
	r := open(t, nil)
	image := r.pushImage("team/app", []byte(`{"os":"linux"}`), []int64{30_000}, "v1.0", "v1.1", "w")
	r.pushImage("secret/app", []byte(`{"os":"linux"}`), []int64{30_000}, "v1.0")
	described := r.get[Image]("/image", "repository", "team/app", "reference", "w")
	id := described.Platforms[0].ConfigDigest
	for _, test := range []struct {
		text string
		want Found
	}{
		{"APP", Found{Repositories: []string{"team/app"}}},
		{"team/app:v1", Found{Tags: []FoundTag{{"team/app", "v1.0"}, {"team/app", "v1.1"}}}},
		{"v1.0", Found{Tags: []FoundTag{{"team/app", "v1.0"}}}},
		{"secret/app:v1", Found{}},
		{"secret/app@" + string(image.Digest), Found{}},
		{"team/app@" + string(image.Digest)[:20], Found{Images: []FoundID{{"team/app", string(image.Digest), ""}}}},
		{string(image.Digest), Found{Images: []FoundID{{"team/app", string(image.Digest), ""}}}},
		{image.Digest.Encoded()[:12], Found{Images: []FoundID{{"team/app", string(image.Digest), ""}}}},
		{"app@" + string(image.Digest), Found{Images: []FoundID{{"team/app", string(image.Digest), ""}}}},
		{id[:20], Found{Images: []FoundID{{"team/app", string(image.Digest), id}}}},
		{id[len("sha256:"):][:12], Found{Images: []FoundID{{"team/app", string(image.Digest), id}}}},
		{"<script>", Found{}},
		{"\x00:\x00", Found{}},
	} {
		w := r.ask(user("bob"), "GET", "/search", "text", test.text)
		var found Found
		r.must(json.Unmarshal(w.Body.Bytes(), &found))
		if !slices.Equal(found.Repositories, test.want.Repositories) || !slices.Equal(found.Tags, test.want.Tags) || !slices.Equal(found.Images, test.want.Images) {
			t.Errorf("%q finds %+v, want %+v", test.text, found, test.want)
		}
	}
}

func TestANameTellsNothingOfHiddenRepositories(t *testing.T) {
	r := open(t, nil)
	ask := func(who login.Identity) string {
		return r.ask(who, "GET", "/name", "text", "secret.team/app:v1").Body.String()
	}
	before := ask(user("eve"))
	r.pushImage("secret.team/app", []byte(`{}`), []int64{10}, "v1")
	if after := ask(user("eve")); after != before {
		t.Errorf("a stranger gets %s, and before the push %s", after, before)
	}
	if got := ask(login.Identity{Method: login.MethodOperator}); !strings.Contains(got, `"secret.team/app"`) {
		t.Errorf("an operator gets %s", got)
	}
}
