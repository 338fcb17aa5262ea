package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// vexPredicate marks the statements in an examination that were weighed for a gate. Those that 0.3.0 has recorded lack it.
const vexPredicate = "https://openvex.dev/ns"

// Statement is what a signer has last said about a finding, in OpenVEX.
type Statement struct {
	Signer   string
	Revision uint64
	// Suppresses says that the finding does not apply.
	Suppresses bool
	// Status is the one that it gives, and Attestation the digest of the manifest that has it.
	Status, Attestation string
}

// believes reports whether a signer can take findings away at a gate. One who is limited to some repositories is taken for a team,
// which can't lift the operator's gates unless they name it.
func (c *Case) believes(g *policy.Gate, signer string) bool {
	if named := g.GetVulnerabilities().GetStatementsBy(); len(named) > 0 {
		return slices.Contains(named, signer)
	}
	scope := c.Signer(signer).GetRepositories()
	return g.Project != "" || len(scope) == 0 || slices.Contains(scope, "**") || slices.Contains(g.GetSignedBy(), signer)
}

// suppression returns the statement that takes a finding away at a gate, or nil. Any signer can take an earlier one back.
func (c *Case) suppression(g *policy.Gate, finding Finding) *Statement {
	for _, statement := range finding.Statements {
		if !statement.Suppresses {
			return nil
		}
		if c.believes(g, statement.Signer) {
			return &statement
		}
	}
	return nil
}

// ExplainStatements has a sentence for each statement by which the manifest passes a gate. An admission records only their signers, so
// the rest comes from scans, which is called only if there are any.
func (c *Case) ExplainStatements(g *policy.Gate, scans func() []Scan) (lines []string) {
	if g.GetVulnerabilities() == nil {
		return nil
	}
	for _, proof := range c.examination(g).GetStatements() {
		before := len(lines)
		for _, scan := range scans() {
			for _, finding := range scan.Findings {
				if s := c.suppression(g, finding); s != nil && s.Signer == proof.GetSigner() && finding.exceeds(g) {
					lines = append(lines, fmt.Sprintf("%s in %s passes by the OpenVEX statement %s, which %s has signed in %s",
						cmp.Or(finding.IDs...), finding.Package, s.Status, s.Signer, s.Attestation))
				}
			}
		}
		if len(lines) == before {
			lines = append(lines, fmt.Sprintf("it was admitted by an OpenVEX statement of %s, which no longer applies or can't be read now", proof.GetSigner()))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// statementHolds reports whether a statement on record counts at a gate. An upgrade stops no image that 0.3.0 has admitted.
func (c *Case) statementHolds(g *policy.Gate, statement *proto.Proof) bool {
	fromBefore := statement.GetPredicateType() == "" && len(g.GetVulnerabilities().GetStatementsBy()) == 0
	return c.counts(statement) && (fromBefore || c.believes(g, statement.GetSigner()))
}

// oneForEachSigner sorts statements, and drops the repeated ones.
func oneForEachSigner(statements []*proto.Proof) []*proto.Proof {
	slices.SortFunc(statements, func(a, b *proto.Proof) int { return strings.Compare(a.GetSigner(), b.GetSigner()) })
	return slices.CompactFunc(statements, func(a, b *proto.Proof) bool { return a.GetSigner() == b.GetSigner() })
}
