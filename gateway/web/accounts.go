package web

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

type account struct {
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	Project     string   `json:"project"`
	Groups      []string `json:"groups"`
	Disabled    bool     `json:"disabled"`
	Description string   `json:"description"`
	Secrets     []secret `json:"secrets"`
	Rules       []rule   `json:"rules"`
	// Created and the following are about its origin and use.
	Created      time.Time  `json:"created"`
	CreatedBy    string     `json:"created_by"`
	LastUsed     *time.Time `json:"last_used"`
	NoPassword   bool       `json:"no_password"`
	InvitedUntil *time.Time `json:"invited_until"`
}

// NewestSecrets are the account's secrets, the newest first.
func (a account) NewestSecrets() []secret {
	return slices.SortedStableFunc(slices.Values(a.Secrets), func(x, y secret) int { return y.Created.Compare(x.Created) })
}

// Permissions says what a robot may do by its own rules, and in which groups it is.
func (a account) Permissions() string {
	var parts []string
	for _, r := range a.Rules {
		where := strings.Join(r.Repositories, ", ")
		if where == "**" && a.Project != "" {
			where = "its project, and in internal and public repositories"
		}
		parts = append(parts, strings.Join(r.Rights, ", ")+" in "+where)
	}
	if len(a.Groups) > 0 {
		parts = append(parts, "member of "+strings.Join(a.Groups, ", "))
	}
	return strings.Join(parts, "; ")
}

// changedAccount is the answer to a change. Its secret and its link are shown once.
type changedAccount struct {
	Account  account  `json:"account"`
	Secret   string   `json:"secret"`
	Link     string   `json:"link"`
	Warnings []string `json:"warnings"`
}

// rule gives a robot rights besides those by the policy.
type rule struct {
	Repositories []string `json:"repositories"`
	Rights       []string `json:"rights"`
}

type accountsView struct {
	Accounts []account
	// Name is the account that was just changed, if any, Made a password or secret that it got, and Link its new invitation.
	Made, Link, Name string
	Warnings         []string
	// Login has a robot's new secret; nil for none.
	Login *robotLogin
}

// accountsPage is the page about accounts of a kind.
type accountsPage struct {
	*Pages
	page, kind string
}

// change does what a form of the page asks for.
func (a accountsPage) change(w http.ResponseWriter, r *http.Request) error {
	name := r.PostFormValue("name")
	change := map[string]any{"kind": a.kind}
	switch r.PostFormValue("do") {
	case "create":
		made := map[string]any{"name": name, "kind": a.kind, "groups": words(r.PostFormValue("groups")), "description": r.PostFormValue("description")}
		if a.kind == "robot" {
			if err := checkRobotName(name); err != nil {
				return err
			}
			made["ttl"], made["rules"] = hours(r.PostFormValue("ttl")), rulesOf(r)
		} else if r.PostFormValue("invite") != "" {
			made["invite"] = struct{}{}
		}
		a.changeAccount(w, r, http.MethodPost, "/accounts", made)
		return nil
	case "remove", "disable":
		d := departure{Kind: a.kind, Name: name, Action: r.PostFormValue("do")}
		d.DryRun = r.PostFormValue("ask") != "" && !a.leavesNothing(r, d)
		a.depart(w, r, d)
		return nil
	case "invite":
		change["invite"] = struct{}{}
	case "uninvite":
		change["uninvite"] = true
	case "enable":
		change["disabled"] = false
	case "groups":
		change["add_groups"], change["remove_groups"] = words(r.PostFormValue("add")), words(r.PostFormValue("drop"))
	case "rights":
		change["rules"] = rulesOf(r)
	case "password":
		change["password"] = "" // atoll makes one
	case "secret":
		change["rotate"] = map[string]any{"keep": hours(r.PostFormValue("keep"))}
	default:
		if change["revoke"] = r.PostFormValue("revoke"); change["revoke"] == "" {
			return errForm
		}
	}
	a.changeAccount(w, r, http.MethodPatch, "/accounts/"+pathPart(name), change)
	return nil
}

// changeAccount changes an account, and shows what was made to log in with.
func (a accountsPage) changeAccount(w http.ResponseWriter, r *http.Request, method, path string, change map[string]any) {
	var changed changedAccount
	err := a.ask(r, method, path, change, &changed)
	shown := accountsView{Made: changed.Secret, Link: changed.Link, Name: changed.Account.Name, Warnings: changed.Warnings}
	if a.kind == "robot" {
		shown.Login = robotLoginOf(r, changed)
	}
	a.showAccountsWith(w, r, shown, err)
}

func (a accountsPage) showAccounts(w http.ResponseWriter, r *http.Request, fault error) {
	a.showAccountsWith(w, r, accountsView{}, fault)
}

func (a accountsPage) showAccountsWith(w http.ResponseWriter, r *http.Request, shown accountsView, fault error) {
	err := a.ask(r, http.MethodGet, query("/accounts", "kind", a.kind), nil, &shown.Accounts)
	title := map[string]string{"user": "Users", "robot": "Robots"}[a.kind]
	a.showUnless(w, r, err, a.page, view{Title: title, Section: "access", Page: shown}, fault)
}

// rulesOf are the rights that a form gives a robot: in each row a right, and repositories. Rows without repositories give none.
func rulesOf(r *http.Request) []rule {
	rules := []rule{}
	rights := r.PostForm["right"]
	for i, text := range r.PostForm["repositories"] {
		if repositories := words(text); len(repositories) > 0 && i < len(rights) {
			rules = append(rules, rule{repositories, []string{rights[i]}})
		}
	}
	return rules
}

// hours is a time in a form, as the API has it.
func hours(text string) time.Duration {
	n, _ := strconv.Atoi(text) // Our forms have numbers.
	return time.Duration(n) * time.Hour
}

// words are the names in a text, with commas or spaces between them.
func words(text string) []string {
	return append([]string{}, strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' })...)
}

// pathPart is a name as one part of a path. A form without a name must not ask for the whole list.
func pathPart(name string) string {
	return url.PathEscape(cmp.Or(name, "-"))
}

// endLogins takes the form of the page of users that is about those without an account.
func (p *Pages) endLogins(w http.ResponseWriter, r *http.Request) {
	p.depart(w, r, departure{Kind: "user", Name: r.PostFormValue("user"), Action: "logout"})
}
