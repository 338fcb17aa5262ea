package gates

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/security/signers"
	"github.com/atollregistry/atoll/proto"
)

// Verify returns what is verified of a manifest in the repository from, by the signers who count in the repository to.
type Verify func(ctx context.Context, from, to, digest string) (signers.Result, error)

// Scan returns the vulnerabilities of one platform's manifest.
type Scan func(ctx context.Context, repository, digest string) (gate.Scan, error)

// terms are what a manifest is judged by: those in force, or those after a change.
type terms struct {
	rules   *policy.Compiled
	rulings *gate.Rulings
	signer  func(name string) *proto.Signer
	verify  Verify
	scan    Scan
}

func (k *Keeper) termsInForce() terms {
	return terms{k.Store.LocalPolicy(), k.Store.LocalRulings(), k.Store.LocalSigner, k.Verify, k.Scan}
}

// termsAfter returns what a change makes of the terms in force.
func (k *Keeper) termsAfter(t terms, change gates.Change) terms {
	t.rules = rulesAfter(t.rules, change)
	kept := slices.DeleteFunc(slices.Clone(t.rulings.All()), func(r *proto.Ruling) bool {
		return slices.Contains(change.RemovedRulings, r.GetId()) || slices.Contains(change.RemovedProjects, r.GetProject())
	})
	t.rulings = gate.NewRulings(append(kept, change.Rulings...))
	if changesSigners(change) {
		signers := k.signersAfter(change)
		byName := func(a, b *proto.Signer) int { return strings.Compare(a.GetName(), b.GetName()) }
		t.signer = func(name string) *proto.Signer { return signers[name] }
		t.verify, t.scan = k.Trusting(slices.SortedFunc(maps.Values(signers), byName))
	}
	return t
}

func rulesAfter(rules *policy.Compiled, change gates.Change) *policy.Compiled {
	projects := rules.Projects()
	for _, project := range change.Projects {
		projects = projects.With(policy.CompileProject(project))
	}
	for _, name := range change.RemovedProjects {
		projects = projects.Without(name)
	}
	if change.Policy != nil {
		rules = policy.Compile(change.Policy).WithUpstreams(rules.Upstreams())
	}
	return rules.WithProjects(projects)
}

func changesSigners(change gates.Change) bool {
	return len(change.Signers)+len(change.RemovedSigners) > 0
}

// signersAfter returns the records that the store would have after a change, by name.
func (k *Keeper) signersAfter(change gates.Change) map[string]*proto.Signer {
	signers := map[string]*proto.Signer{}
	for _, signer := range k.Store.LocalSigners() {
		signers[signer.GetName()] = signer
	}
	for _, next := range change.Signers {
		signers[next.GetName()] = k.Store.LocalNextSigner(next)
	}
	for _, name := range change.RemovedSigners {
		delete(signers, name)
	}
	return signers
}

// unknownSigners has a sentence for each name in statements-by that no signer has.
func (t terms) unknownSigners() (lines []string) {
	for _, g := range t.rules.AllGates() {
		for _, name := range g.GetVulnerabilities().GetStatementsBy() {
			if t.signer(name) == nil {
				lines = append(lines, fmt.Sprintf("%s has %s in statements-by, but there is no such signer: "+
					"correct the name, or have an operator add it with 'atoll security signer add'", &g, name))
			}
		}
	}
	return lines
}

// gatesOf returns the gates that judge a subject.
func (t terms) gatesOf(s subject) []*policy.Gate {
	if s.enforcedOnly {
		return enforcing(t.rules.Gates(s.repository))
	}
	return t.rules.Gates(s.repository)
}

// caseOf is Store.LocalCase by these terms. The store calls back before it relies on signers or rulings.
func (t terms) caseOf(store *metadata.Store, s subject, enough func(*gate.Case) bool) (*gate.Case, error) {
	return store.LocalCase(s.repository, s.digest, func(c *gate.Case) bool {
		c.Signer, c.Rulings = t.signer, t.rulings
		return enough(c)
	})
}
