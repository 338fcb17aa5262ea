package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

type compareView struct {
	Repository, From, To string
	Difference           *contents.Difference
}

func (p *Pages) addImage() {
	p.mux.HandleFunc("GET "+Prefix+"image", func(w http.ResponseWriter, r *http.Request) { p.showImage(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"image", func(w http.ResponseWriter, r *http.Request) {
		repository := r.URL.Query().Get("repository")
		if err := p.ask(r, http.MethodDelete, query("/image", "repository", repository, "digest", r.PostFormValue("digest"), "forever", r.PostFormValue("forever")), nil, nil); err != nil {
			p.showImage(w, r, err)
			return
		}
		back(w, query("repository", "name", repository), "image")
	})
	p.mux.HandleFunc("POST "+Prefix+"copy", p.copyImage)
	p.mux.HandleFunc("GET "+Prefix+"compare", func(w http.ResponseWriter, r *http.Request) {
		asked := r.URL.Query()
		shown := compareView{Repository: asked.Get("repository"), From: asked.Get("from"), To: asked.Get("to")}
		var fault error
		if shown.From != "" && shown.To != "" {
			fault = p.ask(r, http.MethodGet, query("/difference", "repository", shown.Repository, "from", shown.From, "to", shown.To), nil, &shown.Difference)
		}
		p.showAfter(w, r, "compare", view{Title: "Compare images", Section: "home", Page: shown}, fault)
	})
}

// copyImage copies the image that the page has shown, even if its tag has moved since.
func (p *Pages) copyImage(w http.ResponseWriter, r *http.Request) {
	digest, to, tag := formText(r, "image"), formText(r, "target"), formText(r, "tag")
	if err := p.ask(r, http.MethodPost, query("/image/copy", "repository", r.URL.Query().Get("repository"), "reference", digest, "to", to, "tag", tag), nil, nil); err != nil {
		p.showImage(w, r, err)
		return
	}
	back(w, query("image", "repository", to, "reference", cmp.Or(tag, digest)), "copy")
}

// othersOffered is how many tags are offered for a comparison.
const othersOffered = "20"

func (p *Pages) showImage(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	repository := asked.Get("repository")
	shown := imageView{Repository: repository, Reference: asked.Get("reference"), Package: asked.Get("package"), platform: asked.Get("platform"), endpoint: endpointOf(r)}
	var about contents.RepositoryDetails
	var others api.List[contents.Tag]
	err := p.ask(r, http.MethodGet, query("/image", "repository", repository, "reference", shown.Reference, "package", shown.Package), nil, &shown.Image)
	for _, question := range []struct {
		path string
		into any
	}{
		{query("/referrers", "repository", repository, "reference", shown.Image.Digest, "limit", pageLength, "statements", "true"), &shown.Referrers},
		{query("/repository", "repository", repository), &about},
		{query("/tags", "repository", repository, "order", byTime, "limit", othersOffered), &others},
	} {
		if err == nil {
			err = p.ask(r, http.MethodGet, question.path, nil, question.into)
		}
		if isNotYet(err) {
			err = nil // nothing is offered
		}
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	shown.Others = slices.DeleteFunc(others.Items, func(tag contents.Tag) bool { return tag.Digest == shown.Image.Digest || tag.Kind != shown.Image.Kind })
	shown.Verdict = p.gateVerdict(r, repository, shown.Image.Digest)
	shown.MayDelete = slices.Contains(about.Rights, "delete") && !shown.Image.Immutable && shown.Image.Index == ""
	p.showAfter(w, r, "image", view{Title: shortName(repository, shown.Reference), Section: "home", Page: shown}, fault)
}

// shortName is an image's name for a heading, which has only the beginning of a digest.
func shortName(repository, reference string) string {
	if algorithm, encoded, isDigest := strings.Cut(reference, ":"); isDigest {
		reference = algorithm + ":" + encoded[:min(len(encoded), 12)]
	}
	return nameOf(repository, reference)
}

// nameOf is an image as commands name it.
func nameOf(repository, reference string) string {
	if strings.Contains(reference, ":") { // a digest
		return repository + "@" + reference
	}
	return repository + ":" + reference
}
