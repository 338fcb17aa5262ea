package check

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	askStatus  = "run 'atoll status' on a node, which says whether the cluster has a quorum and what it lacks"
	raiseLimit = "lift the proxy's limit on request bodies; in nginx, set 'client_max_body_size 0'"
)

// advised is a failure that brings its own remedy.
type advised struct {
	error
	remedy string
}

// explain says why a step has failed, and what to do.
func (c *check) explain(step string, err error) (cause, remedy string) {
	cause = outbound.Cause(err)
	if own, ok := errors.AsType[advised](err); ok {
		return cause, own.remedy
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return cause, certificateRemedy(rejected, c.host(), time.Now())
	}
	if step == "login" {
		cause += fmt.Sprintf(" (tried as %s)", c.login)
	}
	if outbound.Status(err) != 0 {
		return cause, c.answerRemedy(step, err)
	}
	return cause, c.networkRemedy(step, err)
}

// certificateRemedy goes by the chain, since the verifiers of macOS and Windows have errors of their own.
func certificateRemedy(rejected *tls.CertificateVerificationError, host string, now time.Time) string {
	chain := rejected.UnverifiedCertificates
	for _, certificate := range chain {
		if now.After(certificate.NotAfter) {
			return fmt.Sprintf("renew the certificate that expired on %s (%s), or correct this machine's clock",
				certificate.NotAfter.Format(time.DateOnly), certificate.Subject)
		}
		if now.Before(certificate.NotBefore) {
			return "correct the clock of this machine, or of the one that has issued the certificate"
		}
	}
	if wrong, ok := errors.AsType[x509.HostnameError](rejected.Err); ok {
		return "give that server a certificate for " + wrong.Host + ", or use a name that its certificate has"
	}
	if _, ok := errors.AsType[x509.CertificateInvalidError](rejected.Err); ok {
		return "give that server a certificate for TLS servers, from a CA that may sign for its name"
	}
	last := chain[len(chain)-1]
	if bytes.Equal(last.RawIssuer, last.RawSubject) {
		return fmt.Sprintf("its CA is %q: if that is not the registry's, replace that server's certificate; otherwise give it with --ca, or %s",
			last.Issuer, trustAdvice(host))
	}
	return fmt.Sprintf("the chain lacks %q: if that is an intermediate CA, append it to the server's certificate file; "+
		"otherwise install it on this machine, or give it with --ca", last.Issuer)
}

func trustAdvice(host string) string {
	return "if the cluster issues its own certificate, run 'atoll trust " + host + " --fingerprint FINGERPRINT' with that of 'atoll cluster ca registry'"
}

// answerRemedy is for an HTTP status. The registry gives a reason with it, and a proxy does not.
func (c *check) answerRemedy(step string, err error) string {
	var reason errcode.Error
	if answer, ok := errors.AsType[*errcode.ErrorResponse](err); ok && len(answer.Errors) > 0 {
		reason = answer.Errors[0]
	}
	detail, _ := reason.Detail.(map[string]any)
	switch status := outbound.Status(err); {
	case status == http.StatusUnauthorized && c.login.user == "":
		return "run 'atoll login " + c.registry.String() + "', or give --user and --password-file"
	case status == http.StatusUnauthorized && c.login.program == "atoll":
		return "run 'atoll login " + c.registry.String() + "' again"
	case status == http.StatusUnauthorized && c.login.program != "":
		return "run '" + c.login.program + " login " + c.registry.Host + "' again"
	case status == http.StatusUnauthorized:
		return "check the name and the password, and that proxies pass the header Authorization on"
	case status == http.StatusNotFound && step == "manifest":
		return "check the image's name and tag, or name no image"
	case status == http.StatusRequestEntityTooLarge:
		return raiseLimit
	case status == http.StatusTooManyRequests:
		return "wait, and run the check again"
	case status >= http.StatusInternalServerError && reason.Code == "":
		return askStatus + "; if it is healthy, check that the proxy reaches the nodes"
	case status >= http.StatusInternalServerError:
		return askStatus
	case reason.Code == "":
		return "a proxy may have answered in the registry's place: have it pass on all methods below /v2/, and /token"
	case detail[refusal.DetailBy] == refusal.ByGate:
		return "run 'atoll gate check' for this image, or name another one"
	case detail["needed"] != nil:
		return "ask for that permission, or name another repository; 'atoll account whoami' lists your permissions"
	}
	return "the registry itself refuses this: do what its answer says, or show that to an operator"
}

// networkRemedy is for a request without a usable answer.
func (c *check) networkRemedy(step string, err error) string {
	network, isNetwork := errors.AsType[net.Error](err)
	silent := isNetwork && network.Timeout() || errors.Is(err, outbound.ErrStalled)
	switch {
	case step == "node", outbound.IsElsewhere(err) && (step == "blob" || step == "read-back"):
		return "let this machine resolve that host and pass the firewalls to it, or correct that node's registry.url; 'registry.redirect: off' avoids redirects"
	case errors.Is(err, outbound.ErrForbidden):
		return "set registry.public-url, or have the proxy send X-Forwarded-Proto and list it in registry.trusted-proxies"
	case outbound.IsElsewhere(err):
		return "for a proxy, check HTTPS_PROXY, HTTP_PROXY and NO_PROXY; for a token service, check registry.public-url and auth.realm"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "give the registry a certificate, or check http://" + c.registry.Host
	case step == "DNS":
		return "check the name's spelling, its records, and this machine's name servers"
	case step == "connection" && silent:
		return "packets are dropped: check that the machine is up, and open the port in the firewalls on the way, this machine's included"
	case step == "connection":
		return "check the scheme and the port, that a node or proxy runs at that address, and that no firewall rejects the connection"
	case silent:
		return "check the firewalls, proxies and MTU on the way, and " + askStatus
	case step == "push":
		return "a proxy may have broken the upload off: read its log, and " + raiseLimit
	}
	return "check that the URL leads to the registry's port, and read the logs of the node and of the proxies on the way"
}
