package projects

import (
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/proto"
)

// GateEntry is a gate for a project's rules.
type GateEntry struct {
	Repositories    []string         `json:"repositories,omitempty" doc:"Patterns. Without any, it is for the whole project."`
	SignedBy        []string         `json:"signed_by,omitempty" doc:"One of these must have signed an image."`
	Attestations    []string         `json:"attestations,omitempty" doc:"Predicate types, each of which must be attested."`
	Vulnerabilities *gates.GateLimit `json:"vulnerabilities,omitempty"`
	StatementsBy    []string         `json:"statements_by,omitempty" doc:"With vulnerabilities: only their OpenVEX statements take findings away."`
	Mode            string           `json:"mode,omitempty" enum:"report,enforce" doc:"By default enforce, which refuses pulls."`
}

func (e GateEntry) record(project string) *proto.Gate {
	gate := &proto.Gate{Repositories: orAll(project, e.Repositories), SignedBy: e.SignedBy, Attestations: e.Attestations}
	gate.Enforce = e.Mode != "report"
	if limit := e.Vulnerabilities; limit != nil {
		gate.Vulnerabilities = &proto.VulnerabilityLimit{
			Severity: limit.Severity, Fixed: limit.Fixed, IgnoreUnrated: limit.IgnoreUnrated, RefuseGaps: limit.RefuseGaps, StatementsBy: e.StatementsBy,
		}
	}
	return gate
}
