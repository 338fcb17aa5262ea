package apply

import (
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Before 0.8.0 a gate without a mode only reported, and unattended runs have recorded it so. Such a file has not changed, so it must
// keep that meaning. Later runs mark the gates that say 'mode: report', so that it counts as an edit when that line goes.

// statedPart precedes the name of such a gate in the record of its object.
const statedPart = "stated "

// parseRules reads the policy, or the rules of a project, as they replace the stored ones.
func (p *plan) parseRules(at configfile.Path, text configfile.Rules) (*proto.Policy, error) {
	draft := policy.Draft{Text: []byte(text), Stored: p.old.policy}
	if at[0] != kindPolicy {
		draft.Project = at[1]
		draft.Stored = p.old.projects[at[1]].GetRules()
	}
	if p.logins.unattended {
		earlier := p.logins.earlier[contentObject(at)]
		draft.Reported = func(gate *proto.Gate) bool { return earlier[nameGate(gate)] && !earlier[statedPart+nameGate(gate)] }
	}
	return draft.Parse()
}

func nameGate(gate *proto.Gate) string {
	return nameEntry(partOf(&proto.Policy{Gates: []*proto.Gate{gate}}), "").whole
}

// withModes returns the content of an object with the mode that each of its gates has in this run.
func (p *plan) withModes(at configfile.Path, content any) any {
	switch content := content.(type) {
	case configfile.Rules:
		return p.rulesWithModes(at, content)
	case configfile.Project:
		content.Rules = p.rulesWithModes(at, content.Rules)
		return content
	}
	return content
}

// rulesWithModes also marks the gates that say themselves that they report.
func (p *plan) rulesWithModes(at configfile.Path, text configfile.Rules) configfile.Rules {
	for _, gate := range parsedRules(at, text).GetGates() {
		if !gate.GetEnforce() {
			p.logins.given.add(contentObject(at), statedPart+nameGate(gate))
		}
	}
	rules, _ := p.parseRules(at, text) // The plan for the whole files has checked them.
	return configfile.Rules(policy.StoredText(rules.GetText()))
}

// decidesGates reports whether the next rules give a mode to a gate that is stored without one. Then they are worth writing.
func decidesGates(old, next *proto.Policy) bool {
	return len(policy.UndecidedGates(next)) < len(policy.UndecidedGates(old))
}
