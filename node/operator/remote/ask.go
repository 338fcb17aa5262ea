package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Ask puts a question to the API of a registry, with the login that is kept for it, and decodes the answer. path comes
// after api.Prefix. Who has not logged in asks as nobody, who may do what the policy says. Errors: ErrNoLogin,
// socket.Refusal, client.ErrNoRoute, *api.Error.
func Ask(ctx context.Context, server, method, path string, body, into any) error {
	login, missing := find(server)
	authorization := ""
	switch {
	case missing == nil:
		authorization = "Bearer " + login.Secret
	case !errors.Is(missing, ErrNoLogin):
		return missing
	}
	err := clientFor(server, login.CA, authorization).Call(ctx, method, path, body, into)
	var said *api.Error
	var untrusted *tls.CertificateVerificationError
	switch unauthenticated := errors.As(err, &said) && said.Status == http.StatusUnauthorized; {
	case unauthenticated && missing != nil:
		return missing
	case unauthenticated:
		return fmt.Errorf("%w, with 'atoll login %s'", err, server)
	case missing != nil && errors.As(err, &untrusted): // the login says whom to trust
		return fmt.Errorf("%w; %w", err, missing)
	}
	return err
}

// Begin logs in with a name and a password or secret. client is what the session is for, for people.
func Begin(ctx context.Context, server, ca, name, password, client string) (Login, error) {
	in := api.WithBody(access.BeginSessionRequest{Client: client})
	begun, err := access.BeginSession.Call(ctx, clientFor(server, ca, basic(name, password)).Call, in)
	return Login{User: name, CA: ca, Secret: string(begun.Secret), Expires: begun.Expires}, err
}

// ChangePassword changes that of whoever has logged in to a registry. Error: ErrNoLogin.
func ChangePassword(ctx context.Context, server, current, next string) error {
	login, err := find(server)
	if err != nil {
		return err
	}
	in := api.WithBody(access.ChangePasswordRequest{Password: access.Secret(next)})
	_, err = access.ChangePassword.Call(ctx, clientFor(server, login.CA, basic(login.User, current)).Call, in)
	return err
}

// SenderAs returns Sender for a registry, with a name and a password in the place of a session. ca is as in Login.
func SenderAs(server, ca, name, password string) api.Sender {
	return clientFor(server, ca, basic(name, password)).Call
}

func basic(name, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

// End ends the session of the login at a registry, there.
func End(ctx context.Context, server string) error {
	_, err := access.EndSession.Call(ctx, Sender(server), access.EndSessionInput{ID: "current"})
	return err
}

// Open asks for something that is read bit by bit. Errors: those of Ask.
func Open(ctx context.Context, server, path string) (io.ReadCloser, error) {
	login, err := find(server)
	if err != nil {
		return nil, err
	}
	response, err := clientFor(server, login.CA, "Bearer "+login.Secret).Open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// clientFor returns a client for the API of a registry. ca is as in Login, and authorization may be empty.
func clientFor(server, ca, authorization string) client.Client {
	return client.Client{
		Name: server, Base: server + api.Prefix,
		Transport: func(r *http.Request) (*http.Response, error) {
			if authorization != "" {
				r.Header.Set("Authorization", authorization)
			}
			response, err := send(r, ca, installedCA(server))
			if err != nil {
				return nil, fmt.Errorf("ask %s: %w", server, withoutURL(err))
			}
			return response, nil
		},
		Explain: func(f client.Failure) error { return explain(server, f) },
	}
}

// send trusts the CAs in a file, or else those of the system and of the installed file.
func send(r *http.Request, given, installed string) (*http.Response, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial.Within(0), ForceAttemptHTTP2: true}
	if ca := cmp.Or(given, installed); ca != "" {
		content, err := identity.ReadPEM(ca)
		if err != nil {
			return nil, err
		}
		roots, err := x509.SystemCertPool()
		if err != nil || given != "" {
			roots = x509.NewCertPool()
		}
		if !roots.AppendCertsFromPEM(content) {
			return nil, fmt.Errorf("%s has no certificate", ca)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	// A redirect would take the login to wherever it leads.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return (&http.Client{Transport: transport, CheckRedirect: stay}).Do(r)
}

// withoutURL takes the address out of an error, which the caller names.
func withoutURL(err error) error {
	if wrapped := (*url.Error)(nil); errors.As(err, &wrapped) {
		return wrapped.Err
	}
	return err
}

// explain returns the error that a command reports for a failure of the API.
func explain(whom string, f client.Failure) error {
	switch {
	case f.Said == nil:
		return fmt.Errorf("ask %s: it answered %s, and may be no atoll registry", whom, f.Status)
	case f.LacksRoute():
		return fmt.Errorf("ask %s: %w", whom, client.ErrNoRoute)
	case f.StatusCode == http.StatusConflict, f.StatusCode == http.StatusForbidden:
		return socket.Refusal(f.Said.Message)
	}
	f.Said.Status, f.Said.Message = f.StatusCode, strings.TrimSuffix(f.Said.Message, ".")
	return fmt.Errorf("ask %s: %w", whom, f.Said)
}
