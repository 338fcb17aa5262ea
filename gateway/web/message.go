package web

import (
	"html/template"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/web/help"
	"github.com/atollregistry/atoll/gateway/web/message"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// pagesOfCommands has the page that does the same as a command, or as all that begin with these words. An empty one stands for none.
var pagesOfCommands = map[string]string{
	"node drain": "cluster", "node remove": "cluster", "node maintenance": "cluster", "node token": "tokens", "status": "cluster", "backup now": "cluster",
	"cluster repair": "cluster", "cluster scrub": "cluster", "cluster restore abandon": "cluster", "cluster freeze": "cluster", "cluster unfreeze": "cluster",
	"cluster gc": "garbage", "cluster gc --compact": "cluster", "cluster verify": "tasks", "cluster refill": "tasks", "cluster refill --from": "",
	"cluster task": "tasks", "cluster settings": "settings", "cluster keys list": "keys", "cluster seal status": "keys",
	"cluster tombstone": "tombstones", "upgrade": "upgrade", "upgrade check": "",
	"retention": "retention", "repository usage": "usage", "repository upload": "uploads", "project": "projects", "policy": "policy", "policy check": "check",
	"user": "accounts", "robot": "robots", "issuer": "issuers", "gate": "gates", "security signer": "signers", "security inventory": "inventory",
	"security advisories": "advisories", "mirror": "mirrors", "webhook": "webhooks", "upstream": "upstreams",
	"standby": "standbys", "standby follow": "", "standby rescue": "", "running": "running", "running report": "",
}

// pageOfCommand returns the page for the words after "atoll"; empty for none.
func pageOfCommand(words []string) string {
	for ; len(words) > 0; words = words[:len(words)-1] {
		if page, found := pagesOfCommands[strings.Join(words, " ")]; found {
			return page
		}
	}
	return ""
}

// shownPart is a part of a message, with where it leads.
type shownPart struct {
	Text, Command, Page string
	Section             *help.Section
}

// partsTemplate has no links to pages, since the reader may be refused there.
var partsTemplate = template.Must(template.New("").Parse(`{{range .}}{{.Text}}{{with .Command}}<code>{{.}}</code>{{end}}` +
	`{{with .Page}} (or the page {{.}}){{end}}{{with .Section}}<a href="{{.Address}}">{{.Title}}</a>{{end}}{{end}}`))

func titleOf(page string) string {
	for _, section := range menuSections {
		if at := slices.IndexFunc(section.tabs, func(t tab) bool { return t.page == page }); at >= 0 {
			return section.tabs[at].title
		}
	}
	return ""
}

// showMessage returns a message as a sentence, in which commands name their pages, and sections lead to the manual.
func showMessage(text string) (template.HTML, error) {
	var parts []shownPart
	for _, part := range message.Parts(wording.Sentence(text)) {
		shown := shownPart{Text: part.Text}
		switch part.Kind {
		case message.Command:
			line := strings.Trim(part.Text, "'")
			shown = shownPart{Command: line, Page: titleOf(pageOfCommand(strings.Fields(line)[1:]))}
		case message.Section:
			if section, found := help.Find(part.Text); found { // Otherwise the message is from a node of a later release.
				shown = shownPart{Section: &section}
			}
		}
		parts = append(parts, shown)
	}
	var page strings.Builder
	err := partsTemplate.Execute(&page, parts)
	return template.HTML(page.String()), err //nolint:gosec // A template has written it.
}
