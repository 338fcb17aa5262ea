package policy

import "github.com/atollregistry/atoll/proto"

// Draft is a text of rules that somebody gives in the place of stored ones. What it repeats of those keeps its meaning.
type Draft struct {
	// Project is empty for the policy.
	Project string
	Text    []byte
	// Stored are the rules that it replaces; nil for none.
	Stored *proto.Policy
	// Reported, if set, knows further gates without a mode that have reported so far. It gets them in that mode.
	Reported func(*proto.Gate) bool
}

// Parse reads the draft as the functions Parse and ParseProjectRules do, and also refuses new patterns that can't mean what was typed.
// Whatever stores rules that a person gives calls it.
func (d Draft) Parse() (*proto.Policy, error) {
	r := &reader{project: d.Project, checkMeaning: meaningCheck(d.Stored)}
	if d.Project == "" {
		return r.policy(d)
	}
	return r.projectRules(d)
}
