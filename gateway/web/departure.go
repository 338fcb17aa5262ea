package web

import (
	"cmp"
	"net/http"
	"slices"
	"time"
)

// departure takes away the access of a user or robot.
type departure struct {
	Kind          string `json:"kind"`
	Name          string `json:"name"`
	Action        string `json:"action"`
	DisableRobots bool   `json:"disable_robots"`
	DryRun        bool   `json:"dry_run"`
}

// departureView is the page that asks for a confirmation, and afterwards says what stays behind.
type departureView struct {
	Asked     departure `json:"-"`
	Gone      bool      `json:"gone"`
	Warnings  []string  `json:"warnings"`
	Leftovers *struct {
		Robots     []leftRobot `json:"robots"`
		Unknown    []string    `json:"unknown"`
		MadeOnNode int         `json:"made_on_node"`
		Webhooks   []struct {
			Name   string `json:"name"`
			SetBy  string `json:"set_by"`
			Paused bool   `json:"paused"`
		} `json:"webhooks"`
		Roles []struct {
			Project      string `json:"project"`
			Member       string `json:"member"`
			Role         string `json:"role"`
			Removed      bool   `json:"removed"`
			WithoutOwner bool   `json:"without_owner"`
		} `json:"roles"`
	} `json:"leftovers"`
}

type leftRobot struct {
	Name     string     `json:"name"`
	Disabled bool       `json:"disabled"`
	Secrets  []string   `json:"secrets"`
	MadeBy   []string   `json:"made_by"`
	LastUsed *time.Time `json:"last_used"`
}

// HasEnabledRobots reports whether any of the listed robots can still log in.
func (v departureView) HasEnabledRobots() bool {
	return v.Leftovers != nil && slices.ContainsFunc(v.Leftovers.Robots, func(robot leftRobot) bool { return !robot.Disabled })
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
	p.depart(w, r, departure{
		Kind: r.FormValue("kind"), Name: cmp.Or(r.FormValue("name"), r.FormValue("user")), Action: r.FormValue("do"),
		DisableRobots: r.PostFormValue("robots") != "", DryRun: r.Method != http.MethodPost,
	})
}

// leavesNothing reports whether a dry run has nothing to tell, so that there is nothing to confirm.
func (p *Pages) leavesNothing(r *http.Request, d departure) bool {
	var tried departureView
	d.DryRun = true
	return p.ask(r, http.MethodPost, "/departures", d, &tried) == nil && tried.Leftovers == nil && len(tried.Warnings) == 0
}

// depart does a departure or its dry run. It returns to the list if there is nothing to tell.
func (p *Pages) depart(w http.ResponseWriter, r *http.Request, d departure) {
	shown := departureView{Asked: d}
	switch err := p.ask(r, http.MethodPost, "/departures", d, &shown); {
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
