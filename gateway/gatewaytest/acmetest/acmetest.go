// Package acmetest runs an ACME certificate authority for tests: Let's Encrypt's Pebble, in this process. It resolves
// every name to 127.0.0.1.
package acmetest

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"log" //nolint:depguard // Pebble takes no other logger.
	"net"
	"net/http/httptest"
	"testing"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// Goroutine is a function of Pebble that runs until the process ends.
const Goroutine = "github.com/letsencrypt/pebble/v2/va.VAImpl.processTasks"

// Authority is a certificate authority.
type Authority struct {
	// Directory is the URL of its directory.
	Directory string
	// ServerRoots verify the directory's server, Roots the certificates that the authority issues.
	ServerRoots, Roots *x509.CertPool
	// ServerRootPEM is the certificate in ServerRoots.
	ServerRootPEM []byte
}

// Start starts an authority that validates names at a port of 127.0.0.1 and issues certificates for validSeconds. The
// test must not run in parallel with others.
func Start(t *testing.T, port int, validSeconds uint64) *Authority {
	t.Helper()
	return StartWithBindings(t, port, validSeconds, nil)
}

// StartWithBindings is Start for an authority that requires external account binding, unless it has no keys. They are in Base64, by id.
func StartWithBindings(t *testing.T, port int, validSeconds uint64, keys map[string]string) *Authority {
	t.Helper()
	t.Setenv("PEBBLE_VA_NOSLEEP", "1") // no simulated network delays
	logger := log.New(io.Discard, "", 0)
	store := db.NewMemoryStore()
	for id, key := range keys {
		if err := store.AddExternalAccountKeyByID(id, key); err != nil {
			t.Fatal(err)
		}
	}
	authority := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: validSeconds}})
	validation := va.New(logger, 0, port, false, startNames(t), store)
	front := wfe.New(logger, store, validation, authority, []string{"authority.example"}, false, len(keys) > 0, 1, 1)
	server := httptest.NewTLSServer(front.Handler())
	t.Cleanup(server.Close)

	a := &Authority{Directory: server.URL + wfe.DirectoryPath, ServerRoots: x509.NewCertPool(), Roots: x509.NewCertPool()}
	a.ServerRoots.AddCert(server.Certificate())
	a.ServerRootPEM = encode(server.Certificate().Raw)
	root, err := x509.ParseCertificate(authority.GetRootCert(0).DER)
	if err != nil {
		t.Fatal(err)
	}
	a.Roots.AddCert(root)
	return a
}

// startNames starts a DNS server that answers 127.0.0.1 for every name. Pebble asks by TCP.
func startNames(t *testing.T) (address string) {
	t.Helper()
	listener := nettest.Listen(t)
	server := &dns.Server{Listener: listener, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg).SetReply(question)
		if q := question.Question[0]; q.Qtype == dns.TypeA {
			answer.Answer = []dns.RR{&dns.A{
				Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1}, A: net.IPv4(127, 0, 0, 1),
			}}
		}
		_ = w.WriteMsg(answer) // the client retries
	})}
	started := make(chan struct{})
	server.NotifyStartedFunc = func() { close(started) }
	ended := make(chan error, 1)
	go func() { ended <- server.ActivateAndServe() }() // the cleanup waits for it
	<-started
	t.Cleanup(func() {
		if err := server.Shutdown(); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return listener.Addr().String()
}

func encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
