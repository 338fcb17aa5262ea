// Package clientpath tries the ways on which clients reach the nodes: registry ports, redirect targets and floating addresses. It only
// gathers results. Package health judges them, and its DESIGN.md has the rules.
package clientpath

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

const (
	// probeHeader has the id of the node that a probe is for. In the answer it says whether that node has got it.
	probeHeader  = "Atoll-Probe"
	arrived      = "arrived"
	misdirected  = "misdirected"
	probeTimeout = 3 * time.Second
	// maxAnswerBytes bounds the header of whatever answers.
	maxAnswerBytes = 16 << 10
)

// errOtherNode says nothing about a path: an address has just moved, or a balancer has chosen another node.
var errOtherNode = errors.New("another node answers")

// Answer answers probes in front of the registry's handler, so that they appear in no log, usage or metric of requests.
func Answer(nodeID string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		meant := r.Header[probeHeader]
		if len(meant) == 0 {
			next.ServeHTTP(w, r)
			return
		}
		answer := misdirected
		if meant[0] == nodeID {
			answer = arrived
		}
		// A node that stops waits for the clients of the last seconds, but not for those whose connections were hijacked.
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil { // A proxy speaks HTTP/2.
			w.Header().Set(probeHeader, answer)
			w.WriteHeader(http.StatusNoContent)
			return
		}
		defer conn.Close()
		_ = conn.SetWriteDeadline(time.Now().Add(probeTimeout)) // On a closed connection, the write fails too.
		fmt.Fprintf(conn, "HTTP/1.1 204 No Content\r\n%s: %s\r\nConnection: close\r\n\r\n", probeHeader, answer)
	})
}

// probe reaches a node on a new connection, and returns the certificates that it was shown.
func probe(ctx context.Context, connect dial.Func, t target) ([]*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodOptions, t.url+"/v2/", nil) // No proxy caches this method.
	if err != nil {
		return nil, err
	}
	request.Header.Set(probeHeader, t.node)
	request.Header.Set("User-Agent", "atoll-probe")
	transport := &http.Transport{
		DialContext: connect, DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswerBytes,
		// Nodes don't know which CAs clients trust, and send no secret. The caller checks all else about the certificate.
		TLSClientConfig: &tls.Config{ServerName: t.name, InsecureSkipVerify: true},
	}
	defer transport.CloseIdleConnections() // This also ends a connection attempt.
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Body.Close()
	switch answer := response.Header.Get(probeHeader); {
	case answer == misdirected:
		return nil, errOtherNode
	case answer != arrived:
		return nil, fmt.Errorf("another server answers with status %d: check where the address leads, and the proxies on the way", response.StatusCode)
	case response.TLS == nil:
		return nil, nil
	}
	return response.TLS.PeerCertificates, nil
}

func isUnresolved(err error) bool {
	_, is := errors.AsType[*net.DNSError](err)
	return is
}

// explain says why a probe has failed, and what to do. It leaves out what changes from one attempt to the next.
func explain(err error) string {
	const firewalls = ": open the registry port in the firewalls, for clients and for the other nodes, or set registry.unchecked if only those are kept out"
	timeout, isNetwork := errors.AsType[net.Error](err)
	errno, isErrno := errors.AsType[syscall.Errno](err)
	switch {
	case isUnresolved(err):
		return "the name does not resolve: add it to DNS"
	case isNetwork && timeout.Timeout():
		return "connections get no answer" + firewalls
	case isErrno:
		return errno.Error() + firewalls
	}
	return err.Error()
}

// Host returns the host name or address in the URL of a path, or nothing if the URL is malformed.
func Host(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return parsed.Hostname()
}
