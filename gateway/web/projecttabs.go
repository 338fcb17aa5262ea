package web

import (
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// projectTab is a part of a project's page.
type projectTab struct {
	// name is what the address says; the first tab has none.
	name, title string
	shown       func(projectView) bool
	// forms are the buttons of its forms, which lead back to it.
	forms []string
}

func (v projectView) manages() bool { return v.Manage }

var projectTabs = []projectTab{
	{"", "Repositories", func(projectView) bool { return true }, nil},
	{"members", "Members", projectView.Inside, []string{"member-add", "member-role", "member-remove", "member-leave"}},
	{"robots", "Robots", projectView.manages, []string{"robot-add", "robot-secret", "robot-disable", "robot-enable", "robot-remove"}},
	{"rules", "Rules", projectView.Inside, []string{"immutable-add", "retention-add", "gate-save", "rules-save", "rule-remove"}},
	{"webhooks", "Webhooks", projectView.manages, []string{"save"}},
	{"usage", "Usage", projectView.Inside, nil},
	{"settings", "Settings", projectView.manages, []string{"project-save", "project-ask", "project-remove"}},
}

// projectTabOf returns the tab that a request asks for, or whose form it sends.
func projectTabOf(r *http.Request) string {
	for _, t := range projectTabs {
		if slices.Contains(t.forms, r.PostFormValue("do")) {
			return t.name
		}
	}
	return r.URL.Query().Get("tab")
}

// chooseTab returns the wanted tab, or the first if the reader is not shown that one, and the links to all that they are shown.
func (v projectView) chooseTab(wanted string) (chosen string, links []menuLink) {
	if slices.ContainsFunc(projectTabs, func(t projectTab) bool { return t.name == wanted && t.shown(v) }) {
		chosen = wanted
	}
	for _, t := range projectTabs {
		if t.shown(v) {
			links = append(links, menuLink{query("project", "name", v.Name, "tab", t.name), t.title, t.name == chosen})
		}
	}
	return chosen, links
}

// readProjectTab adds what the tab shows. The page works without a list that can't be read.
func (p *Pages) readProjectTab(r *http.Request, who access.Me, shown *projectView) {
	var err error
	switch scope := shown.Name + "/**"; shown.Tab {
	case "":
		shown.Repositories, shown.Recent = p.repositoriesOf(r, shown.Name), p.recentOf(r, scope)
		shown.Vulnerabilities = p.projectTotals(r, shown.Name)
		if shown.Manage || shown.Inside() && shown.Role != "reader" {
			shown.FirstPush = firstPushOf(r, who, shown.Name)
		}
	case "robots":
		shown.Robots, err = p.accountsOf(r, access.KindRobot)
		shown.Robots = slices.DeleteFunc(shown.Robots, func(robot account) bool { return robot.Project != shown.Name })
	case "rules":
		if shown.Manage {
			_ = p.call(r, signers.ListSigners, api.Page{}, &shown.Signers) // They are only suggestions.
		}
	case "webhooks": // The limit is more than a project can have.
		err = p.call(r, webhooks.ListWebhooks, webhooks.ListWebhooksInput{Project: shown.Name, Limit: 1000}, &shown.Webhooks)
	case "usage":
		shown.Trends, shown.Shares = p.trendsOf(r, scope), p.sharesOf(r, scope)
	}
	if err != nil {
		shown.Unread = wording.Sentence(err.Error())
	}
}
