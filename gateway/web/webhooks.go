package web

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

func (p *Pages) addWebhooks() {
	p.mux.HandleFunc("GET "+Prefix+"webhooks", func(w http.ResponseWriter, r *http.Request) { p.showWebhooks(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"webhooks", p.createWebhook)
	p.mux.HandleFunc("GET "+Prefix+"webhook", func(w http.ResponseWriter, r *http.Request) { p.showWebhook(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"webhook", p.controlWebhook)
}

func (p *Pages) showWebhooks(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[webhooks.Webhook]
	if err := p.ask(r, http.MethodGet, query("/webhooks", "limit", "200", "after", r.URL.Query().Get("after")), nil, &list); err != nil {
		p.fail(w, r, err)
		return
	}
	p.showAfter(w, r, "webhooks", view{Title: "Webhooks", Section: "activity", Page: list}, fault)
}

// webhookSettings reads the fields of the template of that name.
func webhookSettings(r *http.Request) (s webhooks.WebhookSettings, err error) {
	text := func(field string) string { return strings.TrimSpace(r.PostFormValue(field)) }
	words := func(field string) []string { return strings.Fields(strings.ReplaceAll(text(field), ",", " ")) }
	s = webhooks.WebhookSettings{URL: text("url"), Repositories: words("repositories"), Actions: words("actions"), Format: text("format"), Secret: text("secret"), CA: text("ca")}
	s.Headers, err = webhooks.ParseHeaders(strings.Split(text("headers"), "\n"))
	return s, err
}

func (p *Pages) createWebhook(w http.ResponseWriter, r *http.Request) {
	hook := webhooks.NewWebhook{Name: strings.TrimSpace(r.PostFormValue("name"))}
	var err error
	if hook.WebhookSettings, err = webhookSettings(r); err == nil {
		err = p.ask(r, http.MethodPost, "/webhooks", hook, nil)
	}
	if err != nil {
		p.showWebhooks(w, r, err)
		return
	}
	back(w, query("webhook", "name", hook.Name), "webhook-save")
}

func (p *Pages) showWebhook(w http.ResponseWriter, r *http.Request, fault error) {
	var hook webhooks.Webhook
	if err := p.ask(r, http.MethodGet, "/webhooks/"+pathPart(r.URL.Query().Get("name")), nil, &hook); err != nil {
		p.fail(w, r, err)
		return
	}
	p.showAfter(w, r, "webhook", view{Title: "Webhook " + hook.Name, Section: "activity", Live: true, Page: hook}, fault)
}

func (p *Pages) controlWebhook(w http.ResponseWriter, r *http.Request) {
	name, do := r.URL.Query().Get("name"), r.PostFormValue("do")
	path, next := "/webhooks/"+pathPart(name), query("webhook", "name", name)
	var err error
	switch do {
	case "pause", "resume", "retry":
		err = p.ask(r, http.MethodPost, path+"/"+do, nil, nil)
	case "save":
		var settings webhooks.WebhookSettings
		if settings, err = webhookSettings(r); err == nil {
			err = p.ask(r, http.MethodPatch, path, settings, nil)
		}
	case "discard":
		err = p.ask(r, http.MethodPost, path+"/retry?discard=true", nil, nil)
	case "remove":
		next, err = "webhooks", p.ask(r, http.MethodDelete, path, nil, nil)
	case "test":
		var d webhooks.Delivery
		if err = p.ask(r, http.MethodPost, path+"/test", nil, &d); d.Error != "" {
			err = &api.Error{Status: http.StatusFailedDependency, Message: "the endpoint did not take the test event: " + d.Error}
		}
	default:
		err = errForm
	}
	if err != nil {
		p.showWebhook(w, r, err)
		return
	}
	back(w, next, "webhook-"+do)
}
