package metadata

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// sharesLevel is the level from which projects have limits on their records, and a share of the record of changes.
const sharesLevel = 5

// ProjectLimit is a setting that bounds each project.
type ProjectLimit struct {
	Name, About string
	// In returns its field in the settings.
	In func(*proto.Settings) **proto.ProjectLimit
	// preset counts in clusters that were founded with limits.
	preset uint64
}

var (
	repositoryLimit = ProjectLimit{"projects.max-repositories", "repositories of a project",
		func(s *proto.Settings) **proto.ProjectLimit { return &s.MaxRepositories }, 10_000}
	tagLimit = ProjectLimit{"projects.max-tags", "tags of a project without a quota of tags",
		func(s *proto.Settings) **proto.ProjectLimit { return &s.MaxTags }, 250_000}
	changeLimit = ProjectLimit{"projects.max-changes", "changes of a project in a minute, through each node",
		func(s *proto.Settings) **proto.ProjectLimit { return &s.MaxChanges }, 6000}
)

// ProjectLimits returns all of them.
func ProjectLimits() []ProjectLimit { return []ProjectLimit{repositoryLimit, tagLimit, changeLimit} }

// Of returns the limit of a project, or 0 for none. An empty name stands for those without a limit of their own.
func (l ProjectLimit) Of(settings *proto.Settings, project string) uint64 {
	set := *l.In(settings)
	own, hasOwn := set.GetProjects()[project]
	switch {
	case hasOwn:
		return own
	case set != nil:
		return set.GetEach()
	case settings.GetLimitedByDefault():
		return l.preset
	}
	return 0
}

// Text returns the limits in force as people set them, like 5000,ci=20000.
func (l ProjectLimit) Text(settings *proto.Settings) string {
	var text strings.Builder
	text.WriteString(fmt.Sprint(l.Of(settings, "")))
	for _, project := range slices.Sorted(maps.Keys((*l.In(settings)).GetProjects())) {
		fmt.Fprintf(&text, ",%s=%d", project, l.Of(settings, project))
	}
	return text.String()
}

// LimitNotes tells the operators of a cluster from before the limits that its projects have none, until they have decided.
func (s *Store) LimitNotes() []string {
	settings := s.LocalSettings()
	if settings.GetLimitedByDefault() || s.LocalPolicy().Projects().Len() == 0 {
		return nil
	}
	var commands strings.Builder
	for _, limit := range ProjectLimits() {
		if *limit.In(settings) == nil {
			fmt.Fprintf(&commands, " 'atoll cluster settings set %s %d',", limit.Name, limit.preset)
		}
	}
	if commands.String() == "" {
		return nil
	}
	return []string{"one project can flood the metadata, since this cluster is older than the limits on that: run" + commands.String() +
		" or set 0 for no limit. Nothing that is stored is affected (docs/limits.md#how-teams-share-a-node)"}
}

// LimitError is the refusal by a ProjectLimit: an ErrQuota or an ErrTooManyChanges. Its text is for the client.
type LimitError struct {
	cause   error
	message string
}

func (e *LimitError) Error() string { return e.message }

// Unwrap returns the cause.
func (e *LimitError) Unwrap() error { return e.cause }

// limitOf returns the limit that binds the current command in a project, or 0.
func (c *commandTx) limitOf(limit ProjectLimit, project string) (uint64, error) {
	if c.level < sharesLevel || c.policy.Project(project) == nil || !kindOf(c.command).obeysQuotas || c.command.GetFromBackup() || c.command.GetFromPrimary() {
		return 0, nil
	}
	settings, err := c.settings()
	return limit.Of(settings, project), err
}

func (l ProjectLimit) refusal(project string, most uint64, things string) error {
	return refuse(proto.Refusal_REFUSAL_PROJECT_LIMIT, "project %s may have %d %s: delete some, or ask an operator to raise the setting %s",
		project, most, things, l.Name)
}

// checkRepositoryLimit refuses another repository in a project that is full.
func (c *commandTx) checkRepositoryLimit(project string) error {
	most, err := c.limitOf(repositoryLimit, project)
	if err != nil || most == 0 {
		return err
	}
	var count uint64
	if exists, err := c.Has(bucketRepositories, keyOf(project)); err != nil {
		return err
	} else if exists {
		count++
	}
	err = c.Scan(bucketRepositories, span{Prefix: []byte(project + "/")}, func(_, _ []byte) error {
		if count++; count >= most {
			return errStop
		}
		return nil
	})
	if err != nil || count < most {
		return err
	}
	return repositoryLimit.refusal(project, most, "repositories")
}

// checkTagLimit refuses a command that adds tags to a project that is full. The usage includes them.
func (c *commandTx) checkTagLimit(scope policy.Scope, usage *proto.Usage) error {
	if !scope.Tree || scope.Name != policy.ProjectName(scope.Name) || c.growth[scope].tags <= 0 {
		return nil
	}
	most, err := c.limitOf(tagLimit, scope.Name)
	if quota, _ := c.policy.Quota(scope); err != nil || most == 0 || usage.GetTags() <= most || quota.Tags > 0 {
		return err
	}
	return tagLimit.refusal(scope.Name, most, "tags")
}

// maxChangeWait is how long a change is held back before it is refused. Many clients don't try again.
const maxChangeWait = 10 * time.Second

// changeRates has a token bucket for each project that has made changes through this node.
type changeRates struct {
	mu      sync.Mutex
	buckets map[string]*rate.Limiter
}

// reserve returns how long some changes have to wait. It takes nothing if that is more than maxChangeWait.
func (r *changeRates) reserve(project string, perMinute, changes int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.buckets == nil || len(r.buckets) > MaxProjects { // Some were removed.
		r.buckets = map[string]*rate.Limiter{}
	}
	if bucket := r.buckets[project]; bucket == nil || bucket.Burst() != perMinute {
		r.buckets[project] = rate.NewLimiter(rate.Limit(perMinute)/60, perMinute)
	}
	now := time.Now()
	reservation := r.buckets[project].ReserveN(now, min(changes, perMinute))
	wait := reservation.DelayFrom(now)
	if wait > maxChangeWait {
		reservation.CancelAt(now)
	}
	return wait
}

// AwaitChanges holds a client back until the project of a repository may make so many changes. Each node counts for itself, since a
// refusal must not cost a log entry. Operators and the node itself don't wait. Errors: ErrTooManyChanges, and that of ctx.
func (s *Store) AwaitChanges(ctx context.Context, repository string, changes int) error {
	project := policy.ProjectName(repository)
	party := share.PartyOf(ctx)
	most := changeLimit.Of(s.LocalSettings(), project)
	if most == 0 || party.Name == "" || party.Operator || s.LocalPolicy().Project(project) == nil {
		return nil
	}
	wait := s.changeRates.reserve(project, int(most), changes)
	if wait == 0 {
		return nil
	}
	met := fmt.Sprintf("project %s makes more than %d changes a minute", project, most)
	party.Pressure.Note(changeLimit.Name, func() string {
		return fmt.Sprintf("%s (%s), so %s has had to wait", met, changeLimit.Name, party)
	})
	if wait > maxChangeWait {
		return &LimitError{ErrTooManyChanges, met + ": slow down, or ask an operator to raise the setting " + changeLimit.Name}
	}
	return loop.Sleep(ctx, wait)
}
