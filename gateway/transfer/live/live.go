// Package live is the end of a transfer that is a running registry. This cluster is one too, so its rights, quotas,
// immutable tags and events hold for a copy as for any push. The protocol is oras-go's.
package live

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// maxNames bounds a list of repositories, tags or referrers, maxListBytes their lengths in all, and maxPages its pages.
	maxNames, maxListBytes, maxPages = 2_000_000, 128 << 20, 50_000
	// maxPageBytes bounds one of those pages. docker-registry 2 sends all tags in one.
	maxPageBytes = 32 << 20
)

// Registry is a transfer.Registry and a transfer.Target.
type Registry struct {
	base   *url.URL
	client remote.Client
	// name is what errors call it.
	name    string
	cluster bool
	// chunkBytes is the size of chunks that it has taken after a 413; 0 before that.
	chunkBytes atomic.Int64
	// untold is when it has last listed tags without saying whether they are private.
	untold atomic.Pointer[time.Time]
}

var _ transfer.Registry = (*Registry)(nil)

// New returns the registry at a URL. Logins, time-outs and a path before /v2/ are up to the client.
func New(address string, client remote.Client) (*Registry, error) {
	base, err := url.Parse(address)
	if err != nil || base.Host == "" {
		return nil, errors.New("the URL is not valid: give one like https://registry.example.net")
	}
	return &Registry{base: base, client: client, name: base.Host}, nil
}

// Cluster is New for this cluster, which finds a blob in any repository, and knows which tags were imported.
func Cluster(address string, client remote.Client) (*Registry, error) {
	r, err := New(address, client)
	if err == nil {
		r.name, r.cluster = "this cluster", true
	}
	return r, err
}

// KeepingUse returns this cluster as the target of a transfer.UseSource: asking it whether it has an image is no use of that image.
func (r *Registry) KeepingUse() *Registry {
	return &Registry{base: r.base, name: r.name, cluster: r.cluster, client: ClientFunc(func(q *http.Request) (*http.Response, error) {
		if q.Method == http.MethodHead {
			q.Header.Set(headers.Used, "?")
		}
		return r.client.Do(q)
	})}
}

// ClientFunc is a client that is a function.
type ClientFunc func(*http.Request) (*http.Response, error)

// Do calls it.
func (f ClientFunc) Do(q *http.Request) (*http.Response, error) { return f(q) }

func (r *Registry) repository(name string) *remote.Repository {
	return &remote.Repository{
		Client: r.client, Reference: registry.Reference{Registry: r.base.Host, Repository: name}, PlainHTTP: r.base.Scheme == "http",
		MaxMetadataBytes: maxPageBytes, SkipReferrersGC: true,
	}
}

// explain puts an error into words that may be shown, and into the terms of package transfer.
func (r *Registry) explain(err error) error {
	if err == nil || errors.Is(err, transfer.ErrDamaged) {
		return err
	}
	var kind error
	switch outbound.Status(err) {
	case http.StatusUnauthorized:
		if r.cluster {
			return transfer.Errorf(errors.Join(transfer.ErrBroken, err), "this cluster wants a login, or yours has ended: run 'atoll login'")
		}
	case http.StatusForbidden:
		if answer, ok := errors.AsType[*errcode.ErrorResponse](err); ok && r.cluster && len(answer.Errors) > 0 { // It says what to do.
			if detail, _ := answer.Errors[0].Detail.(map[string]any); detail[refusal.DetailBan] != nil {
				kind = transfer.ErrBanned
			} else if detail[refusal.DetailBy] == refusal.ByGate {
				kind = transfer.ErrNotAdmitted
			}
			return transfer.Errorf(errors.Join(kind, err), "%s", answer.Errors[0].Message)
		}
	case http.StatusPreconditionFailed:
		kind = transfer.ErrChanged
	case http.StatusRequestTimeout, http.StatusTooManyRequests,
		http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		kind = transfer.ErrUnavailable
	case 0:
		if isCutOff(err) {
			kind = transfer.ErrUnavailable
		}
	}
	return transfer.Errorf(errors.Join(kind, err), "%s: %s", r.name, outbound.Explain(err))
}

// explainRead is explain for a request that reads, where 404 is an answer.
func (r *Registry) explainRead(err error) error {
	if outbound.Status(err) == http.StatusNotFound {
		if outbound.IsElsewhere(err) {
			return transfer.Errorf(errors.Join(transfer.ErrMissing, err), "%v", r.explain(err))
		}
		return transfer.Errorf(errors.Join(transfer.ErrMissing, err), "%s lacks it", r.name)
	}
	return r.explain(err)
}

// isCutOff reports whether a request has failed on its way, by something that may pass.
func isCutOff(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || errors.Is(err, outbound.ErrForbidden) || errors.Is(err, http.ErrSchemeMismatch) || errors.Is(err, context.Canceled) {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, outbound.ErrStalled)
}

// Ping fails at once for a wrong address or certificate, where a transfer would try again for a while.
func (r *Registry) Ping(ctx context.Context) error {
	switch err := r.whole().Ping(ctx); outbound.Status(err) {
	case http.StatusBadRequest:
		return fmt.Errorf("%w: if it uses TLS, begin its URL with https://", r.explain(err))
	case http.StatusNotFound:
		return fmt.Errorf("no registry answers at %s: give its address without a repository", r.base)
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		return nil // It may still serve some repositories.
	default:
		return r.explain(err)
	}
}

func (r *Registry) whole() *remote.Registry {
	whole := &remote.Registry{}
	whole.Client, whole.Reference.Registry, whole.PlainHTTP, whole.MaxMetadataBytes = r.client, r.base.Host, r.base.Scheme == "http", maxPageBytes
	return whole
}
