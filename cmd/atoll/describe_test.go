package main

import (
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestRepositoriesAreDescribedAndFound(t *testing.T) {
	s := startSite(t, 1)
	image := s.push("shop/api", "main-9fceb02")
	s.atoll("image copy shop/api:main-9fceb02 shop/api:latest")
	s.push("shop/api", strings.Replace(image, ":", "-", 1)+".sig")
	s.push("lib", "1")
	page := func(address string, says ...string) {
		t.Helper()
		s.has(address, s.http(http.StatusOK, http.MethodGet, "/ui/"+address, ""), says...)
	}
	post := func(status int, address string, form url.Values) string {
		t.Helper()
		return s.http(status, http.MethodPost, "/ui/"+address, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	}

	readme := filepath.Join(t.TempDir(), "README.md")
	filetest.Write(t, readme, "# Orders\n\n<script>alert(1)</script>\x1b[2J ![x](https://elsewhere.test/x.png)\n")
	s.refused("repository describe shop/api", "nothing to set")
	s.refused("repository describe shop/api:latest text", "name only the repository")
	s.refused("repository describe shop/none text", "shop/none")
	s.refused("repository list --order age", "not one of name, newest")
	s.atoll(`repository describe shop/api "><i>Carts --readme `+readme, "described shop/api")
	s.atoll("repository show shop/api", "kind image", `description "><i>Carts`)
	s.atoll("repository show shop/api --readme", "# Orders", "!\x1b")
	s.atoll("repository list --text carts --order size", "shop/api", "!lib")
	s.atoll("search shop:9fceb", "shop/api:main-9fceb02")
	s.atoll("tag list shop/api --contains 9fceb", "main-9fceb02", "!latest")
	s.atoll("tag list shop/api", ".sig")
	s.atoll("log", "shop/api", "described")
	s.has("docker search", s.http(http.StatusOK, http.MethodGet, "/v1/search?q=cart&n=5", ""), `"num_results":1`, `"name":"shop/api"`)

	for _, address := range []string{"", "repositories?order=size", "?search=carts", "repository?name=shop/api"} {
		page(address, "&lt;i&gt;Carts", "!<i>")
	}
	page("repository?name=shop/api", `<h3 id="readme-orders">`, "&lt;script&gt;alert(1)", "!<script>alert", "!<img", "!.sig", "docker pull ")
	if rows := strings.Count(s.http(http.StatusOK, http.MethodGet, "/ui/repository?name=shop/api", ""), `<div class="names">`); rows != 1 {
		t.Errorf("two tags of one image and its signature have %d rows", rows)
	}
	tags, _, _ := strings.Cut(s.http(http.StatusOK, http.MethodGet, "/ui/repository?name=shop/api&contains=9fceb", ""), "<h2>Activity")
	s.has("the tags that were found", tags, "main-9fceb02", "!>latest</a>")
	page("repository?name=shop/api&contains="+url.QueryEscape(`"><i>`), "No tag contains", "!<i>")
	page("repositories?text="+url.QueryEscape(`"><i>no`)+"&project="+url.QueryEscape(`"><i>`), "Nothing found", "!<i>")

	refused := post(http.StatusBadRequest, "repository?name=shop/api", url.Values{"do": {"describe"}, "description": {strings.Repeat("x", 300)}, "readme": {"</textarea>typed"}})
	s.has("a refused form", refused, "may have 256", "&lt;/textarea&gt;typed")

	s.atoll("repository delete shop/api")
	s.has("the deleted repository", s.http(http.StatusNotFound, http.MethodGet, "/ui/repository?name=shop/api", ""), "Restore repository", "!Carts")
	s.has("an unknown one", s.http(http.StatusNotFound, http.MethodGet, "/ui/repository?name=shop/none", ""), "!Restore repository")
	s.atoll("repository restore shop/api")
	page("repository?name=shop/api", "Carts", "readme-orders")
	s.atoll("repository describe shop/api --readme=")
	page("repository?name=shop/api", "Carts", "!readme-orders")
}
