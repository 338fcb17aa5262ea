package web

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

func (p *Pages) showWebhooks(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[webhooks.Webhook]
	err := p.call(r, webhooks.ListWebhooks, webhooks.ListWebhooksInput{Limit: 200, After: r.URL.Query().Get("after")}, &list)
	p.showUnless(w, r, err, "webhooks", view{Title: "Webhooks", Section: "activity", Page: list}, fault)
}

// webhookSettings reads the fields of the template of that name.
func webhookSettings(r *http.Request) (s webhooks.WebhookSettings, err error) {
	s = webhooks.WebhookSettings{
		URL: formText(r, "url"), Repositories: formWords(r, "repositories"), Actions: formWords(r, "actions"),
		Format: formText(r, "format"), Secret: formText(r, "secret"), CA: formText(r, "ca"),
	}
	s.NoCA = formText(r, "no-ca") != ""
	s.Headers, err = webhooks.ParseHeaders(strings.Split(formText(r, "headers"), "\n"))
	return s, err
}

func (p *Pages) createWebhook(w http.ResponseWriter, r *http.Request) error {
	hook := webhooks.NewWebhook{Name: formText(r, "name")}
	var err error
	if hook.WebhookSettings, err = webhookSettings(r); err == nil {
		err = p.call(r, webhooks.AddWebhook, api.WithBody(hook), nil)
	}
	return backUnless(w, err, query("webhook", "name", hook.Name), "webhook-save")
}

func (p *Pages) showWebhook(w http.ResponseWriter, r *http.Request, fault error) {
	var hook webhooks.Webhook
	err := p.call(r, webhooks.GetWebhook, webhooks.Named{Name: r.URL.Query().Get("name")}, &hook)
	p.showUnless(w, r, err, "webhook", view{Title: "Webhook " + hook.Name, Section: "activity", Live: true, Page: hook}, fault)
}

func (p *Pages) controlWebhook(w http.ResponseWriter, r *http.Request) error {
	name, do := r.URL.Query().Get("name"), r.PostFormValue("do")
	next := query("webhook", "name", name)
	var err error = errForm
	switch do {
	case "pause":
		err = p.call(r, webhooks.PauseWebhook, webhooks.Named{Name: name}, nil)
	case "resume":
		err = p.call(r, webhooks.ResumeWebhook, webhooks.Named{Name: name}, nil)
	case "save":
		var settings webhooks.WebhookSettings
		if settings, err = webhookSettings(r); err == nil {
			err = p.call(r, webhooks.ChangeWebhook, webhooks.ChangeWebhookInput{Name: name, Body: settings}, nil)
		}
	case "retry", "discard":
		err = p.call(r, webhooks.RetryWebhook, webhooks.RetryWebhookInput{Name: name, Discard: do == "discard"}, nil)
	case "remove":
		next, err = "webhooks", p.call(r, webhooks.RemoveWebhook, webhooks.Named{Name: name}, nil)
	case "test":
		var d webhooks.Delivery
		if err = p.call(r, webhooks.TestWebhook, webhooks.Named{Name: name}, &d); d.Error != "" {
			err = &api.Error{Status: http.StatusFailedDependency, Message: "the endpoint did not take the test event: " + d.Error}
		}
	}
	return backUnless(w, err, next, "webhook-"+do)
}
