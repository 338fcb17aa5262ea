// Package gate decides which manifests gates admit. It consists of pure functions. DESIGN.md has the invariants.
package gate

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Case is a manifest in a repository, with all that decides about it without new evidence.
type Case struct {
	Repository, Digest string
	// Admission is nil if there is none. Inherited are the proofs of the indexes that list the manifest.
	Admission *proto.Admission
	Inherited []*proto.Proof
	// Signer returns the one of that name, or nil.
	Signer  func(name string) *proto.Signer
	Rulings *Rulings
	Now     time.Time
	// Platforms has the manifest and those that it lists, if any ban is about derived images.
	Platforms []*proto.Manifest
	// Indexes are those that list the manifest, also from history, if there is any ban.
	Indexes []string
}

// Ban returns a ban of the manifest, or nil.
func (c *Case) Ban() *proto.Ruling {
	ban := c.Rulings.Ban(c.Repository, c.Digest, c.Now)
	for _, index := range c.Indexes {
		ban = cmp.Or(ban, c.Rulings.Ban(c.Repository, index, c.Now))
	}
	for _, platform := range c.Platforms {
		ban = cmp.Or(ban, c.Rulings.BanOfLayers(c.Repository, platform, c.Now))
	}
	return ban
}

// Exception returns an exception that lets the manifest pass a gate whatever it lacks, or nil.
func (c *Case) Exception(g *policy.Gate) *proto.Ruling {
	return c.exception(g, func(r *proto.Ruling) bool { return exceptionKey(r) == "" })
}

// Passes reports whether the manifest is admitted by a gate, or excepted from it.
func (c *Case) Passes(g *policy.Gate) bool { return c.Admitted(g) || c.Exception(g) != nil }

// Admitted reports whether the facts on record are enough for a gate.
func (c *Case) Admitted(g *policy.Gate) bool { return c.Proven(g) && c.Examined(g) }

// Proven reports whether the facts on record have the signature and the attestations that a gate requires.
func (c *Case) Proven(g *policy.Gate) bool {
	for _, predicateType := range required(g) {
		if c.recordedProof(g, predicateType) == nil {
			return false
		}
	}
	return true
}

// Examined reports whether a gate ignores vulnerabilities, or the manifest was once within its limit.
func (c *Case) Examined(g *policy.Gate) bool {
	return g.GetVulnerabilities() == nil || c.examination(g) != nil
}

// examination returns the first on record that is enough for a gate, or nil.
func (c *Case) examination(g *policy.Gate) *proto.Examination {
	i := slices.IndexFunc(c.Admission.GetExaminations(), func(e *proto.Examination) bool {
		found := e.GetFound()
		if g.GetVulnerabilities().GetFixed() {
			found = e.GetFixable()
		}
		return policy.Severities(found)&g.Refused() == 0 &&
			(e.GetGapless() || !g.GetVulnerabilities().GetRefuseGaps()) &&
			!slices.ContainsFunc(e.GetExceptions(), func(key string) bool { return !c.stillExcepted(g, key) }) &&
			!slices.ContainsFunc(e.GetStatements(), func(p *proto.Proof) bool { return !c.statementHolds(g, p) })
	})
	if i < 0 {
		return nil
	}
	return c.Admission.GetExaminations()[i]
}

// Signers returns the names of those whose proofs are on record and still count.
func (c *Case) Signers() (names []string) {
	for _, proof := range slices.Concat(c.Admission.GetProofs(), c.Inherited) {
		if c.counts(proof) {
			names = append(names, proof.GetSigner())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// required returns the predicate types that a gate needs proofs of. The empty one stands for a signature.
func required(g *policy.Gate) []string {
	if len(g.GetSignedBy()) == 0 {
		return g.GetAttestations()
	}
	return append([]string{""}, g.GetAttestations()...)
}

// counts reports whether a proof's signer is unchanged, or has lost none of its trust in this repository since.
func (c *Case) counts(proof *proto.Proof) bool {
	signer := c.Signer(proof.GetSigner())
	if proof.GetRevision() == signer.GetRevision() {
		return proof.GetRevision() != 0
	}
	return slices.Contains(signer.GetEarlierRevisions(), proof.GetRevision()) && c.countsHere(proof.GetSigner())
}

func (c *Case) recordedProof(g *policy.Gate, predicateType string) *proto.Proof {
	if proof := c.proof(g, predicateType, c.Admission.GetProofs()); proof != nil {
		return proof
	}
	return c.proof(g, predicateType, c.Inherited)
}

// proof returns one of the proofs that a gate accepts for a predicate type, or nil.
func (c *Case) proof(g *policy.Gate, predicateType string, proofs []*proto.Proof) *proto.Proof {
	for _, proof := range proofs {
		if isOfType(proof.GetPredicateType(), predicateType) && (len(g.GetSignedBy()) == 0 || slices.Contains(g.GetSignedBy(), proof.GetSigner())) && c.counts(proof) {
			return proof
		}
	}
	return nil
}

// isOfType reports whether a predicate type is the wanted one, or that with a version at its end, such as /v2.3.
func isOfType(predicateType, wanted string) bool {
	version, has := strings.CutPrefix(predicateType, wanted)
	if !has || version == "" || wanted == "" {
		return has && version == ""
	}
	number, has := strings.CutPrefix(version, "/v")
	return has && number != "" && strings.Trim(number, "0123456789.") == ""
}
