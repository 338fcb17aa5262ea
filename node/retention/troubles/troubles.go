// Package troubles finds what the owners of projects should mend: quotas that are nearly used up, and webhooks whose events don't arrive.
// Operators get notes and counts of these, but they are never problems of the cluster.
package troubles

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxNotes bounds the projects that the status names.
	maxNotes = 5
	// A survey reads records of every project. So it is used again for reuse times as long as it took, up to maxReuse.
	reuse    = 100
	maxReuse = 10 * time.Second
)

// The kinds of troubles.
const (
	kindQuota   = "quota"
	kindWebhook = "webhook"
)

// Finder finds troubles in one node's state. It needs no quorum.
type Finder struct {
	store *metadata.Store

	mu    sync.Mutex
	last  survey
	until time.Time
}

// survey has one trouble of each kind for each project that has any, by kind and project. It never changes.
type survey map[string]map[string]string

// New returns a node's Finder.
func New(store *metadata.Store) *Finder { return &Finder{store: store} }

// Of returns all troubles of a project, each with what to do about it.
func (f *Finder) Of(project string) (troubles []string) {
	rules := f.store.LocalPolicy()
	for _, quota := range rules.QuotasIn(project) {
		troubles = append(troubles, f.ofQuota(rules, quota))
	}
	for _, hook := range f.store.LocalWebhooksOf(project) {
		troubles = append(troubles, f.ofWebhook(hook))
	}
	return slices.DeleteFunc(troubles, func(trouble string) bool { return trouble == "" })
}

func (f *Finder) ofQuota(rules *policy.Compiled, quota policy.Quota) string {
	used, err := f.store.LocalUsage(quota.String())
	if err != nil || !quota.Warns(used) { // It may not be counted yet.
		return ""
	}
	return quota.Describe(used) + ": delete images that have no immutable tag, or have an operator raise " + rules.WhoseQuota(quota.Scope)
}

func (f *Finder) ofWebhook(hook *proto.Webhook) string {
	trouble, err := webhook.Trouble(f.store, hook, time.Now())
	if err != nil {
		return fmt.Sprintf("this node can't read how webhook %s is doing: try again", hook.GetName())
	}
	return trouble
}

func (f *Finder) survey() survey {
	f.mu.Lock()
	defer f.mu.Unlock()
	began := time.Now()
	if began.Before(f.until) {
		return f.last
	}
	found, rules := survey{kindQuota: {}, kindWebhook: {}}, f.store.LocalPolicy()
	note := func(kind, project, trouble string) {
		if trouble != "" && found[kind][project] == "" {
			found[kind][project] = trouble
		}
	}
	for _, quota := range rules.AllQuotas() {
		if p := rules.Project(quota.Name); p != nil {
			note(kindQuota, p.Name, f.ofQuota(rules, quota))
		}
	}
	for _, hook := range f.store.LocalWebhooks() {
		if hook.GetProject() != "" {
			note(kindWebhook, hook.GetProject(), f.ofWebhook(hook))
		}
	}
	f.last, f.until = found, time.Now().Add(min(reuse*time.Since(began), maxReuse))
	return found
}

// Notes returns the lines for the status: for each kind of trouble, the first projects that have it, and how many more do.
func (f *Finder) Notes() (notes []string) {
	found := f.survey()
	for _, kind := range []string{kindQuota, kindWebhook} {
		projects := slices.Sorted(maps.Keys(found[kind]))
		for _, project := range projects[:min(len(projects), maxNotes)] {
			notes = append(notes, fmt.Sprintf("project %s: %s", project, found[kind][project]))
		}
		if len(projects) > maxNotes {
			notes = append(notes, fmt.Sprintf("%d projects in all have trouble with a %s, which their owners can see", len(projects), kind))
		}
	}
	return notes
}
