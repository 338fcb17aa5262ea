package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// repositoryTable is what the template of that name shows.
type repositoryTable struct {
	api.List[contents.Repository]
	// Project is the one whose page has the table.
	Project string
	// Fault says why there is no list.
	Fault string
}

// Empty says that there are no repositories, whatever the filters. The table shows nothing then, and its page says what to do.
func (t repositoryTable) Empty() bool { return len(t.Items) == 0 && t.Fault == "" }

// repositoriesOf reads the table for a project's page. Its order, filters and place are in the page's address.
func (p *Pages) repositoriesOf(r *http.Request, project string) repositoryTable {
	table := repositoryTable{Project: project}
	if err := p.ask(r, http.MethodGet, query("/repositories", "project", project, "limit", pageLength, "after", r.URL.Query().Get("after")), nil, &table.List); err != nil {
		table.Fault = wording.Sentence(err.Error())
	}
	return table
}

// firstPushOf returns the commands for the template firstPush, for a project or, without one, for the registry.
func firstPushOf(r *http.Request, who me, project string) (lines []string) {
	host := plainHost(r)
	if host == "" {
		return nil
	}
	if !who.Open {
		lines = append(lines, "docker login "+host)
	}
	name := host + "/alpine"
	if project != "" {
		name = host + "/" + project + "/alpine"
	}
	return append(lines, "docker pull alpine", "docker tag alpine "+name, "docker push "+name)
}
