package vulnerabilities

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// The routes about vulnerabilities.
var (
	GetAdvisories = api.Op[api.None, Status]{ID: "getAdvisories", Method: "GET", Path: "/advisories", Needs: api.NeedsOperate,
		Summary: "The active feed of advisories, its age and its schedule."}
	UnloadAdvisories = api.Op[api.None, api.None]{ID: "unloadAdvisories", Method: "DELETE", Path: "/advisories", Needs: api.NeedsOperate,
		Audit: "advisories unload", Summary: "Do without advisories. Images then have no findings, and the feed can be deleted."}
	GetVulnerabilities = api.Op[GetVulnerabilitiesInput, Image]{ID: "getVulnerabilities", Method: "GET", Path: "/image/vulnerabilities",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"),
		Summary: "The findings of an image that you may pull, for each of its platforms."}
	FindVulnerability = api.Op[FindVulnerabilityInput, Search]{ID: "findVulnerability", Method: "GET", Path: "/find/vulnerability",
		Needs: api.NeedsRights, On: api.Filtered("project"),
		Summary: "The images that have a vulnerability, among those that you may pull. Those that were pulled last come first."}
	GetVulnerabilityTotals = api.Op[GetVulnerabilityTotalsInput, Totals]{ID: "getVulnerabilityTotals", Method: "GET",
		Path: "/vulnerabilities/totals", Needs: api.NeedsRights, On: api.Filtered("project"),
		Summary: "The numbers of vulnerabilities in the images of a project that you may pull."}
	RankVulnerabilities = api.Op[GetVulnerabilityTotalsInput, Ranking]{ID: "rankVulnerabilities", Method: "GET",
		Path: "/vulnerabilities/ranking", Needs: api.NeedsRights, On: api.Filtered("project"),
		Summary: "The worst images in use and their commonest vulnerabilities, among the images that you may pull."}
)

// GetVulnerabilitiesInput is the input of GetVulnerabilities.
type GetVulnerabilitiesInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest."`
	Platform   string `query:"platform" maxLength:"64" doc:"Only this platform, like linux/amd64."`
}

// Validate fails unless the request names an image.
func (in GetVulnerabilitiesInput) Validate() error {
	if !reference.ValidRepository(in.Repository) || !reference.ValidTag(in.Reference) && reference.CheckDigest(in.Reference) != nil {
		return api.Invalid("this needs the name of a repository, and a tag or a digest")
	}
	return nil
}

// FindVulnerabilityInput is the input of FindVulnerability.
type FindVulnerabilityInput struct {
	api.Page
	ID      string `query:"id" required:"true" minLength:"1" maxLength:"512" doc:"A CVE, or the id of an advisory." example:"CVE-2024-3094"`
	Project string `query:"project" maxLength:"255" doc:"Only images of this project."`
	Partial bool   `query:"partial" doc:"Count only the images that the search has come to. Otherwise the first page reads all images."`
}

// GetVulnerabilityTotalsInput is the input of GetVulnerabilityTotals and RankVulnerabilities.
type GetVulnerabilityTotalsInput struct {
	Project string `query:"project" maxLength:"255" doc:"By default all repositories."`
}
