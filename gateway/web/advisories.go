package web

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// maxShownFindings bounds the rows of a page. The filter reaches the others.
const maxShownFindings = 500

type vulnerabilitiesPage struct {
	Repository, Reference string
	// Platforms are all of the image, and Report is that of the chosen one.
	Platforms []vulnerabilities.Report
	Report    vulnerabilities.Report
	Counts    vulnerabilities.Counts
	// Filter, Fixable and Own choose the findings that are Shown. More counts those beyond maxShownFindings.
	Filter  string
	Fixable bool
	Own     bool
	Shown   []vulnerabilities.Finding
	More    int
}

// Updates are those that fix the most.
func (v vulnerabilitiesPage) Updates() []vulnerabilities.Update {
	const shown = 5
	return v.Report.Updates[:min(len(v.Report.Updates), shown)]
}

func (p *Pages) showVulnerabilities(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	page := vulnerabilitiesPage{
		Repository: asked.Get("repository"), Reference: cmp.Or(asked.Get("reference"), "latest"),
		Filter: strings.TrimSpace(asked.Get("filter")), Fixable: asked.Get("fixable") != "", Own: asked.Get("own") != "",
	}
	var image vulnerabilities.Image
	in := vulnerabilities.GetVulnerabilitiesInput{Repository: page.Repository, Reference: page.Reference}
	if err := p.call(r, vulnerabilities.GetVulnerabilities, in, &image); err != nil {
		p.fail(w, r, err)
		return
	}
	chosen := slices.IndexFunc(image.Platforms, func(report vulnerabilities.Report) bool { return report.Digest == asked.Get("platform") })
	page.Platforms, page.Report = image.Platforms, image.Platforms[max(0, chosen)]
	page.Counts = vulnerabilities.CountOf(page.Report.Findings)
	page.Shown = slices.DeleteFunc(slices.Clone(page.Report.Findings), func(f vulnerabilities.Finding) bool {
		words := strings.Join(append([]string{f.ID, f.Package, f.Source, string(f.Severity)}, f.Aliases...), " ")
		return page.Fixable && f.Fix == "" || page.Own && f.InBase || !strings.Contains(strings.ToLower(words), strings.ToLower(page.Filter))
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
	in := vulnerabilities.FindVulnerabilityInput{
		ID:      shown.Vulnerability,
		Partial: true,
		Limit:   matchesPerPage, After: r.URL.Query().Get("after"),
	}
	affected, err := p.fetch(r, vulnerabilities.FindVulnerability, in)
	shown.Affected = affected
	if err == nil && shown.Affected.Next != "" {
		shown.Next = query("find", "vulnerability", shown.Vulnerability, "after", shown.Affected.Next)
	}
	return err
}

// projectTotals returns the vulnerabilities of a project for its page; nil without advisories or images, or if the cluster can't tell now.
func (p *Pages) projectTotals(r *http.Request, name string) *vulnerabilities.Totals {
	var totals vulnerabilities.Totals
	in := vulnerabilities.GetVulnerabilityTotalsInput{Project: name}
	if err := p.call(r, vulnerabilities.GetVulnerabilityTotals, in, &totals); err != nil {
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
	Load *tasks.Task
}

func (p *Pages) showAdvisories(w http.ResponseWriter, r *http.Request, fault error) {
	var page advisoriesPage
	var all api.List[tasks.Task]
	err := p.call(r, tasks.ListTasks, api.Page{}, &all)
	if err == nil {
		err = p.call(r, vulnerabilities.GetAdvisories, api.None{}, &page.Status)
	}
	last := slices.IndexFunc(all.Items, func(t tasks.Task) bool { return t.Kind == tasks.TaskAdvisories })
	if last >= 0 && all.Items[last].State != tasks.TaskDone {
		page.Load = &all.Items[last]
	}
	live := fault == nil && page.Load != nil && page.Load.State == tasks.TaskRunning
	p.showUnless(w, r, err, "advisories", view{Title: "Advisories", Section: "security", Live: live, Page: page}, fault)
}

func (p *Pages) controlAdvisories(w http.ResponseWriter, r *http.Request) error {
	var err error = errForm
	do := r.PostFormValue("do")
	switch do {
	case "load":
		in := vulnerabilities.Load{Source: formText(r, "source"), Force: formText(r, "force") != ""}
		err = p.call(r, vulnerabilities.LoadAdvisories, api.WithBody(in), nil)
	case "schedule":
		if err = p.setSetting(r, "advisories.every", formText(r, "every")); err == nil {
			err = p.setSetting(r, "advisories.source", formText(r, "source"))
		}
	case "unload":
		err = p.call(r, vulnerabilities.UnloadAdvisories, api.None{}, nil)
	}
	return backUnless(w, err, "advisories", "advisories-"+do)
}
