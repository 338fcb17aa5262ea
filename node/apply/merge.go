package apply

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A list in a file replaces the cluster's. In the file of a source, it replaces only the entries that the source has given.

// entriesOf returns a policy for each entry of one.
func entriesOf(rules *proto.Policy) (entries []*proto.Policy) {
	for _, rule := range rules.GetRules() {
		entries = append(entries, &proto.Policy{Rules: []*proto.PolicyRule{rule}})
	}
	for _, tags := range rules.GetImmutable() {
		entries = append(entries, &proto.Policy{Immutable: []*proto.ImmutableTags{tags}})
	}
	for _, rule := range rules.GetRetention() {
		entries = append(entries, &proto.Policy{Retention: []*proto.RetentionRule{rule}})
	}
	for _, quota := range rules.GetQuotas() {
		entries = append(entries, &proto.Policy{Quotas: []*proto.Quota{quota}})
	}
	for _, gate := range rules.GetGates() {
		entries = append(entries, &proto.Policy{Gates: []*proto.Gate{gate}})
	}
	return entries
}

// partOf names an entry by its content. These names are stored, so they must not depend on how entries are printed.
func partOf(entry *proto.Policy) string {
	encoded, _ := pb.MarshalOptions{Deterministic: true}.Marshal(entry) // It was read from YAML, so its texts are valid.
	return fmt.Sprintf("entry %.8x", sha256.Sum256(encoded))
}

// mergeRules returns the given entries with those of the cluster that stay, or nil if that leaves the given ones as they are.
func (p *plan) mergeRules(at configfile.Path, old, given *proto.Policy) (merged *proto.Policy) {
	if !p.isOfSource(at) {
		return p.keepUneditedRules(at, given, given, old)
	}
	for _, entry := range entriesOf(given) {
		p.give(at, partOf(entry))
	}
	o := objectAt(at)
	for _, entry := range entriesOf(old) {
		part := partOf(entry)
		if p.prune || p.given[o][part] || p.replaces(at, part) || p.replaced[o][part] {
			continue
		}
		if !p.earlier[o][part] && !p.foreign[o][part] {
			words := strings.ReplaceAll(strings.Trim(policy.Diff(nil, entry), "+ \n"), "\n+", ";")
			p.local[o.describe(words)] = true
		}
		if merged == nil {
			merged = pb.CloneOf(given)
		}
		pb.Merge(merged, entry)
	}
	return cmp.Or(p.keepUneditedRules(at, given, cmp.Or(merged, given), old), merged)
}

// claimPolicy has a source's first file take over the entries of the default policy, which nobody has chosen, and so replace them.
func (p *plan) claimPolicy(at configfile.Path) {
	p.give(at, whole)
	if o := objectAt(at); p.isOfSource(at) && (p.earlier[o] == nil || p.old.policy.GetRevision() == 0) {
		for _, entry := range slices.Concat(entriesOf(policy.Default()), entriesOf(policy.Initial()), p.untouchedEntries()) {
			p.earlier.add(o, partOf(entry))
			p.replaced.add(o, partOf(entry))
		}
	}
}

// untouchedEntries returns those of the policy if it is still the one with which some release has founded the cluster.
func (p *plan) untouchedEntries() []*proto.Policy {
	if p.old.policy.GetRevision() > 0 {
		return nil
	}
	return entriesOf(p.old.policy)
}

// mergeGroups returns the given groups of an account with its old ones that stay.
func (p *plan) mergeGroups(at configfile.Path, old, given []string) []string {
	if !p.isOfSource(at) {
		return given
	}
	if !p.in.Has(at.To("groups")) {
		given = nil
	}
	for _, group := range given {
		p.give(at, "group "+group)
	}
	for _, group := range old {
		if !p.prune && !p.drops(at, "group "+group) {
			given = append(given, group)
		}
	}
	return given
}
