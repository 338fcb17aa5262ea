package web

import (
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
)

// reportPage is how many refused images the page lists at a time.
const reportPage = 50

type gatesView struct {
	gates.GateList
	Report gates.GateReport
	// Unreported is why there is no report.
	Unreported error
	// Repositories is the pattern that the report is limited to, and Next the address of its next page.
	Repositories, Next string
	// Image fills in the forms, when the page of an image has led here.
	Image string
	// Warnings are those of the change that was just made.
	Warnings []string
}

// Rulings has the bans, and then the exceptions.
func (v gatesView) Rulings() []gates.Ruling { return slices.Concat(v.Bans, v.Exceptions) }

func (p *Pages) showGates(w http.ResponseWriter, r *http.Request, fault error) {
	p.showGatesAfter(w, r, outcome{}, fault)
}

func (p *Pages) showGatesAfter(w http.ResponseWriter, r *http.Request, result outcome, fault error) {
	asked := r.URL.Query()
	shown := gatesView{Repositories: asked.Get("repositories"), Image: asked.Get("image"), Warnings: result.Warnings}
	err := p.call(r, gates.ListGates, api.None{}, &shown.GateList)
	if err == nil && len(shown.Gates) > 0 {
		in := gates.ReportGatesInput{Repositories: shown.Repositories, After: asked.Get("after"), Limit: reportPage}
		shown.Unreported = p.call(r, gates.ReportGates, in, &shown.Report)
	}
	if shown.Report.Next != "" {
		shown.Next = query("gates", "repositories", shown.Repositories, "after", shown.Report.Next) + "#report"
	}
	p.showUnless(w, r, err, "gates", view{Title: "Gates", Section: "security", Done: done[result.done], Page: shown}, fault)
}

func (p *Pages) changeRulings(w http.ResponseWriter, r *http.Request) error {
	do := r.PostFormValue("do")
	days, err := number(r, "days", 16)
	ruling := gates.NewRuling{Image: formText(r, "image"), WithDerived: formText(r, "derived") != ""}
	if do == "except" {
		ruling = gates.ExceptionFor(formText(r, "image"))
	}
	ruling.Reason, ruling.Vulnerability, ruling.TTLSeconds = formText(r, "reason"), formText(r, "vulnerability"), int64(days)*int64(24*time.Hour/time.Second)
	ruling.Package = formText(r, "package")
	var answer gates.RulingAnswer
	switch {
	case err != nil:
	case do == "ban":
		err = p.call(r, gates.AddBan, api.WithBody(ruling), &answer)
	case do == "except":
		err = p.call(r, gates.AddException, api.WithBody(ruling), &answer)
	case do == "revoke":
		err = p.call(r, gates.RevokeRuling, gates.RevokeRulingInput{ID: r.PostFormValue("id")}, &answer.Ruling)
		answer.Warnings = answer.Revocation.GetWarnings()
	default:
		err = errForm
	}
	if len(answer.Warnings) > 0 {
		p.showGatesAfter(w, r, outcome{done: "gate-" + do, Warnings: answer.Warnings}, nil)
		return nil
	}
	return backUnless(w, err, "gates", "gate-"+do)
}

// gateVerdict returns what gates make of an image, for the template of that name; nil if there is nothing to say, or no answer.
func (p *Pages) gateVerdict(r *http.Request, repository, digest string) *gates.GateVerdict {
	var verdict gates.GateVerdict
	if err := p.call(r, gates.CheckImageGates, gates.CheckImageGatesInput{Repository: repository, Reference: digest}, &verdict); err != nil {
		return nil
	}
	if verdict.State == gates.StateUngated || verdict.State == gates.StateExempt {
		return nil
	}
	return &verdict
}
