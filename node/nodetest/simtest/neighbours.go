package simtest

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/gateway/listener/connection"
)

// This file has the other servers that a site talks to. The hub is an atoll without logins, as upstream, source and target.

const (
	hubRepository = "library/base"
	hubTags       = 3
	// serviceURL is that of a web server which takes webhooks, and has the keys of an issuer.
	serviceURL = "https://service" + domain + ":8443"
	issuerKeys = `{"keys":[{"kty":"EC","crv":"P-256","kid":"one","alg":"ES256",` +
		`"x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY","y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]}`
)

var (
	theUpstream = upstreams.Named{Name: "hub.example"}
	theWebhook  = webhooks.Named{Name: "deploy"}
)

func drawMirror(s *step) mirrors.Named { return mirrors.Named{Name: s.dice.oneOf("in", "out")} }

var neighbourKinds = slices.Concat(upstreamKinds, mirrorKinds, hijackKinds, webhookKinds, issuerKinds)

var upstreamKinds = []kind{
	chore(5, upstreams.AddUpstream, func(s *step) api.Body[upstreams.NewUpstream] {
		settings := upstreams.UpstreamSettings{URL: s.hubURL(), CA: s.ca, TTL: "30s"}
		return api.WithBody(upstreams.NewUpstream{Name: theUpstream.Name, UpstreamSettings: settings})
	}),
	chore(1, upstreams.ChangeUpstream, func(s *step) upstreams.ChangeUpstreamInput {
		return upstreams.ChangeUpstreamInput{Named: theUpstream, Body: upstreams.UpstreamSettings{TTL: s.dice.oneOf("10s", "1h")}}
	}),
	chore(1, upstreams.CheckUpstream, always(upstreams.CheckUpstreamInput{Name: theUpstream.Name})),
	chore(1, upstreams.RemoveUpstream, always(theUpstream)),
	chore(1, tasks.StartImport, func(s *step) api.Body[tasks.Import] {
		return api.WithBody(tasks.Import{
			From: s.hubURL(), CA: s.ca, Repositories: []string{hubRepository}, Prefix: "imported/", Overwrite: true,
		})
	}),
	{name: "push to the hub", weight: 2, take: (*step).pushToHub},
	{name: "pull what the hub has", weight: 8, take: (*step).pullFromHub},
}

var mirrorKinds = []kind{
	chore(5, mirrors.AddMirror, func(s *step) api.Body[mirrors.NewMirror] {
		added := mirrors.NewMirror{
			Name: drawMirror(s).Name, CA: s.ca, Prefix: new("mirrored/"), Every: "1m", Delete: new(s.chance(50)),
		}
		if added.Name == "in" {
			added.From = s.hubURL()
			added.Repositories = []string{hubRepository}
		} else {
			added.To = s.hubURL()
			added.Repositories = []string{"blue/**"}
			added.PublishPrivate = new(true)
		}
		return api.WithBody(added)
	}),
	chore(1, mirrors.ChangeMirror, func(s *step) mirrors.ChangeMirrorInput {
		return mirrors.ChangeMirrorInput{Named: drawMirror(s), Body: mirrors.MirrorSettings{OnChange: new(s.chance(70))}}
	}),
	chore(2, mirrors.RunMirror, func(s *step) mirrors.RunMirrorInput { return mirrors.RunMirrorInput{Name: drawMirror(s).Name} }),
	chore(1, mirrors.CheckMirror, drawMirror),
	chore(1, mirrors.PauseMirror, drawMirror),
	chore(1, mirrors.ResumeMirror, drawMirror),
	chore(1, mirrors.RemoveMirror, drawMirror),
}

var webhookKinds = []kind{
	chore(4, webhooks.AddWebhook, func(s *step) api.Body[webhooks.NewWebhook] {
		s.startService()
		return api.WithBody(webhooks.NewWebhook{Name: theWebhook.Name, URL: serviceURL + "/hook", CA: s.ca})
	}),
	chore(1, webhooks.ChangeWebhook, func(s *step) webhooks.ChangeWebhookInput {
		return webhooks.ChangeWebhookInput{Named: theWebhook, Body: webhooks.WebhookSettings{Actions: s.dice.oneOf([]string{"push"}, []string{"push", "pull"})}}
	}),
	chore(1, webhooks.RetryWebhook, always(webhooks.RetryWebhookInput{Name: theWebhook.Name})),
	chore(1, webhooks.TestWebhook, always(theWebhook)),
	chore(1, webhooks.PauseWebhook, always(theWebhook)),
	chore(1, webhooks.ResumeWebhook, always(theWebhook)),
	chore(1, webhooks.RemoveWebhook, always(theWebhook)),
}

var issuerKinds = []kind{
	chore(2, issuers.AddIssuer, func(s *step) api.Body[issuers.NewIssuer] {
		s.startService()
		settings := issuers.IssuerSettings{Kind: "kubernetes", Audience: registryName, URL: serviceURL, CA: s.ca}
		return api.WithBody(issuers.NewIssuer{Name: "pods", IssuerSettings: settings})
	}),
	chore(1, issuers.ChangeIssuer, always(issuers.ChangeIssuerInput{Name: "pods", Body: issuers.IssuerSettings{LoginLife: "1h"}})),
	chore(1, issuers.RemoveIssuer, always(issuers.NamedIssuer{Name: "pods"})),
}

// hubURL starts the hub if it does not run yet.
func (s *step) hubURL() string {
	if !s.hubIsAskedFor {
		s.hubIsAskedFor = true
		hub := s.form(s.dice, &site{open: true}, 1)
		for tag := range hubTags {
			s.must(s.clientOf(s.node(hub), hubRepository, s.anonymous).push(s.dice, fmt.Sprint(tag), s.drawImage(s.dice)))
		}
		s.hub = hub
	}
	s.await(time.Hour, func() bool { return s.hub != nil })
	return s.hub.url()
}

func (s *step) pushToHub() {
	if s.hub != nil {
		tag := fmt.Sprint(s.IntN(hubTags))
		s.tell("%s: %s", tag, told(s.clientOf(s.node(s.hub), hubRepository, s.anonymous).push(s.dice, tag, s.drawImage(s.dice))))
	}
}

// pullFromHub pulls what a cache, a mirror or an import may have. The client checks the bytes.
func (s *step) pullFromHub() {
	if s.hub == nil {
		return
	}
	prefix := s.dice.oneOf(theUpstream.Name, theUpstream.Name, theUpstream.Name, "mirrored", "imported")
	c := s.clientOf(s.node(s.dice.oneOf(s.primary, cmp.Or(s.standby, s.primary))), prefix+"/"+hubRepository, s.admin)
	s.tell("%s at %s: %s", c.repository, c.server, told(c.pull(fmt.Sprint(s.IntN(hubTags)))))
}

// startService starts the server of serviceURL if it does not run yet.
func (w *world) startService() {
	if slices.ContainsFunc(w.hosts, func(h *host) bool { return h.name == "service" }) {
		return
	}
	h := w.newHost("service")
	listener, err := h.plugIn().Listen(h.at(8443))
	w.must(err)
	errorLog := connection.NewServer(nil, nil, w.logger()).ErrorLog
	server := &http.Server{ErrorLog: errorLog, Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The sender notices a broken connection itself.
		if r.URL.Path == "/.well-known/openid-configuration" {
			fmt.Fprintf(out, `{"issuer":%q,"jwks_uri":%q}`, serviceURL, serviceURL+"/keys")
		} else {
			fmt.Fprint(out, issuerKeys)
		}
	})}
	go func() { _ = server.ServeTLS(listener, w.certificate.Cert, w.certificate.Key) }() // It ends with the process.
}
