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

func (p *Pages) restore(w http.ResponseWriter, r *http.Request) error {
	repository, tag, digest := r.URL.Query().Get("repository"), r.URL.Query().Get("tag"), r.PostFormValue("digest")
	whole := contents.InRepository{Repository: repository}
	image := query("image", "repository", repository, "reference", cmp.Or(tag, digest))
	switch {
	case r.PostFormValue("do") == "empty":
		err := p.call(r, contents.DeleteHistory, whole, nil)
		return backUnless(w, err, query("restore", "repository", repository, "deleted", "true"), "history")
	case tag != "":
		err := p.call(r, contents.RestoreTag, contents.RestoreTagInput{Repository: repository, Tag: tag, Digest: digest}, nil)
		return backUnless(w, err, image, "restore")
	case digest != "":
		err := p.call(r, contents.RestoreImage, contents.RestoreImageInput{Repository: repository, Digest: digest}, nil)
		return backUnless(w, err, image, "restore")
	}
	return backUnless(w, p.call(r, contents.RestoreRepository, whole, nil), query("repository", "name", repository), "restore")
}

func (p *Pages) showRestore(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	if fault == nil && asked.Get("tag") != "" {
		leadToActivity(w, r)
		return
	}
	shown := restoreView{Repository: asked.Get("repository")}
	var about repositoryView
	whole := contents.InRepository{Repository: shown.Repository}
	shown.Gone = api.StatusOf(p.call(r, contents.GetRepository, whole, &about.Repository)) == http.StatusNotFound
	shown.Deleted, shown.MayPush = shown.Gone || asked.Has("deleted"), shown.Gone || about.May("push")
	shown.MayEmpty = shown.Gone || about.May("admin")
	title, list := "Untagged images", contents.ListUntaggedImages
	if shown.Deleted {
		title, list = "Deleted images", contents.ListDeletedImages
	}
	in := contents.ListImagesInput{Repository: shown.Repository, Limit: pageLength, After: asked.Get("after")}
	err := p.call(r, list, in, &shown.Images)
	p.showUnless(w, r, err, "restore", view{Title: title, Section: "home", Page: shown}, fault)
}
