package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// A request to a registry may fail at three other hosts, and a firewall often allows only the registry. So errors name them.

// hostError is the failure of a host that is not the registry.
type hostError struct {
	// host names it, with its part in the request.
	host string
	// keepsStatus says that its HTTP status tells something about the image or the login.
	keepsStatus bool
	err         error
}

func (e *hostError) Error() string { return e.host + ": " + e.err.Error() }
func (e *hostError) Unwrap() error { return e.err }

// IsElsewhere reports whether an error is that of a token service, a proxy, or a host that the registry has redirected to.
func IsElsewhere(err error) bool {
	_, elsewhere := errors.AsType[*hostError](err)
	return elsewhere
}

// blame has an error name a host, unless it names one already.
func blame(host string, keepsStatus bool, err error) error {
	if IsElsewhere(err) || errors.Is(err, context.Canceled) {
		return err
	}
	return &hostError{host, keepsStatus, err}
}

func redirectTarget(u *url.URL) string { return u.Host + ", to which it redirects" }

// blameRequest names the host at which a request to origin has failed without an answer.
func (t *transport) blameRequest(origin *url.URL, err error) error {
	failed, ok := errors.AsType[*url.Error](err)
	if !ok {
		return err
	}
	at, parseErr := url.Parse(failed.URL)
	if parseErr != nil {
		return err
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "proxyconnect" {
		return blame("the proxy "+t.proxyFor(at), false, err)
	}
	if !sameOrigin(at, origin) {
		return blame(redirectTarget(at), false, err)
	}
	return err
}

// proxyFor returns the host of the proxy for a URL; empty for none.
func (t *transport) proxyFor(u *url.URL) string {
	if t.next.Proxy == nil {
		return ""
	}
	proxy, err := t.next.Proxy(&http.Request{URL: u})
	if err != nil || proxy == nil {
		return ""
	}
	return proxy.Host
}

// checkTunnel is http.Transport's OnProxyConnectResponse, whose own error has only the words of the status.
func checkTunnel(_ context.Context, proxy *url.URL, connect *http.Request, response *http.Response) error {
	if response.StatusCode == http.StatusOK {
		return nil
	}
	return blame("the proxy "+proxy.Host, false, fmt.Errorf("it refuses a connection to %s with %d %s: allow that host there, or add it to NO_PROXY",
		connect.Host, response.StatusCode, http.StatusText(response.StatusCode)))
}

// IsOfProxy reports whether a client of NewHTTPClient has failed because the proxy refuses the connection.
func IsOfProxy(err error) bool {
	_, isBlamed := errors.AsType[*hostError](err)
	return isBlamed
}

// blameAnswer turns a refusal that is not the registry's into an error, and has a body from elsewhere name its host.
func (c *Client) blameAnswer(r *http.Request, response *http.Response) (*http.Response, error) {
	at, status := response.Request.URL, response.StatusCode
	host := redirectTarget(at)
	switch proxy := c.transport.proxyFor(at); {
	case proxy != "" && at.Scheme == "http" && (status == http.StatusProxyAuthRequired || status > http.StatusNotImplemented):
		host = "the proxy " + proxy + ", or " + at.Host + " behind it"
	case sameOrigin(at, c.base):
		return response, nil
	case status == http.StatusNotFound && c.routeOf(r).kind != "blobs":
		return response, nil // Another registry answers in its place, and callers go on after a 404, as from the referrers API to the tag.
	case status < http.StatusBadRequest:
		response.Body = blamedBody{response.Body, host}
		return response, nil
	}
	defer response.Body.Close()
	// Storage that refuses a signed URL says nothing about the login, nor does it deny one image.
	keepsStatus := status == http.StatusNotFound || status == http.StatusRequestEntityTooLarge || status == http.StatusTooManyRequests ||
		status >= http.StatusInternalServerError
	return nil, blame(host, keepsStatus, ErrorOf(response))
}

type blamedBody struct {
	io.ReadCloser
	host string
}

func (b blamedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, blame(b.host, false, err)
}
