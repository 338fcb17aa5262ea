package webhooks

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/proto"
)

// refusedShown is how many refused events an answer has.
const refusedShown = 100

// Webhook is a webhook without its secrets, and how it was doing a second ago.
type Webhook struct {
	Name          string     `json:"name"`
	Project       string     `json:"project,omitempty" doc:"The project that it belongs to."`
	Endpoint      string     `json:"endpoint" doc:"The scheme and host of its URL."`
	Repositories  []string   `json:"repositories"`
	Actions       []string   `json:"actions"`
	Format        string     `json:"format"`
	Headers       []string   `json:"headers,omitempty" doc:"Their names."`
	Signed        bool       `json:"signed"`
	OwnCA         bool       `json:"own_ca,omitempty" doc:"It was given a CA."`
	Account       string     `json:"account,omitempty" doc:"Who has set its URL."`
	State         string     `json:"state" doc:"active, failing, refusing (while events are set aside) or paused."`
	FailingSince  time.Time  `json:"failing_since,omitzero"`
	Waiting       uint64     `json:"waiting" doc:"Events still to be sent."`
	WaitingAtMost bool       `json:"waiting_at_most,omitempty" doc:"The webhook is so far behind that waiting is an upper bound: it includes changes that the filters may exclude."`
	Oldest        time.Time  `json:"oldest,omitzero" doc:"The time of the first waiting event."`
	Delivered     uint64     `json:"delivered"`
	Failed        uint64     `json:"failed" doc:"Requests that failed."`
	Dropped       uint64     `json:"dropped" doc:"Changes that were lost to expiry or a failover, whether or not they match the filters."`
	SetAside      int        `json:"set_aside" doc:"Refused events that wait for a retry."`
	Last          []Delivery `json:"last,omitempty" doc:"The last requests, newest first."`
	Refused       []Delivery `json:"refused,omitempty" doc:"The first hundred events that are set aside. Not in lists."`

	Warnings []string `json:"warnings,omitempty" doc:"In the answer to a change: patterns that match nothing."`
}

// Delivery is one request to a webhook.
type Delivery struct {
	Time       time.Time `json:"time"`
	TookMS     int64     `json:"took_ms"`
	Event      string    `json:"event" doc:"The event's id."`
	Action     string    `json:"action"`
	Repository string    `json:"repository,omitempty"`
	Tag        string    `json:"tag,omitempty"`
	Digest     string    `json:"digest,omitempty"`
	Status     uint32    `json:"status,omitempty" doc:"The HTTP status of the response, if there was one."`
	Error      string    `json:"error,omitempty" doc:"Why the event was not delivered."`
}

// Image names what the event is about.
func (d Delivery) Image() string {
	switch {
	case d.Tag != "":
		return d.Repository + ":" + d.Tag
	case d.Digest != "":
		return d.Repository + "@" + d.Digest
	}
	return d.Repository
}

func deliveryOf(a *proto.WebhookAnswer) Delivery {
	return Delivery{
		Time: time.UnixMilli(a.GetTimeUnixMs()).UTC(), TookMS: a.GetTookMs(), Event: a.GetEventId(), Action: a.GetAction(),
		Repository: a.GetRepository(), Tag: a.GetTag(), Digest: a.GetDigest(), Status: a.GetStatus(), Error: a.GetError(),
	}
}

func (r *routes) describe(hook *proto.Webhook, refused int) (*Webhook, error) {
	report, err := r.hooks.Report(hook, refused)
	if err != nil {
		return nil, err
	}
	w := &Webhook{
		Name: hook.GetName(), Project: hook.GetProject(), Endpoint: webhook.Endpoint(hook), Repositories: hook.GetRepositories(), Actions: hook.GetActions(), Format: hook.GetFormat(),
		Headers: slices.Sorted(maps.Keys(hook.GetHeaders())), Signed: hook.GetSecret() != "", Account: hook.GetAccount(), State: "active",
		Waiting: report.Waiting, WaitingAtMost: report.AtMost, Oldest: report.Oldest, SetAside: report.SetAside,
		Delivered: report.GetDelivered(), Failed: report.GetFailed(), Dropped: report.GetDropped(), OwnCA: hook.GetCa() != "",
	}
	switch since := report.GetFailingSinceUnixMs(); {
	case hook.GetPaused():
		w.State = "paused"
	case since != 0:
		w.State, w.FailingSince = "failing", time.UnixMilli(since).UTC()
	case report.SetAside > 0:
		w.State = "refusing"
	}
	for _, a := range slices.Backward(report.GetAnswers()) {
		w.Last = append(w.Last, deliveryOf(a))
	}
	for _, a := range report.Refused {
		w.Refused = append(w.Refused, deliveryOf(a))
	}
	return w, nil
}

func (r *routes) show(ctx context.Context, in *Named) (*Webhook, error) {
	hook, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	return r.describe(hook, refusedShown)
}

// ListWebhooksInput is the input of ListWebhooks.
type ListWebhooksInput struct {
	api.Page
	Project string `query:"project" maxLength:"255" doc:"Only those that belong to this project."`
}

func (r *routes) list(ctx context.Context, in *ListWebhooksInput) (*api.List[Webhook], error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	hooks, manages := r.store.LocalWebhooks(), r.manages(ctx, r.store.LocalPolicy())
	if in.Project != "" {
		hooks = r.store.LocalWebhooksOf(in.Project)
	}
	managed := slices.DeleteFunc(slices.Clone(hooks), func(hook *proto.Webhook) bool { return !manages(hook) })
	list, err := api.PageOf(in.Page, managed, (*proto.Webhook).GetName, func(hook *proto.Webhook) (Webhook, error) {
		w, err := r.describe(hook, 0)
		if err != nil {
			return Webhook{}, err
		}
		return *w, nil
	})
	return &list, err
}
