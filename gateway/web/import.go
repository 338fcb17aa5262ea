package web

import (
	"net/http"
	"slices"
)

func (p *Pages) startImport(w http.ResponseWriter, r *http.Request) error {
	asked := map[string]any{
		"from": formText(r, "url"), "user": formText(r, "user"), "password": r.PostFormValue("password"), "ca": formText(r, "ca"),
		"platforms":    formWords(r, "platforms"),
		"repositories": formWords(r, "repositories"), "prefix": formText(r, "prefix"), "overwrite": formText(r, "overwrite") != "",
		"publish_private": formText(r, "publish-private") != "",
	}
	err := p.ask(r, http.MethodPost, "/tasks/import", asked, nil)
	return backUnless(w, err, "tasks", "import")
}

func (p *Pages) showImport(w http.ResponseWriter, r *http.Request, fault error) {
	var tasks struct{ Items []task }
	err := p.ask(r, http.MethodGet, "/tasks", nil, &tasks)
	imports := slices.DeleteFunc(tasks.Items, func(t task) bool { return t.Kind != "import" })
	p.showUnless(w, r, err, "import", view{Title: "Import", Section: "registries", Page: imports}, fault)
}
