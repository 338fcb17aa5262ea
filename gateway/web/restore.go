package web

import (
	"cmp"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// restoreView is what can be had back: a repository's images without a tag, or its deleted ones.
type restoreView struct {
	Repository string
	Deleted    bool
	Images     api.List[contents.UntaggedImage]
	// Gone says that the repository is deleted. Rights in it are not known then, so the forms are offered.
	Gone, MayPush, MayEmpty bool
}

func (p *Pages) addRestore() {
	p.mux.HandleFunc("GET "+Prefix+"restore", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("tag") != "" {
			leadToActivity(w, r)
			return
		}
		p.showRestore(w, r, nil)
	})
	p.mux.HandleFunc("POST "+Prefix+"restore", func(w http.ResponseWriter, r *http.Request) {
		repository, tag, digest := r.URL.Query().Get("repository"), r.URL.Query().Get("tag"), r.PostFormValue("digest")
		path, next := "/image/restore", query("image", "repository", repository, "reference", cmp.Or(tag, digest))
		method, did := http.MethodPost, "restore"
		switch {
		case r.PostFormValue("do") == "empty":
			method, did, path, next = http.MethodDelete, "history", "/history", query("restore", "repository", repository, "deleted", "true")
		case tag != "":
			path = "/tag/restore"
		case digest == "":
			path, next = "/repository/restore", query("repository", "name", repository)
		}
		if err := p.ask(r, method, query(path, "repository", repository, "tag", tag, "digest", digest), nil, nil); err != nil {
			p.showRestore(w, r, err)
			return
		}
		back(w, next, did)
	})
}

func (p *Pages) showRestore(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	shown := restoreView{Repository: asked.Get("repository")}
	var about repositoryView
	shown.Gone = statusOf(p.ask(r, http.MethodGet, query("/repository", "repository", shown.Repository), nil, &about.Repository)) == http.StatusNotFound
	shown.Deleted, shown.MayPush = shown.Gone || asked.Has("deleted"), shown.Gone || about.May("push")
	shown.MayEmpty = shown.Gone || about.May("admin")
	title, path := "Untagged images", "/images/untagged"
	if shown.Deleted {
		title, path = "Deleted images", "/images/deleted"
	}
	err := p.ask(r, http.MethodGet, query(path, "repository", shown.Repository, "limit", pageLength, "after", asked.Get("after")), nil, &shown.Images)
	p.showUnless(w, r, err, "restore", view{Title: title, Section: "home", Page: shown}, fault)
}
