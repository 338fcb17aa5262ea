package upstream

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Hub is Docker Hub's name in images, and hubHost where its registry is.
const (
	Hub     = "docker.io"
	hubHost = "registry-1.docker.io"
)

// Names decides which cached repository a client means.
type Names []*proto.Upstream

// Names returns the upstreams as this node knows them. u may be nil.
func (u *Upstreams) Names() Names {
	if u == nil {
		return nil
	}
	return u.Store.LocalUpstreams()
}

// HasDefault reports whether an upstream answers for names that nobody has.
func (n Names) HasDefault() bool { return slices.ContainsFunc(n, (*proto.Upstream).GetDefault) }

// Default returns that upstream, or nil.
func (n Names) Default() *proto.Upstream {
	if i := slices.IndexFunc(n, (*proto.Upstream).GetDefault); i >= 0 {
		return n[i]
	}
	return nil
}

// Twin returns the cached repository that has a name's images at the default upstream; empty if there is no default. Unlike Short, it
// ignores what may be fetched: docker's clients ask this registry first for all names.
func (n Names) Twin(name string) string {
	if upstream := n.Default(); upstream != nil {
		return upstream.GetName() + "/" + remoteName(upstream, name)
	}
	return ""
}

// IsDefault reports whether a cached repository comes from that upstream.
func (n Names) IsDefault(cached string) bool {
	return slices.ContainsFunc(n, func(u *proto.Upstream) bool { return u.GetDefault() && strings.HasPrefix(cached, u.GetName()+"/") })
}

// Prefixed returns the cached repository for a name that begins with an upstream's; empty for other names.
func (n Names) Prefixed(name string) string {
	prefix, rest, below := strings.Cut(name, "/")
	for _, upstream := range n {
		if below && upstream.GetName() == prefix {
			return prefix + "/" + remoteName(upstream, rest)
		}
	}
	return ""
}

// Named returns the upstream that a client means by ns, the registry that it takes this one for; nil if there is none. The default
// upstream stands for Docker Hub and no other: the same name is another image elsewhere.
func (n Names) Named(ns string) *proto.Upstream {
	for _, fits := range []func(*proto.Upstream) bool{
		func(u *proto.Upstream) bool { return u.GetName() == ns },
		func(u *proto.Upstream) bool { return strings.EqualFold(hostOf(u), ns) || ns == Hub && isHub(u) },
		func(u *proto.Upstream) bool { return u.GetDefault() && (ns == "" || ns == Hub) },
	} {
		if i := slices.IndexFunc(n, fits); i >= 0 {
			return n[i]
		}
	}
	return nil
}

// Hosts returns the values of ns for which Named finds an upstream, in lower case and sorted.
func (n Names) Hosts() (hosts []string) {
	for _, upstream := range n {
		hosts = append(hosts, upstream.GetName(), strings.ToLower(hostOf(upstream)))
	}
	if n.Named(Hub) != nil {
		hosts = append(hosts, Hub)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Short returns the cached repository for a name without a prefix; empty if there is none. ns is that of Named, or empty.
func (n Names) Short(name, ns string) string {
	upstream := n.Named(ns)
	if upstream == nil {
		return ""
	}
	remote := remoteName(upstream, name)
	if cached := upstream.GetName() + "/" + remote; allows(upstream, remote) && reference.ValidRepository(cached) {
		return cached
	}
	return ""
}

// IsCopy reports whether a User-Agent is that of atoll's imports, exports and mirrors.
func IsCopy(agent string) bool { return agent == outbound.Agent }

// Meanings returns all cached repositories that a name may stand for. A request for a token does not say which.
func (n Names) Meanings(name string) (cached []string) {
	if only := n.Prefixed(name); only != "" {
		return []string{only}
	}
	for _, upstream := range n {
		if one := n.Short(name, upstream.GetName()); one != "" {
			cached = append(cached, one)
		}
	}
	return cached
}

// remoteName adds what Docker Hub's clients add.
func remoteName(upstream *proto.Upstream, name string) string {
	if !strings.Contains(name, "/") && isHub(upstream) {
		return OfficialImages + "/" + name
	}
	return name
}

func isHub(upstream *proto.Upstream) bool {
	return upstream.GetName() == Hub || hostOf(upstream) == hubHost
}

func hostOf(upstream *proto.Upstream) string {
	_, rest, _ := strings.Cut(upstream.GetUrl(), "://")
	host, _, _ := strings.Cut(rest, "/")
	return host
}

// allows reports whether a repository of the upstream may be fetched.
func allows(upstream *proto.Upstream, name string) bool {
	return slices.ContainsFunc(upstream.GetRepositories(), func(pattern string) bool {
		among, err := policy.ParseRepositories(pattern)
		return err == nil && among.Has(name)
	})
}
