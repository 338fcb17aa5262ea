package gates

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxException is how long an exception lasts at most, and maxBan how long a ban with an end does.
	MaxException = 366 * 24 * time.Hour
	maxBan       = 100 * MaxException
	// idLetters is the length of a ruling's id, which has five random bits for each.
	idLetters = 8
	// digestLooks bounds the manifests among which a bare digest is looked for.
	digestLooks = 1000
)

// Ruling is a ban or an exception.
type Ruling struct {
	ID            string     `json:"id"`
	Ban           bool       `json:"ban" doc:"Otherwise it is an exception."`
	Repositories  string     `json:"repositories" doc:"A repository or a pattern."`
	Digest        string     `json:"digest,omitempty" doc:"Absent in an exception for all images."`
	Parts         int        `json:"parts,omitempty" doc:"How many manifests the digest lists. They are included."`
	Vulnerability string     `json:"vulnerability,omitempty" doc:"The exception is only for this vulnerability."`
	Package       string     `json:"package,omitempty" doc:"The exception is only for the findings in this package."`
	Project       string     `json:"project,omitempty" doc:"An owner of this project has made it. Such an exception lifts only the project's own gates."`
	Reason        string     `json:"reason"`
	Author        string     `json:"author,omitempty"`
	Created       time.Time  `json:"created"`
	Until         *time.Time `json:"until,omitempty" doc:"Absent for a ban without an end."`
	WithDerived   bool       `json:"with_derived,omitempty" doc:"The ban is also about the images that are built on this one."`

	Revocation *Revocation `json:"revocation,omitempty" doc:"Only in the answer to a revocation that stops or opens images."`
}

// Revocation is what the end of a ruling does.
type Revocation struct {
	Warnings []string `json:"warnings"`
}

// GetWarnings returns nil for nil.
func (r *Revocation) GetWarnings() []string {
	if r == nil {
		return nil
	}
	return r.Warnings
}

// rulingOf returns nil for nil.
func rulingOf(r *proto.Ruling) *Ruling {
	if r == nil {
		return nil
	}
	return &Ruling{
		ID: r.GetId(), Ban: r.GetBan(), Repositories: r.GetRepositories(), Digest: r.GetDigest(), Parts: len(r.GetParts()), Vulnerability: r.GetVulnerability(),
		Project: r.GetProject(), Reason: r.GetReason(), Author: r.GetAuthor(), Created: time.UnixMilli(r.GetCreatedUnixMs()).UTC(),
		Until: api.OptionalTime(r.GetUntilUnixMs()), Package: r.GetPackage(), WithDerived: len(r.GetDerived()) > 0,
	}
}

// NewRuling asks for a ban or an exception.
type NewRuling struct {
	Image         string           `json:"image,omitempty" maxLength:"1024" doc:"REPOSITORY:TAG, REPOSITORY@DIGEST or a digest. An exception without one is for all images in its repositories."`
	Repositories  string           `json:"repositories,omitempty" doc:"A repository or a pattern. By default an exception is for the image's repository, and a ban for all that you manage."`
	Vulnerability string           `json:"vulnerability,omitempty" doc:"Makes it an exception only for the vulnerability with this id or alias."`
	Package       string           `json:"package,omitempty" doc:"Makes it an exception only for the findings in this package or source package."`
	Reason        string           `json:"reason"`
	TTLSeconds    int64            `json:"ttl_seconds,omitempty" minimum:"0" doc:"How long it lasts. An exception needs this."`
	DryRun        bool             `json:"dry_run,omitempty" doc:"Say which images this would stop or open, and change nothing."`
	WithDerived   bool             `json:"with_derived,omitempty" doc:"Also ban the images that have its own layers, and those that are pushed later."`
	Reach         *layout.BanReach `json:"reach,omitempty" doc:"What the ban is about at the site that has exported it. The image need not be here."`
}

// ExceptionFor begins an exception for what people write as its scope: an image, or else a repository or a pattern.
func ExceptionFor(scope string) NewRuling {
	if strings.ContainsAny(scope[strings.LastIndexByte(scope, '/')+1:], ":@") { // A host may have a port.
		return NewRuling{Image: scope}
	}
	return NewRuling{Repositories: scope}
}

// RulingAnswer is a ban or an exception that was added, or would be.
type RulingAnswer struct {
	Ruling
	Warnings []string `json:"warnings,omitempty" doc:"Consequences that you may have overlooked."`
}

func kindOf(ruling *proto.Ruling) string {
	if ruling.GetBan() {
		return "ban"
	}
	return "exception"
}

func (r *routes) adder(ban bool) func(context.Context, *struct{ Body NewRuling }) (*RulingAnswer, error) {
	return func(ctx context.Context, in *struct{ Body NewRuling }) (*RulingAnswer, error) {
		if err := r.store.CatchUp(ctx); err != nil {
			return nil, err
		}
		ruling, warnings, err := r.draft(ctx, ban, in.Body)
		if err != nil {
			return nil, err
		}
		effects := Tell(ctx, r.api, r.keeper, Change{Rulings: []*proto.Ruling{ruling}}, in.Body.DryRun)
		warnings = append(warnings, effects...)
		if in.Body.DryRun {
			api.SettleAudit(ctx)
			err = r.store.Precheck(&proto.Command{Body: &proto.Command_PutRuling{PutRuling: &proto.PutRuling{Ruling: ruling}}})
			ruling.Id = ""
		} else {
			err = r.store.PutRuling(ctx, ruling)
			api.Record(ctx, ruling.GetId(), gate.Describe(ruling), err)
		}
		if err != nil {
			return nil, err
		}
		if ban && !in.Body.DryRun {
			warnings = append(warnings, r.api.Unconfirmed(ctx)...)
		}
		ruling.Author, ruling.CreatedUnixMs = metadata.AccountOf(ctx), time.Now().UnixMilli()
		return &RulingAnswer{*rulingOf(ruling), warnings}, nil
	}
}

// draft returns the record for a request that the caller may make.
func (r *routes) draft(ctx context.Context, ban bool, in NewRuling) (ruling *proto.Ruling, warnings []string, err error) {
	ruling = &proto.Ruling{Id: strings.ToLower(rand.Text()[:idLetters]), Ban: ban, Vulnerability: in.Vulnerability, Package: in.Package, Reason: in.Reason}
	switch {
	case !ban && in.TTLSeconds > int64(MaxException.Seconds()):
		return nil, nil, api.Invalid("an exception lasts a year at most: give a shorter time, or change the gate")
	case in.TTLSeconds > int64(maxBan.Seconds()):
		return nil, nil, api.Invalid("that time is too long: leave it out for a ban without an end")
	case in.TTLSeconds > 0:
		ruling.UntilUnixMs = time.Now().UnixMilli() + 1000*in.TTLSeconds
	}
	image, imageErr := r.api.ResolveName(ctx, r.store, in.Image, reference.ToRule)
	scope, scopeErr := r.api.ResolveName(ctx, r.store, in.Repositories, reference.ToRule)
	if err := cmp.Or(imageErr, scopeErr); err != nil {
		return nil, nil, err
	}
	warnings = slices.Concat(image.Warnings, scope.Warnings)
	if image, err = r.orWaiting(ctx, image, ruling); err != nil {
		return nil, nil, err
	}
	repository, found, err := r.resolve(ctx, image, ruling)
	if err != nil {
		return nil, nil, err
	}
	if in.Reach != nil {
		ruling.Parts = slices.Compact(slices.Sorted(slices.Values(append(ruling.Parts, in.Reach.Parts...))))
		ruling.Derived = in.Reach.Derived()
	} else if !found && !r.onlyReleases(ctx, repository, ruling) {
		warnings = append(warnings, "no repository that you may pull from has this digest: if it is that of an index, its platforms are included only where it arrives")
	}
	if len(ruling.GetParts()) > metadata.MaxRulingParts { // Otherwise a pusher could make an index that nobody can ban.
		ruling.Parts = ruling.Parts[:metadata.MaxRulingParts]
		warnings = append(warnings, fmt.Sprintf("only the first %d parts of the index are included: name the others one by one", metadata.MaxRulingParts))
	}
	if err := r.place(ctx, ruling, cmp.Or(scope.Repository, scope.Name), repository); err != nil {
		return nil, nil, err
	}
	if among, err := policy.ParseRepositories(ruling.GetRepositories()); err == nil && repository != "" && !among.Has(repository) {
		return nil, nil, api.Invalid("the image is in %s, which %s does not match, so nothing was done: give a pattern that has it, like %s/**, or the digest alone",
			repository, ruling.GetRepositories(), policy.ProjectName(repository))
	}
	warnings = append(warnings, r.api.DoubtPatterns(ctx, r.store, ruling.GetRepositories())...)
	if !ban && ruling.GetProject() != "" && (repository == "" || slices.ContainsFunc(r.store.LocalPolicy().Gates(repository), func(g *policy.Gate) bool { return g.Project == "" })) {
		warnings = append(warnings, "this lifts only the gates of project "+ruling.GetProject()+": for those of the policy, ask an operator")
	}
	if !in.WithDerived {
		return ruling, warnings, nil
	}
	derived, err := r.addDerived(ctx, repository, ruling)
	return ruling, append(warnings, derived...), err
}

// place sets the scope of a ruling, and the project in whose name the caller makes it. repository is that of its image, if any.
func (r *routes) place(ctx context.Context, ruling *proto.Ruling, scope, repository string) error {
	operates := r.api.Operates(ctx)
	switch {
	case scope != "":
	case ruling.GetBan() && operates:
		scope = "**"
	case repository == "":
		return api.Invalid("say what it is about: name an image with its repository, or give a pattern of repositories")
	case ruling.GetBan():
		scope = policy.ProjectName(repository) + "/**"
	default:
		scope = repository
	}
	if ruling.Repositories = scope; operates {
		return nil
	}
	if ruling.Project = policy.ProjectName(scope); r.store.LocalPolicy().Project(scope) == nil || !r.owns(ctx, ruling.GetProject()) {
		return &api.Error{Status: http.StatusForbidden, Code: "denied",
			Message: fmt.Sprintf("%.255s is in no project that you own: ask an owner or an operator for the %s", scope, kindOf(ruling))}
	}
	return nil
}

// resolve sets the digest and the parts of a ruling's image, and returns the repository that was named. A digest need not be found.
func (r *routes) resolve(ctx context.Context, name api.ResolvedName, ruling *proto.Ruling) (repository string, found bool, err error) {
	image := name.Name
	if image == "" {
		return "", true, nil
	}
	named := reference.Reference{Digest: image}
	if reference.CheckDigest(image) != nil {
		if named, err = name.Image(); err != nil || named.Tag == "" && named.Digest == "" {
			return "", false, api.Invalid("%.100q names no image: write REPOSITORY:TAG, REPOSITORY@DIGEST, or a whole digest", image)
		}
	}
	ruling.Digest = named.Digest
	at := named.Repository
	if at == "" {
		matches, err := r.store.FindDigest(ctx, named.Digest, r.api.RepositoryFilter(ctx), digestLooks, 1)
		if err != nil || len(matches) == 0 {
			return "", false, err
		}
		if at = matches[0].Repository; matches[0].Manifest != named.Digest {
			return "", false, api.Invalid("%s is a layer or a config, and gates judge manifests: name the images that have it, such as %s@%s", named.Digest, at, matches[0].Manifest)
		}
	}
	if err := r.api.CheckRepository(ctx, at, policy.Pull); err != nil {
		return "", false, err
	}
	if named.Digest == "" {
		manifest, err := r.find(ctx, at, named.Tag)
		if err != nil {
			return "", false, err
		}
		ruling.Digest = manifest.GetDigest()
	}
	ruling.Parts, err = r.store.PartsOf(ctx, at, ruling.GetDigest(), metadata.MaxRulingParts)
	if metadata.IsAbsent(err) {
		return named.Repository, false, nil
	}
	return named.Repository, true, err
}

// RevokeRulingInput is the input of RevokeRuling.
type RevokeRulingInput struct {
	ID string `path:"id" maxLength:"64"`
}

func (r *routes) revoker(dryRun bool) func(context.Context, *RevokeRulingInput) (*Ruling, error) {
	return func(ctx context.Context, in *RevokeRulingInput) (*Ruling, error) {
		return r.revoke(ctx, in, dryRun)
	}
}

func (r *routes) revoke(ctx context.Context, in *RevokeRulingInput, dryRun bool) (*Ruling, error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	ruling := r.store.LocalRulings().Find(in.ID)
	if ruling == nil || !r.api.Operates(ctx) && !r.owns(ctx, ruling.GetProject()) {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "ruling_unknown",
			Message: "there is no ban or exception " + in.ID + " that you may end: see the list of gates; those of operators are ended by operators"}
	}
	answer := rulingOf(ruling)
	if warnings := Tell(ctx, r.api, r.keeper, Change{RemovedRulings: []string{in.ID}}, dryRun); len(warnings) > 0 {
		answer.Revocation = &Revocation{warnings}
	}
	if dryRun {
		return answer, nil
	}
	err := r.store.DeleteRuling(ctx, in.ID)
	api.Record(ctx, in.ID, kindOf(ruling)+" of "+gate.Describe(ruling), err)
	return answer, err
}
