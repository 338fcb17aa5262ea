package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ResolvedName is what a name that somebody has written means in this registry.
type ResolvedName struct {
	Name       string   `json:"name" doc:"The text without a host."`
	Repository string   `json:"repository,omitempty" doc:"The repository that a pull of it reads. Absent for a pattern."`
	Warnings   []string `json:"warnings,omitempty" doc:"They name an unknown host that was dropped."`
	Absent     bool     `json:"absent,omitempty" doc:"With find: nothing that you may pull from has this name, or is below it."`
}

// Image parses the name.
func (n ResolvedName) Image() (reference.Reference, error) {
	image, err := reference.Parse(n.Name)
	if err != nil {
		return image, Invalid("%v", err)
	}
	image.Repository = cmp.Or(n.Repository, image.Repository)
	return image, nil
}

// ResolveName is reference.Registry.Resolve for the caller. The answer does not depend on repositories that they may not see.
func (a *API) ResolveName(ctx context.Context, store *metadata.Store, text string, use reference.Use) (ResolvedName, error) {
	var registry reference.Registry
	if a.cfg.Hosts != nil {
		registry = a.cfg.Hosts()
	}
	if CallerOf(ctx).Method != login.MethodOperator { // On a node's socket, a request has no host.
		registry.Hosts = append(registry.Hosts, ClientOf(ctx).Host, ClientOf(ctx).Asked)
		registry.MayBe = nil
	}
	var readErr error
	registry.Has = func(name string) (has bool) {
		if readErr == nil {
			has, readErr = a.hasName(ctx, store, name)
		}
		return has
	}
	name, warning, err := registry.Resolve(text, use)
	switch {
	case readErr != nil:
		return ResolvedName{}, readErr
	case err != nil:
		return ResolvedName{}, Invalid("%v", err)
	}
	resolved := ResolvedName{Name: name}
	if warning != "" {
		resolved.Warnings = []string{warning}
	}
	if image, err := reference.Parse(name); err == nil {
		resolved.Repository = image.Repository
	}
	if a.cfg.CachedName != nil {
		resolved.Repository = cmp.Or(a.cfg.CachedName(resolved.Repository), resolved.Repository)
	}
	return resolved, nil
}

// IsAbsent reports whether the caller may pull from nothing that has a name, or the part of a pattern before its wildcards.
func (a *API) IsAbsent(ctx context.Context, store *metadata.Store, name string) (bool, error) {
	if wildcard := strings.IndexAny(name, "*?[{"); wildcard >= 0 {
		name = name[:max(0, strings.LastIndexByte(name[:wildcard], '/'))]
	}
	if name = strings.TrimSuffix(name, "/"); !reference.ValidRepository(name) {
		return false, nil
	}
	has, err := a.hasName(ctx, store, name)
	return !has, err
}

// hasName implements reference.Registry.Has.
func (a *API) hasName(ctx context.Context, store *metadata.Store, name string) (bool, error) {
	all, err := store.RepositoryNames(ctx)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(store.LocalUpstreams(), func(u *proto.Upstream) bool { return u.GetName() == name }) {
		return true, nil
	}
	operates, pulls := a.Operates(ctx), a.RepositoryFilter(ctx)
	first, _ := slices.BinarySearch(all, name)
	for _, repository := range all[first:] {
		rest, begins := strings.CutPrefix(repository, name)
		if !begins {
			break
		}
		if (rest == "" || rest[0] == '/') && (operates || pulls(repository)) {
			return true, nil
		}
	}
	// A deleted repository keeps its name, or else purging it would hit another one.
	for _, scope := range []string{name, name + "/**"} {
		usage, err := store.LocalUsage(scope)
		if err != nil {
			return false, err
		}
		if usage.GetHistoryBytes() > 0 && (operates || a.PullsAll(ctx, scope)) {
			return true, nil
		}
	}
	return false, nil
}

// DoubtHosts is DoubtPatterns for all that a policy has. Such a gate or rule would never apply.
func (a *API) DoubtHosts(ctx context.Context, store *metadata.Store, rules *proto.Policy) []string {
	return a.DoubtPatterns(ctx, store, slices.Concat(PatternsOf(rules.GetRules()), PatternsOf(rules.GetImmutable()), PatternsOf(rules.GetRetention()),
		PatternsOf(rules.GetQuotas()), PatternsOf(rules.GetGates()))...)
}

// DoubtPatterns returns a warning for each pattern that matches no repository where its author meant some: it begins with the registry's
// host, lacks Docker Hub's library/, or is the bare name of a project. Whatever stores a pattern asks this, and so does the status.
func (a *API) DoubtPatterns(ctx context.Context, store *metadata.Store, patterns ...string) (warnings []string) {
	for _, pattern := range slices.Compact(slices.Sorted(slices.Values(patterns))) {
		resolved, err := a.ResolveName(ctx, store, pattern, reference.ToChange)
		if exact := cmp.Or(resolved.Repository, resolved.Name); err == nil && exact != pattern {
			warnings = append(warnings, fmt.Sprintf("%s matches no repository, since rules take names as lists show them: write %s", pattern, exact))
		} else if meant := a.WithProject(ctx, store, pattern); meant != pattern {
			warnings = append(warnings, fmt.Sprintf("%s matches no repository, since it does not stand for those below it: write %s", pattern, meant))
		}
	}
	return warnings
}

// WithProject returns NAME/** for the name of a project, or of another prefix with images, that is no repository. It returns any other
// text as it is, and so it does for a caller who may not see all that.
func (a *API) WithProject(ctx context.Context, store *metadata.Store, name string) string {
	below := name + "/**"
	if !reference.ValidRepository(name) || !a.Operates(ctx) && !a.PullsAll(ctx, below) {
		return name
	}
	own, ownErr := store.LocalUsage(name)
	all, allErr := store.LocalUsage(below)
	if ownErr != nil || allErr != nil || own.GetBytes() > 0 || all.GetImages() == 0 && (name != policy.ProjectName(name) || store.LocalPolicy().Project(name) == nil) {
		return name
	}
	return below
}

// PatternsOf returns the patterns of some rules or records.
func PatternsOf[Rule interface{ GetRepositories() []string }](rules []Rule) (patterns []string) {
	for _, rule := range rules {
		patterns = append(patterns, rule.GetRepositories()...)
	}
	return patterns
}
