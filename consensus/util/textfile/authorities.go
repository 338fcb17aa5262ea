package textfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

// Authorities is a file with the CAs of some server. It is read when it is first needed, and until that has worked. Nil stands for the
// system's CAs.
type Authorities struct {
	pool func() (*x509.CertPool, error)
}

// AuthoritiesIn returns nil for an empty name.
func AuthoritiesIn(name string) *Authorities {
	if name == "" {
		return nil
	}
	return &Authorities{outside.Late(func() (*x509.CertPool, error) { return outside.Read(name, readAuthorities) })}
}

// Pool returns the CAs, as tls.Config.RootCAs takes them. If the caller has others, it returns those.
func (a *Authorities) Pool(others *x509.CertPool) (*x509.CertPool, error) {
	if a == nil || others != nil {
		return others, nil
	}
	return a.pool()
}

func readAuthorities(name string) (*x509.CertPool, error) {
	content, err := Read(name)
	if err != nil {
		return nil, err
	}
	blocks, err := PEM(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(blocks) {
		return nil, fmt.Errorf("%s holds no certificate in PEM form", name)
	}
	return pool, nil
}

// Transport returns one like http.DefaultTransport that trusts these CAs, or the others. Requests fail while the file can't be read.
func (a *Authorities) Transport(others *x509.CertPool, dial dial.Func) http.RoundTripper {
	return lateTransport(outside.Late(func() (*http.Transport, error) {
		roots, err := a.Pool(others)
		if err != nil {
			return nil, err
		}
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.DialContext, transport.TLSClientConfig = dial, &tls.Config{RootCAs: roots}
		return transport, nil
	}))
}

type lateTransport func() (*http.Transport, error)

// RoundTrip implements http.RoundTripper.
func (open lateTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	transport, err := open()
	if err == nil {
		return transport.RoundTrip(r)
	}
	if r.Body != nil {
		r.Body.Close()
	}
	return nil, err
}

// CloseIdleConnections is what http.Client.CloseIdleConnections calls.
func (open lateTransport) CloseIdleConnections() {
	if transport, err := open(); err == nil {
		transport.CloseIdleConnections()
	}
}
