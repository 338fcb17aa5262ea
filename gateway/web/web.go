// Package web has the pages below /ui/ for people. The server writes them whole, so that they work without scripts and on any node;
// what they show and do, they do by the API (ask.go), with the rights of who looks at them.
package web

import (
	"bytes"
	"cmp"
	"embed"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/web/internal/markdown"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// Prefix is where all pages are.
const Prefix = "/ui/"

//go:embed templates
var templates embed.FS

// contentPolicy lets pages load nothing from elsewhere, run no script but ours, and be shown in no frame.
const contentPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// Pages answers below Prefix.
type Pages struct {
	// Login can be set before the first request.
	Login LoginPage

	mux      *http.ServeMux
	patterns []string
	forms    *bodies.Budget
	// api answers for who asks for a page; registry finds out anew who asks.
	api, registry http.Handler
	// browsers lets people log in at issuers; nil for nobody.
	browsers  *login.Browsers
	templates map[string]func() *template.Template
}

// New returns the pages of an API.
func New(api http.Handler) *Pages {
	p := &Pages{mux: http.NewServeMux(), api: api, templates: pageTemplates(), forms: bodies.NewBudget("forms", formsBytes, errFormsBusy)}
	p.addPages()
	return p
}

// Connect tells the pages where the registry answers, which has them: a login is a request to it.
func (p *Pages) Connect(registry http.Handler) { p.registry = registry }

// pageTemplates are parsed once for all nodes of a process.
var pageTemplates = sync.OnceValue(parseTemplates)

// parseTemplates reads the templates, each with the layout around it. Each page needs a copy of all parts, so it is made when it is
// first shown.
func parseTemplates() map[string]func() *template.Template {
	functions := template.FuncMap{"file": fileAddress, "markdown": markdown.Render, "tile": tileOf, "trimPrefix": strings.TrimPrefix, "sentence": showMessage}
	layout := template.Must(template.New("layout.html").Funcs(wording.Functions).Funcs(functions).ParseFS(templates, "templates/layout.html", "templates/parts/*.html"))
	names, err := fs.Glob(templates, "templates/*.html")
	if err != nil {
		panic(err) // the pattern is ours
	}
	parsed := make(map[string]func() *template.Template)
	for _, name := range names {
		page := strings.TrimSuffix(strings.TrimPrefix(name, "templates/"), ".html")
		if page != "layout" {
			parsed[page] = sync.OnceValue(func() *template.Template {
				return template.Must(template.Must(layout.Clone()).ParseFS(templates, name))
			})
		}
	}
	return parsed
}

// ServeHTTP implements http.Handler.
func (p *Pages) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	protect(header)
	if err := http.NewCrossOriginProtection().Check(api.ClientOf(r.Context()).AsSent(r)); err != nil {
		p.fail(w, r, &api.Error{Status: http.StatusForbidden, Message: "A page of another site has sent this form. Use the form here."})
		return
	}
	if r.URL.Path == strings.TrimSuffix(Prefix, "/") {
		redirect(w, "ui/")
		return
	}
	if _, pattern := p.mux.Handler(r); pattern == "" {
		p.fail(w, r, &api.Error{Status: http.StatusNotFound, Message: "There is no such page."})
		return
	}
	if !strings.HasPrefix(r.URL.Path, Prefix+"static/") {
		header.Set("Cache-Control", "no-store")
	}
	if r.Method != http.MethodPost {
		r.Body = http.NoBody // FormValue would read a multipart body with any method.
		p.mux.ServeHTTP(w, r)
		return
	}
	if err := p.serveForm(w, r); err != nil {
		p.fail(w, r, err)
	}
}

// protect sets the headers that every page has.
func protect(header http.Header) {
	header.Set("Content-Security-Policy", contentPolicy)
	header.Set("Referrer-Policy", "same-origin")
	header.Set("X-Frame-Options", "DENY")
}

// view is what a template gets.
type view struct {
	// Name is that of the page's template, Title its heading, Section the part of the menu that it is in.
	Name, Title, Section string
	Me                   access.Me
	// Done says what was done, Fault what went wrong; empty for nothing.
	Done, Fault string
	// Search is what was looked for, if the page is an answer to that.
	Search string
	// Live has the page look for news every few seconds while somebody looks at it; Events is where it hears of them instead.
	Live   bool
	Events string
	// Page is what the page is about.
	Page any
	// tabs are those of a page that has its own.
	tabs []menuLink
	// form has what was typed into a form that failed, or was previewed.
	form url.Values
}

// Typed returns what was typed into a field of the page's form that does something, if that has failed: nobody types it again.
func (v view) Typed(do, field string) string {
	if v.form.Get("do") != do {
		return ""
	}
	return v.form.Get(field)
}

// Sent returns a field of the form that has failed, whichever that is.
func (v view) Sent(field string) string { return v.form.Get(field) }

// Failed says whether the form that does something has failed.
func (v view) Failed(do string) bool { return v.Fault != "" && v.form.Get("do") == do }

// Unsaved says whether that form has failed, or was only previewed.
func (v view) Unsaved(do string) bool { return v.form.Get("do") == do }

// show writes a page.
func (p *Pages) show(w http.ResponseWriter, r *http.Request, status int, name string, v view) {
	v.Name = name
	if v.Me.Method == "" {
		if err := p.call(r, access.GetMe, api.None{}, &v.Me); err != nil && v.Fault == "" {
			v.Fault = wording.Sentence(err.Error())
		}
	}
	if v.Done == "" && v.Fault == "" { // also for users who have logged themselves out by it
		v.Done = done[r.URL.Query().Get("done")]
	}
	var page bytes.Buffer
	if err := p.templates[name]().ExecuteTemplate(&page, "layout.html", v); err != nil {
		panic(err) // the gateway logs it, and answers 500
	}
	send(w, r, status, page.Bytes())
}

// errForm is for a form that none of our pages has.
var errForm = &api.Error{Status: http.StatusBadRequest, Message: "This form is unknown. Load the page again."}

// showAfter shows a page again after one of its forms has failed, or not.
func (p *Pages) showAfter(w http.ResponseWriter, r *http.Request, name string, v view, fault error) {
	status := http.StatusOK
	if fault != nil {
		status, v.Fault, v.form = api.StatusOf(fault), wording.Sentence(fault.Error()), r.PostForm
		if r.Method == http.MethodGet && (status == http.StatusUnauthorized || status == http.StatusForbidden) {
			p.fail(w, r, fault) // the form is not for them, either
			return
		}
	}
	p.show(w, r, status, name, v)
}

// showUnless is showAfter, unless what the page is about could not be read.
func (p *Pages) showUnless(w http.ResponseWriter, r *http.Request, unread error, name string, v view, fault error) {
	if unread != nil {
		p.fail(w, r, unread)
		return
	}
	p.showAfter(w, r, name, v, fault)
}

// fail shows what went wrong instead of a page. Who has not logged in may do so and come back.
func (p *Pages) fail(w http.ResponseWriter, r *http.Request, err error) {
	status := api.StatusOf(err)
	if status == http.StatusUnauthorized {
		fault := ""
		if r.Method == http.MethodPost {
			fault = "Your session has ended, and nothing was changed. Log in and try again."
		}
		p.showLogin(w, r, status, loginForm{Back: strings.TrimPrefix(r.URL.RequestURI(), Prefix)}, fault)
		return
	}
	title := map[int]string{http.StatusNotFound: "Not found", http.StatusForbidden: "Not allowed"}[status]
	title = cmp.Or(title, "Something went wrong")
	fault := wording.Sentence(err.Error())
	if status == http.StatusServiceUnavailable {
		fault += "\nIf this lasts, see docs/troubleshooting.md."
	}
	p.show(w, r, status, "fault", view{Title: title, Fault: fault})
}

// back returns from a form to a page, which then says what was done.
func back(w http.ResponseWriter, page, what string) {
	separator := "?"
	if strings.Contains(page, "?") {
		separator = "&"
	}
	redirect(w, page+separator+"done="+what)
}

// backUnless is back, unless the form has failed. It returns that error.
func backUnless(w http.ResponseWriter, fault error, page, what string) error {
	if fault == nil {
		back(w, page, what)
	}
	return fault
}

// redirect goes on to a page. Its address stays relative, unlike with http.Redirect: a proxy may serve us below a path of its own.
func redirect(w http.ResponseWriter, page string) {
	w.Header().Set("Location", page)
	w.WriteHeader(http.StatusSeeOther)
}

// handle adds a handler for one method of a page.
func (p *Pages) handle(method, name string, handler http.HandlerFunc) {
	pattern := method + " " + Prefix + name
	p.patterns = append(p.patterns, pattern)
	p.mux.Handle(pattern, handler)
}

// showFunc shows a page, with the error of one of its forms or nil.
type showFunc func(w http.ResponseWriter, r *http.Request, fault error)

// withForms adds a page and its forms. If submit fails, it has written nothing, and the page is shown again with the error.
func (p *Pages) withForms(name string, show showFunc, submit func(http.ResponseWriter, *http.Request) error) {
	p.handle(http.MethodGet, name, func(w http.ResponseWriter, r *http.Request) { show(w, r, nil) })
	p.handle(http.MethodPost, name, func(w http.ResponseWriter, r *http.Request) {
		if err := submit(w, r); err != nil {
			show(w, r, err)
		}
	})
}

// Routes lists the patterns of all pages and their forms, such as "GET /ui/me".
func (p *Pages) Routes() []string { return p.patterns }
