// Package webhooks is the part of the API that manages webhooks. Operators have all of them. Owners have those of their projects.
// The webhooks of no project are for who has the right admin in all their repositories by the policy; others learn only that their
// names are taken.
package webhooks

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

type routes struct {
	api   *api.API
	store *metadata.Store
	hooks *webhook.Webhooks
}

// Named has a request name a webhook.
type Named struct {
	Name string `path:"name" maxLength:"255"`
}

// The routes about webhooks.
var (
	ListWebhooks = api.Op[ListWebhooksInput, api.List[Webhook]]{ID: "listWebhooks", Method: "GET", Path: "/webhooks", Needs: api.NeedsAdmin,
		On: api.Filtered("project"), Summary: "The webhooks that you manage, by name."}
	AddWebhook = api.Op[api.Body[NewWebhook], Webhook]{ID: "addWebhook", Method: "POST", Path: "/webhooks", Needs: api.NeedsAdmin,
		On: api.InHandler("repositories"), Audit: "webhook add", Summary: "Add a webhook, which gets events from now on."}
	ChangeWebhook = api.Op[ChangeWebhookInput, Webhook]{ID: "changeWebhook", Method: "PATCH", Path: "/webhooks/{name}",
		Needs: api.NeedsAdmin, On: api.InHandler("repositories"), Audit: "webhook change",
		Summary: "Change the given settings of a webhook. What waits for it stays."}
	GetWebhook = api.Op[Named, Webhook]{ID: "getWebhook", Method: "GET", Path: "/webhooks/{name}", Needs: api.NeedsAdmin,
		On: api.InHandler("name"), Summary: "A webhook with its last answers, and the events that it has refused."}
	RemoveWebhook = api.Op[Named, api.None]{ID: "removeWebhook", Method: "DELETE", Path: "/webhooks/{name}", Needs: api.NeedsAdmin,
		On: api.InHandler("name"), Audit: "webhook remove", Summary: "Remove a webhook and its queued events."}
	TestWebhook = api.Op[Named, Delivery]{ID: "testWebhook", Method: "POST", Path: "/webhooks/{name}/test", Needs: api.NeedsAdmin,
		On: api.InHandler("name"), Audit: "webhook test", Summary: "Send one event with the action test, and tell the answer."}
	RetryWebhook = api.Op[RetryWebhookInput, Webhook]{ID: "retryWebhook", Method: "POST", Path: "/webhooks/{name}/retry",
		Needs: api.NeedsAdmin, On: api.InHandler("name"), Audit: "webhook retry",
		Summary: "Try now, beginning with the events that were set aside."}
	PauseWebhook = api.Op[Named, Webhook]{ID: "pauseWebhook", Method: "POST", Path: "/webhooks/{name}/pause", Needs: api.NeedsAdmin,
		On: api.InHandler("name"), Audit: "webhook pause", Summary: "Send nothing for now. Events wait."}
	ResumeWebhook = api.Op[Named, Webhook]{ID: "resumeWebhook", Method: "POST", Path: "/webhooks/{name}/resume", Needs: api.NeedsAdmin,
		On: api.InHandler("name"), Audit: "webhook resume", Summary: "End a pause."}
)

// ChangeWebhookInput is the input of ChangeWebhook.
type ChangeWebhookInput struct {
	Named
	Body WebhookSettings
}

// Register adds the routes to the API.
func Register(a *api.API, hooks *webhook.Webhooks, trail Trail) {
	r := &routes{a, hooks.Store, hooks}
	g := api.Group{API: a, Trail: trail}
	ListWebhooks.HandlePointer(g, r.list)
	AddWebhook.HandlePointer(g, r.add)
	ChangeWebhook.HandlePointer(g, r.changeSettings)
	GetWebhook.HandlePointer(g, r.show)
	RemoveWebhook.Handle(g, r.remove)
	TestWebhook.Handle(g, r.test)
	RetryWebhook.HandlePointer(g, r.retry)
	PauseWebhook.HandlePointer(g, r.setPaused("pause", true))
	ResumeWebhook.HandlePointer(g, r.setPaused("resume", false))
}

// manages returns a function that says which webhooks the caller manages by a policy.
func (r *routes) manages(ctx context.Context, rules *policy.Compiled) func(*proto.Webhook) bool {
	if r.api.Operates(ctx) {
		return func(*proto.Webhook) bool { return true }
	}
	who := api.CallerOf(ctx).Subject
	manager := rules.Manager(who)
	return func(hook *proto.Webhook) bool {
		if hook.GetProject() != "" {
			return rules.Owns(who, hook.GetProject())
		}
		return manager.Outside(hook.GetRepositories()) == ""
	}
}

// find returns a copy of a webhook that the caller manages.
func (r *routes) find(ctx context.Context, name string) (*proto.Webhook, error) {
	hook, err := r.store.Webhook(ctx, name)
	if err == nil && (hook == nil || !r.manages(ctx, r.store.LocalPolicy())(hook)) {
		err = &api.Error{Status: http.StatusNotFound, Code: "webhook_unknown", Message: "you manage no webhook " + name + ": see the list of webhooks"}
	}
	return hook, err
}

// audited does something to a webhook, and records that.
func (r *routes) audited(ctx context.Context, verb, name, change string, do func() error) error {
	err := do()
	api.RecordAs(ctx, "webhook "+verb, name, change, err)
	return err
}
