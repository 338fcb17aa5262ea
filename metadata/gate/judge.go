package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// maxNamed bounds the findings that a refusal names.
const maxNamed = 3

// Evidence is what a node has found out about a manifest just now.
type Evidence struct {
	// Proofs are its verified signatures and attestations. Unread says why there may be more; empty if all were read.
	// Waiting says that this passes by itself.
	Proofs  []*proto.Proof
	Unread  string
	Waiting bool
	// Parts are the manifests that it lists. They get its proofs, which spares their pulls a look at the index.
	Parts []string
	// Scans has one for an image, and one for each platform of an index that is present.
	Scans []Scan
}

// Scan is what is known of the vulnerabilities of one platform.
type Scan struct {
	Digest, Feed string
	Findings     []Finding
	// Statements name the signers whose VEX statements have taken findings away before any gate sees them.
	Statements []*proto.Proof
	// Unknown says why there may be more findings, and what to do; empty if there are none. Waiting says that this passes by itself.
	Unknown string
	Waiting bool
	// Gaps name the parts of the image that were not compared.
	Gaps []string
}

// Finding is a vulnerability in a package.
type Finding struct {
	// IDs has the advisory's id, and then its aliases.
	IDs      []string
	Severity string
	// Fix is the version that fixes it; empty if there is none.
	Package, Fix string
	// Source is the name by which the advisory knows the package, if that is another.
	Source string
	// Statements has the latest first.
	Statements []Statement
}

// exceeds reports whether the finding is beyond a gate's limit.
func (f Finding) exceeds(g *policy.Gate) bool {
	return policy.SeverityOf(f.Severity)&g.Refused() != 0 && (f.Fix != "" || !g.GetVulnerabilities().GetFixed())
}

// Objection is a reason why a gate does not admit a manifest.
type Objection struct {
	Gate *policy.Gate
	// Reason says what is wrong and what to do.
	Reason string
	// Waiting says that the answer is not there yet.
	Waiting bool
}

// Verdict is what gates say about a manifest.
type Verdict struct {
	Repository, Digest string
	Ban                *proto.Ruling
	Objections         []Objection
}

// Refusal returns the sentence with which the manifest is refused, or an empty string if it is served.
func (v *Verdict) Refusal() string {
	if v.Ban != nil {
		return ExplainBan(v.Repository, v.Digest, v.Ban)
	}
	var first *policy.Gate
	var reasons []string
	for _, objection := range v.Objections {
		if !objection.Gate.GetEnforce() {
			continue
		}
		if first = cmp.Or(first, objection.Gate); objection.Gate == first {
			reasons = append(reasons, objection.Reason)
		}
	}
	if first == nil {
		return ""
	}
	return fmt.Sprintf("%s has not admitted %s@%s: %s ('atoll gate check' tells more)", first, v.Repository, v.Digest, strings.Join(reasons, "; "))
}

// Waiting reports whether there are objections, and all of them may pass by themselves.
func (v *Verdict) Waiting() bool {
	return len(v.Objections) > 0 && !slices.ContainsFunc(v.Objections, func(o Objection) bool { return !o.Waiting })
}

// Judge decides about the manifest with new evidence. It also returns the facts by which the manifest passes gates that had not
// admitted it: its own first, and then those of its parts. Of a banned manifest there are none.
func (c *Case) Judge(gates []*policy.Gate, evidence Evidence) (verdict *Verdict, facts []*proto.Admission) {
	verdict = &Verdict{Repository: c.Repository, Digest: c.Digest, Ban: c.Ban()}
	add := func(digest string) *proto.Admission {
		i := slices.IndexFunc(facts, func(a *proto.Admission) bool { return a.GetDigest() == digest })
		if i < 0 {
			i, facts = len(facts), append(facts, &proto.Admission{Repository: c.Repository, Digest: digest})
		}
		return facts[i]
	}
	for _, g := range gates {
		if verdict.Ban != nil || c.Admitted(g) {
			continue
		}
		proofs, objections := c.judgeProofs(g, evidence)
		examinations, more := c.judgeScans(g, evidence.Scans)
		if objections = append(objections, more...); len(objections) > 0 {
			if c.Exception(g) == nil {
				verdict.Objections = append(verdict.Objections, objections...)
			}
			continue
		}
		for _, digest := range append([]string{c.Digest}, evidence.Parts...) {
			admission := add(digest)
			admission.Proofs = append(admission.Proofs, proofs...)
		}
		for _, e := range examinations {
			admission := add(e.digest)
			admission.Examinations = append(admission.Examinations, e.Examination)
		}
	}
	return verdict, facts
}

// judgeProofs returns the proofs that a gate needs beyond those on record, or what is missing.
func (c *Case) judgeProofs(g *policy.Gate, evidence Evidence) (proofs []*proto.Proof, objections []Objection) {
	for _, predicateType := range required(g) {
		if c.recordedProof(g, predicateType) != nil {
			continue
		}
		if proof := c.proof(g, predicateType, evidence.Proofs); proof != nil {
			proofs = append(proofs, proof)
		} else {
			objections = append(objections, Objection{g, c.explainMissing(g, predicateType, evidence.Unread), evidence.Waiting})
		}
	}
	return proofs, objections
}

func (c *Case) explainMissing(g *policy.Gate, predicateType, unread string) string {
	signers := cmp.Or(strings.Join(g.GetSignedBy(), " or "), "any signer")
	lack, remedy := "it is not signed by "+signers, "sign it, or use an image that is signed"
	if predicateType != "" {
		lack, remedy = fmt.Sprintf("it has no attestation of the type %s by %s", predicateType, signers), "attest it, or use an image that has one"
	}
	switch known := func(name string) bool { return c.Signer(name) != nil }; {
	case len(g.GetSignedBy()) > 0 && !slices.ContainsFunc(g.GetSignedBy(), known):
		return lack + ", and there is no such signer: an operator can add one with 'atoll security signer add'"
	case len(g.GetSignedBy()) > 0 && !slices.ContainsFunc(g.GetSignedBy(), c.countsHere):
		return fmt.Sprintf("%s, and no such signer counts in %s: an operator can change that with 'atoll security signer change --repositories'", lack, c.Repository)
	case unread != "":
		return fmt.Sprintf("%s, as far as could be read (%s): %s", lack, unread, remedy)
	}
	return lack + ": " + remedy
}

// countsHere reports whether there is a signer of this name whose signatures count in the repository.
func (c *Case) countsHere(name string) bool {
	signer := c.Signer(name)
	return signer != nil && (len(signer.GetRepositories()) == 0 || slices.ContainsFunc(signer.GetRepositories(), func(pattern string) bool {
		scope, err := policy.ParseRepositories(pattern)
		return err == nil && scope.Has(c.Repository)
	}))
}

type examined struct {
	digest string
	*proto.Examination
}

// judgeScans returns the examinations that a gate needs, or what is wrong. That of an index sums up its platforms.
func (c *Case) judgeScans(g *policy.Gate, scans []Scan) (examinations []examined, objections []Objection) {
	if c.Examined(g) {
		return nil, nil
	}
	sum := &proto.Examination{Gapless: g.GetVulnerabilities().GetRefuseGaps()}
	var refused []Finding
	for _, scan := range scans {
		e, found := c.examine(g, scan)
		if refused = append(refused, found...); scan.Unknown != "" && len(objections) == 0 {
			objections = append(objections, Objection{g, scan.Unknown, scan.Waiting})
		}
		if sum.Gapless && len(scan.Gaps) > 0 && len(objections) == 0 {
			objections = append(objections, Objection{Gate: g, Reason: explainGaps(scan.Gaps)})
		}
		sum.Found, sum.Fixable, sum.Feed = sum.Found|e.Found, sum.Fixable|e.Fixable, e.Feed
		sum.Exceptions, sum.Statements = append(sum.Exceptions, e.Exceptions...), append(sum.Statements, e.Statements...)
		if scan.Digest != c.Digest {
			examinations = append(examinations, examined{scan.Digest, e})
		}
	}
	if len(refused) > 0 {
		objections = append(objections, Objection{Gate: g, Reason: explainFindings(g, refused)})
	}
	sum.Exceptions = slices.Compact(slices.Sorted(slices.Values(sum.Exceptions)))
	sum.Statements = oneForEachSigner(sum.Statements)
	return append(examinations, examined{c.Digest, sum}), objections
}

// examine sums up a scan, and returns the findings that a gate refuses. It relies only on the statements and exceptions that the gate needs.
func (c *Case) examine(g *policy.Gate, scan Scan) (e *proto.Examination, refused []Finding) {
	e = &proto.Examination{Feed: scan.Feed, Statements: slices.Clone(scan.Statements), Gapless: g.GetVulnerabilities().GetRefuseGaps()}
	for _, finding := range scan.Findings {
		severity := policy.SeverityOf(finding.Severity)
		if finding.exceeds(g) {
			statement := c.suppression(g, finding)
			exception := c.exception(g, finding.isNamedBy)
			switch {
			case statement != nil:
				proof := &proto.Proof{Signer: statement.Signer, Revision: statement.Revision, PredicateType: vexPredicate}
				e.Statements = oneForEachSigner(append(e.Statements, proof))
			case exception == nil:
				refused = append(refused, finding)
			case !slices.Contains(e.Exceptions, exceptionKey(exception)):
				e.Exceptions = append(e.Exceptions, exceptionKey(exception))
			}
			continue
		}
		if e.Found |= uint32(severity); finding.Fix != "" {
			e.Fixable |= uint32(severity)
		}
	}
	return e, refused
}

func explainGaps(gaps []string) string {
	text := gaps[0]
	if len(gaps) > 1 {
		text += fmt.Sprintf("; and %d more", len(gaps)-1)
	}
	return "it has parts that were not scanned, and the gate refuses those [" + text + "]: remove or replace them, or ask for an exception"
}

func explainFindings(g *policy.Gate, findings []Finding) string {
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Compare(policy.SeverityOf(b.Severity), policy.SeverityOf(a.Severity))
	})
	var named []string
	seen := map[string]bool{}
	for _, finding := range findings {
		severity := finding.Severity
		if policy.SeverityOf(severity) == policy.Unrated {
			severity = "unrated"
		}
		text := fmt.Sprintf("%s (%s) in %s", cmp.Or(finding.IDs...), severity, finding.Package)
		if finding.Fix != "" {
			text += ", fixed in " + finding.Fix
		}
		if len(finding.Statements) > 0 && finding.Statements[0].Suppresses {
			text += ", and this gate does not take the OpenVEX statement of " + finding.Statements[0].Signer
		}
		if !seen[text] && len(named) < maxNamed {
			named = append(named, text)
		}
		seen[text] = true
	}
	if more := len(seen) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("it has vulnerabilities that the limit %s does not allow [%s]: update those packages, or ask for an exception",
		g.GetVulnerabilities().GetSeverity(), strings.Join(named, "; "))
}
