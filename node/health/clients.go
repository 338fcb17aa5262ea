package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/node/health/clientpath"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// This file judges whether clients can connect to a node, by what the others have found on their paths.

// pathVerdict sums up the results for one path.
type pathVerdict struct {
	url string
	// works says that some node gets through, which outweighs all failures.
	works bool
	// fault is the first one, and by has the names of all nodes that have found any.
	fault string
	by    []string
}

func (p pathVerdict) fails() bool { return !p.works && p.fault != "" }

func (p pathVerdict) with(result *atoll.PathResult, prober string) pathVerdict {
	p.url = result.Url
	p.works = p.works || result.Works
	if result.Fault == "" {
		return p
	}
	p.fault = cmp.Or(p.fault, result.Fault)
	p.by = append(p.by, prober)
	return p
}

// explain is empty unless the path fails.
func (p pathVerdict) explain() string {
	if !p.fails() {
		return ""
	}
	return fmt.Sprintf("%s fails from %s: %s", p.url, strings.Join(p.by, ", "), p.fault)
}

// clientVerdict is what clients get at one node.
type clientVerdict struct {
	// certificateFault is the node's own word.
	certificateFault string
	port, redirect   pathVerdict
	// addresses are the floating addresses that it holds, or has lately held.
	addresses map[string]pathVerdict
	// own are the paths that it has now, and reached says that any of them works.
	own     []*atoll.ClientPath
	reached bool
}

// judgeClients returns the verdicts on the members that report, by id.
func judgeClients(members []member) map[string]*clientVerdict {
	verdicts := map[string]*clientVerdict{}
	for _, m := range members {
		if own := m.links.GetClientPaths(); own != nil {
			verdicts[m.id] = &clientVerdict{certificateFault: own.CertificateFault, own: own.Own, addresses: map[string]pathVerdict{}}
		}
	}
	for _, prober := range members {
		for _, result := range prober.links.GetClientPaths().GetTried() {
			if v := verdicts[result.NodeId]; v != nil {
				v.add(result, prober.name)
			}
		}
	}
	return verdicts
}

func (v *clientVerdict) add(result *atoll.PathResult, prober string) {
	isOwn := slices.ContainsFunc(v.own, func(path *atoll.ClientPath) bool { return path.Url == result.Url })
	v.reached = v.reached || result.Works && isOwn
	switch result.Kind {
	case atoll.ClientPath_KIND_PORT:
		v.port = v.port.with(result, prober)
	case atoll.ClientPath_KIND_REDIRECT:
		v.redirect = v.redirect.with(result, prober)
	case atoll.ClientPath_KIND_ADDRESS:
		address := clientpath.Host(result.Url)
		v.addresses[address] = v.addresses[address].with(result, prober)
	}
}

// unserved returns why no client can connect to the node; empty if some can, or nothing is known.
func (v clientVerdict) unserved() string {
	if v.certificateFault != "" || v.reached {
		return v.certificateFault
	}
	return v.port.explain()
}

// isConfirmed reports whether that rests on more than the word of one other node.
func (v clientVerdict) isConfirmed() bool { return v.certificateFault != "" || len(v.port.by) > 1 }

// describeClients returns the lines for the status, apart from those of Unserved and AddressFault.
func describeClients(verdicts map[string]verdict) (problems, notes []string) {
	var unchecked []string
	for _, v := range verdicts {
		switch c := v.clients; {
		case c.unserved() != "":
		case c.redirect.fails():
			problems = append(problems, fmt.Sprintf("node %s gets no redirects, since its registry.url %s (docs/troubleshooting.md#clients-cant-connect)", v.name, c.redirect.explain()))
		case c.port.fails():
			problems = append(problems, fmt.Sprintf("clients reach node %s on other paths, but %s", v.name, c.port.explain()))
		}
		for _, path := range slices.AppendSeq([]pathVerdict{v.clients.port, v.clients.redirect}, maps.Values(v.clients.addresses)) {
			if path.url != "" && !path.works && !path.fails() {
				unchecked = append(unchecked, path.url)
			}
		}
	}
	slices.Sort(problems)
	slices.Sort(unchecked)
	if len(unchecked) > 0 {
		notes = append(notes, fmt.Sprintf("not checked, since the nodes have never reached them: %s; run 'atoll check' on a client (docs/troubleshooting.md#clients-cant-connect)",
			strings.Join(slices.Compact(unchecked), ", ")))
	}
	return problems, notes
}

// Unserved returns why no client can connect to a node, and what to do; empty if some can, or nothing is known.
func (m *Monitor) Unserved(id string) string { return m.verdictOn(id).clients.unserved() }

// IsReached reports whether probes get through to a node.
func (m *Monitor) IsReached(id string) bool { return m.verdictOn(id).clients.reached }

// RedirectFails reports whether a client that is sent to a node's registry.url would fail there.
func (m *Monitor) RedirectFails(id string) bool { return m.verdictOn(id).clients.redirect.fails() }

// AddressFault returns why clients fail, or would fail, at a floating address while a node holds it; empty if nothing says so.
func (m *Monitor) AddressFault(id, address string) string {
	v := m.verdictOn(id).clients
	if v.unserved() != "" {
		return "clients can't connect to that node"
	}
	return v.addresses[address].explain()
}

func exportClients(out scrape.Output, v verdict) {
	served := out.Gauge("atoll_clients_served",
		"1 if probes reach a node as clients do, 0 if clients can't connect to it. It is missing where that is not checked.", "name")
	if c := v.clients; c.reached || c.unserved() != "" {
		served.SetBool(c.unserved() == "", v.name)
	}
	if c := v.clients; c.redirect.works || c.redirect.fails() {
		out.Gauge("atoll_redirects_served", "The same for a node's registry.url.", "name").SetBool(c.redirect.works, v.name)
	}
}
