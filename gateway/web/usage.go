package web

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

type usageView struct {
	Top   contents.Usage
	Below api.List[contents.Usage]
	// Untagged is nil if it can't be had.
	Untagged *contents.UntaggedUsage
	// Note says why there are no pictures yet.
	Note     string
	Trends   *trends
	Shares   *shares
	Forecast *forecast
}

// Above are the prefixes that lead to the page's name, as "team/**".
func (v usageView) Above() (prefixes []string) {
	name := strings.TrimSuffix(v.Top.Name, "/**")
	for i, c := range name {
		if c == '/' {
			prefixes = append(prefixes, name[:i]+"/**")
		}
	}
	return prefixes
}

func (p *Pages) showUsage(w http.ResponseWriter, r *http.Request) {
	var shown usageView
	v, after := view{Title: "Usage", Section: "storage"}, r.URL.Query().Get("after")
	err := p.call(r, contents.GetUsage, contents.InScope{Name: r.URL.Query().Get("name")}, &shown.Top)
	name := shown.Top.Name
	if err == nil && shown.Top.IsPrefix() {
		in := contents.ListUsageInput{Name: name, Limit: pageLength, After: after}
		err = p.call(r, contents.ListUsage, in, &shown.Below)
	}
	if name != "**" {
		v.Title = "Usage of " + name
	}
	if err == nil && after == "" {
		shown.Untagged, _ = p.fetch(r, contents.GetUntaggedUsage, contents.InScope{Name: name}) // The page does without.
		var missing error
		if shown.Trends, missing = p.readTrends(r, name); isNotYet(missing) {
			shown.Note = missing.Error()
		}
		if shown.Top.IsPrefix() {
			shown.Shares = p.sharesOf(r, name)
		}
		if name == "**" {
			shown.Forecast = p.forecastOf(r)
		}
	}
	v.Page = shown
	p.showUnless(w, r, err, "usage", v, nil)
}
