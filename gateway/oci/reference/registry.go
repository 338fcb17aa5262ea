package reference

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Registry is what tells a host from the first element of a name. Both can have dots: upstreams are named after their hosts.
type Registry struct {
	// Hosts are its own, with their ports.
	Hosts []string
	// Aliases are likely its own, as the names in its certificate are. Two registries may share one.
	Aliases []string
	// MayBe reports whether another host could be its own too, as that of a proxy which it knows nothing about. It may be nil.
	MayBe func(host string) bool
	// Has reports whether a name is an upstream, a repository, or what stands before a slash in one. It may be nil.
	Has func(name string) bool
}

// Use is what somebody wants with a name. It decides what becomes of an unknown host.
type Use string

const (
	// ToLook drops it with a warning, if a scheme, a port, a tag or a digest shows that it is a host.
	ToLook Use = "look"
	// ToRule is for bans and exceptions, which can be revoked. It drops such a host only if that may be the registry's own,
	// or before a digest, which is the same image everywhere.
	ToRule Use = "rule"
	// ToChange keeps whatever could be the name of a new or a deleted repository, and drops only what may be the registry's own host.
	ToChange Use = "change"
	// ToDelete is ToChange, but refuses a name with two meanings. Repeating the deletion of the one would delete the other.
	ToDelete Use = "delete"
)

// Changes reports whether the use changes images.
func (u Use) Changes() bool { return u == ToChange || u == ToDelete }

// MayHaveHost reports whether a text begins as a host would for docker.
func MayHaveHost(text string) bool {
	first, _, below := strings.Cut(text, "/")
	return below && !strings.Contains(first, "*") && (strings.ContainsAny(first, ".:") || first == "localhost")
}

// Resolve returns the name that an image, a repository or a pattern has in the registry. It drops no other host than the registry's
// own without a warning.
func (r Registry) Resolve(text string, use Use) (name, warning string, err error) {
	scheme, address, hasScheme := strings.Cut(text, "://")
	text = cmp.Or(address, text)
	isURL := hasScheme && (scheme == "http" || scheme == "https")
	first, rest, below := strings.Cut(text, "/")
	switch {
	case !below, strings.Trim(rest, "/") == "": // A host alone must not become the empty name, which often means everything.
		return text, "", nil
	case isAmong(r.Hosts, first) && (isURL || !r.hasNamesake(text)):
		return rest, "", nil
	case isAmong(r.Hosts, first) && use == ToDelete:
		return "", "", fmt.Errorf("%[1]s has two meanings, since a repository's name begins with this registry's host: "+
			"write %[2]s, or https://%[3]s/%[1]s for the name with the host", text, rest, first)
	case !hasScheme && !MayHaveHost(text), r.has(first):
		return text, "", nil
	}
	surelyHost := hasScheme || strings.Contains(first, ":")
	isAlias := use != ToDelete && isAmong(r.Aliases, first)
	likelyHost := surelyHost || !use.Changes() && strings.ContainsAny(rest, ":@") || isAlias
	switch {
	case !likelyHost:
		return text, "", nil
	case use == ToLook, use == ToRule && strings.Contains(rest, "@"), (isAlias || r.mayBeOwn(first)) && !strings.Contains(rest, "*"):
		shown, _, _ := strings.Cut(rest, "@")
		return rest, fmt.Sprintf("%.255s is no known host or upstream of this registry, so this is about its own %.255s", first, shown), nil
	}
	return "", "", fmt.Errorf("%.255s is not the registry that this command asks, nor one of its upstreams: ask that one, or leave the host out", first)
}

func (r Registry) has(name string) bool { return r.Has != nil && r.Has(name) }

// mayBeOwn requires a port, since the hosts of public registries have none.
func (r Registry) mayBeOwn(host string) bool {
	return r.MayBe != nil && strings.Contains(host, ":") && r.MayBe(host)
}

func isAmong(hosts []string, host string) bool {
	return host != "" && slices.ContainsFunc(hosts, func(own string) bool {
		return strings.EqualFold(strings.TrimSuffix(own, ":443"), strings.TrimSuffix(host, ":443"))
	})
}

// hasNamesake reports whether a text that begins with the registry's host is also a name there, as it is after a push with the host
// written twice. Of a pattern, the elements before its first wildcard count.
func (r Registry) hasNamesake(text string) bool {
	if first, _, _ := strings.Cut(text, "/"); !MayHaveHost(text) { // A host without a dot may share its name with a project.
		return r.has(first)
	}
	lastElement := strings.LastIndexByte(text, '/') + 1
	name := text[:lastElement+strings.IndexAny(text[lastElement:]+":", ":@")]
	if before, _, isPattern := strings.Cut(name, "*"); isPattern {
		name = before[:strings.LastIndexByte(before, '/')+1]
	}
	return r.has(strings.TrimSuffix(name, "/"))
}
