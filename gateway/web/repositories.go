package web

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// Orders of repositories besides byTime and byName.
const (
	bySize  = "size"
	byPulls = "pulls"
)

// repositoryFilter says which repositories a table has, in which order.
type repositoryFilter struct{ Text, Kind, Visibility, Project, Order string }

// repositoryTable is what the templates repositoryTable and repositoryRows show.
type repositoryTable struct {
	api.List[contents.Repository]
	repositoryFilter
	// InProject says that the table is on the page of Project, and Plain that it can't be sorted.
	InProject, Plain bool
	// Open says that nobody logs in, so that visibility means nothing.
	Open bool
	// Later says that this is not the first page.
	Later bool
	// Found has the tags of a project that contain Text.
	Found contents.Found
	// Note says why the order is not the one that was asked for, and Fault why there is no list.
	Note, Fault string
}

// Filtered says whether the reader has narrowed the list.
func (t repositoryTable) Filtered() bool {
	return t.Text != "" || t.Kind != "" || t.Visibility != "" || t.Project != "" && !t.InProject
}

// Empty says that there are no repositories, whatever the filters. Pages say what to do then, instead of showing the table.
func (t repositoryTable) Empty() bool {
	return len(t.Items) == 0 && t.Fault == "" && !t.Filtered() && !t.Later
}

// ShowsVisibility says whether the table has a column for that. All of a project's repositories have the project's, as a rule.
func (t repositoryTable) ShowsVisibility() bool {
	return !t.InProject && len(t.Items) > 0 && t.Items[0].Visibility != ""
}

// Kinds are those that the table can be narrowed to.
func (repositoryTable) Kinds() []string {
	return contents.Kinds()
}

// Address is that of the table with the same filters, in an order and from a place on.
func (t repositoryTable) Address(order, after string) string {
	page, project := "repositories", "project"
	if t.InProject {
		page, project = "project", "name"
	}
	return query(page, project, t.Project, "text", t.Text, "kind", t.Kind, "visibility", t.Visibility, "order", order, "after", after)
}

// column is the heading of a column that a table can be sorted by.
type column struct{ Title, Class, Address, Sorted string }

// Column returns the heading for an order.
func (t repositoryTable) Column(title, order string) column {
	c := column{Title: title}
	if order != byName {
		c.Class = "number"
	}
	if t.Plain {
		return c
	}
	switch c.Address = t.Address(order, ""); {
	case order == t.Order && order == byName:
		c.Sorted = "ascending"
	case order == t.Order:
		c.Sorted = "descending"
	}
	return c
}

func filterOf(asked url.Values) repositoryFilter {
	f := repositoryFilter{
		Text: strings.TrimSpace(asked.Get("text")), Kind: asked.Get("kind"), Visibility: asked.Get("visibility"),
		Project: strings.ToLower(strings.TrimSpace(asked.Get("project"))), Order: asked.Get("order"),
	}
	if f.Order != byName && f.Order != bySize && f.Order != byPulls {
		f.Order = byTime
	}
	return f
}

// readRepositories fills a table. A cluster that was just upgraded lists them by name.
func (p *Pages) readRepositories(r *http.Request, t *repositoryTable, after string, limit int) error {
	read := func() error {
		in := contents.ListRepositoriesInput{
			Text: t.Text, Kind: t.Kind, Visibility: t.Visibility, Project: t.Project, Order: t.Order,
			Limit: limit, After: after,
		}
		return p.call(r, contents.ListRepositories, in, &t.List)
	}
	err := read()
	if isNotYet(err) && t.Kind == "" {
		t.Order, t.Note, after = byName, "Until the cluster's upgrade is complete, repositories are listed by name.", ""
		err = read()
	}
	t.Later = after != ""
	return err
}

// repositoriesShown is how many rows a whole table has.
const repositoriesShown = 50

// repositoriesOf reads the table for a project's page. Its order, filters and place are in the page's address.
func (p *Pages) repositoriesOf(r *http.Request, project string) repositoryTable {
	table := repositoryTable{repositoryFilter: filterOf(r.URL.Query()), InProject: true}
	table.Project = project
	err := p.readRepositories(r, &table, r.URL.Query().Get("after"), repositoriesShown)
	if err == nil && table.Text != "" && !table.Later {
		err = p.call(r, contents.Search, contents.SearchInput{Text: table.Text, Project: project, TagsOnly: true}, &table.Found)
	}
	if err != nil {
		table.Fault = wording.Sentence(err.Error())
	}
	return table
}

type repositoriesView struct {
	Table     repositoryTable
	FirstPush []string
}

func (p *Pages) showRepositories(w http.ResponseWriter, r *http.Request) {
	v := view{Title: "Repositories", Section: "home"}
	if err := p.call(r, access.GetMe, api.None{}, &v.Me); err != nil {
		p.fail(w, r, err)
		return
	}
	shown := repositoriesView{Table: repositoryTable{repositoryFilter: filterOf(r.URL.Query()), Open: v.Me.Open}, FirstPush: firstPushOf(r, v.Me, "")}
	err := p.readRepositories(r, &shown.Table, r.URL.Query().Get("after"), repositoriesShown)
	v.Page = shown
	p.showAfter(w, r, "repositories", v, err)
}

// firstPushOf returns the commands for the template firstPush, for a project or, without one, for the registry.
func firstPushOf(r *http.Request, who access.Me, project string) (lines []string) {
	host := plainHost(r)
	if host == "" {
		return nil
	}
	if !who.Open {
		lines = append(lines, "docker login "+host)
	}
	name := host + "/" + strings.TrimPrefix(project+"/alpine", "/")
	return append(lines, "docker pull alpine", "docker tag alpine "+name, "docker push "+name)
}

// tileOf is the tile for a repository's kind, which one without tags lacks.
func tileOf(kind string) string { return cmp.Or(kind, "tag") }
