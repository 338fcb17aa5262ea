package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
	"uuid"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	headerEvent     = "X-Atoll-Event"
	headerSignature = "X-Atoll-Signature"
	// headerFluxSignature has the same, where Flux's generic-hmac looks for it.
	headerFluxSignature = "X-Signature"
)

const (
	// requestTimeout bounds a request, from resolving the name to the end of the answer.
	requestTimeout = 10 * time.Second
	// maxAnswerBytes bounds what is read of an answer's body to keep the connection.
	maxAnswerBytes = 64 << 10
	// maxErrorBytes bounds the text of a failure in the state.
	maxErrorBytes = 256
)

// client sends requests to one webhook.
type client struct {
	hook *proto.Webhook
	http *http.Client
	// fault is why this node can send it nothing.
	fault error
}

func (w *Webhooks) newClient(hook *proto.Webhook) client {
	c := client{hook: hook}
	c.http, c.fault = outbound.NewHTTPClient(outbound.Config{URL: Endpoint(hook), CA: hook.GetCa(), OnlyCA: true, Guard: &w.Guard})
	if c.fault == nil {
		c.http.Timeout = requestTimeout
	}
	c.fault = cmp.Or(checkSecrets(hook), c.fault)
	return c
}

func (c client) close() {
	if c.http != nil {
		c.http.CloseIdleConnections()
	}
}

// attempt is how a request ended.
type attempt struct {
	*proto.WebhookAnswer
	verdict verdict
	// wait is how long the endpoint wants to be left alone.
	wait time.Duration
}

// send makes one request.
func (c client) send(ctx context.Context, e event) attempt {
	began := time.Now()
	a := attempt{verdict: failed, WebhookAnswer: &proto.WebhookAnswer{
		TimeUnixMs: began.UnixMilli(), EventId: e.id, Action: e.action, Repository: e.GetRepository(), Tag: e.GetTag(), Digest: e.digest(),
	}}
	if c.fault != nil {
		a.Error = c.fault.Error()
		return a
	}
	response, err := c.post(ctx, e)
	a.TookMs = time.Since(began).Milliseconds()
	if err != nil {
		text := explain(err)
		a.Error = brief.Cut(text, maxErrorBytes)
		return a
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxAnswerBytes) // Only the status counts.
	a.Status, a.verdict, a.wait = uint32(response.StatusCode), judge(response.StatusCode), outbound.RetryAfter(response.Header, time.Now())
	if a.verdict != delivered {
		a.Error = fmt.Sprintf("%d %s", response.StatusCode, http.StatusText(response.StatusCode))
		if response.StatusCode/100 == 3 {
			a.Error += ": redirects are not followed, so give the final URL"
		}
	}
	return a
}

func (c client) post(ctx context.Context, e event) (*http.Response, error) {
	encode := encoders[c.hook.GetFormat()]
	if encode == nil {
		encode = encodeDocker
	}
	contentType, body, err := encode(e)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.hook.GetUrl(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Content-Type": {contentType}, "User-Agent": {"atoll"}, headerEvent: {e.id}}
	for name, value := range c.hook.GetHeaders() {
		r.Header.Set(name, value)
	}
	if secret := c.hook.GetSecret(); secret != "" {
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write(body)
		signature := "sha256=" + hex.EncodeToString(mac.Sum(nil))
		r.Header.Set(headerSignature, signature)
		r.Header.Set(headerFluxSignature, signature)
	}
	return c.http.Do(r)
}

// explain says why there is no answer. The error itself quotes the URL, and may quote what another kind of server has said.
func explain(err error) string {
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return untrusted.Err.Error() + ": check the certificate, or give the webhook its CA"
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network.Error()
	}
	switch {
	case outbound.IsOfProxy(err), errors.Is(err, outbound.ErrForbidden):
		return outbound.Cause(err)
	case os.IsTimeout(err):
		return fmt.Sprintf("no answer within %s", requestTimeout)
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the endpoint does not use TLS: begin its URL with http://"
	}
	return "the connection ended without an answer in HTTP"
}

// Test sends a webhook an event that means nothing, once, from this node.
func (w *Webhooks) Test(ctx context.Context, hook *proto.Webhook) *proto.WebhookAnswer {
	c := w.newClient(hook)
	defer c.close()
	return c.send(ctx, w.newEvent(uuid.New().String(), actionTest, &proto.Change{
		TimeUnixMs: time.Now().UnixMilli(), Repository: "atoll/test", Tag: "test", Account: metadata.AccountOf(ctx), Request: metadata.ClientRequestOf(ctx),
	})).WebhookAnswer
}
