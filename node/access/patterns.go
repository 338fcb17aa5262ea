package access

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxTagsTried bounds the tags on which the patterns of a new policy are tried, and tagsPage those that are read at a time.
	maxTagsTried = 200_000
	tagsPage     = 1000
	// maxPatternWarnings bounds the patterns that are named.
	maxPatternWarnings = 50
)

// patternWarnings names the patterns for tags to keep, and for immutable ones, that match no tag or look like regular expressions.
func (o *Access) patternWarnings(ctx context.Context, next *atoll.Policy) ([]string, error) {
	return o.patternWarningsAmong(ctx, next, func(string) bool { return true })
}

// DoubtProjectRules returns the same warnings about a project's rules as a policy's get. It looks at no tag outside the project.
func (o *Access) DoubtProjectRules(ctx context.Context, project string, rules *atoll.Policy) ([]string, error) {
	return o.patternWarningsAmong(ctx, rules, func(repository string) bool { return policy.InProject(repository, project) })
}

func (o *Access) patternWarningsAmong(ctx context.Context, next *atoll.Policy, among func(repository string) bool) ([]string, error) {
	if len(next.GetImmutable())+len(next.GetRetention()) == 0 {
		return nil, nil
	}
	names, err := o.Store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	doubts, tried, seen := policy.NewDoubts(next), 0, "existing tag"
	for _, name := range names {
		for after, more := "", among(name) && doubts.Enter(name); more && tried < maxTagsTried; {
			var tags []string
			if tags, more, err = o.Store.Tags(ctx, name, after, tagsPage); err != nil && !errors.Is(err, metadata.ErrRepositoryUnknown) {
				return nil, err
			}
			if tried += len(tags); len(tags) == 0 || slices.ContainsFunc(tags, func(tag string) bool { return !doubts.See(tag) }) {
				break
			}
			after = tags[len(tags)-1]
		}
	}
	if tried >= maxTagsTried {
		seen = fmt.Sprintf("tag among the first %d", tried)
	}
	warnings := doubts.Warnings(seen)
	return brief.List(warnings, maxPatternWarnings, "%d more patterns match no tag, or look like regular expressions"), nil
}

// doubtOwnRules adds to an answer the patterns among a robot's new rules that match nothing. Both may be nil.
func (o *Access) doubtOwnRules(
	ctx context.Context, a *api.API, answer *access.AccountAnswer, rules *[]access.AccountRule,
) *access.AccountAnswer {
	if answer != nil && rules != nil {
		for _, rule := range *rules {
			answer.Warnings = append(answer.Warnings, a.DoubtPatterns(ctx, o.Store, rule.Repositories...)...)
		}
	}
	return answer
}
