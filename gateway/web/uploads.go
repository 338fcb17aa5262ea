package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/uploads"
)

func (p *Pages) showUploads(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[uploads.Upload]
	in := uploads.ListInput{Limit: pageLength, After: r.URL.Query().Get("after")}
	err := p.call(r, uploads.ListUploads, in, &list)
	p.showUnless(w, r, err, "uploads", view{Title: "Uploads", Section: "storage", Page: list}, fault)
}

func (p *Pages) cancelUploads(w http.ResponseWriter, r *http.Request) error {
	in := uploads.CancelInput{Repository: r.PostFormValue("repository"), ID: r.PostFormValue("id"), Idle: r.PostFormValue("idle")}
	return backUnless(w, p.call(r, uploads.CancelUploads, in, &uploads.CancelledUploads{}), "uploads", "upload-cancel")
}
