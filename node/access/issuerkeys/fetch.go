package issuerkeys

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/proto"
)

const (
	fetchTimeout   = 10 * time.Second
	maxAnswerBytes = 1 << 20
)

// Fetch returns the keys at an issuer's URL.
func (k *Keeper) Fetch(ctx context.Context, issuer *proto.Issuer) ([]*proto.IssuerKey, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if issuer.GetKind() != login.Kubernetes {
		return k.discover(ctx, issuer)
	}
	// An API server's discovery document often names an address that only its pods reach. It is for keys that are published elsewhere.
	keys, err := k.keysAt(ctx, issuer, issuer.GetUrl()+"/openid/v1/jwks")
	if err == nil {
		return keys, nil
	}
	keys, discoveryErr := k.discover(ctx, issuer)
	if discoveryErr != nil && discoveryErr.Error() != err.Error() {
		return nil, fmt.Errorf("%w; by discovery, %w", err, discoveryErr)
	}
	return keys, discoveryErr
}

// discover finds the keys by OpenID Connect Discovery.
func (k *Keeper) discover(ctx context.Context, issuer *proto.Issuer) ([]*proto.IssuerKey, error) {
	answer, err := k.get(ctx, issuer, issuer.GetUrl()+"/.well-known/openid-configuration")
	if err != nil {
		return nil, err
	}
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	switch {
	case json.Unmarshal(answer, &document) != nil || document.Keys == "":
		return nil, fmt.Errorf("%s has no OpenID Connect discovery document: correct the URL", issuer.GetUrl())
	case strings.TrimRight(document.Issuer, "/") != issuer.GetUrl():
		return nil, fmt.Errorf("%s calls itself %.200q: give that as the URL, or give fixed keys", issuer.GetUrl(), document.Issuer)
	}
	return k.keysAt(ctx, issuer, document.Keys)
}

func (k *Keeper) keysAt(ctx context.Context, issuer *proto.Issuer, address string) ([]*proto.IssuerKey, error) {
	answer, err := k.get(ctx, issuer, address)
	if err != nil {
		return nil, err
	}
	return issuers.ParseKeys(string(answer))
}

// get follows no redirect, and sends the issuer's token only below its URL.
func (k *Keeper) get(ctx context.Context, issuer *proto.Issuer, address string) ([]byte, error) {
	if err := k.checkURL(address); err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	if err := k.Guard.CheckRequest(request, http.ProxyFromEnvironment); err != nil {
		return nil, err
	}
	if issuer.GetToken() != "" && strings.HasPrefix(address, issuer.GetUrl()+"/") {
		request.Header.Set("Authorization", "Bearer "+issuer.GetToken())
	}
	response, err := k.transportTo(issuer).RoundTrip(request)
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		return nil, fmt.Errorf("the certificate of %s is from an unknown CA: give the issuer that CA", request.Host)
	}
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w: check the URL and the network, or give fixed keys", request.Host, err)
	}
	defer response.Body.Close()
	switch status := response.StatusCode; status {
	case http.StatusOK:
		return io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, fmt.Errorf("%s answers %d: give the issuer a valid token of a service account, or fixed keys", request.Host, status)
	default:
		return nil, fmt.Errorf("%s answers %d %s: check the URL and the server", address, status, http.StatusText(status))
	}
}

func (k *Keeper) transportTo(issuer *proto.Issuer) http.RoundTripper {
	if k.transport != nil {
		return k.transport
	}
	trust := &tls.Config{}
	if issuer.GetCa() != "" {
		trust.RootCAs = x509.NewCertPool()
		trust.RootCAs.AppendCertsFromPEM([]byte(issuer.GetCa()))
	}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: trust, TLSHandshakeTimeout: fetchTimeout, DisableKeepAlives: true,
		DialContext: k.Guard.Dialer(fetchTimeout),
	}
}

func (k *Keeper) checkURL(text string) error {
	address, err := url.Parse(text)
	if err != nil {
		return err
	}
	isLocal := address.Hostname() == "localhost" || net.ParseIP(address.Hostname()).IsLoopback()
	if address.Scheme != "https" && (address.Scheme != "http" || !isLocal) {
		return fmt.Errorf("keys from %.200s could be forged on the way: use https", text)
	}
	return k.Guard.CheckURL(address)
}
