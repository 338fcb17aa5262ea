package web

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// insideShown is how many images the search field shows for a package or a vulnerability.
	insideShown = 5
	// patienceInside is how long the names that a search has found wait for those.
	patienceInside = time.Second
)

// advisoryID matches what may be one, like CVE-2024-3094, RHSA-2024:1234 or GHSA-jfh8-c2jp-5v3q. Some names of packages match too.
var advisoryID = regexp.MustCompile(`^[A-Za-z]+-.*[-\d]`)

// foundInside is what the search field has found inside images. An answer is nil if it was not asked for, or has failed.
type foundInside struct {
	Matches  *packages.Matches
	Affected *vulnerabilities.Search
	// MorePackages and MoreAffected say that there may be further images.
	MorePackages, MoreAffected bool
}

// Any reports whether an image was found.
func (f foundInside) Any() bool {
	return f.Matches != nil && len(f.Matches.Items) > 0 || f.Affected != nil && len(f.Affected.Items) > 0
}

// HasNames reports whether a search has found repositories, tags or digests.
func (v homeView) HasNames() bool {
	return len(v.Table.Items)+len(v.Found.Tags)+len(v.Found.Images) > 0
}

// searchInside leaves a failure to the page that goes on with the search, so that the names are shown in any case.
func (p *Pages) searchInside(r *http.Request, text string, hurried bool) (found foundInside) {
	if strings.Contains(text, " ") {
		return found
	}
	if hurried {
		ctx, cancel := context.WithTimeout(r.Context(), patienceInside)
		defer cancel()
		r = r.WithContext(ctx)
	}
	var err error
	page := api.Page{Limit: insideShown}
	if advisoryID.MatchString(text) {
		found.Affected, err = p.fetch(r, vulnerabilities.FindVulnerability, vulnerabilities.FindVulnerabilityInput{ID: text, Partial: true, Page: page})
		found.MoreAffected = err != nil || found.Affected.Next != ""
	}
	if !found.Any() {
		found.Matches, err = p.fetch(r, packages.FindPackage, packages.FindPackageInput{Package: text, Partial: true, Page: page})
		found.MorePackages = err != nil || found.Matches.Next != ""
	}
	return found
}
