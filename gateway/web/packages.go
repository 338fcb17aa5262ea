package web

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// packagesPerPage and matchesPerPage bound the rows of a page.
	packagesPerPage = 200
	matchesPerPage  = 50
)

func (p *Pages) retryLayers(w http.ResponseWriter, r *http.Request) error {
	err := p.call(r, packages.RetryLayers, api.WithBody(packages.Retry{Layers: formWords(r, "layer")}), nil)
	return backUnless(w, err, "inventory", "inventory-retry")
}

type packagesView struct {
	Repository, Reference string
	Listing               packages.Listing
	// Text and Type are the filter, Matching counts what it lets through, and Rows is one page of that.
	Text, Type string
	Matching   int
	Rows       []packages.Package
	Types      []packages.Type
	// Next is the address of the next page; empty for none.
	Next string
}

// LayerNumber returns a layer's place in the image, from 1.
func (v packagesView) LayerNumber(digest string) int {
	return 1 + slices.IndexFunc(v.Listing.Layers, func(l packages.Layer) bool { return l.Digest == digest })
}

// Gaps returns the layers that are not examined so far.
func (v packagesView) Gaps() []packages.Layer {
	return slices.DeleteFunc(slices.Clone(v.Listing.Layers), func(l packages.Layer) bool { return l.State == packages.Examined })
}

// Waits reports whether a layer has yet to be read.
func (v packagesView) Waits() bool {
	return slices.ContainsFunc(v.Listing.Layers, func(l packages.Layer) bool { return l.State == packages.Waiting })
}

func (p *Pages) showPackages(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	shown := packagesView{Repository: asked.Get("repository"), Reference: asked.Get("reference"), Text: strings.TrimSpace(asked.Get("text")), Type: asked.Get("type")}
	image := []string{"repository", shown.Repository, "reference", shown.Reference, "platform", asked.Get("platform")}
	in := packages.OfPlatform{Repository: shown.Repository, Reference: shown.Reference, Platform: asked.Get("platform")}
	if err := p.call(r, packages.GetPackages, in, &shown.Listing); err != nil {
		p.fail(w, r, err)
		return
	}
	skip, _ := strconv.Atoi(asked.Get("skip")) // Anything else begins at the first.
	skip, text := max(skip, 0), strings.ToLower(shown.Text)
	for _, found := range shown.Listing.Packages {
		if !slices.Contains(shown.Types, found.Type) {
			shown.Types = append(shown.Types, found.Type)
		}
		if shown.Type != "" && string(found.Type) != shown.Type || !strings.Contains(strings.ToLower(found.Name+"\n"+found.SourceName), text) {
			continue
		}
		if shown.Matching++; shown.Matching > skip && len(shown.Rows) < packagesPerPage {
			shown.Rows = append(shown.Rows, found)
		}
	}
	if shown.Matching-skip > packagesPerPage {
		shown.Next = query("packages", append(image, "text", shown.Text, "type", shown.Type, "skip", strconv.Itoa(skip+packagesPerPage))...)
	}
	title := shown.Repository + ":" + shown.Reference
	if _, encoded, isDigest := strings.Cut(shown.Reference, ":"); isDigest {
		title = shown.Repository + "@" + encoded[:min(len(encoded), 12)]
	}
	p.show(w, r, http.StatusOK, "packages", view{Title: title, Section: "home", Live: shown.Waits(), Page: shown})
}

type findView struct {
	// Package is what was looked for, and Matches nil if nothing was.
	Package string
	Matches *packages.Matches
	Next    string
	// Vulnerability and Affected are the same for a vulnerability.
	Vulnerability string
	Affected      *vulnerabilities.Search
	// Ranking is shown if nothing was looked for.
	Ranking *vulnerabilities.Ranking
}

func (p *Pages) showFind(w http.ResponseWriter, r *http.Request) {
	shown := findView{Package: strings.TrimSpace(r.URL.Query().Get("package"))}
	var fault error
	if shown.Package != "" {
		in := packages.FindPackageInput{Package: shown.Package, Partial: true, Limit: matchesPerPage, After: r.URL.Query().Get("after")}
		shown.Matches, fault = p.fetch(r, packages.FindPackage, in)
	}
	if shown.Matches != nil && shown.Matches.Next != "" {
		shown.Next = query("find", "package", shown.Package, "after", shown.Matches.Next)
	}
	if shown.Package == "" {
		fault = p.findVulnerability(r, &shown)
	}
	if shown.Package == "" && shown.Vulnerability == "" {
		shown.Ranking, fault = p.fetch(r, vulnerabilities.RankVulnerabilities, vulnerabilities.GetVulnerabilityTotalsInput{})
	}
	p.showAfter(w, r, "find", view{Title: "Findings", Section: "security", Page: shown}, fault)
}

type inventoryView struct {
	packages.Status
	Unexamined api.List[packages.UnexaminedLayer]
}

func (p *Pages) showInventory(w http.ResponseWriter, r *http.Request, fault error) {
	var shown inventoryView
	err := p.call(r, packages.GetInventory, api.None{}, &shown.Status)
	if err == nil {
		err = p.call(r, packages.ListUnexaminedLayers, api.Page{After: r.URL.Query().Get("after")}, &shown.Unexamined)
	}
	p.showUnless(w, r, err, "inventory", view{Title: "Inventory", Section: "security", Live: shown.On && shown.Waiting+shown.Reading > 0, Page: shown}, fault)
}
