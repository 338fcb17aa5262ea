package permissions

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// AccessOutlet is a webhook that is sent events, a mirror that copies images to another registry, or a group of edges that opens
// repositories to everybody who reaches it, or keeps them warm.
type AccessOutlet struct {
	Kind         string   `json:"kind" enum:"webhook,mirror,edges,warming"`
	Name         string   `json:"name,omitempty" doc:"That of a webhook or mirror is absent unless you manage it."`
	Target       string   `json:"target,omitempty" doc:"The scheme and host that it sends to. Absent unless you manage it."`
	Repositories []string `json:"repositories" doc:"Those of its patterns that match here."`
	Paused       bool     `json:"paused,omitempty"`
}

// String says in words what goes where.
func (o AccessOutlet) String() string {
	if o.Kind == "edges" {
		return "everybody who reaches an edge of the group " + o.Name + " may pull, without a login"
	}
	if o.Kind == "warming" {
		return "the edges of the group " + o.Name + " fetch the images that it keeps warm, and so can whoever has its token"
	}
	what, paused := "events", ""
	if o.Kind == "mirror" {
		what = "images"
	}
	if o.Paused {
		paused = " (paused)"
	}
	if o.Name == "" {
		return "a " + o.Kind + " that somebody else manages sends " + what + " out" + paused
	}
	return o.Kind + " " + o.Name + " sends " + what + " to " + o.Target + paused
}

// Outlets returns those of a scope. Their names and targets are for those who manage them, since they may tell of other projects.
func Outlets(ctx context.Context, a *api.API, store *metadata.Store, rules *policy.Compiled, scope policy.Scope) []AccessOutlet {
	outlets, survey := []AccessOutlet{}, rules.Survey(scope)
	who, operates := api.CallerOf(ctx).Subject, a.Operates(ctx)
	add := func(kind string, of outlet, patterns []string, manages func() bool) {
		shown := AccessOutlet{Kind: kind, Repositories: patterns, Paused: of.GetPaused()}
		if len(shown.Repositories) == 0 {
			return
		}
		if operates || manages() {
			shown.Name, shown.Target = of.GetName(), originOf(of.GetUrl())
		}
		outlets = append(outlets, shown)
	}
	for _, hook := range store.LocalWebhooks() {
		add("webhook", hook, survey.Reaching(hook.GetRepositories()), func() bool { return ManagesWebhook(rules, who, hook) })
	}
	for _, mirror := range store.LocalMirrors() {
		if mirror.GetPushes() && (scope.Tree || !rules.Cached(scope.Name)) { // Mirrors leave out what an upstream fills.
			patterns := survey.Reaching(mirror.GetRepositories())
			if mirror.PublishesPrivate == nil { // An earlier release has stored it, and it still copies all that it matches.
				patterns = survey.Matching(mirror.GetRepositories())
			}
			add("mirror", mirror, patterns, func() bool { return false })
		}
	}
	for _, group := range store.LocalEdgeGroups() {
		if open := survey.Reaching(group.GetOpen()); len(open) > 0 {
			outlets = append(outlets, AccessOutlet{Kind: "edges", Name: group.GetName(), Repositories: open})
		}
		if warm := survey.Reaching(warmPatterns(group)); len(warm) > 0 {
			outlets = append(outlets, AccessOutlet{Kind: "warming", Name: group.GetName(), Repositories: warm})
		}
	}
	return outlets
}

func warmPatterns(group *proto.EdgeGroup) (patterns []string) {
	for _, rule := range group.GetRules() {
		patterns = append(patterns, rule.GetRepositories())
	}
	for _, image := range group.GetImages() {
		if image.GetUntilUnixMs() > time.Now().UnixMilli() {
			patterns = append(patterns, image.GetRepository())
		}
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// outlet is what webhooks and mirrors have in common.
type outlet interface {
	GetName() string
	GetUrl() string
	GetPaused() bool
}

// ManagesWebhook reports whether somebody owns the project of a webhook or, if it has none, manages all its repositories.
func ManagesWebhook(rules *policy.Compiled, who policy.Subject, hook *proto.Webhook) bool {
	if hook.GetProject() != "" {
		return rules.Owns(who, hook.GetProject())
	}
	return rules.Manager(who).Outside(hook.GetRepositories()) == ""
}

// originOf returns the scheme and host of a URL, whose other parts may be secret.
func originOf(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return parsed.Scheme + "://" + parsed.Host
}
