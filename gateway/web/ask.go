package web

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
)

// patience is how long a page waits for each of its answers. Without a majority of the nodes, people learn of that rather than wait.
const patience = 3 * time.Second

// call calls a route for whoever asks for the page, and decodes the answer into into, which may be nil. Error: *api.Error.
func (p *Pages) call[In, Out any](r *http.Request, op api.Op[In, Out], in In, into *Out) error {
	return p.request(r, op.Request(in), cmp.Or(into, new(Out)))
}

// fetch is call for an answer that is nil after an error.
func (p *Pages) fetch[In, Out any](r *http.Request, op api.Op[In, Out], in In) (*Out, error) {
	answer := new(Out)
	if err := p.call(r, op, in, answer); err != nil {
		return nil, err
	}
	return answer, nil
}

// ask is call by a path, for the routes that packages of the node declare. The gateway can't import those.
func (p *Pages) ask(r *http.Request, method, path string, body, into any) error {
	return p.request(r, api.Request{Method: method, Path: path, Body: body}, into)
}

func (p *Pages) request(r *http.Request, request api.Request, into any) error {
	if request.Method == http.MethodGet {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		r = r.WithContext(ctx)
	}
	return ask(p.api, r, request.Method, request.Target(), request.Header, request.Body, into)
}

// ask puts a request to a handler in place of another one, whose client and context it keeps.
func ask(handler http.Handler, r *http.Request, method, path string, header http.Header, body, into any) error {
	transport := func(asked *http.Request) (*http.Response, error) {
		// Who asks, from where and by which way, are those of the page's request.
		asked.Host, asked.RemoteAddr, asked.TLS = r.Host, r.RemoteAddr, r.TLS
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-Ip", "User-Agent"} {
			if values := r.Header.Values(name); len(values) > 0 {
				asked.Header[name] = values
			}
		}
		maps.Copy(asked.Header, header)
		return client.InProcess(handler)(asked)
	}
	explain := func(f client.Failure) error {
		return cmp.Or(f.Said, &api.Error{Status: f.StatusCode, Message: http.StatusText(f.StatusCode)})
	}
	return client.Client{Name: "for " + path, Base: api.Prefix, Transport: transport, Explain: explain}.Call(r.Context(), method, path, body, into)
}

// query is a path with parameters, given as name and value in turn.
func query(path string, pairs ...string) string {
	values := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			values.Add(pairs[i], pairs[i+1])
		}
	}
	if len(values) == 0 {
		return path
	}
	return path + "?" + values.Encode()
}
