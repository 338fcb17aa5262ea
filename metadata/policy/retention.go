package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	keyRetention      = "retention"
	keyKeep           = "keep"
	keyNewest         = "newest"
	keyPushedWithin   = "pushed-within"
	keyPulledWithin   = "pulled-within"
	keyUntaggedAfter  = "untagged-after"
	keyNewestOf       = "newest-of"
	keyLabels         = "labels"
	keyExpireByLabel  = "expire-by-label"
	keyByImage        = "by-image"
	keyNewestUntagged = "newest-untagged"
)

// InUseFor is how long after its last pull an image counts as in use.
const InUseFor = 30 * 24 * time.Hour

// Retention is what all rules of retention for a repository say together. A tag stays if any rule keeps it, so each value is
// the highest of any rule. Package retention applies it.
type Retention struct {
	// TagRules are the numbers of the rules that say which tags to keep, from 1. Without any, all tags stay.
	TagRules                   []int
	Newest                     int
	PushedWithin, PulledWithin time.Duration
	// Tags are patterns.
	Tags []string
	// NewestOf keep the newest of some tags.
	NewestOf []NewestOf
	// Labels are labels or annotations that keep a tag, each as NAME or NAME=PATTERN.
	Labels []string
	// ExpiryRules are the numbers of the rules that let a tag go by its image's label quay.expires-after.
	ExpiryRules []int
	// UntaggedRule is the number of the rule that UntaggedAfter is from; 0 if no rule is about untagged images.
	UntaggedRule  int
	UntaggedAfter time.Duration
	// CollectAfter is the setting collect.untagged, which the caller adds. It counts without UntaggedAfter, for what was never tagged or pulled.
	CollectAfter time.Duration
	// NewestUntagged is how many of the newest images without a tag stay beyond that.
	NewestUntagged int
	// ByImage says that the tags of an image count as one, and stay together. The image then goes with them, unless it was used within
	// AfterLastTag, which is UntaggedAfter by those rules alone that don't go by image.
	ByImage      bool
	AfterLastTag time.Duration
	// AfterLastPull is how long after its last pull an image stays whose tags the rules take. It is InUseFor, unless they have
	// pulled-within. It is 0 where AfterLastTag states the time.
	AfterLastPull time.Duration
	// AlsoByTag says that another rule counts the newest tags one by one. What it keeps stays too.
	AlsoByTag bool
	// PolicyRules is how many retention rules the policy has. Those of the repository's project have the numbers that follow.
	PolicyRules int

	// patterns are Tags, compiled.
	patterns []tagPattern
}

// NewestOf keeps the newest of the tags that it has.
type NewestOf struct {
	Newest   int
	patterns []tagPattern
}

// Has reports whether a tag is among those that it counts.
func (n NewestOf) Has(tag string) bool { return matchesAnyTag(n.patterns, tag) }

// Any reports whether there is a rule.
func (r *Retention) Any() bool {
	return len(r.TagRules) > 0 || len(r.ExpiryRules) > 0 || r.UntaggedAfter > 0
}

// Split sorts numbers of rules into those of the policy and those of the project, which then count from 1 too.
func (r *Retention) Split(numbers []int) (ofPolicy, ofProject []int) {
	ofPolicy = []int{}
	for _, n := range numbers {
		if n > r.PolicyRules {
			ofProject = append(ofProject, n-r.PolicyRules)
		} else {
			ofPolicy = append(ofPolicy, n)
		}
	}
	return ofPolicy, ofProject
}

// Names reports whether a tag is kept for its name.
func (r *Retention) Names(tag string) bool {
	if len(r.patterns) != len(r.Tags) { // A program has set Tags itself.
		return matchesAnyTag(compileTags(r.Tags), tag)
	}
	return matchesAnyTag(r.patterns, tag)
}

// KeepsLabel reports whether a tag is kept if its image has this label or annotation.
func (r *Retention) KeepsLabel(name, value string) bool {
	return slices.ContainsFunc(r.Labels, func(label string) bool {
		wanted, pattern, hasValue := strings.Cut(label, "=")
		return wanted == name && (!hasValue || matchGlob(pattern, value))
	})
}

type compiledRetention struct {
	repositories []repositoryPattern
	tags         []tagPattern
	newestOf     []NewestOf
	*proto.RetentionRule
}

func compileRetention(rule *proto.RetentionRule) compiledRetention {
	compiled := compiledRetention{repositories: compileRepositories(rule.GetRepositories()), tags: compileTags(rule.GetKeep().GetTags()), RetentionRule: rule}
	for _, of := range rule.GetKeep().GetNewestOf() {
		compiled.newestOf = append(compiled.newestOf, NewestOf{int(of.GetNewest()), compileTags(of.GetTags())})
	}
	return compiled
}

// Retention returns what the rules say about a repository.
func (c *Compiled) Retention(repository string) *Retention {
	r, rules := &Retention{PolicyRules: len(c.retention)}, c.retention
	if p := c.Project(repository); p != nil && len(p.retention) > 0 {
		rules = slices.Concat(rules, p.retention)
	}
	for i, rule := range rules {
		if matchesAny(rule.repositories, repository) == noPattern {
			continue
		}
		if keep := rule.GetKeep(); keep != nil {
			r.TagRules = append(r.TagRules, i+1)
			r.Newest = max(r.Newest, int(keep.GetNewest()))
			r.PushedWithin = max(r.PushedWithin, milliseconds(keep.GetPushedWithinMs()))
			r.PulledWithin = max(r.PulledWithin, milliseconds(keep.GetPulledWithinMs()))
			r.Tags, r.patterns = append(r.Tags, keep.GetTags()...), append(r.patterns, rule.tags...)
			r.NewestOf, r.Labels = append(r.NewestOf, rule.newestOf...), append(r.Labels, keep.GetLabels()...)
		}
		if r.NewestUntagged = max(r.NewestUntagged, int(rule.GetNewestUntagged())); rule.GetKeep().GetByImage() {
			r.ByImage = true
		} else {
			r.AlsoByTag = r.AlsoByTag || rule.GetKeep().GetNewest() > 0 || len(rule.newestOf) > 0
			r.AfterLastTag = max(r.AfterLastTag, milliseconds(rule.GetUntaggedAfterMs()))
		}
		if rule.GetExpireByLabel() {
			r.ExpiryRules = append(r.ExpiryRules, i+1)
		}
		if rule.GetKeep() != nil || rule.GetExpireByLabel() {
			r.AfterLastPull = max(r.AfterLastPull, cmp.Or(milliseconds(rule.GetKeep().GetPulledWithinMs()), InUseFor))
		}
		if after := milliseconds(rule.GetUntaggedAfterMs()); after > r.UntaggedAfter {
			r.UntaggedRule, r.UntaggedAfter = i+1, after
		}
	}
	if r.AfterLastTag > 0 {
		r.AfterLastPull = 0
	}
	return r
}

// UntaggedAfter returns for how long the rules keep a repository's untagged images; 0 if they leave that to collection.
func (c *Compiled) UntaggedAfter(repository string) time.Duration {
	return c.Retention(repository).UntaggedAfter
}

// SameRetention reports whether two policies have the same rules of retention and the same immutable tags, in whatever
// order: retention takes the same by both.
func SameRetention(a, b *proto.Policy) bool {
	about := func(p *proto.Policy) *proto.Policy {
		return &proto.Policy{Retention: p.GetRetention(), Immutable: p.GetImmutable()}
	}
	return Diff(about(a), about(b)) == ""
}

func checkRetention(rule *proto.RetentionRule) error {
	keep := rule.GetKeep()
	times := []int64{keep.GetPushedWithinMs(), keep.GetPulledWithinMs(), rule.GetUntaggedAfterMs()}
	switch {
	case slices.Min(times) < 0 || slices.Max(times) > maxAge.Milliseconds():
		return errors.New("a time is negative, or longer than 100 years")
	case keep == nil && rule.GetUntaggedAfterMs() == 0 && !rule.GetExpireByLabel():
		return errors.New("it says nothing: give it keep, untagged-after or expire-by-label")
	case rule.GetNewestUntagged() > 0 && rule.GetUntaggedAfterMs() == 0:
		return errors.New("newest-untagged does not say when the other untagged images go: add untagged-after")
	case keep != nil && pb.Size(keep) == pb.Size(&proto.KeepTags{ByImage: keep.GetByImage()}):
		return errors.New("keep is empty, so every tag would go: give it newest, newest-of, pushed-within, pulled-within, tags or labels")
	case len(keep.GetNewestOf()) > maxNewestOf:
		return fmt.Errorf("newest-of has more than %d entries", maxNewestOf)
	case slices.ContainsFunc(keep.GetNewestOf(), func(of *proto.NewestOf) bool { return of.GetNewest() == 0 }):
		return errors.New("an entry of newest-of keeps no tag: give it newest")
	}
	return nil
}

// maxNewestOf bounds the entries of newest-of in a rule: each is a pass over all tags.
const maxNewestOf = 100

func checkLabel(text string) error {
	name, pattern, _ := strings.Cut(text, "=")
	switch {
	case len(text) > MaxPatternBytes:
		return fmt.Errorf("label %.40q... is longer than %d bytes", text, MaxPatternBytes)
	case name == "" || strings.ContainsAny(name, "*? ") || pattern != strings.TrimSpace(pattern):
		return fmt.Errorf("label %q: write NAME or NAME=VALUE without spaces around the =; only the value can have * and ?", text)
	}
	return nil
}

func (r *reader) retention(node *yaml.Node) *proto.RetentionRule {
	const what = "a rule of retention"
	fields := r.mapping(node, what, nil, keyRepositories, keyKeep, keyUntaggedAfter, keyExpireByLabel, keyNewestUntagged)
	rule := &proto.RetentionRule{
		Repositories:    r.repositories(node, fields, what),
		UntaggedAfterMs: r.number(fields, keyUntaggedAfter, parseMilliseconds),
		ExpireByLabel:   r.yes(fields, keyExpireByLabel),
		NewestUntagged:  uint32(r.number(fields, keyNewestUntagged, parseCount)),
	}
	if fields[keyKeep] == nil {
		return rule
	}
	keep := r.mapping(fields[keyKeep], keyKeep, nil, keyNewest, keyNewestOf, keyPushedWithin, keyPulledWithin, keyTags, keyLabels, keyByImage)
	rule.Keep = &proto.KeepTags{
		Newest:         uint32(r.number(keep, keyNewest, parseCount)),
		PushedWithinMs: r.number(keep, keyPushedWithin, parseMilliseconds),
		PulledWithinMs: r.number(keep, keyPulledWithin, parseMilliseconds),
		Tags:           r.list(keep, keyTags, r.checkTags),
		Labels:         r.list(keep, keyLabels, checkLabel),
		ByImage:        r.yes(keep, keyByImage),
	}
	for _, node := range r.sequence(keep[keyNewestOf], keyNewestOf) {
		keys := []string{keyTags, keyNewest}
		of := r.mapping(node, "an entry of newest-of", keys, keys...)
		rule.Keep.NewestOf = append(rule.Keep.NewestOf, &proto.NewestOf{Tags: r.list(of, keyTags, r.checkTags), Newest: uint32(r.number(of, keyNewest, parseCount))})
	}
	return rule
}

func retentionNode(rule *proto.RetentionRule) *yaml.Node {
	addAge := func(node *yaml.Node, key string, ms int64) { addValue(node, ms > 0, key, FormatAge(milliseconds(ms))) }
	addList := func(node *yaml.Node, key string, texts []string) {
		if len(texts) > 0 {
			addNode(node, key, sortedNode(texts))
		}
	}
	node := mappingNode(keyRepositories, sortedNode(rule.GetRepositories()))
	if keep := rule.GetKeep(); keep != nil {
		inner := mappingNode()
		addValue(inner, keep.GetNewest() > 0, keyNewest, fmt.Sprint(keep.GetNewest()))
		addSection(inner, keyNewestOf, keep.GetNewestOf(), func(of *proto.NewestOf) *yaml.Node {
			entry := mappingNode(keyTags, sortedNode(of.GetTags()))
			addValue(entry, true, keyNewest, fmt.Sprint(of.GetNewest()))
			return entry
		})
		addAge(inner, keyPushedWithin, keep.GetPushedWithinMs())
		addAge(inner, keyPulledWithin, keep.GetPulledWithinMs())
		addList(inner, keyTags, keep.GetTags())
		addList(inner, keyLabels, keep.GetLabels())
		addValue(inner, keep.GetByImage(), keyByImage, "true")
		addNode(node, keyKeep, inner)
	}
	addAge(node, keyUntaggedAfter, rule.GetUntaggedAfterMs())
	addValue(node, rule.GetNewestUntagged() > 0, keyNewestUntagged, fmt.Sprint(rule.GetNewestUntagged()))
	addValue(node, rule.GetExpireByLabel(), keyExpireByLabel, "true")
	return node
}
