package web

import (
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

func (p *Pages) startImport(w http.ResponseWriter, r *http.Request) error {
	asked := tasks.Import{
		From: formText(r, "url"), User: formText(r, "user"), Password: r.PostFormValue("password"),
		CA: formText(r, "ca"), Platforms: formWords(r, "platforms"), Repositories: formWords(r, "repositories"),
		Prefix: formText(r, "prefix"), Overwrite: formText(r, "overwrite") != "",
		PublishPrivate: formText(r, "publish-private") != "",
	}
	err := p.call(r, tasks.StartImport, api.WithBody(asked), nil)
	return backUnless(w, err, "tasks", "import")
}

func (p *Pages) showImport(w http.ResponseWriter, r *http.Request, fault error) {
	var all api.List[tasks.Task]
	err := p.call(r, tasks.ListTasks, api.Page{}, &all)
	imports := slices.DeleteFunc(all.Items, func(t tasks.Task) bool { return t.Kind != tasks.TaskImport })
	p.showUnless(w, r, err, "import", view{Title: "Import", Section: "registries", Page: imports}, fault)
}
