package web

import (
	"cmp"
	"context"
	"encoding/base64"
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
	if op.Method == http.MethodGet {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		r = r.WithContext(ctx)
	}
	return p.callLong(r, op, in, into)
}

// callLong is call for an answer that may take longer than a page's patience.
func (p *Pages) callLong[In, Out any](r *http.Request, op api.Op[In, Out], in In, into *Out) error {
	return ask(p.api, r, op.Request(in), cmp.Or(into, new(Out)))
}

// callAs is call for somebody who presents a name and a password, whoever has asked for the page.
func (p *Pages) callAs[In, Out any](r *http.Request, name, password string, op api.Op[In, Out], in In) (*Out, error) {
	request := op.Request(in)
	request.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(name+":"+password)))
	answer := new(Out)
	return answer, ask(p.registry, r, request, answer)
}

// fetch is call for an answer that is nil after an error.
func (p *Pages) fetch[In, Out any](r *http.Request, op api.Op[In, Out], in In) (*Out, error) {
	answer := new(Out)
	if err := p.call(r, op, in, answer); err != nil {
		return nil, err
	}
	return answer, nil
}

// ask puts a request to a handler in place of another one, whose client and context it keeps.
func ask(handler http.Handler, r *http.Request, request api.Request, into any) error {
	transport := func(asked *http.Request) (*http.Response, error) {
		// Who asks, from where and by which way, are those of the page's request.
		asked.Host, asked.RemoteAddr, asked.TLS = r.Host, r.RemoteAddr, r.TLS
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-Ip", "User-Agent"} {
			if values := r.Header.Values(name); len(values) > 0 {
				asked.Header[name] = values
			}
		}
		maps.Copy(asked.Header, request.Header)
		return client.InProcess(handler)(asked)
	}
	explain := func(f client.Failure) error {
		return cmp.Or(f.Said, &api.Error{Status: f.StatusCode, Message: http.StatusText(f.StatusCode)})
	}
	path := request.Target()
	server := client.Client{Name: "for " + path, Base: api.Prefix, Transport: transport, Explain: explain}
	return server.Call(r.Context(), request.Method, path, request.Body, into)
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
