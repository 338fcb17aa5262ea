package webhooks

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/internal/merge"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxTeamWebhooks bounds the webhooks outside projects of somebody who is no operator, so that they leave room for others.
const maxTeamWebhooks = 20

// operatorsWebhooks is how many of metadata.MaxWebhooks only operators can add.
const operatorsWebhooks = 20

// NewWebhook is a webhook to add.
type NewWebhook struct {
	Name string `json:"name" doc:"PROJECT+NAME for one that belongs to a project."`
	WebhookSettings
}

// WebhookSettings say what a webhook gets, and how. What is left out has its default in a new one, and stays in a change.
type WebhookSettings struct {
	URL          string            `json:"url,omitempty" doc:"Only its scheme and host are ever shown again."`
	Repositories []string          `json:"repositories,omitempty" doc:"Names, or patterns like team/**. By default all, or all of its project."`
	Actions      []string          `json:"actions,omitempty" doc:"Any of push, tag (pushes with a tag), delete, mount, pull, vulnerability, withdrawal, ban, exception, signer and problem. By default push and delete, and tag for a chat."`
	Format       string            `json:"format,omitempty" doc:"docker, the default, cloudevents or chat."`
	Headers      map[string]string `json:"headers,omitempty" doc:"Headers to send with each request. Their values are never shown again."`
	Secret       string            `json:"secret,omitempty" doc:"The key of X-Atoll-Signature. It is never shown again."`
	CA           string            `json:"ca,omitempty" doc:"The CA of the endpoint's certificate, in PEM. By default those of the system."`
	NoCA         bool              `json:"no_ca,omitempty" doc:"Forget the CA."`
}

// ParseHeaders reads headers as people write them: NAME=VALUE, or NAME: VALUE. It skips empty lines.
func ParseHeaders(lines []string) (map[string]string, error) {
	headers := map[string]string{}
	for _, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		at := strings.IndexAny(line, "=:")
		if at < 0 {
			return nil, api.Invalid("a header has no value: write NAME=VALUE")
		}
		name := http.CanonicalHeaderKey(strings.TrimSpace(line[:at]))
		if _, twice := headers[name]; twice {
			return nil, api.Invalid("a header is given twice: join its values with a comma")
		}
		headers[name] = strings.TrimSpace(line[at+1:])
	}
	return headers, nil
}

// Merge sets what is given in a record, and the defaults of what it still lacks. The API and apply both call it.
func (s WebhookSettings) Merge(hook *proto.Webhook) error {
	oldURL := hook.GetUrl()
	hook.Url = cmp.Or(strings.TrimSpace(s.URL), oldURL)
	hook.Repositories = merge.List(s.Repositories, hook.GetRepositories())
	hook.Actions = merge.List(s.Actions, hook.GetActions())
	hook.Format = cmp.Or(s.Format, hook.GetFormat())
	hook.Secret = cmp.Or(s.Secret, hook.GetSecret())
	hook.Ca = merge.Removable(s.CA, hook.GetCa(), s.NoCA)
	webhook.SetDefaults(hook)
	if len(s.Headers) > 0 {
		hook.Headers = s.Headers
	} else if len(hook.GetHeaders()) > 0 && hook.GetUrl() != oldURL {
		return api.Invalid("its headers are secret, and not sent to another URL: give them again with it")
	}
	return nil
}

func (r *routes) add(ctx context.Context, in *struct{ Body NewWebhook }) (*Webhook, error) {
	hook := &proto.Webhook{Name: in.Body.Name, Project: metadata.ProjectOfWebhook(in.Body.Name)}
	old, err := r.store.Webhook(ctx, hook.GetName())
	if err == nil && hook.GetProject() != "" { // This comes first, so that strangers don't learn the names of a project's webhooks.
		_, err = r.checkManager(ctx, hook)
	}
	switch {
	case err != nil:
		return nil, err
	case old != nil:
		return nil, &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: "there is a webhook " + old.GetName() + " already: change it if it is yours, or choose another name"}
	case hook.GetProject() != "" && len(r.store.LocalWebhooksOf(hook.GetProject())) >= metadata.MaxWebhooksPerProject:
		return nil, tooMany("project %s has %d webhooks, its limit: remove one", hook.GetProject(), metadata.MaxWebhooksPerProject)
	case hook.GetProject() == "" && !r.api.Operates(ctx):
		if err := checkTeamRoom(r.store.LocalWebhooks(), r.manages(ctx, r.store.LocalPolicy())); err != nil {
			return nil, err
		}
	}
	return r.put(ctx, "add", hook, in.Body.WebhookSettings)
}

func tooMany(format string, args ...any) error {
	return &api.Error{Status: http.StatusConflict, Code: "too_many_webhooks", Message: fmt.Sprintf(format, args...)}
}

// checkTeamRoom refuses a webhook outside projects to somebody who is no operator, if they or the cluster have too many.
func checkTeamRoom(hooks []*proto.Webhook, manages func(*proto.Webhook) bool) error {
	all, own := 0, 0
	for _, hook := range hooks {
		if hook.GetProject() != "" {
			continue
		}
		all++
		if manages(hook) {
			own++
		}
	}
	switch {
	case own >= maxTeamWebhooks:
		return tooMany("your repositories have %d webhooks: remove one, or ask an operator", maxTeamWebhooks)
	case all >= metadata.MaxWebhooks-operatorsWebhooks:
		return tooMany("the cluster has %d webhooks outside projects, and only operators can add more: add it to a project, or ask an operator", all)
	}
	return nil
}

// checkManager refuses a webhook that the caller would not manage. It returns the revision of the project that they own, if that decides.
func (r *routes) checkManager(ctx context.Context, hook *proto.Webhook) (projectRevision uint64, err error) {
	rules, who, project := r.store.LocalPolicy(), api.CallerOf(ctx).Subject, hook.GetProject()
	var message string
	switch {
	case r.api.Operates(ctx):
		return 0, nil
	case slices.Contains(hook.GetActions(), metadata.TopicProblem):
		message = "only operators see the problems of the status: leave the action problem out"
	case project != "" && rules.Owns(who, project):
		return rules.Project(project).Revision, nil
	case project != "":
		message = fmt.Sprintf("you own no project %.80q: name the webhook PROJECT+NAME, with one of yours", project)
	default:
		beyond := rules.Manager(who).Outside(hook.GetRepositories())
		if beyond == "" {
			return 0, nil
		}
		message = "a webhook for " + beyond + " requires the admin permission in all these repositories: name those that you administer"
		if rules.OwnsAny(who) {
			message += ", or name the webhook PROJECT+NAME for a project that you own"
		}
	}
	return 0, &api.Error{Status: http.StatusForbidden, Code: "denied", Message: message}
}

func (r *routes) changeSettings(ctx context.Context, in *ChangeWebhookInput) (*Webhook, error) {
	hook, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	return r.put(ctx, "change", hook, in.Body)
}

// put saves a webhook with settings, if they are valid and the caller still manages it then.
func (r *routes) put(ctx context.Context, verb string, hook *proto.Webhook, settings WebhookSettings) (*Webhook, error) {
	if err := settings.Merge(hook); err != nil {
		return nil, err
	}
	if err := webhook.Check(hook, r.hooks.Guard); err != nil {
		return nil, api.Invalid("%v", err)
	}
	projectRevision, err := r.checkManager(ctx, hook)
	if err != nil {
		return nil, err
	}
	put := &proto.PutWebhook{Webhook: hook, ProjectRevision: projectRevision}
	change := fmt.Sprintf("%s in %s to %s", strings.Join(hook.GetActions(), ", "), strings.Join(hook.GetRepositories(), ", "), webhook.Endpoint(hook))
	if err := r.audited(ctx, verb, hook.GetName(), change, func() error { return r.store.PutWebhook(ctx, put) }); err != nil {
		return nil, err
	}
	shown, err := r.show(ctx, &Named{hook.GetName()})
	if err == nil {
		shown.Warnings = r.api.DoubtPatterns(ctx, r.store, settings.Repositories...)
	}
	return shown, err
}
