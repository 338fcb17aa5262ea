package apply

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// A dump has configfile.Hidden in the place of each secret. A cluster that has the object keeps its secret. Any other stores that
// word, and pauses the webhook or mirror until a file brings the real one.

// lacksSecrets is the warning for such objects.
const lacksSecrets = "the real secrets of %s are missing: put them in the place of " + configfile.Hidden + ", and apply again; webhooks and mirrors are paused until then"

// webhookOf returns a webhook as a file has it, with its secrets.
func webhookOf(record *proto.Webhook) configfile.Webhook {
	hook := configfile.Webhook{
		URL: configfile.Value{Text: record.GetUrl()}, Repositories: record.GetRepositories(), Actions: record.GetActions(), Format: record.GetFormat(),
		Secret: configfile.Secret{Text: record.GetSecret()}, CA: configfile.Value{Text: strings.TrimSpace(record.GetCa())},
	}
	if len(record.GetHeaders()) > 0 {
		hook.Headers = map[string]configfile.Value{}
	}
	for name, value := range record.GetHeaders() {
		hook.Headers[http.CanonicalHeaderKey(name)] = configfile.Value{Text: value}
	}
	return hook
}

// dumpWebhook hides the URL and the headers. A configfile.Secret is never written.
func dumpWebhook(record *proto.Webhook) configfile.Webhook {
	hook := webhookOf(record)
	hook.URL.Text = seal.ShownURL(record.GetUrl())
	for name := range hook.Headers {
		hook.Headers[name] = configfile.Value{Text: configfile.Hidden}
	}
	return hook
}

func webhookLacksSecrets(hook *proto.Webhook) bool {
	return strings.HasSuffix(hook.GetUrl(), seal.HiddenPath) || hook.GetSecret() == configfile.Hidden ||
		slices.Contains(slices.Collect(maps.Values(hook.GetHeaders())), configfile.Hidden)
}

func (p *plan) planWebhooks() {
	stored := byName(p.Store.LocalWebhooks())
	counts := map[string]int{}
	for _, name := range names(stored) {
		old := stored[name]
		if _, listed := p.in.Webhooks[name]; listed || !p.goes(kindWebhook, name) && !p.losesProject(old.GetProject()) {
			counts[old.GetProject()]++
			continue
		}
		delete(stored, name)
		p.at(stageRemove, p.note(configfile.Remove, kindWebhook, name, nil), func(ctx context.Context) error { return p.Store.DeleteWebhook(ctx, old) })
	}
	var beyondReserve bool
	for _, e := range p.edits(kindWebhook, p.in.Webhooks, stored, webhookOf) {
		project := metadata.ProjectOfWebhook(e.name)
		if p.hasProject(e.at, project, "") {
			p.planWebhook(e.at, e.old, p.wantedWebhook(e))
		}
		if e.old != nil {
			continue
		}
		counts[project]++
		if project == "" {
			p.hasRoom(e.at, counts[project], metadata.MaxWebhooks, "webhooks outside projects")
			continue
		}
		p.hasRoom(e.at, counts[project], metadata.MaxWebhooksPerProject, "webhooks in one project")
		// They are added in any order, so one beyond its project's reserve may be the last.
		beyondReserve = beyondReserve || counts[project] > p.Store.ProjectReserve(metadata.MaxWebhooksPerProject)
		if beyondReserve {
			p.hasRoom(e.at, e.count-counts[""], metadata.MaxProjectWebhooks, "webhooks in all projects")
		}
	}
}

func (p *plan) wantedWebhook(e edit[*proto.Webhook, configfile.Webhook]) *proto.Webhook {
	settings := webhooks.WebhookSettings{
		URL: strings.TrimSpace(e.given.URL.Text), Repositories: e.given.Repositories, Actions: e.given.Actions, Format: e.given.Format,
		Secret: p.keep(e.at.To("secret"), e.old != nil, e.given.Secret.Text, e.old.GetSecret()), CA: e.given.CA.Text,
	}
	if e.old != nil && (settings.URL == configfile.Hidden || settings.URL == seal.ShownURL(e.old.GetUrl())) {
		settings.URL = ""
	} else if e.old != nil && strings.HasSuffix(settings.URL, seal.HiddenPath) {
		p.in.Refusef(e.at.To("url"), "the URL that the cluster keeps has another host: give the whole URL")
	}
	next := &proto.Webhook{Name: e.name, Revision: e.old.GetRevision(), Url: e.old.GetUrl()}
	headers := map[string]string{}
	for _, written := range names(e.given.Headers) {
		at := e.at.To("headers", written)
		name := http.CanonicalHeaderKey(written)
		if _, twice := headers[name]; twice {
			p.in.Refusef(at, "the header %.80s is given twice: join its values with a comma", name)
		}
		value := e.given.Headers[written].Text
		headers[name] = p.keep(at, e.old != nil, value, webhookOf(e.old).Headers[name].Text)
		if kept := value == configfile.Hidden || !p.in.Has(at); kept && headers[name] != configfile.Hidden {
			next.Headers = e.old.GetHeaders() // A stored value stays, so Merge must refuse another URL.
		}
	}
	p.in.Refuse(e.at.To("url"), settings.Merge(next))
	next.Headers = headers
	if e.given.Project != "" && unless(configfile.NoProject, e.given.Project) != next.GetProject() {
		p.in.Refusef(e.at.To("project"), "the name of a webhook says its project: name it PROJECT+NAME for one, and without a plus for none")
	}
	return next
}

// keep returns the secret that a file gives, or the one that the cluster keeps if the file hides it.
func (p *plan) keep(at configfile.Path, exists bool, given, had string) string {
	if given != configfile.Hidden || !exists {
		return given
	}
	if had == "" {
		p.in.Refusef(at, "the cluster has no such secret to keep: give {file: PATH} or {env: NAME} in the place of %s", configfile.Hidden)
	}
	return cmp.Or(had, given)
}

// pauseFor returns whether an object is to be paused, and its details with another line if that changes.
func pauseFor(details []string, paused, lacked, lacks bool) (bool, []string) {
	switch {
	case lacks && !paused:
		return true, append(details, "paused, since it lacks secrets")
	case lacked && !lacks && paused:
		return false, append(details, "resumed, since it has its secrets")
	}
	return paused, details
}

func (p *plan) planWebhook(at configfile.Path, old, next *proto.Webhook) {
	name, details := next.GetName(), configfile.Differences(webhookOf(old), webhookOf(next))
	if webhookLacksSecrets(next) {
		p.warn(lacksSecrets, "webhook "+name)
	}
	if len(details) == 0 {
		return
	}
	if next.GetUrl() != old.GetUrl() { // It is the first line.
		details[0] += ", to " + webhook.Endpoint(next)
	}
	next.Paused, details = pauseFor(details, old.GetPaused(), webhookLacksSecrets(old), webhookLacksSecrets(next))
	put := &proto.PutWebhook{Webhook: next}
	p.in.Refuse(at, p.CheckWebhook(next))
	p.allows(at, &proto.Command{Body: &proto.Command_PutWebhook{PutWebhook: put}})
	p.at(stageConnect, p.put(old != nil, kindWebhook, name, details), func(ctx context.Context) error { return p.Store.PutWebhook(ctx, put) })
}
