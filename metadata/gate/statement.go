package gate

import (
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
func (c *Case) suppression(g *policy.Gate, finding Finding) *proto.Proof {
	for _, statement := range finding.Statements {
		if !statement.Suppresses {
			return nil
		}
		if c.believes(g, statement.Signer) {
			return &proto.Proof{Signer: statement.Signer, Revision: statement.Revision, PredicateType: vexPredicate}
		}
	}
	return nil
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
