package edgewire

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
)

const (
	// connectTimeout bounds a connection's setup, and again its handshake.
	connectTimeout = 3 * time.Second
	// idleTimeout is short, since thousands of edges would use up the connections of the nodes.
	idleTimeout     = 10 * time.Second
	idleConnections = 8
)

// ErrOtherCluster means that a cluster has answered which has not enrolled the edge. That counts as no answer.
var ErrOtherCluster = errors.New("another cluster than the edge's own answers: check --join, or after a restore put a new token into the edge's file")

// Client is how an edge talks to its cluster. Callers bound their requests by contexts.
type Client struct {
	urls      []string
	connect   dial.Func
	transport atomic.Pointer[http.Transport]
	// turn selects the URL. It moves on when that one fails.
	turn     atomic.Uint32
	identity atomic.Pointer[identity]
}

// NewClient returns a client without credentials. The URLs have no slash at their ends, and nil roots are the system's.
func NewClient(network dial.Network, urls []string, roots *x509.CertPool) *Client {
	return NewClientWith(network.Within(connectTimeout), urls, roots)
}

// NewClientWith is NewClient with another way to connect.
func NewClientWith(connect dial.Func, urls []string, roots *x509.CertPool) *Client {
	c := &Client{urls: urls, connect: connect}
	c.turn.Store(rand.Uint32N(uint32(len(urls))))
	c.Trust(roots)
	return c
}

// Trust replaces the roots for later requests. Running ones go on.
func (c *Client) Trust(roots *x509.CertPool) {
	old := c.transport.Swap(&http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: c.connect,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: idleConnections, DisableCompression: true,
	})
	if old != nil {
		old.CloseIdleConnections()
	}
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.transport.Load().CloseIdleConnections() }

func (c *Client) url(turn uint32) string { return c.urls[turn%uint32(len(c.urls))] }

// NewRequest returns a request with the edge's pass, for a path from the registry's root.
func (c *Client) NewRequest(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, c.url(c.turn.Load())+path, body)
	if own := c.identity.Load(); err == nil && own != nil {
		r.Header.Set(headers.EdgePass, own.Pass)
	}
	return r, err
}

// Do sends a request, and follows no redirect. If the node fails or does not answer in time, later requests go to the next URL.
func (c *Client) Do(r *http.Request) (*http.Response, error) {
	answer, err := c.transport.Load().RoundTrip(r)
	if err == nil && c.isStrangerTo(answer) {
		answer.Body.Close()
		answer, err = nil, ErrOtherCluster
	}
	if err != nil && !errors.Is(context.Cause(r.Context()), context.Canceled) || err == nil && answer.StatusCode >= http.StatusBadGateway {
		c.MoveOn(r)
	}
	return answer, err
}

// MoveOn sends later requests to the next URL, unless they have left that of a failed request already.
func (c *Client) MoveOn(failed *http.Request) {
	if turn := c.turn.Load(); strings.HasPrefix(failed.URL.String(), c.url(turn)+"/") {
		c.turn.CompareAndSwap(turn, turn+1)
	}
}

// IsOwnCluster reports whether an answer is from the cluster that has issued the edge's credentials. Stored credentials
// from release 0.3.0 name no cluster. Every answer counts then, so that no revocation is ignored.
func (c *Client) IsOwnCluster(answer *http.Response) bool {
	own := c.identity.Load()
	return own != nil && (own.Cluster == "" || answer.Header.Get(headers.EdgeCluster) == own.Cluster)
}

// isStrangerTo reports whether a refusal only says that the edge has reached another cluster.
func (c *Client) isStrangerTo(answer *http.Response) bool {
	return answer.Header.Get(headers.EdgeRefused) == CodeUnknown && !c.IsOwnCluster(answer)
}

// Call sends a message to a path below Prefix, and reads the answer into out unless that is nil. A refusal is an *Error.
func (c *Client) Call(ctx context.Context, path string, in, out any) error {
	content, err := json.Marshal(in)
	if err != nil {
		return err
	}
	r, err := c.NewRequest(ctx, http.MethodPost, Prefix+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := c.Do(r)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return fmt.Errorf("ask %s: %w: give the registry's CA with --ca-file", r.URL, err)
	} else if err != nil {
		return fmt.Errorf("ask %s: %w", r.URL, err)
	}
	defer answer.Body.Close()
	content, err = io.ReadAll(io.LimitReader(answer.Body, maxAnswerBytes))
	if answer.StatusCode >= http.StatusMultipleChoices {
		if refused := api.ReadError(content); refused != nil {
			return refused
		}
		return fmt.Errorf("%s answers %s: check the scheme and path of --join, that the cluster runs a release with edges, and that its balancer passes this path on", r.URL, answer.Status)
	}
	if err == nil && out != nil {
		err = json.Unmarshal(content, out)
	}
	if err != nil {
		return fmt.Errorf("read the answer of %s: %w", r.URL, err)
	}
	return nil
}
