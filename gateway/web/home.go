package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

const (
	// cardsShown is how many projects the first page has, and cardRows how many repositories of each.
	cardsShown = 6
	cardRows   = 3
	// latestShown and popularShown are the lengths of its lists of repositories.
	latestShown  = 8
	popularShown = 5
)

type homeView struct {
	// Status is nil for who does not operate the cluster.
	Status *status
	// Cards are the reader's own projects if Own is set, and otherwise those that they may look into.
	Cards []projectCard
	Own   bool
	// Table has the repositories that were pushed last, or that a search has found.
	Table   repositoryTable
	Popular []contents.Repository
	Recent  *recent
	// Found is what a search has found beside repositories.
	Found     contents.Found
	Inside    foundInside
	FirstPush []string
}

// projectCard is a project with its repositories that were pushed last.
type projectCard struct {
	projects.ProjectSummary
	Latest []contents.Repository
}

// patienceFrozen is how long the first page waits for all its lists without a majority of the nodes: some clusters are set to show them
// even then.
const patienceFrozen = time.Second

func (p *Pages) showHome(w http.ResponseWriter, r *http.Request) {
	v := view{Title: "Home", Section: "home", Search: strings.TrimSpace(r.URL.Query().Get("search"))}
	if err := p.call(r, access.GetMe, api.None{}, &v.Me); err != nil {
		p.fail(w, r, err)
		return
	}
	var shown homeView
	var err error
	if toOperators(v.Me) { // also when nothing else answers
		shown.Status = &status{}
		err = p.readStatus(r, shown.Status)
	}
	if err == nil && shown.Status != nil && shown.Status.NoQuorum() {
		ctx, cancel := context.WithTimeout(r.Context(), patienceFrozen)
		defer cancel()
		r = r.WithContext(ctx)
	}
	v.Events = p.eventsOf(r, "")
	switch {
	case err != nil:
	case v.Search != "":
		err = p.readSearch(r, v.Search, &shown)
	default:
		err = p.readOverview(r, v.Me, &shown)
	}
	v.Page = shown
	p.showAfter(w, r, "home", v, err)
}

func (p *Pages) readSearch(r *http.Request, text string, into *homeView) error {
	if err := p.call(r, contents.Search, contents.SearchInput{Text: text, TagsOnly: true}, &into.Found); err != nil {
		return err
	}
	into.Table = repositoryTable{Text: into.Found.Text, Order: byPulls, Plain: true}
	err := p.readRepositories(r, &into.Table, "", repositoriesShown)
	if codeOf(err) == "too_many" {
		into.Table.Order = byName
		err = p.readRepositories(r, &into.Table, "", repositoriesShown)
	}
	if err == nil {
		into.Inside = p.searchInside(r, text, into.HasNames())
	}
	return err
}

func (p *Pages) readOverview(r *http.Request, who access.Me, into *homeView) error {
	into.Table = repositoryTable{Order: byTime, Plain: true}
	if err := p.readRepositories(r, &into.Table, "", latestShown); err != nil {
		return err
	}
	if err := p.readCards(r, who, into); err != nil {
		return err
	}
	if into.Table.Empty() {
		project := ""
		if i := slices.IndexFunc(into.Cards, func(c projectCard) bool { return c.Role != "" && c.Role != "reader" }); i >= 0 {
			project = into.Cards[i].Name
		}
		into.FirstPush = firstPushOf(r, who, project)
		return nil
	}
	into.Recent = p.recentOf(r, "**")
	popular := repositoryTable{Order: byPulls}
	err := p.readRepositories(r, &popular, "", popularShown)
	if popular.Order == byPulls {
		into.Popular = slices.DeleteFunc(popular.Items, func(r contents.Repository) bool { return r.Pulls == 0 })
	}
	return err
}

// readCards reads the first of the reader's projects, and puts those in front that were pushed to last.
func (p *Pages) readCards(r *http.Request, who access.Me, into *homeView) (err error) {
	var list projects.ProjectList
	if who.Name != "" {
		err = p.call(r, projects.ListProjects, projects.ListProjectsInput{Mine: true, Limit: cardsShown}, &list)
	}
	if into.Own = len(list.Items) > 0; err == nil && !into.Own {
		err = p.call(r, projects.ListProjects, projects.ListProjectsInput{Limit: cardsShown}, &list)
	}
	for i := 0; i < len(list.Items) && err == nil; i++ {
		latest := repositoryTable{Project: list.Items[i].Name, Order: byTime}
		err = p.readRepositories(r, &latest, "", cardRows)
		into.Cards = append(into.Cards, projectCard{list.Items[i], latest.Items})
	}
	slices.SortStableFunc(into.Cards, func(a, b projectCard) int { return b.pushed().Compare(a.pushed()) })
	return err
}

func (c projectCard) pushed() time.Time {
	if len(c.Latest) == 0 {
		return time.Time{}
	}
	return *cmp.Or(c.Latest[0].Pushed, &time.Time{})
}
