package api

import (
	"slices"

	"github.com/atollregistry/atoll/metadata/policy"
)

// A repository is as visible as the policy and its project make it together: public if anonymous clients may pull from it, internal if
// every user may, and otherwise private.
const (
	public   = "public"
	internal = "internal"
	private  = "private"
)

var anonymous, anyUser = policy.Subject{}, policy.Subject{Kind: policy.User}

// Visibility returns that of a repository; empty where nobody logs in.
func (a *API) Visibility(repository string) string {
	if a.cfg.Open {
		return ""
	}
	switch rules := a.cfg.Policy(); {
	case rules.Rights(anonymous, repository).Has(policy.Pull):
		return public
	case rules.Shared(repository):
		return internal
	}
	return private
}

// WithVisibility returns those of the sorted repositories that have a visibility. Where nobody logs in, all are public.
func (a *API) WithVisibility(repositories []string, visibility string) []string {
	switch {
	case visibility == "", a.cfg.Open && visibility == public:
		return repositories
	case a.cfg.Open:
		return nil
	}
	rules := a.cfg.Policy()
	switch visibility {
	case public:
		return rules.Readable(anonymous, repositories)
	case internal:
		return without(rules.Readable(anyUser, repositories), rules.Readable(anonymous, repositories))
	}
	return without(without(repositories, rules.Readable(anyUser, repositories)), rules.Readable(anonymous, repositories))
}

// without returns sorted names without some of them, which are sorted too.
func without(names, some []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		for len(some) > 0 && some[0] < name {
			some = some[1:]
		}
		return len(some) > 0 && some[0] == name
	})
}
