package web

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// account is an account with what its row shows.
type account struct{ access.Account }

// NewestSecrets are the account's secrets, the newest first.
func (a account) NewestSecrets() []access.AccountSecret {
	newestFirst := func(x, y access.AccountSecret) int { return y.Created.Compare(x.Created) }
	return slices.SortedStableFunc(slices.Values(a.Secrets), newestFirst)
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
	change := access.AccountChange{Kind: a.kind}
	switch r.PostFormValue("do") {
	case "create":
		return a.create(w, r, name)
	case "remove", "disable":
		d := access.Departure{Kind: a.kind, Name: name, Action: r.PostFormValue("do")}
		d.DryRun = r.PostFormValue("ask") != "" && !a.leavesNothing(r, d)
		a.depart(w, r, d)
		return nil
	case "invite":
		change.Invite = &access.Invite{}
	case "uninvite":
		change.Uninvite = true
	case "enable":
		change.Disabled = new(false)
	case "groups":
		change.AddGroups = words(r.PostFormValue("add"))
		change.RemoveGroups = words(r.PostFormValue("drop"))
	case "rights":
		change.Rules = new(rulesOf(r))
	case "password":
		change.Password = new(access.Secret) // atoll makes one
	case "secret":
		change.Rotate = &access.Rotation{Keep: hours(r.PostFormValue("keep"))}
	default:
		if change.Revoke = r.PostFormValue("revoke"); change.Revoke == "" {
			return errForm
		}
	}
	var changed access.AccountAnswer
	err := a.call(r, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: change}, &changed)
	a.showChanged(w, r, changed, err)
	return nil
}

func (a accountsPage) create(w http.ResponseWriter, r *http.Request, name string) error {
	made := access.NewAccount{
		Name: name, Kind: a.kind, Groups: words(r.PostFormValue("groups")), Description: r.PostFormValue("description"),
	}
	if a.kind == access.KindRobot {
		if err := checkRobotName(name); err != nil {
			return err
		}
		made.TTL = hours(r.PostFormValue("ttl"))
		made.Rules = rulesOf(r)
	} else if r.PostFormValue("invite") != "" {
		made.Invite = &access.Invite{}
	}
	var created access.AccountAnswer
	err := a.call(r, access.CreateAccount, api.WithBody(made), &created)
	a.showChanged(w, r, created, err)
	return nil
}

// showChanged shows the list after a change, with what was made to log in with.
func (a accountsPage) showChanged(w http.ResponseWriter, r *http.Request, changed access.AccountAnswer, err error) {
	shown := accountsView{
		Made: string(changed.Secret), Link: string(changed.Link), Name: changed.Account.Name,
		Warnings: changed.Warnings,
	}
	if a.kind == "robot" {
		shown.Login = robotLoginOf(r, changed)
	}
	a.showAccountsWith(w, r, shown, err)
}

func (a accountsPage) showAccounts(w http.ResponseWriter, r *http.Request, fault error) {
	a.showAccountsWith(w, r, accountsView{}, fault)
}

func (a accountsPage) showAccountsWith(w http.ResponseWriter, r *http.Request, shown accountsView, fault error) {
	var err error
	shown.Accounts, err = a.accountsOf(r, a.kind)
	title := map[string]string{"user": "Users", "robot": "Robots"}[a.kind]
	a.showUnless(w, r, err, a.page, view{Title: title, Section: "access", Page: shown}, fault)
}

// accountsOf returns the accounts of a kind that the reader may manage.
func (p *Pages) accountsOf(r *http.Request, kind string) (accounts []account, err error) {
	var all []access.Account
	err = p.call(r, access.ListAccounts, access.OfKind{Kind: kind}, &all)
	for _, one := range all {
		accounts = append(accounts, account{one})
	}
	return accounts, err
}

// rulesOf are the rights that a form gives a robot: in each row a right, and repositories. Rows without repositories give none.
func rulesOf(r *http.Request) []access.AccountRule {
	rules := []access.AccountRule{}
	rights := r.PostForm["right"]
	for i, text := range r.PostForm["repositories"] {
		if repositories := words(text); len(repositories) > 0 && i < len(rights) {
			rules = append(rules, access.AccountRule{Repositories: repositories, Rights: []string{rights[i]}})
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

// endLogins takes the form of the page of users that is about those without an account.
func (p *Pages) endLogins(w http.ResponseWriter, r *http.Request) {
	p.depart(w, r, access.Departure{Kind: access.KindUser, Name: r.PostFormValue("user"), Action: access.DepartLogout})
}
