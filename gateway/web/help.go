package web

import (
	"cmp"
	"html/template"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/web/help"
)

// helpView is a page of the manual, or else what a search for Words has found.
type helpView struct {
	Text    template.HTML
	Words   string
	Matches []help.Match
}

// showHelp shows the manual to everybody, also when the cluster can't tell who they are.
func (p *Pages) showHelp(w http.ResponseWriter, r *http.Request) {
	var reader access.Me
	if err := p.call(r, access.GetMe, api.None{}, &reader); err != nil {
		reader = nobody
	}
	p.showHelpTo(w, r, reader)
}

// nobody is a reader of whom nothing is known.
var nobody = access.Me{Method: string(login.MethodNone)}

func (p *Pages) showHelpTo(w http.ResponseWriter, r *http.Request, reader access.Me) {
	topic := r.URL.Query().Get("page")
	words := strings.TrimSpace(r.URL.Query().Get("words"))
	if section, found := help.Find(topic); found && words == "" {
		p.show(w, r, http.StatusOK, "help", view{Title: section.Title, Me: reader, Page: helpView{Text: section.HTML()}})
		return
	}
	status, title := http.StatusOK, "Search the manual"
	if words == "" {
		status, title = http.StatusNotFound, "The manual has no such page"
	}
	words = cmp.Or(words, topic)
	p.show(w, r, status, "help", view{Title: title, Me: reader, Page: helpView{Words: words, Matches: help.Search(words)}})
}

// Help is the address of what the manual says about a page, or about the tab of it that is open.
func (v view) Help() string {
	topic := helpTopics[v.Name]
	for _, tab := range v.tabs {
		if tab.Current {
			topic = cmp.Or(helpTopics[v.Name+" "+tab.Title], topic)
		}
	}
	section, _ := help.Find(topic) // A test finds all of them.
	return section.Address()
}
