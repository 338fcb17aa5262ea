package gateway

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
)

// scope is TYPE:NAME:ACTION[,ACTION]..., as in distribution's token specification.
type scope struct {
	kind, name string
	actions    []string
}

// Types of scopes, and the only name of a registry scope.
const (
	scopeRepository = "repository"
	// scopeRepositories is only in tokens. Its name is a prefix with anyBelow behind it.
	scopeRepositories = "repositories"
	scopeRegistry     = "registry"
	scopeCatalog      = "catalog"
)

// Actions of scopes. actionAll stands for all of them.
const (
	actionPull   = "pull"
	actionPush   = "push"
	actionDelete = "delete"
	actionAll    = "*"
)

const (
	// maxAccessBytes is the room for scopes in a token, which must pass proxies that allow a header 4 KiB. Each takes accessBytes beside
	// its name.
	maxAccessBytes = 1536
	accessBytes    = 64
	anyBelow       = "**"
)

// parseScopes parses scope parameters, each of which may hold several scopes. Malformed ones are ignored. Names may
// have colons, as with a registry's port; no repository has such a name.
func parseScopes(parameters []string) (scopes []scope) {
	for _, parameter := range parameters {
		for text := range strings.FieldsSeq(parameter) {
			kind, rest, _ := strings.Cut(text, ":")
			name, actions, found := strings.CutLast(rest, ":")
			if !found {
				continue
			}
			kind, _, _ = strings.Cut(kind, "(") // repository(plugin) is a repository
			scopes = append(scopes, scope{kind: kind, name: name, actions: strings.Split(actions, ",")})
		}
	}
	return scopes
}

// String formats the scope as clients do.
func (s scope) String() string { return s.kind + ":" + s.name + ":" + strings.Join(s.actions, ",") }

func (s scope) wants(action string) bool {
	return slices.Contains(s.actions, action) || slices.Contains(s.actions, actionAll)
}

// fitAccess returns what was granted, unless that is too much for a token, as with a client that asks for all scopes that it has ever
// needed. Then the names with the same actions that take the most room are cut back to prefixes, a step at a time. So many pulls don't
// widen a single push. Each request is still checked against the policy.
func fitAccess(granted []login.Access) []login.Access {
	const longestPrefix = 3
	for cuts := map[string]int{}; ; {
		bytes, total, largest := map[string]int{}, 0, ""
		for _, access := range granted {
			actions := actionsOf(access)
			total += len(access.Name) + accessBytes
			if bytes[actions] += len(access.Name) + accessBytes; bytes[actions] > bytes[largest] {
				largest = actions
			}
		}
		elements := longestPrefix - cuts[largest]
		if total <= maxAccessBytes || elements < 0 {
			return granted
		}
		cuts[largest]++
		granted = cutToPrefixes(granted, largest, elements)
	}
}

func actionsOf(access login.Access) string {
	return strings.Join(slices.Sorted(slices.Values(access.Actions)), ",")
}

// cutToPrefixes keeps so many elements of the names that have just these actions.
func cutToPrefixes(granted []login.Access, actions string, elements int) (cut []login.Access) {
	seen := map[string]bool{}
	for _, access := range granted {
		if parts := strings.SplitAfterN(access.Name, "/", elements+1); access.Type != scopeRegistry && len(parts) > elements && actionsOf(access) == actions {
			access.Type, access.Name = scopeRepositories, strings.Join(parts[:elements], "")+anyBelow
			if seen[access.Name] {
				continue
			}
			seen[access.Name] = true
		}
		cut = append(cut, access)
	}
	return cut
}

// mergeAccess returns one entry for each name that has actions.
func mergeAccess(all []login.Access) (merged []login.Access) {
	places := map[[2]string]int{}
	for _, access := range all {
		for _, action := range access.Actions {
			at, found := places[[2]string{access.Type, access.Name}]
			if !found {
				at, places[[2]string{access.Type, access.Name}] = len(merged), len(merged)
				merged = append(merged, login.Access{Type: access.Type, Name: access.Name})
			}
			if !slices.Contains(merged[at].Actions, action) {
				merged[at].Actions = append(merged[at].Actions, action)
			}
		}
	}
	return merged
}

// coversRepository reports whether an entry of a token is about a repository.
func coversRepository(access login.Access, repository string) bool {
	if access.Type == scopeRepositories {
		return strings.HasPrefix(repository, strings.TrimSuffix(access.Name, anyBelow))
	}
	return access.Type == scopeRepository && access.Name == repository
}
