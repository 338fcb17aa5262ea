package web

import (
	"cmp"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// departure is what was asked, with the words that its page has for it.
type departure struct{ access.Departure }

// departureView is the page that asks for a confirmation, and afterwards says what stays behind.
type departureView struct {
	Asked departure
	access.Departed
}

// HasEnabledRobots reports whether any of the listed robots can still log in.
func (v departureView) HasEnabledRobots() bool {
	return len(v.Leftovers.EnabledRobots()) > 0
}

// List is the page with the accounts of this kind.
func (d departure) List() string {
	if d.Kind == "robot" {
		return "robots"
	}
	return "accounts"
}

// Verb is the action on a button.
func (d departure) Verb() string {
	return map[string]string{"disable": "Disable", "remove": "Remove", "logout": "End all logins of"}[d.Action]
}

func (p *Pages) serveDeparture(w http.ResponseWriter, r *http.Request) {
	p.depart(w, r, access.Departure{
		Kind: r.FormValue("kind"), Name: cmp.Or(r.FormValue("name"), r.FormValue("user")), Action: r.FormValue("do"),
		DisableRobots: r.PostFormValue("robots") != "", DryRun: r.Method != http.MethodPost,
	})
}

// leavesNothing reports whether a dry run has nothing to tell, so that there is nothing to confirm.
func (p *Pages) leavesNothing(r *http.Request, d access.Departure) bool {
	var tried access.Departed
	d.DryRun = true
	err := p.call(r, access.Depart, api.WithBody(d), &tried)
	return err == nil && tried.Leftovers == nil && len(tried.Warnings) == 0
}

// depart does a departure or its dry run. It returns to the list if there is nothing to tell.
func (p *Pages) depart(w http.ResponseWriter, r *http.Request, asked access.Departure) {
	d := departure{asked}
	shown := departureView{Asked: d}
	switch err := p.call(r, access.Depart, api.WithBody(asked), &shown.Departed); {
	case err != nil:
		list := accountsPage{p, d.List(), "user"}
		if d.Kind == "robot" {
			list.kind = d.Kind
		}
		list.showAccountsWith(w, r, accountsView{}, err)
	case d.DryRun:
		p.show(w, r, http.StatusOK, "departure", view{Title: d.Verb() + " " + d.Name + "?", Section: "access", Page: shown})
	default:
		what := map[string]string{"disable": "disabled", "remove": "removed", "logout": "logins"}[d.Action]
		if shown.Leftovers == nil && len(shown.Warnings) == 0 {
			back(w, d.List(), what)
			return
		}
		p.show(w, r, http.StatusOK, "departure", view{Title: "What " + d.Name + " leaves behind", Section: "access", Done: done[what], Page: shown})
	}
}
