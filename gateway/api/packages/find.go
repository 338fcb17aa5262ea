package packages

import (
	"context"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
)

// ErrPlace is for a page that is to follow something that no page has ended with.
var ErrPlace error = &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: "after is not the value of next from an earlier page"}

// Search says which images are wanted.
type Search struct {
	// Name is that of a package, of its source package, or of a Maven artifact. Version is empty, or what its version begins with.
	Name, Version string
	// May reports whether the asker may see a repository.
	May func(repository string) bool
	// After is Matches.Next of the page before, and Limit at least 1.
	After string
	Limit int
	// Partial accepts a Coverage that is incomplete.
	Partial bool
}

// Matches is one page of the images that have a package.
type Matches struct {
	Items    []Match  `json:"items"`
	Next     string   `json:"next,omitempty" doc:"What to give as after to get the next page. Absent on the last page."`
	Coverage Coverage `json:"coverage" doc:"All images that you may pull, unless it is incomplete. Those that are not examined may have the package, too."`
}

// Match is an image that has a package.
type Match struct {
	Image
	State    State     `json:"state" doc:"Unless it is examined, a layer that was not read may have removed the package."`
	Packages []Package `json:"packages"`
	Omitted  int       `json:"omitted,omitempty" doc:"How many more of its packages match."`
}

// FindPackageInput is the input of FindPackage.
type FindPackageInput struct {
	api.Page
	Package string `query:"package" required:"true" maxLength:"512" doc:"NAME or NAME@VERSION. The version may be a beginning, like 3.0." example:"openssl@3.0.1"`
	Partial bool   `query:"partial" doc:"Count only the images that the search has come to. Otherwise the first page reads all images."`
}

func (r *routes) find(ctx context.Context, in *FindPackageInput) (*Matches, error) {
	name, version := splitPackage(strings.TrimSpace(in.Package))
	if name == "" {
		return nil, api.Invalid("name a package, like openssl or openssl@3.0.1")
	}
	return r.source.Find(ctx, Search{Name: name, Version: version, May: r.api.RepositoryFilter(ctx), After: in.After, Limit: in.Limit, Partial: in.Partial})
}

// splitPackage splits NAME@VERSION. Names of npm may begin with "@".
func splitPackage(text string) (name, version string) {
	if name, version, _ = strings.CutLast(text, "@"); name == "" { // The @ begins a scope of npm.
		return text, ""
	}
	return name, version
}
