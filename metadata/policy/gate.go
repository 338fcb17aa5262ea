package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

const (
	keyGates           = "gates"
	keySignedBy        = "signed-by"
	keyAttestations    = "attestations"
	keyVulnerabilities = "vulnerabilities"
	keySeverity        = "severity"
	keyFixed           = "fixed"
	keyIgnoreUnrated   = "ignore-unrated"
	keyGaps            = "gaps"
	keyStatementsBy    = "statements-by"
	keyMode            = "mode"

	modeEnforce = "enforce"
	modeReport  = "report"
	gapsShow    = "show"
	gapsRefuse  = "refuse"

	// maxGateListed bounds the signers of a gate, and likewise its predicate types.
	maxGateListed = 16

	// RightBypass is the right to read manifests that gates refuse. It includes Pull, and no other right includes it.
	RightBypass = "bypass-gates"
)

// Severities is a set of severities. Its bits are part of the state.
type Severities uint32

// severityNames has the bits of Severities from the second on. The first is for findings without a severity.
var severityNames = []string{"low", "medium", "high", "critical"}

// Unrated is the severity of a finding whose advisory gives none.
const Unrated Severities = 1

// SeverityOf returns the set with only the severity of that name; Unrated for any other name.
func SeverityOf(name string) Severities { return Unrated << (slices.Index(severityNames, name) + 1) }

// Gate is a gate prepared for fast decisions. It never changes, so goroutines can share it.
type Gate struct {
	*proto.Gate
	// Project is the one whose rules have the gate; empty for the policy. Number is its place there, from 1.
	Project string
	Number  int

	repositories []repositoryPattern
}

func compileGates(project string, gates []*proto.Gate) (compiled []Gate) {
	for i, gate := range gates {
		compiled = append(compiled, Gate{gate, project, i + 1, compileRepositories(gate.GetRepositories())})
	}
	return compiled
}

// String names the gate, as in "gate 1 of the policy".
func (g *Gate) String() string {
	if g.Project == "" {
		return fmt.Sprintf("gate %d of the policy", g.Number)
	}
	return fmt.Sprintf("gate %d of project %s", g.Number, g.Project)
}

// Mode returns "enforce" or "report".
func (g *Gate) Mode() string {
	if g.GetEnforce() {
		return modeEnforce
	}
	return modeReport
}

// Refused returns the severities of the findings that keep an image out; none if the gate does not look at vulnerabilities.
func (g *Gate) Refused() Severities {
	limit := g.GetVulnerabilities()
	if limit == nil {
		return 0
	}
	refused := ^(SeverityOf(limit.GetSeverity()) - 1)
	if !limit.GetIgnoreUnrated() {
		refused |= Unrated
	}
	return refused
}

// Gates returns the gates of a repository, those of the policy first. An image has to pass all of them.
func (c *Compiled) Gates(repository string) (gates []*Gate) {
	add := func(all []Gate) {
		for i := range all {
			if matchesAny(all[i].repositories, repository) != noPattern {
				gates = append(gates, &all[i])
			}
		}
	}
	add(c.gates)
	if p := c.Project(repository); p != nil {
		add(p.gates)
	}
	return gates
}

// AllGates returns the gates of the policy, and then those of the projects by name.
func (c *Compiled) AllGates() []Gate {
	all := slices.Clone(c.gates)
	for _, p := range c.projects.byName {
		all = append(all, p.gates...)
	}
	slices.SortStableFunc(all, func(a, b Gate) int { return strings.Compare(a.Project, b.Project) })
	return all
}

// BypassesGates reports whether the subject has the right RightBypass in a repository. Rules for everybody, logged in or not, don't give it.
func (c *Compiled) BypassesGates(who Subject, repository string) (bypasses bool) {
	project := c.Project(repository)
	c.principals(who, func(p principal, rules []compiledRule) bool {
		if p.kind != principalAnonymous {
			bypasses = slices.ContainsFunc(rules, func(rule compiledRule) bool {
				return rule.bypasses && rule.countsAt(repository, project, p) && matchesAny(rule.repositories, repository) != noPattern
			})
		}
		return !bypasses
	})
	return bypasses
}

// HasBypass reports whether a policy names the right RightBypass, which releases before 0.3.0 do not know.
func HasBypass(p *proto.Policy) bool {
	return slices.ContainsFunc(p.GetRules(), func(rule *proto.PolicyRule) bool { return slices.Contains(rule.GetRights(), RightBypass) })
}

func checkGate(gate *proto.Gate) error {
	limit := gate.GetVulnerabilities()
	switch {
	case len(gate.GetSignedBy())+len(gate.GetAttestations()) == 0 && limit == nil:
		return fmt.Errorf("it requires nothing: give it %s, %s or %s", keySignedBy, keyAttestations, keyVulnerabilities)
	case max(len(gate.GetSignedBy()), len(gate.GetAttestations()), len(limit.GetStatementsBy())) > maxGateListed:
		return fmt.Errorf("a gate has at most %d signers and %[1]d predicate types", maxGateListed)
	}
	var faults []error
	for _, name := range slices.Concat(gate.GetSignedBy(), limit.GetStatementsBy()) {
		faults = append(faults, checkSigner(name))
	}
	for _, predicateType := range gate.GetAttestations() {
		faults = append(faults, checkPredicateType(predicateType))
	}
	if limit != nil && SeverityOf(limit.GetSeverity()) == Unrated {
		faults = append(faults, fmt.Errorf("unknown severity %.40q: the severities are %s", limit.GetSeverity(), strings.Join(severityNames, ", ")))
	}
	return errors.Join(faults...)
}

func isWord(text string) bool {
	return text != "" && len(text) <= MaxPatternBytes && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func checkSigner(name string) error {
	if !isWord(name) || strings.ContainsAny(name, "*?") {
		return fmt.Errorf("%.80q can't be the name of a signer: 'atoll security signer list' shows the names", name)
	}
	return nil
}

func checkPredicateType(text string) error {
	if !isWord(text) || !strings.Contains(text, ":") {
		return fmt.Errorf("%.80q is no predicate type: write its whole URI, such as https://spdx.dev/Document or https://slsa.dev/provenance/v1", text)
	}
	return nil
}

func (r *reader) gate(node *yaml.Node) *proto.Gate {
	const what = "a gate"
	fields := r.mapping(node, what, nil, keyRepositories, keySignedBy, keyAttestations, keyVulnerabilities, keyMode)
	gate := &proto.Gate{
		Repositories: r.repositories(node, fields, what),
		SignedBy:     r.list(fields, keySignedBy, checkSigner),
		Attestations: r.list(fields, keyAttestations, checkPredicateType),
		Enforce:      r.choice(fields, keyMode, modeReport, modeEnforce) != modeReport,
	}
	if node := fields[keyVulnerabilities]; node != nil {
		limit := r.mapping(node, keyVulnerabilities, []string{keySeverity}, keySeverity, keyFixed, keyIgnoreUnrated, keyGaps, keyStatementsBy)
		gate.Vulnerabilities = &proto.VulnerabilityLimit{
			Severity: r.choice(limit, keySeverity, severityNames...), Fixed: r.yes(limit, keyFixed), IgnoreUnrated: r.yes(limit, keyIgnoreUnrated),
			RefuseGaps:   r.choice(limit, keyGaps, gapsShow, gapsRefuse) == gapsRefuse,
			StatementsBy: r.list(limit, keyStatementsBy, checkSigner),
		}
	}
	return gate
}

// choice returns a value that is one of some words; empty if the key is missing.
func (r *reader) choice(fields map[string]*yaml.Node, key string, words ...string) string {
	node := fields[key]
	if node == nil {
		return ""
	}
	word := yamltext.Keyword(node.Value)
	if node.Kind != yaml.ScalarNode || !slices.Contains(words, word) {
		r.add(node.Line, "%s must be one of %s", key, strings.Join(words, ", "))
	}
	return word
}

func gateNode(gate *proto.Gate) *yaml.Node {
	node := mappingNode(keyRepositories, sortedNode(gate.GetRepositories()))
	if signers := gate.GetSignedBy(); len(signers) > 0 {
		addNode(node, keySignedBy, sortedNode(signers))
	}
	if predicateTypes := gate.GetAttestations(); len(predicateTypes) > 0 {
		addNode(node, keyAttestations, sortedNode(predicateTypes))
	}
	if limit := gate.GetVulnerabilities(); limit != nil {
		fields := mappingNode(keySeverity, textNode(limit.GetSeverity(), 0))
		addValue(fields, limit.GetFixed(), keyFixed, "true")
		addValue(fields, limit.GetIgnoreUnrated(), keyIgnoreUnrated, "true")
		addValue(fields, limit.GetRefuseGaps(), keyGaps, gapsRefuse)
		if signers := limit.GetStatementsBy(); len(signers) > 0 {
			addNode(fields, keyStatementsBy, sortedNode(signers))
		}
		addNode(node, keyVulnerabilities, fields)
	}
	addValue(node, true, keyMode, (&Gate{Gate: gate}).Mode())
	return node
}
