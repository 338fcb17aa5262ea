package projects

import (
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
)

// PreviewTags is a route that the node adds together with the plan of retention.
var PreviewTags = api.Op[PreviewTagsInput, api.List[TagPreview]]{ID: "previewTags", Method: "POST", Path: "/projects/{name}/preview",
	Needs: api.NeedsAdmin, On: Owner("name"), Audit: api.NoAudit,
	Summary: "Which tags would be immutable, and which retention would delete, if a project had other rules. It changes nothing, and " +
		"covers the repositories that you may pull from. A page may be short, and yet have a next one."}

// PreviewTagsInput is the input of PreviewTags.
type PreviewTagsInput struct {
	Name string `path:"name" maxLength:"255"`
	api.Page
	Body DraftRules
}

// DraftRules are rules that a project does not have yet.
type DraftRules struct {
	Rules string `json:"rules" doc:"All rules of the project in YAML, as a dry run of a change returns them."`
}

// TagPreview says what such rules, together with the policy, would do in a repository.
type TagPreview struct {
	Repository    string    `json:"repository"`
	Tags          int       `json:"tags" doc:"How many it has."`
	Immutable     TagSample `json:"immutable"`
	Deleted       TagSample `json:"deleted"`
	Doubtful      int       `json:"doubtful" doc:"How many of the deleted tags may be newer than every tag that stays."`
	InUse         int       `json:"in_use" doc:"How many of the deleted tags were pulled in the last 30 days."`
	OnlyImmutable TagSample `json:"only_immutable" doc:"The tags that retention would delete if they were not immutable."`
	Manifests     int       `json:"manifests" doc:"How many would be deleted. Each platform and signature counts."`
}

// TagSample counts tags, and names the first of them.
type TagSample struct {
	Count int      `json:"count"`
	Names []string `json:"names,omitempty"`
}

// List joins the names, and shows that there are more.
func (s TagSample) List() string {
	names := strings.Join(s.Names, ", ")
	if s.Count > len(s.Names) {
		names += ", ..."
	}
	return names
}
