// Package gates is the part of the API that shows gates and their verdicts, and manages bans and exceptions. The gates themselves
// are part of the policy, and of projects' rules.
package gates

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Keeper judges manifests.
type Keeper interface {
	// Check says what gates make of a manifest. With wait, it does all that a pull would to get a verdict.
	Check(ctx context.Context, repository string, manifest *proto.Manifest, wait bool) (*GateVerdict, error)
	// Report returns a page of the report about some repositories, which are sorted.
	Report(ctx context.Context, repositories []string, after string, limit int) (*GateReport, error)
	// Obstacle says why a gate can admit no image, and what to do; empty if it can.
	Obstacle(g *policy.Gate) string
	// CurrentImage asks an upstream, or the source of a mirror, what a tag points at now.
	CurrentImage(ctx context.Context, repository, tag string) (string, error)
	// RecordPulls puts all nodes' pulls on record.
	RecordPulls(context.Context) error
	Previewer
}

// Trail records who has changed what.
type Trail api.Trail

type routes struct {
	api    *api.API
	store  *metadata.Store
	keeper Keeper
}

// The routes about gates.
var (
	ListGates = api.Op[api.None, GateList]{ID: "listGates", Method: "GET", Path: "/gates", Needs: api.NeedsRights, On: api.Filtered(""),
		Summary: "The gates of repositories that you may pull from, and the bans and exceptions that are in force there."}
	ReportGates = api.Op[ReportGatesInput, GateReport]{ID: "reportGates", Method: "GET", Path: "/gates/report", Needs: api.NeedsRights,
		On: api.Filtered("repositories"),
		Summary: "The images that gates refuse or would refuse, and the accounts that have read images before their admission. A page may be " +
			"short, and yet have a next one."}
	CheckImageGates = api.Op[CheckImageGatesInput, GateVerdict]{ID: "checkImageGates", Method: "GET", Path: "/image/gates",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"), Summary: "Whether an image is admitted, and why not."}
	AddBan = api.Op[api.Body[NewRuling], RulingAnswer]{ID: "addBan", Method: "POST", Path: "/gates/bans", Needs: api.NeedsAdmin,
		On: api.InHandler("repositories"), Audit: "gate ban",
		Summary: "Refuse a digest at once, with or without a gate. For operators, and for owners within their project."}
	AddException = api.Op[api.Body[NewRuling], RulingAnswer]{ID: "addException", Method: "POST", Path: "/gates/exceptions",
		Needs: api.NeedsAdmin, On: api.InHandler("repositories"), Audit: "gate exception",
		Summary: "Let images pass for a time. An owner's exception lifts only the gates of their project."}
	RevokeRuling = api.Op[RevokeRulingInput, Ruling]{ID: "revokeRuling", Method: "DELETE", Path: "/gates/rulings/{id}",
		Needs: api.NeedsAdmin, On: api.InHandler("id"), Audit: "gate revoke", Summary: "End a ban or an exception."}
	// PreviewRevocation is a route of its own, since an older node would ignore a parameter and end the ruling.
	PreviewRevocation = api.Op[RevokeRulingInput, Ruling]{ID: "previewRevocation", Method: "GET", Path: "/gates/rulings/{id}/revocation",
		Needs: api.NeedsAdmin, On: api.InHandler("id"), Summary: "Which images the end of a ban or an exception would stop or open."}
)

// Register adds the routes to the API.
func Register(a *api.API, store *metadata.Store, keeper Keeper, trail Trail) {
	r := &routes{a, store, keeper}
	g := api.Group{API: a, Trail: trail}
	ListGates.HandlePointer(g, r.list)
	ReportGates.HandlePointer(g, r.report)
	CheckImageGates.HandlePointer(g, r.check)
	TraceImage.HandlePointer(g, r.trace)
	AddBan.HandlePointer(g, r.adder(true))
	AddException.HandlePointer(g, r.adder(false))
	RevokeRuling.HandlePointer(g, r.revoker(false))
	PreviewRevocation.HandlePointer(g, r.revoker(true))
}

// GateList has the gates, bans and exceptions that the caller may know.
type GateList struct {
	Gates      []GateRule `json:"gates"`
	Bans       []Ruling   `json:"bans"`
	Exceptions []Ruling   `json:"exceptions"`
}

// GateRule is a gate.
type GateRule struct {
	Name            string     `json:"name" example:"gate 1 of the policy"`
	Project         string     `json:"project,omitempty" doc:"The project whose rules have the gate. Absent for one of the policy."`
	Mode            string     `json:"mode" enum:"report,enforce"`
	Repositories    []string   `json:"repositories,omitempty"`
	SignedBy        []string   `json:"signed_by,omitempty" doc:"One of these must have signed an image."`
	Attestations    []string   `json:"attestations,omitempty" doc:"Predicate types, each of which must be attested."`
	Vulnerabilities *GateLimit `json:"vulnerabilities,omitempty"`
	StatementsBy    []string   `json:"statements_by,omitempty" doc:"If set, only their OpenVEX statements take findings away."`
	Obstacle        string     `json:"obstacle,omitempty" doc:"Why the gate can admit no new image."`
}

// GateLimit says which findings keep an image out.
type GateLimit struct {
	Severity      string `json:"severity" doc:"Findings of this severity and above count."`
	Fixed         bool   `json:"fixed" doc:"Only findings with a fix count."`
	IgnoreUnrated bool   `json:"ignore_unrated" doc:"Findings without a severity don't count."`
	RefuseGaps    bool   `json:"refuse_gaps,omitempty" doc:"Any gap keeps an image out."`
}

// Requirements says what an image needs, a phrase each.
func (g GateRule) Requirements() (phrases []string) {
	if len(g.SignedBy) > 0 {
		phrases = append(phrases, "signed by "+strings.Join(g.SignedBy, " or "))
	}
	for _, predicateType := range g.Attestations {
		phrases = append(phrases, "attestation "+predicateType)
	}
	if limit := g.Vulnerabilities; limit != nil {
		phrase := "no vulnerability that is " + limit.Severity
		if limit.Severity != "critical" {
			phrase += " or worse"
		}
		if !limit.IgnoreUnrated {
			phrase += " or unrated"
		}
		if limit.Fixed {
			phrase += " and has a fix"
		}
		if len(g.StatementsBy) > 0 {
			phrase += ", unless " + strings.Join(g.StatementsBy, " or ") + " rules it out"
		}
		phrases = append(phrases, phrase)
		if limit.RefuseGaps {
			phrases = append(phrases, "no parts that are not scanned")
		}
	}
	return phrases
}

// ruleOf leaves out the repositories, which may name private ones.
func ruleOf(g *policy.Gate) GateRule {
	rule := GateRule{Name: g.String(), Project: g.Project, Mode: g.Mode(), SignedBy: g.GetSignedBy(), Attestations: g.GetAttestations()}
	if limit := g.GetVulnerabilities(); limit != nil {
		rule.Vulnerabilities = &GateLimit{limit.GetSeverity(), limit.GetFixed(), limit.GetIgnoreUnrated(), limit.GetRefuseGaps()}
		rule.StatementsBy = limit.GetStatementsBy()
	}
	return rule
}

// RulesOf returns the gates of a project, for those who may read its rules.
func RulesOf(project *proto.Project) (rules []GateRule) {
	for i, g := range project.GetRules().GetGates() {
		rules = append(rules, ruleOf(&policy.Gate{Gate: g, Project: project.GetName(), Number: i + 1}))
		rules[i].Repositories = g.GetRepositories()
	}
	return rules
}

func (r *routes) list(ctx context.Context, _ *struct{}) (*GateList, error) {
	names, err := r.store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	names = r.api.Readable(ctx, names)
	operates, rules := r.api.Operates(ctx), r.store.LocalPolicy()
	knows := func(pattern, project string) bool {
		scope, err := policy.ParseRepositories(pattern)
		within := func(name string) bool { return scope.Has(name) && (project == "" || policy.InProject(name, project)) }
		return operates || r.owns(ctx, project) || err == nil && slices.ContainsFunc(names, within)
	}
	list := &GateList{Gates: []GateRule{}, Bans: []Ruling{}, Exceptions: []Ruling{}}
	for _, g := range rules.AllGates() {
		rule := ruleOf(&g)
		rule.Repositories = slices.DeleteFunc(slices.Clone(g.GetRepositories()), func(pattern string) bool { return !knows(pattern, g.Project) })
		if len(rule.Repositories) > 0 {
			rule.Obstacle = r.keeper.Obstacle(&g)
			list.Gates = append(list.Gates, rule)
		}
	}
	all := slices.Clone(r.store.LocalRulings().All())
	slices.SortStableFunc(all, func(a, b *proto.Ruling) int { return int(b.GetCreatedUnixMs() - a.GetCreatedUnixMs()) })
	for _, ruling := range all {
		// Its digest and reason may be about any of its repositories.
		switch known := operates || r.owns(ctx, ruling.GetProject()) || r.api.PullsAll(ctx, ruling.GetRepositories()); {
		case !known || !gate.InForce(ruling, time.Now()):
		case ruling.GetBan():
			list.Bans = append(list.Bans, *rulingOf(ruling))
		default:
			list.Exceptions = append(list.Exceptions, *rulingOf(ruling))
		}
	}
	return list, nil
}

func (r *routes) owns(ctx context.Context, project string) bool {
	return project != "" && !r.api.Open() && r.store.LocalPolicy().Owns(api.CallerOf(ctx).Subject, project)
}

// ReportGatesInput is the input of ReportGates.
type ReportGatesInput struct {
	api.Page
	Repositories string `query:"repositories" maxLength:"255" default:"**" doc:"A repository, or a pattern such as prod/**."`
}

func (r *routes) report(ctx context.Context, in *ReportGatesInput) (*GateReport, error) {
	scope, err := policy.ParseRepositories(r.api.WithProject(ctx, r.store, in.Repositories))
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	names, err := r.store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(slices.Clone(r.api.Readable(ctx, names)), func(name string) bool { return !scope.Has(name) })
	return r.keeper.Report(ctx, names, in.After, in.Limit)
}

// CheckImageGatesInput is the input of CheckImageGates.
type CheckImageGatesInput struct {
	Repository string `query:"repository" required:"true"`
	Reference  string `query:"reference" required:"true" doc:"A tag or a digest."`
	Wait       bool   `query:"wait" doc:"Wait for the verdict as a pull does, and fetch what it needs from an upstream."`
}

// Validate fails unless the request names an image.
func (in CheckImageGatesInput) Validate() error {
	if !reference.ValidRepository(in.Repository) || !reference.ValidTag(in.Reference) && reference.CheckDigest(in.Reference) != nil {
		return api.Invalid("that names no image: give a repository like team/app, and a tag or digest")
	}
	return nil
}

func (r *routes) check(ctx context.Context, in *CheckImageGatesInput) (*GateVerdict, error) {
	manifest, err := r.find(ctx, in.Repository, in.Reference)
	if err != nil {
		return nil, err
	}
	return r.keeper.Check(ctx, in.Repository, manifest, in.Wait)
}

// find returns a manifest by its tag or digest.
func (r *routes) find(ctx context.Context, repository, name string) (*proto.Manifest, error) {
	lookUp := r.store.ManifestByTag
	if reference.CheckDigest(name) == nil {
		lookUp = r.store.Manifest
	}
	manifest, err := lookUp(ctx, repository, name)
	if refused := api.ErrorOf(err); refused != nil && refused.Status == http.StatusNotFound {
		refused.Message = fmt.Sprintf("there is no image %s in %s: give one of its tags or digests", name, repository)
		return nil, refused
	}
	return manifest, err
}

// CodeWouldStop is the code of the error for a change of gates that would stop images in use, and is not confirmed.
const CodeWouldStop = "would_stop"

// WouldStop returns that error, from a line for each image.
func WouldStop(images []string) error {
	return &api.Error{Status: http.StatusConflict, Code: CodeWouldStop,
		Message: "nothing was changed, since the gates would stop images that are in use:\n  " + strings.Join(images, "\n  ") +
			"\nget them admitted or give them exceptions first, or confirm this with --stop-images"}
}

// StopWarnings returns the warnings for such a change if it is confirmed, or only tried.
func StopWarnings(images []string) (warnings []string) {
	return prefixed("the gates stop ", images)
}
