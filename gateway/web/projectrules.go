package web

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

// rulePreview is what a form for rules would do.
type rulePreview struct {
	// Warnings name the images that gates would stop, among other things.
	Warnings []string
	// Tags is nil for a gate.
	Tags *api.List[projects.TagPreview]
	// Reports says that the gate was tried as if it enforced, which it won't do yet.
	Reports bool
}

// preview tries a form for rules, and changes nothing.
func (f projectForm) preview() (outcome, error) {
	if !slices.Contains([]string{"immutable-add", "retention-add", "gate-save", "rules-save"}, f.do) {
		return outcome{}, errForm
	}
	change, err := f.change()
	if err != nil {
		return outcome{}, err
	}
	preview := &rulePreview{}
	if gate := change.AddGate; gate != nil && gate.Mode == "report" {
		saved, err := f.Pages.fetch(f.r, projects.GetProject, projects.Named{Name: f.project})
		if err != nil {
			return outcome{}, err
		}
		// A gate that ceases to enforce is tried as it is, since what it opens matters then.
		if n := change.RemoveGate; n == 0 || n > len(saved.Gates) || saved.Gates[n-1].Mode != "enforce" {
			preview.Reports = true
			gate.Mode = "enforce"
		}
	}
	trial := projects.ChangeProjectInput{Name: f.project, DryRun: true, Body: change}
	tried, err := f.Pages.fetch(f.r, projects.ChangeProject, trial)
	if err != nil {
		return outcome{}, err
	}
	// The plan goes by the saved rules, so the advice to look there would mislead.
	preview.Warnings = slices.DeleteFunc(tried.Warnings, func(warning string) bool { return strings.HasPrefix(warning, "retention deletes what") })
	if change.AddGate == nil {
		in := projects.PreviewTagsInput{Name: f.project, Limit: pageLength, Body: projects.DraftRules{Rules: tried.Project.Rules}}
		preview.Tags, err = f.Pages.fetch(f.r, projects.PreviewTags, in)
	}
	return outcome{Preview: preview}, err
}

// gateForm is a dialog that adds or changes a gate of a project.
type gateForm struct {
	projects.GateEntry
	// Number is that of the gate, from 1; 0 for a new one. Revision is that of the project in which it has this number.
	Number   int
	Revision uint64
	// Open says that the form comes back as it was typed, with a preview or an error.
	Open bool
}

// Limit has the fields about vulnerabilities, also if the gate does not look at those.
func (g gateForm) Limit() gates.GateLimit {
	return *cmp.Or(g.Vulnerabilities, &gates.GateLimit{})
}

// gateFormsOf returns a form for a new gate, and one for each gate of a project. With unsaved, the one that was sent is open.
func gateFormsOf(r *http.Request, project projects.Project, unsaved bool) []gateForm {
	forms := []gateForm{{}}
	for i, g := range project.Gates {
		saved := projects.GateEntry{
			Repositories: g.Repositories, SignedBy: g.SignedBy, Attestations: g.Attestations, Vulnerabilities: g.Vulnerabilities, Mode: g.Mode,
			StatementsBy: g.StatementsBy,
		}
		forms = append(forms, gateForm{GateEntry: saved, Number: i + 1, Revision: project.Revision})
	}
	if !unsaved || formText(r, "do") != "gate-save" {
		return forms
	}
	for i, form := range forms {
		// After somebody else's change, the number may be that of another gate.
		if formText(r, "gate") == fmt.Sprint(i) && formText(r, "revision") == fmt.Sprint(form.Revision) {
			forms[i].GateEntry = typedGate(r)
			forms[i].Open = true
		}
	}
	return forms
}

func typedGate(r *http.Request) projects.GateEntry {
	entry := projects.GateEntry{
		Repositories: words(formText(r, "repositories")), Mode: formText(r, "mode"),
		SignedBy: words(formText(r, "signers")), Attestations: words(formText(r, "attestations")),
	}
	if severity := formText(r, "severity"); severity != "" {
		entry.Vulnerabilities = &gates.GateLimit{
			Severity: severity, Fixed: formText(r, "fixed") != "", IgnoreUnrated: formText(r, "ignore-unrated") != "", RefuseGaps: formText(r, "gaps") != "",
		}
		entry.StatementsBy = words(formText(r, "statements-by"))
	}
	return entry
}

// gateChange reads the form of a gate. One that is changed is removed and added in one step.
func gateChange(r *http.Request) (projects.EntryChange, error) {
	entry := typedGate(r)
	replaced, err := number(r, "gate", 16)
	if len(entry.SignedBy)+len(entry.Attestations) == 0 && entry.Vulnerabilities == nil {
		err = &api.Error{Status: http.StatusBadRequest, Message: "Say what the gate requires: a signer, an attestation, or a limit on vulnerabilities."}
	}
	isSet := func(field string) bool { return formText(r, field) != "" }
	if entry.Vulnerabilities == nil && slices.ContainsFunc([]string{"fixed", "ignore-unrated", "gaps", "statements-by"}, isSet) {
		err = &api.Error{Status: http.StatusBadRequest, Message: "Choose a limit under Vulnerabilities, or clear the fields that depend on it."}
	}
	return projects.EntryChange{AddGate: &entry, RemoveGate: int(replaced)}, err
}
