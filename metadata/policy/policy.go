// Package policy decides who may do what in which repository, which tags are immutable, and which rules of retention
// and quotas hold there. It consists of pure functions; the state machine stores the policy.
//
// A policy is a list of rules. Each gives rights to subjects in repositories, and nobody has any other rights. Rules
// only add rights, so their order does not matter, and each can be understood alone.
package policy

import (
	_ "embed"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Rights is a set of rights.
type Rights uint8

// The rights. Each of the others includes Pull: clients that push ask for both at once (docker requests the scope
// "pull,push"), look for blobs before they send them, and read a manifest before they delete it. Nobody needs the right
// to write without reading, and clients would fail with it.
const (
	// Pull reads manifests, blobs, tags and referrers.
	Pull Rights = 1 << iota
	// Push uploads blobs, and creates and moves tags.
	Push
	// Delete deletes manifests, tags and blobs.
	Delete
	// Admin includes all others, and operations on a whole repository.
	Admin
	// Operate is for the cluster: nodes, accounts, the policy. It counts only in rules for all repositories, "**", where
	// Admin includes it.
	Operate
	// Audit reads what Operate can, without secrets, and changes nothing. It too counts only in rules for "**".
	Audit

	// All is what Admin gives in a repository.
	All = Pull | Push | Delete | Admin
)

// rightNames are the names of rights in a policy, in display order.
var rightNames = []struct {
	right Rights
	name  string
}{{Pull, "pull"}, {Push, "push"}, {Delete, "delete"}, {Admin, "admin"}, {Operate, "operate"}, {Audit, "audit"}}

// Has reports whether all of the wanted rights are in the set.
func (r Rights) Has(wanted Rights) bool { return r&wanted == wanted }

// String lists the rights as a policy does, such as "pull, push"; "nothing" for none.
func (r Rights) String() string {
	var names []string
	for _, known := range rightNames {
		if r.Has(known.right) {
			names = append(names, known.name)
		}
	}
	if len(names) == 0 {
		return "nothing"
	}
	return strings.Join(names, ", ")
}

// rightOf returns what a right in a policy gives, including what it implies.
func rightOf(name string) (Rights, error) {
	if name == RightBypass || name == rightReport {
		return Pull, nil
	}
	for _, known := range rightNames {
		switch {
		case known.name != name:
		case known.right == Admin:
			return All, nil
		case known.right == Operate, known.right == Audit:
			return known.right, nil
		default:
			return known.right | Pull, nil
		}
	}
	return 0, fmt.Errorf("unknown right %q: the rights are pull, push, delete, admin, operate, audit, report and bypass-gates", name)
}

// Initial returns the policy that a new cluster stores as revision 0. Comments in its text explain it. The caller owns the message.
func Initial() *proto.Policy { return builtIn(initialText) }

// Default returns the policy of a cluster that has stored none, since it was founded below level 5. It must not change: an upgrade
// leaves permissions as they are. The caller owns the message.
func Default() *proto.Policy { return builtIn(defaultText) }

func builtIn(text []byte) *proto.Policy {
	p, err := Parse(text)
	if err != nil {
		panic("the default policy is part of the program: " + err.Error()) // a test parses it
	}
	return p
}

//go:embed default.yaml
var defaultText []byte

//go:embed initial.yaml
var initialText []byte
