package web

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

// outcome is what a form of a project's page has led to.
type outcome struct {
	// done is a key of the sentences after a form; empty if nothing was done.
	done string
	// gone says that the project is no longer there for the reader.
	gone     bool
	Warnings []string
	// Login has a robot's new secret; nil for none.
	Login *robotLogin
	// Removal is what the reader is asked to confirm.
	Removal *projects.ProjectRemoval
	// Preview is what the form would do.
	Preview *rulePreview
}

type projectView struct {
	projects.Project
	outcome
	// Tab is the one that is shown. Of the following, only what it shows is read.
	Tab             string
	Repositories    repositoryTable
	FirstPush       []string
	Recent          *recent
	Vulnerabilities *vulnerabilities.Totals
	Robots          []account
	Webhooks        api.List[webhooks.Webhook]
	GateForms       []gateForm
	RuleForms       map[string][]ruleForm
	Signers         api.List[signers.Signer]
	Trends          *trends
	Shares          *shares
	// Unread says why the tab's list is missing.
	Unread string
	// Refusal is the code of the form's error.
	Refusal string
}

// memberRow is a member as the table shows it.
type memberRow struct {
	projects.Member
	Kind, Name string
	// Unknown says that no account has the name.
	Unknown bool
}

// MemberRows are the rows of the table of members.
func (v projectView) MemberRows() (rows []memberRow) {
	for _, member := range v.Members {
		kind, name, _ := strings.Cut(member.Subject, ":")
		rows = append(rows, memberRow{member, kind, name, slices.Contains(v.UnknownMembers, member.Subject)})
	}
	return rows
}

// Inside says whether the reader sees more than the summary.
func (v projectView) Inside() bool { return v.Manage || v.Role != "" }

// New says whether the project was created just now.
func (v projectView) New() bool { return v.done == "project-add" }

// Quota is the project's own limit, as people type it.
func (v projectView) Quota() string { return projects.FormatQuota(v.QuotaBytes) }

// Number is what the API calls the entry of a list with this index.
func (projectView) Number(index int) int { return index + 1 }

// PlanOf returns the one pattern whose retention plan has all that a rule is about, and nothing outside the project.
func (v projectView) PlanOf(rule projects.RetentionEntry) string {
	if len(rule.Repositories) == 1 && strings.HasPrefix(rule.Repositories[0], v.Name+"/") {
		return rule.Repositories[0]
	}
	return v.Name + "/**"
}

// Self returns the member that names the reader; empty if there is none, as when a group gives them their role.
func (v projectView) Self(reader access.Me) (subject string) {
	for _, member := range v.Members {
		if member.Subject == reader.Kind+":"+reader.Name {
			return member.Subject
		}
		if !reader.Account && strings.EqualFold(member.Subject, reader.Kind+":"+reader.Name) { // Directories ignore case.
			subject = member.Subject
		}
	}
	return subject
}

// finish goes on from a form that has worked. What no address can say is shown at once.
func (p *Pages) finish(w http.ResponseWriter, r *http.Request, name string, result outcome) {
	switch {
	case result.gone:
		back(w, "projects", result.done)
	case len(result.Warnings) > 0 || result.Login != nil || result.Removal != nil || result.Preview != nil:
		p.showProjectWith(w, r, name, result, nil)
	default:
		back(w, query("project", "name", name, "tab", projectTabOf(r)), result.done)
	}
}

func (p *Pages) showProject(w http.ResponseWriter, r *http.Request, fault error) {
	p.showProjectWith(w, r, r.URL.Query().Get("name"), outcome{}, fault)
}

func (p *Pages) showProjectWith(w http.ResponseWriter, r *http.Request, name string, result outcome, fault error) {
	if r.Method == http.MethodGet {
		result.done = r.URL.Query().Get("done")
	}
	v := view{Title: name, Section: "projects", Done: done[result.done]}
	shown := projectView{outcome: result, Refusal: codeOf(fault)}
	err := p.call(r, access.GetMe, api.None{}, &v.Me)
	if err == nil {
		err = p.call(r, projects.GetProject, projects.Named{Name: name}, &shown.Project)
	}
	// A visitor who has not logged in may be a member. They are asked to, whether or not there is such a project.
	visitor := v.Me.Name == "" && !v.Me.Open && !v.Me.Operates
	switch {
	case api.StatusOf(fault) == http.StatusUnauthorized, visitor && codeOf(err) == "project_unknown":
		p.fail(w, r, &api.Error{Status: http.StatusUnauthorized})
		return
	case err != nil && result.Login == nil:
		p.fail(w, r, err)
		return
	case err != nil: // Nobody can ask for the secret again.
		fault = err
	default:
		shown.Tab, v.tabs = shown.chooseTab(projectTabOf(r))
		p.readProjectTab(r, v.Me, &shown)
		shown.GateForms = gateFormsOf(r, shown.Project, fault != nil || result.Preview != nil)
		shown.RuleForms = ruleFormsOf(r, shown.Project, fault != nil || result.Preview != nil)
	}
	if result.Preview != nil {
		v.form = r.PostForm
	}
	v.Page = shown
	p.showAfter(w, r, "project", v, fault)
}

// codeOf returns the code of an error of the API; empty for others, and for none.
func codeOf(err error) string {
	if refused, ok := errors.AsType[*api.Error](err); ok {
		return refused.Code
	}
	return ""
}
