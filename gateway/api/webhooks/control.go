package webhooks

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/proto"
)

// change proposes what edit makes of a command that would change nothing.
func (r *routes) change(ctx context.Context, verb string, in *Named, edit func(*proto.PutWebhook)) (*Webhook, error) {
	hook, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	put := &proto.PutWebhook{Webhook: hook}
	edit(put)
	if verb == "resume" && webhook.LacksURL(hook) {
		return nil, api.Invalid("webhook %s has no URL any more: first run 'atoll webhook change %[1]s --url URL', "+
			"with --header and --secret-file if it had those", in.Name)
	}
	if err := r.audited(ctx, verb, in.Name, "", func() error { return r.store.PutWebhook(ctx, put) }); err != nil {
		return nil, err
	}
	return r.show(ctx, in)
}

func (r *routes) setPaused(verb string, paused bool) func(context.Context, *Named) (*Webhook, error) {
	return func(ctx context.Context, in *Named) (*Webhook, error) {
		return r.change(ctx, verb, in, func(put *proto.PutWebhook) { put.Webhook.Paused = paused })
	}
}

// RetryWebhookInput is the input of RetryWebhook.
type RetryWebhookInput struct {
	Name    string `path:"name" maxLength:"255"`
	Discard bool   `query:"discard" doc:"Forget the events that were set aside, instead of sending them."`
}

func (r *routes) retry(ctx context.Context, in *RetryWebhookInput) (*Webhook, error) {
	if in.Discard {
		return r.change(ctx, "discard", &Named{in.Name}, func(put *proto.PutWebhook) { put.Discard = true })
	}
	return r.change(ctx, "retry", &Named{in.Name}, func(put *proto.PutWebhook) { put.Retry = true })
}

func (r *routes) remove(ctx context.Context, in *Named) (struct{}, error) {
	hook, err := r.find(ctx, in.Name)
	if err == nil {
		err = r.audited(ctx, "remove", in.Name, "", func() error { return r.store.DeleteWebhook(ctx, hook) })
	}
	return struct{}{}, err
}

func (r *routes) test(ctx context.Context, in *Named) (d Delivery, err error) {
	hook, err := r.find(ctx, in.Name)
	if err == nil {
		d = deliveryOf(r.hooks.Test(ctx, hook))
		api.Record(ctx, in.Name, "", nil)
	}
	return d, err
}
