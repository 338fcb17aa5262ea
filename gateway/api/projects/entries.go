package projects

import (
	"errors"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ImmutableEntry is an entry of immutable tags in a project's rules.
type ImmutableEntry struct {
	Repositories []string `json:"repositories,omitempty" doc:"Patterns. Without any, it is for the whole project."`
	Tags         []string `json:"tags" doc:"Patterns."`
}

// RetentionEntry is a retention rule in a project's rules. A tag stays if any field keeps it.
type RetentionEntry struct {
	Repositories   []string      `json:"repositories,omitempty" doc:"Patterns. Without any, it is for the whole project."`
	Newest         uint32        `json:"newest,omitempty" doc:"Keeps this many of the newest tags of each repository."`
	NewestOf       []NewestEntry `json:"newest_of,omitempty"`
	PushedWithin   string        `json:"pushed_within,omitempty" doc:"Keeps tags that were pushed within a time like 14d or 12h."`
	PulledWithin   string        `json:"pulled_within,omitempty" doc:"Keeps tags that were pulled within this time."`
	Tags           []string      `json:"tags,omitempty" doc:"Keeps tags that match one of these patterns."`
	Labels         []string      `json:"labels,omitempty" doc:"Keeps tags whose image has one of these labels."`
	UntaggedAfter  string        `json:"untagged_after,omitempty" doc:"Deletes untagged images after this time."`
	ExpireByLabel  bool          `json:"expire_by_label,omitempty" doc:"Lets a tag go by its image's label quay.expires-after."`
	NewestUntagged uint32        `json:"newest_untagged,omitempty" doc:"Keeps this many of the newest untagged images in addition."`
	ByImage        bool          `json:"by_image,omitempty" doc:"Keeps all tags of an image if one stays, and counts images."`
}

// NewestEntry keeps the newest of the tags that match one of some patterns.
type NewestEntry struct {
	Tags   []string `json:"tags"`
	Newest uint32   `json:"newest"`
}

// KeepsTags reports whether the rule says which tags stay, so that the others go.
func (e RetentionEntry) KeepsTags() bool {
	return e.Newest > 0 || e.PushedWithin != "" || e.PulledWithin != "" || len(e.NewestOf)+len(e.Tags)+len(e.Labels) > 0
}

// EntryChange adds or removes single entries of a project's rules. Their text keeps its comments.
type EntryChange struct {
	AddImmutable    *ImmutableEntry `json:"add_immutable,omitempty"`
	AddRetention    *RetentionEntry `json:"add_retention,omitempty"`
	RemoveImmutable int             `json:"remove_immutable,omitempty" doc:"The number of an entry of immutable, from 1. Requires revision."`
	RemoveRetention int             `json:"remove_retention,omitempty" doc:"The number of an entry of retention, from 1. Requires revision."`
	AddGate         *GateEntry      `json:"add_gate,omitempty"`
	RemoveGate      int             `json:"remove_gate,omitempty" doc:"The number of a gate, from 1. Requires revision."`
}

// applyEntries makes the change's part that is about single entries.
func (c ProjectChange) applyEntries(p *proto.Project) error {
	switch {
	case c.EntryChange == EntryChange{}:
		return nil
	case c.Rules != nil:
		return api.Invalid("the change has both all rules and single entries: send one of them")
	case c.Revision == 0 && (c.RemoveImmutable != 0 || c.RemoveRetention != 0 || c.RemoveGate != 0):
		return api.Invalid("the numbers of entries change: send the revision in which you have read them")
	}
	add := &proto.Policy{}
	if e := c.AddImmutable; e != nil {
		add.Immutable = []*proto.ImmutableTags{{Repositories: orAll(p.GetName(), e.Repositories), Tags: e.Tags}}
	}
	if e := c.AddRetention; e != nil {
		rule, err := e.parse(p.GetName())
		if err != nil {
			return api.Invalid("%v", err)
		}
		add.Retention = []*proto.RetentionRule{rule}
	}
	if e := c.AddGate; e != nil {
		add.Gates = []*proto.Gate{e.record(p.GetName())}
	}
	entries := policy.RulesEdit{Add: add, RemoveImmutable: c.RemoveImmutable, RemoveRetention: c.RemoveRetention, RemoveGate: c.RemoveGate}
	rules, err := policy.EditProjectRules(p.GetName(), p.GetRules(), entries)
	if err != nil {
		return api.Invalid("%v", err)
	}
	if p.Rules = rules; len(rules.GetText()) == 0 {
		p.Rules = nil
	}
	return nil
}

// orAll returns the patterns, or the one for the whole project if there are none.
func orAll(project string, patterns []string) []string {
	if len(patterns) == 0 {
		return []string{policy.Scope{Name: project, Tree: true}.String()}
	}
	return patterns
}

func (e RetentionEntry) parse(project string) (*proto.RetentionRule, error) {
	var faults []error
	ms := func(text string) int64 {
		if text == "" {
			return 0
		}
		age, err := policy.ParseAge(text)
		faults = append(faults, err)
		return age.Milliseconds()
	}
	rule := &proto.RetentionRule{Repositories: orAll(project, e.Repositories), UntaggedAfterMs: ms(e.UntaggedAfter), ExpireByLabel: e.ExpireByLabel}
	rule.NewestUntagged = e.NewestUntagged
	if e.KeepsTags() {
		rule.Keep = &proto.KeepTags{Newest: e.Newest, PushedWithinMs: ms(e.PushedWithin), PulledWithinMs: ms(e.PulledWithin), Tags: e.Tags, Labels: e.Labels}
		rule.Keep.ByImage = e.ByImage
		for _, of := range e.NewestOf {
			rule.Keep.NewestOf = append(rule.Keep.NewestOf, &proto.NewestOf{Tags: of.Tags, Newest: of.Newest})
		}
	}
	return rule, errors.Join(faults...)
}

// entriesOf returns a project's rules in the order of their text.
func entriesOf(rules *proto.Policy) (immutable []ImmutableEntry, retention []RetentionEntry) {
	age := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return policy.FormatAge(time.Duration(ms) * time.Millisecond)
	}
	for _, tags := range rules.GetImmutable() {
		immutable = append(immutable, ImmutableEntry{tags.GetRepositories(), tags.GetTags()})
	}
	for _, rule := range rules.GetRetention() {
		keep := rule.GetKeep()
		e := RetentionEntry{
			Repositories: rule.GetRepositories(), Newest: keep.GetNewest(), PushedWithin: age(keep.GetPushedWithinMs()), PulledWithin: age(keep.GetPulledWithinMs()),
			Tags: keep.GetTags(), Labels: keep.GetLabels(), UntaggedAfter: age(rule.GetUntaggedAfterMs()), ExpireByLabel: rule.GetExpireByLabel(),
			NewestUntagged: rule.GetNewestUntagged(), ByImage: keep.GetByImage(),
		}
		for _, of := range keep.GetNewestOf() {
			e.NewestOf = append(e.NewestOf, NewestEntry{of.GetTags(), of.GetNewest()})
		}
		retention = append(retention, e)
	}
	return immutable, retention
}
