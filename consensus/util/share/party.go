package share

import (
	"cmp"
	"context"
)

// Party is who work is done for. The zero value is the node itself.
type Party struct {
	// Name is the same for all who have one share together, such as the robots of a project.
	Name string
	// Account and Project tell operators who it is, and where. Both may be empty.
	Account, Project string
	// Operator gives it a reserve that no other party can use.
	Operator bool
	// Pressure hears of the pools that keep it waiting; nil for nobody.
	Pressure *Pressure
}

// String names the party for operators.
func (p Party) String() string {
	if p.Account != "" && p.Project != "" {
		return p.Account + " in project " + p.Project
	}
	return cmp.Or(p.Account, p.Name, "the node itself")
}

type partyKey struct{}

// WithParty returns a context whose work counts for a party.
func WithParty(ctx context.Context, party Party) context.Context {
	return context.WithValue(ctx, partyKey{}, party)
}

// PartyOf returns who the work of a context counts for.
func PartyOf(ctx context.Context) Party {
	party, _ := ctx.Value(partyKey{}).(Party)
	return party
}
