// Package retention declares the routes that show what the rules of retention would delete, and that apply them now.
// Their handlers are in node/retention and node/operator.
package retention

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// The routes about retention.
var (
	PlanRetention = api.Op[PlanRetentionInput, RetentionPlan]{
		ID: "planRetention", Method: "GET", Path: "/retention/plan",
		Needs: api.NeedsRights, On: api.PullOrFiltered("repository"),
		Summary: "What retention would delete in repositories that you may pull from. A page may have no entries, " +
			"and yet a next one.",
	}
	RunRetention = api.Op[RunRetentionInput, tasks.Task]{
		ID: "runRetention", Method: "POST", Path: "/retention/run",
		Needs: api.NeedsOperate, On: api.Unrestricted("repository"), Audit: "task start", OwnAudit: true,
		Summary: "Start to delete what the retention plan lists, without waiting for retention.notice. This is a " +
			"task of the node that answers.",
	}
	// PreviewPolicyTags is projects.PreviewTags for the policy.
	PreviewPolicyTags = api.Op[PreviewPolicyTagsInput, api.List[projects.TagPreview]]{
		ID: "previewPolicyTags", Method: "POST", Path: "/policy/preview",
		Needs: api.NeedsOperate, Audit: api.NoAudit,
		Summary: "Which tags would be immutable, and which retention would delete, with another policy. It changes" +
			" nothing.",
	}
)

// PlanRetentionInput is the input of PlanRetention.
type PlanRetentionInput struct {
	api.Page
	Repository string `query:"repository" maxLength:"255" doc:"A repository, a project, or a pattern like ci/**."`
	Entries    int    `query:"entries" minimum:"1" maximum:"250000" default:"1000" doc:"How many tags and images of each repository are listed at most."`
}

// RetentionPlan is a page of what the rules let go.
type RetentionPlan struct {
	api.List[RepositoryPlan]
	Paused bool `json:"paused" doc:"Nothing is deleted until an operator resumes retention."`
}

// RepositoryPlan is what the rules let go in one repository.
type RepositoryPlan struct {
	Repository string             `json:"repository"`
	Tags       int                `json:"tags"`
	Images     int                `json:"images" doc:"Manifests: each platform and signature counts."`
	Bytes      uint64             `json:"bytes" doc:"The space that is freed once history expires, without parity, and without blobs that other repositories have, unless that would tell you what private projects have."`
	Doubtful   int                `json:"doubtful" doc:"How many of the tags may be newer than every tag that stays."`
	InUse      int                `json:"in_use" doc:"How many of the tags were pulled in the last 30 days."`
	Immutable  projects.TagSample `json:"immutable" doc:"The tags that stay only because they are immutable."`
	Entries    []PlanEntry        `json:"entries" doc:"The tags, those with a doubt or in use first, then the images, as many as were asked for."`
	Kept       *KeptImage         `json:"kept,omitempty" doc:"What stays although the rules let it go."`
}

// PlanEntry is a tag or an image that the rules let go.
type PlanEntry struct {
	Tag          string     `json:"tag,omitempty" doc:"There is none for an image."`
	Digest       string     `json:"digest"`
	Reason       string     `json:"reason" enum:"not_kept,untagged,expired" doc:"No rule keeps its tag; it has none and was not pulled for too long; or the time in its label quay.expires-after is over."`
	Doubt        string     `json:"doubt,omitempty" enum:"higher_version,built_later" doc:"The tag has a higher version, or its image was built later, than every tag that stays."`
	Pulled       *time.Time `json:"pulled,omitempty" doc:"The tag's last pull, by its name or its image's digest, if that was in the last 30 days."`
	ImageStays   bool       `json:"image_stays,omitempty" doc:"The tag's image can still be pulled by its digest."`
	Rules        []int      `json:"rules" doc:"The numbers of the policy's rules of retention, from 1. Without any rule, the setting collect.untagged lets it go."`
	ProjectRules []int      `json:"project_rules,omitempty" doc:"The same for the rules of the repository's project."`
	With         string     `json:"with,omitempty" doc:"The index or subject that it goes with."`
	Due          time.Time  `json:"due" doc:"When retention may delete it automatically."`
}

// KeptImage is one that stays although the rules let it go.
type KeptImage struct {
	Digest string   `json:"digest"`
	Tags   []string `json:"tags,omitempty"`
	Reason string   `json:"reason" enum:"last_admitted" doc:"The gates admit it, and none of the images that the rules keep."`
}

// RunRetentionInput is the input of RunRetention.
type RunRetentionInput struct {
	Repository string `query:"repository" maxLength:"255" doc:"A repository, or a pattern like ci/**."`
	Forever    bool   `query:"forever" doc:"Keep none of it in history, and give its space back at once."`
}

// PreviewPolicyTagsInput is the input of PreviewPolicyTags.
type PreviewPolicyTagsInput struct {
	api.Page
	Body DraftPolicy
}

// DraftPolicy is a policy that the cluster does not have yet.
type DraftPolicy struct {
	Text    string `json:"text" doc:"The whole policy in YAML."`
	Pattern string `json:"pattern" doc:"The repositories to look at, like team/**."`
}
