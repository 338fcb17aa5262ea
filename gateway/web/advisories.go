package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// maxShownFindings bounds the rows of a page. The filter reaches the others.
const maxShownFindings = 500

func (p *Pages) addAdvisories() {
	p.mux.HandleFunc("GET "+Prefix+"vulnerabilities", p.showVulnerabilities)
	p.mux.HandleFunc("GET "+Prefix+"advisories", func(w http.ResponseWriter, r *http.Request) { p.showAdvisories(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"advisories", p.controlAdvisories)
}

type vulnerabilitiesPage struct {
	Repository, Reference string
	// Platforms are all of the image, and Report is that of the chosen one.
	Platforms []vulnerabilities.Report
	Report    vulnerabilities.Report
	Counts    vulnerabilities.Counts
	// Filter and Fixable choose the findings that are Shown. More counts those beyond maxShownFindings.
	Filter  string
	Fixable bool
	Shown   []vulnerabilities.Finding
	More    int
}

func (p *Pages) showVulnerabilities(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	page := vulnerabilitiesPage{
		Repository: asked.Get("repository"), Reference: cmp.Or(asked.Get("reference"), "latest"),
		Filter: strings.TrimSpace(asked.Get("filter")), Fixable: asked.Get("fixable") != "",
	}
	var image vulnerabilities.Image
	if err := p.ask(r, http.MethodGet, query("/image/vulnerabilities", "repository", page.Repository, "reference", page.Reference), nil, &image); err != nil {
		p.fail(w, r, err)
		return
	}
	chosen := slices.IndexFunc(image.Platforms, func(report vulnerabilities.Report) bool { return report.Digest == asked.Get("platform") })
	page.Platforms, page.Report = image.Platforms, image.Platforms[max(0, chosen)]
	page.Counts = vulnerabilities.CountOf(page.Report.Findings)
	page.Shown = slices.DeleteFunc(slices.Clone(page.Report.Findings), func(f vulnerabilities.Finding) bool {
		words := strings.Join(append([]string{f.ID, f.Package, f.Source, string(f.Severity)}, f.Aliases...), " ")
		return page.Fixable && f.Fix == "" || !strings.Contains(strings.ToLower(words), strings.ToLower(page.Filter))
	})
	page.More, page.Shown = max(0, len(page.Shown)-maxShownFindings), page.Shown[:min(len(page.Shown), maxShownFindings)]
	title := page.Repository + ":" + page.Reference
	if _, sum, byDigest := strings.Cut(page.Reference, ":"); byDigest {
		title = page.Repository + "@" + sum[:min(len(sum), 12)]
	}
	p.show(w, r, http.StatusOK, "vulnerabilities", view{Title: title, Section: "home", Live: page.Report.State == vulnerabilities.Waiting, Page: page})
}

// findVulnerability fills in the page find, if it was asked for a vulnerability.
func (p *Pages) findVulnerability(r *http.Request, shown *findView) error {
	if shown.Vulnerability = strings.TrimSpace(r.URL.Query().Get("vulnerability")); shown.Vulnerability == "" {
		return nil
	}
	path := query("/find/vulnerability", "id", shown.Vulnerability, "limit", matchesPerPage, "after", r.URL.Query().Get("after"))
	err := p.ask(r, http.MethodGet, path, nil, &shown.Affected)
	if err == nil && shown.Affected.Next != "" {
		shown.Next = query("find", "vulnerability", shown.Vulnerability, "after", shown.Affected.Next)
	}
	return err
}

// projectTotals returns the vulnerabilities of a project for its page; nil without advisories or images, or if the cluster can't tell now.
func (p *Pages) projectTotals(r *http.Request, name string) *vulnerabilities.Totals {
	var totals vulnerabilities.Totals
	if err := p.ask(r, http.MethodGet, query("/vulnerabilities/totals", "project", name), nil, &totals); err != nil {
		return nil
	}
	if c := totals.Coverage; c.Compared+c.Waiting+c.NotExamined == 0 {
		return nil
	}
	return &totals
}

type advisoriesPage struct {
	vulnerabilities.Status
	// Load is the last one that an operator has started, unless it has succeeded.
	Load *advisoriesLoad
}

// advisoriesLoad is a task.
type advisoriesLoad struct{ Kind, State, Error string }

func (p *Pages) showAdvisories(w http.ResponseWriter, r *http.Request, fault error) {
	var page advisoriesPage
	var tasks api.List[advisoriesLoad]
	err := cmp.Or(p.ask(r, http.MethodGet, "/tasks", nil, &tasks), p.ask(r, http.MethodGet, "/advisories", nil, &page.Status))
	if i := slices.IndexFunc(tasks.Items, func(t advisoriesLoad) bool { return t.Kind == "advisories" }); i >= 0 && tasks.Items[i].State != "done" {
		page.Load = &tasks.Items[i]
	}
	live := fault == nil && page.Load != nil && page.Load.State == "running"
	p.showUnless(w, r, err, "advisories", view{Title: "Advisories", Section: "security", Live: live, Page: page}, fault)
}

func (p *Pages) controlAdvisories(w http.ResponseWriter, r *http.Request) {
	set := func(name, field string) error {
		if formText(r, field) == "" {
			return p.ask(r, http.MethodDelete, "/settings/"+name, nil, nil)
		}
		return p.ask(r, http.MethodPut, query("/settings/"+name, "value", formText(r, field)), nil, nil)
	}
	var err error
	do := r.PostFormValue("do")
	switch do {
	case "load":
		err = p.ask(r, http.MethodPost, "/advisories", vulnerabilities.Load{Source: formText(r, "source"), Force: formText(r, "force") != ""}, nil)
	case "schedule":
		if err = set("advisories.every", "every"); err == nil {
			err = set("advisories.source", "source")
		}
	case "unload":
		err = p.ask(r, http.MethodDelete, "/advisories", nil, nil)
	default:
		err = errForm
	}
	if err != nil {
		p.showAdvisories(w, r, err)
		return
	}
	back(w, "advisories", "advisories-"+do)
}
