package diagnosis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// watcher follows the first request to a registry, up to the first byte of its answer. What comes later is about the login.
type watcher struct {
	mu sync.Mutex
	// passed has the steps that have worked, and at names the one under way.
	passed []DiagnosisStep
	at     string
	// authorized says that a later request had a password or token.
	answered, authorized bool
}

func (w *watcher) see(event func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.answered {
		event()
	}
}

func (w *watcher) pass(name, detail, next string) {
	w.see(func() {
		if w.at == name { // Several addresses may be dialled at once.
			w.passed, w.at = append(w.passed, DiagnosisStep{Name: name, OK: true, Detail: detail}), next
		}
	})
}

func (w *watcher) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		DNSStart: func(httptrace.DNSStartInfo) { w.see(func() { w.at = "DNS" }) },
		DNSDone: func(found httptrace.DNSDoneInfo) {
			if found.Err == nil {
				w.pass("DNS", listOf(found.Addrs), "connection")
			}
		},
		ConnectDone: func(_, address string, err error) {
			if err == nil {
				w.pass("connection", "connected to "+address, "registry")
			}
		},
		TLSHandshakeStart: func() { w.see(func() { w.at = "TLS" }) },
		TLSHandshakeDone: func(state tls.ConnectionState, err error) {
			if err == nil && len(state.PeerCertificates) > 0 {
				leaf := state.PeerCertificates[0]
				w.pass("TLS", fmt.Sprintf("%s; the certificate is from %q, and valid until %s",
					tls.VersionName(state.Version), leaf.Issuer, leaf.NotAfter.Format("2006-01-02")), "registry")
			}
		},
		GotFirstResponseByte: func() { w.see(func() { w.answered = true }) },
		WroteHeaderField: func(name string, _ []string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.authorized = w.authorized || name == "Authorization"
		},
	}
}

func listOf(addresses []net.IPAddr) string {
	const shown = 4
	var texts []string
	for _, address := range addresses[:min(len(addresses), shown)] {
		texts = append(texts, address.String())
	}
	return "the name leads to " + strings.Join(texts, ", ")
}

// explained words an error of the client, and wraps it.
func explained(err error) error { return transfer.Errorf(err, "%s", outbound.Explain(err)) }

// connect asks for /v2/, which takes all steps up to the login, and tells them apart by what it has watched.
func (t *Trial) connect(ctx context.Context, user string) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	w := &watcher{at: "connection"}
	err := t.client.Registry().Ping(httptrace.WithClientTrace(ctx, w.trace()))
	w.mu.Lock()
	t.result.Steps = append(t.result.Steps, w.passed...)
	at, answered, authorized := w.at, w.answered, w.authorized
	w.answered = true // A dial may outlast the request.
	w.mu.Unlock()

	status := outbound.Status(err)
	refused := status == http.StatusUnauthorized || status == http.StatusForbidden
	switch {
	case !answered && err != nil:
		t.Note(at, "", explained(err))
		return
	case status == http.StatusBadRequest && !authorized && strings.HasPrefix(t.result.URL, "http:"):
		t.Note("registry", "", errors.New(outbound.Explain(err)+": if it uses TLS, begin its URL with https://"))
		return
	case status == http.StatusNotFound:
		t.Note("registry", "", errors.New("no registry answers at this URL: give its address without a repository or project"))
		return
	case err != nil && !refused && !authorized && (status != 0 || user == ""):
		t.Note("registry", "", explained(err))
		return
	}
	t.Note("registry", "it answers", nil)
	switch {
	case user == "" && (err == nil || refused):
		t.Note("login", "", NotChecked("none is set, so only what the registry allows to everybody will work"))
	case err != nil:
		t.Note("login", "", fmt.Errorf("%w (tried as %s)", explained(err), user))
	case authorized:
		t.Note("login", "accepted for "+user, nil)
	default:
		t.Note("login", "", NotChecked("not tried yet, since the registry has not asked for one"))
	}
}
