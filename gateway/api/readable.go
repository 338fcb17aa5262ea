package api

import (
	"cmp"
	"context"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Readable returns those of the repositories, which must be sorted, that the caller may pull from. It does not change the list, and
// may return it.
func (a *API) Readable(ctx context.Context, repositories []string) []string {
	who := CallerOf(ctx)
	if a.cfg.Open || who.Method == login.MethodOperator {
		return repositories
	}
	return a.cfg.Policy().Readable(who.Subject, repositories)
}

// PullsAll reports whether the caller may pull from every repository that can match a pattern.
func (a *API) PullsAll(ctx context.Context, pattern string) bool {
	who := CallerOf(ctx)
	return a.cfg.Open || who.Method == login.MethodOperator || a.cfg.Policy().PullsAll(who.Subject, pattern)
}

// HidesSharing reports whether the caller must not learn which blobs other repositories have too.
func (a *API) HidesSharing(ctx context.Context) bool {
	return !a.cfg.Open && !a.Operates(ctx) && a.cfg.Policy().HidesSharing(CallerOf(ctx).Subject)
}

// SeesPlaces reports whether the caller may learn where a repository's images run. Those are names of other teams' sites and workloads,
// so it is not enough to be able to pull.
func (a *API) SeesPlaces(ctx context.Context, repository string) bool {
	return a.cfg.Open || a.Operates(ctx) || a.Audits(ctx) || a.cfg.Policy().IsInsider(CallerOf(ctx).Subject, repository)
}

// Open says that nobody logs in, and everybody may do everything with repositories.
func (a *API) Open() bool { return a.cfg.Open }

// RepositoryFilter is Readable for a search that meets repositories one by one.
func (a *API) RepositoryFilter(ctx context.Context) func(repository string) bool {
	return func(repository string) bool { return a.Rights(ctx, repository).Has(policy.Pull) }
}

// ChangeFilter returns the function by which every history decides which changes the caller sees: those in repositories that they may
// pull from, those of projects that they own, and as an operator all about the cluster. What has happened in a private project that is
// gone stays with those whom rules name, since neither rules for everybody nor a later project were meant for it. Auditors see all.
func (a *API) ChangeFilter(ctx context.Context) func(metadata.RecordedChange) bool {
	who := CallerOf(ctx)
	if a.Audits(ctx) {
		return func(metadata.RecordedChange) bool { return true }
	}
	operates := a.Operates(ctx)
	pulls := memoize(a.RepositoryFilter(ctx))
	owns := memoize(func(project string) bool { return !a.cfg.Open && a.cfg.Policy().Owns(who.Subject, project) })
	named := memoize(func(repository string) bool {
		return a.cfg.Policy().NamedRights(who.Subject, repository).Has(policy.Pull)
	})
	return func(change metadata.RecordedChange) bool {
		switch repository := change.GetRepository(); {
		case change.GetRuling() != nil: // Its digest and reason may be about any of its repositories.
			scope := cmp.Or(metadata.ChangeScope(change.Change), "**")
			outlived := change.GetInPrivateProject() && !isDuring(change, a.cfg.Policy().Project(scope))
			return operates || !outlived && a.PullsAll(ctx, scope)
		case repository == "":
			return operates || owns(change.GetProject()) && isDuring(change, a.cfg.Policy().Project(change.GetProject()))
		case a.cfg.Open || who.Method == login.MethodOperator:
			return true
		case change.GetInPrivateProject() && !isDuring(change, a.cfg.Policy().Project(repository)):
			return named(repository)
		default:
			return pulls(repository)
		}
	}
}

// isDuring reports whether a change was made while a project existed, which may be nil. What is older is about another one of that name.
func isDuring(change metadata.RecordedChange, p *policy.Project) bool {
	if change.GetImported() { // Its place only says when it was copied.
		return p != nil && change.GetTimeUnixMs() >= p.CreatedUnixMs
	}
	return p != nil && change.Place.LogIndex >= p.ID
}

func memoize(decide func(name string) bool) func(name string) bool {
	decided := map[string]bool{}
	return func(name string) bool {
		if _, known := decided[name]; !known {
			decided[name] = decide(name)
		}
		return decided[name]
	}
}
