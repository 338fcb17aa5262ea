package gate

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// admit judges one scan, records the facts, and reports whether they are enough.
func admit(c *Case, g *policy.Gate, scan Scan) bool {
	scan.Digest = c.Digest
	if _, facts := c.Judge([]*policy.Gate{g}, Evidence{Proofs: proofs("other", 1, "").Proofs, Scans: []Scan{scan}}); len(facts) > 0 {
		c.Admission = facts[0]
	}
	return c.Passes(g)
}

func stated(statements ...Statement) Scan {
	return Scan{Findings: []Finding{{IDs: []string{"CVE-1"}, Severity: "high", Package: "libssl3", Source: "openssl", Statements: statements}}}
}

func TestWhoseStatementsLiftAGate(t *testing.T) {
	const high = `vulnerabilities: {severity: high}`
	team, release := Statement{Signer: "other", Revision: 1, Suppresses: true}, Statement{Signer: "release", Revision: 1, Suppresses: true}
	withTeam := func() *Case {
		c := caseOf()
		c.Signer("other").Repositories = []string{"prod/**"}
		return c
	}
	for _, test := range []struct {
		gate string
		scan Scan
		want bool
	}{
		{high, stated(team), false},
		{high, stated(team, release), true},
		{high, stated(Statement{Signer: "other", Revision: 1}, release), false},
		{`signed-by: [other], ` + high, stated(team), true},
		{`signed-by: [other], vulnerabilities: {severity: high, statements-by: [release]}`, stated(team), false},
		{`vulnerabilities: {severity: high, statements-by: [other]}`, stated(team), true},
	} {
		if admit(withTeam(), gateOf(t, test.gate), test.scan) != test.want {
			t.Errorf("wrong for %+v", test)
		}
	}
	c, own := withTeam(), gateOf(t, high)
	own.Project = "prod"
	if !admit(c, own, stated(team)) || c.Passes(gateOf(t, high)) {
		t.Error("a team's statement must count at its own gate, and only there")
	}
	c.Admission.Examinations[0].Statements[0].PredicateType = ""
	if !c.Passes(gateOf(t, high)) {
		t.Error("an admission by 0.3.0 does not last")
	}
}

func TestExceptionsForAPackage(t *testing.T) {
	g := gateOf(t, `vulnerabilities: {severity: high}`)
	for key, want := range map[string]bool{" libssl3": true, " openssl": true, "CVE-1 openssl": true, "CVE-2 openssl": false, "CVE-1 zlib": false, " zlib": false} {
		c := caseOf(exception(func(r *proto.Ruling) { r.Vulnerability, r.Package, _ = strings.Cut(key, " ") }))
		if admit(c, g, stated()) != want {
			t.Errorf("wrong for %q", key)
		}
		c.Rulings = caseOf(exception(func(r *proto.Ruling) { r.Vulnerability, r.Package = "CVE-1", "zlib" })).Rulings
		if c.Passes(g) {
			t.Errorf("the exception for another package has followed %q", key)
		}
	}
}

func TestRefusingGaps(t *testing.T) {
	c, strict := caseOf(), gateOf(t, `vulnerabilities: {severity: high, gaps: refuse}`)
	gap := Scan{Gaps: []string{"1 program"}}
	if !admit(c, gateOf(t, `vulnerabilities: {severity: high, gaps: show}`), gap) || admit(c, strict, gap) || !admit(c, strict, Scan{}) {
		t.Error("only a gate that refuses gaps must refuse one")
	}
}
