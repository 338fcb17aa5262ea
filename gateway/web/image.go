package web

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

type imageView struct {
	Reference string
	Image     contents.Image
	Referrers api.List[contents.Referrer]
	Commands  []command
	// Others are tags that the image may be compared with.
	Others    []contents.Tag
	MayDelete bool
}

// Signers are those who have signed the image, as their certificates say.
func (v imageView) Signers() (signers []string) {
	for _, referrer := range v.Referrers.Items {
		for _, statement := range referrer.Statements {
			if statement.Kind == "signature" && statement.Signer != "" && !slices.Contains(signers, statement.Signer) {
				signers = append(signers, statement.Signer)
			}
		}
	}
	return signers
}

// Signed says whether anything refers to the image that looks like a signature.
func (v imageView) Signed() bool {
	return slices.ContainsFunc(v.Referrers.Items, func(r contents.Referrer) bool { return r.Kind == "signature" })
}

// Runnable are the platforms without what only says something about them.
func (v imageView) Runnable() []contents.Platform {
	return slices.DeleteFunc(slices.Clone(v.Image.Platforms), func(p contents.Platform) bool { return p.Attests != "" })
}

// About are the statements about a platform that come with the image.
func (v imageView) About(platform contents.Platform) (statements []contents.Statement) {
	for _, p := range v.Image.Platforms {
		if p.Attests == platform.Digest {
			statements = append(statements, p.Statements...)
		}
	}
	return statements
}

// said is a statement as the image's page shows it.
type said struct {
	contents.Statement
	// Others are the digests that it is about and that are not the image's.
	Others []string
}

// Says compares what statements are about with the image.
func (v imageView) Says(statements []contents.Statement) (all []said) {
	for _, statement := range statements {
		s := said{Statement: statement}
		for _, digest := range statement.Subjects {
			if digest != v.Image.Digest && digest != v.Image.Subject && !slices.ContainsFunc(v.Image.Platforms, func(p contents.Platform) bool { return p.Digest == digest }) {
				s.Others = append(s.Others, digest)
			}
		}
		all = append(all, s)
	}
	return all
}

// Text is what the image says about itself for people: a readme, or else a description.
func (v imageView) Text() string {
	said := []map[string]string{v.Image.Annotations}
	for _, platform := range v.Image.Platforms {
		if said = append(said, platform.Annotations); platform.Config != nil {
			said = append(said, platform.Config.Labels)
		}
	}
	for _, wanted := range []string{"readme", "image.description"} {
		for _, texts := range said {
			for _, name := range slices.Sorted(maps.Keys(texts)) {
				if strings.HasSuffix(strings.ToLower(name), wanted) && texts[name] != "" {
					return texts[name]
				}
			}
		}
	}
	return ""
}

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
	repository, shown := r.URL.Query().Get("repository"), imageView{Reference: r.URL.Query().Get("reference")}
	var about contents.RepositoryDetails
	var others api.List[contents.Tag]
	err := p.ask(r, http.MethodGet, query("/image", "repository", repository, "reference", shown.Reference), nil, &shown.Image)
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
	shown.Others = slices.DeleteFunc(others.Items, func(tag contents.Tag) bool { return tag.Name == shown.Reference })
	shown.MayDelete = slices.Contains(about.Rights, "delete")
	pulled := contents.Tag{Digest: shown.Image.Digest, Kind: shown.Image.Kind, Titled: shown.Image.Titled}
	if shown.Reference != pulled.Digest {
		pulled.Name = shown.Reference
	}
	shown.Commands = endpointOf(r).pullCommands(repository, pulled)
	p.showAfter(w, r, "image", view{Title: nameOf(repository, shown.Reference), Section: "home", Page: shown}, fault)
}

// nameOf is an image as commands name it.
func nameOf(repository, reference string) string {
	if strings.Contains(reference, ":") { // a digest
		return repository + "@" + reference
	}
	return repository + ":" + reference
}
