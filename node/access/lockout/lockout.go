// Package lockout has the one check that keeps a change of accounts or of the policy from shutting operators out.
package lockout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Access is what decides who may operate a cluster.
type Access struct {
	Policy *proto.Policy
	// Accounts are by name.
	Accounts map[string]*proto.Account
	// IsOutsider reports whether a user or a group of the policy can log in without an account.
	IsOutsider func(subject string) bool
}

// Advice follows the reason of a refusal.
const Advice = "give another account the permission operate and let it make this change, or confirm it with --force"

// Check says why a change would lock out its author or the last operator. It returns nil if it would do neither.
func Check(author login.Identity, before, after Access) error {
	if err := checkAuthor(author, before, after); err != nil {
		return fmt.Errorf("%w, which would lock you out", err)
	}
	if before.hasOperator() && !after.hasOperator() {
		return errors.New("no account would be left to operate the cluster, except on a node")
	}
	return nil
}

// checkAuthor passes whoever is at a node's socket, and whoever is no operator anyway.
func checkAuthor(author login.Identity, before, after Access) error {
	who := author.Subject
	if !author.Presented || author.Method == login.MethodOperator || !policy.Compile(before.Policy).Operates(who) {
		return nil
	}
	switch old, next := before.accountOf(who), after.accountOf(who); {
	case old == nil && next != nil:
		return errors.New("this account would take the place of your own login")
	case old == nil:
	case next == nil:
		return errors.New("your own account would be removed")
	case next.GetDisabled():
		return errors.New("your own account would be disabled")
	default:
		who = metadata.SubjectOf(next)
	}
	if !policy.Compile(after.Policy).Operates(who) {
		return fmt.Errorf("%s would lose the permission to operate the cluster", who)
	}
	return nil
}

// accountOf returns nil for somebody who logs in without an account.
func (a Access) accountOf(who policy.Subject) *proto.Account {
	name, _ := policy.FoldName(who.Name)
	account := a.Accounts[name]
	if account == nil || metadata.SubjectOf(account).Kind != who.Kind {
		return nil
	}
	return account
}

// hasOperator reports whether an enabled account operates the cluster. Those who log in without one can't be listed, so a rule that
// lets some of them operate counts too.
func (a Access) hasOperator() bool {
	rules := policy.Compile(a.Policy)
	for _, account := range a.Accounts {
		if !account.GetDisabled() && rules.Operates(metadata.SubjectOf(account)) {
			return true
		}
	}
	for _, rule := range a.Policy.GetRules() {
		for _, subject := range rule.GetSubjects() {
			_, name, _ := strings.Cut(subject, ":")
			if a.IsOutsider(subject) && rules.Operates(policy.Subject{Kind: policy.User, Name: name, Groups: []string{name}}) {
				return true
			}
		}
	}
	return false
}
