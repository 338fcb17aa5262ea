package api

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Requirement is what a route requires on the repository or project that one of its parameters names.
type Requirement struct {
	// Parameter is a name in the path, in the query, or at the top of the body. It is empty for a requirement on the caller alone.
	Parameter string
	// Check refuses the caller. It is skipped for an optional parameter of the query that is empty.
	Check func(ctx context.Context, g Group, value string) error
	// RecordsRefusal has a refused change written to the audit log, unless the request has the parameter dry_run.
	RecordsRefusal bool
}

// Requirements are checked in their order, before the handler runs. If the input has a method Validate() error, that comes first.
// Those that don't depend on the body are also checked before it is read, with parameters that are not validated yet.
type Requirements []Requirement

// And returns both lists of requirements.
func (rs Requirements) And(more Requirements) Requirements { return slices.Concat(rs, more) }

// Require returns a requirement that a capability defines.
func Require(parameter string, check func(ctx context.Context, g Group, value string) error) Requirements {
	return Requirements{{Parameter: parameter, Check: check}}
}

// May requires permissions in the repository that a parameter names. A refusal does not tell whether the repository exists.
func May(wanted policy.Rights, parameter string) Requirements {
	return Require(parameter, func(ctx context.Context, g Group, name string) error { return g.API.CheckRepository(ctx, name, wanted) })
}

// CheckRepository is CheckRights for a name that may be invalid.
func (a *API) CheckRepository(ctx context.Context, name string, wanted policy.Rights) error {
	if !reference.ValidRepository(name) {
		return Invalid("this is not a repository name: names have lower-case letters, digits, '.', '_', '-' and '/'")
	}
	return a.CheckRights(ctx, name, wanted)
}

// PullOrFiltered is for a pattern. One repository requires the pull permission, and an answer about several is Filtered.
func PullOrFiltered(parameter string) Requirements {
	return Require(parameter, func(ctx context.Context, g Group, pattern string) error {
		among, err := policy.ParseRepositories(pattern)
		if err != nil {
			return Invalid("%v", err)
		}
		if among.Only() == "" {
			return nil
		}
		return g.API.CheckRights(ctx, among.Only(), policy.Pull)
	})
}

// Filtered declares a list that leaves out what the caller may not see: see API.Readable, API.RepositoryFilter and API.ChangeFilter.
// The parameter only narrows it further, and is empty if the list has none.
func Filtered(parameter string) Requirements { return Require(parameter, nil) }

// InHandler declares that only the handler can decide, because the permission depends on a record that it reads or builds.
func InHandler(parameter string) Requirements { return Require(parameter, nil) }

// Unrestricted declares that whoever meets the route's Needs may name any repository or project.
func Unrestricted(parameter string) Requirements { return Require(parameter, nil) }

func (rs Requirements) check(ctx context.Context, g Group, all parameters, audited bool) error {
	for _, r := range rs {
		p := all.find(r.Parameter)
		if r.Check == nil || p.isOmitted() {
			continue
		}
		value := ""
		if r.Parameter != "" {
			value = p.value.String()
		}
		if err := r.Check(ctx, g, value); err != nil {
			if audited && r.RecordsRefusal && all.find("dry_run").isZero() {
				Record(ctx, value, "", err)
			}
			return err
		}
	}
	return nil
}
