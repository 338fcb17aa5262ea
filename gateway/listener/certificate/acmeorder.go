package certificate

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// orderTimeout limits one attempt to get a certificate.
	orderTimeout = 10 * time.Minute
	// orderRequestTimeout limits one request to the authority.
	orderRequestTimeout = 30 * time.Second
	// firstOrderPause is the pause after a failed attempt. It doubles with each further failure, up to lastOrderPause.
	// Let's Encrypt allows five failures per hour, name and account; this makes four in the first half hour.
	firstOrderPause = 2 * time.Minute
	lastOrderPause  = 6 * time.Hour
	// uncertifiedOrderPause is the longest pause while there is no valid certificate.
	uncertifiedOrderPause = 30 * time.Minute
	// orderNoteTimeout limits recording the result of an attempt, even one that was cancelled.
	orderNoteTimeout = 5 * time.Second
)

// Keep keeps a certificate for all names, renewed in time, until ctx ends. Only the leader should run it; if two nodes
// do, the record's revision lets only one of them proceed.
func (a *ACME) Keep(ctx context.Context) {
	a.keepOnce(ctx)
	_ = follow.Every(ctx, a.interval, func() { a.keepOnce(ctx) }) // never fails
}

func (a *ACME) keepOnce(ctx context.Context) {
	record, err := a.records.RegistryCertificate()
	if err != nil || !a.isDue(record) {
		return // an unreadable state ends the node elsewhere
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	log := a.cfg.Logger.With().Strs("domains", a.cfg.Domains).Str("directory", a.cfg.Directory).Logger()
	log.Info().Msg("requesting a certificate")
	a.hasOrdered.Store(true)
	if err := a.order(ctx, record); err != nil {
		next := a.nextOrder(record)
		log.Error().Err(err).Uint32("failures", record.GetFailures()).Time("next", next).Msg("cannot get a certificate: the CA must reach this cluster at port 443 of every domain, with no proxy that terminates TLS")
		a.noteFailure(ctx, record, err)
		return
	}
	a.refresh()
}

// isDue reports whether to get a certificate: the current one has other names or another authority, two thirds of its
// life are over, or its replacement has begun and failed.
func (a *ACME) isDue(record *proto.RegistryCertificate) bool {
	now := a.now()
	sameDirectory := record.GetDirectory() == a.cfg.Directory
	if sameDirectory && record.GetFailures() > 0 && now.Before(a.nextOrder(record)) {
		return false
	}
	pair, err := parsePair(record)
	if err != nil || pair == nil || !sameDirectory || record.GetFailures() > 0 || verifyNames(pair.Leaf, a.cfg.Domains) != nil {
		return true
	}
	life := pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore)
	return now.After(pair.Leaf.NotAfter.Add(-life / 3))
}

// nextOrder returns when to try again after a failure. A process that has not tried yet may have corrected settings.
func (a *ACME) nextOrder(record *proto.RegistryCertificate) time.Time {
	begun := time.UnixMilli(record.GetAttemptedUnixMs())
	if !a.hasOrdered.Load() {
		return begun.Add(firstOrderPause)
	}
	return begun.Add(orderPause(record.GetFailures(), a.NotAfter().Sub(begun)))
}

// orderPause is the time from the start of the last of several consecutive failures to the next attempt. left is how long the
// certificate was still valid then.
func orderPause(failures uint32, left time.Duration) time.Duration {
	longest := uncertifiedOrderPause
	if left > 0 {
		longest = min(max(left/2, firstOrderPause), lastOrderPause)
	}
	return loop.Backoff{First: firstOrderPause, Max: longest}.After(int(failures))
}

func verifyNames(leaf *x509.Certificate, domains []string) error {
	for _, domain := range domains {
		if err := leaf.VerifyHostname(domain); err != nil {
			return err
		}
	}
	return nil
}

// order gets a certificate and stores it. An attempt counts as failed until it has succeeded, so that a node that dies
// on the way does not cause endless attempts.
func (a *ACME) order(ctx context.Context, record *proto.RegistryCertificate) error {
	var retiredKey []byte
	if record.GetDirectory() == "" { // An operator has asked for new keys.
		retiredKey = record.GetAccountKey()
	}
	if err := a.begin(ctx, record); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	accountKey, err := parseKey(record.GetAccountKey())
	if err != nil {
		return fmt.Errorf("use the account's key: %w", err)
	}
	roots, err := a.cfg.CA.Pool(a.cfg.Roots)
	if err != nil {
		return fmt.Errorf("read registry.tls.acme.ca: %w", err)
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: a.cfg.Network.Within(orderRequestTimeout), ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
	}
	defer transport.CloseIdleConnections()
	client := &acme.Client{
		Key: accountKey, DirectoryURL: a.cfg.Directory, UserAgent: "atoll",
		HTTPClient: &http.Client{Transport: transport, Timeout: orderRequestTimeout},
	}
	if err := deactivate(ctx, client, retiredKey); err != nil {
		a.cfg.Logger.Warn().Err(err).Msg("cannot deactivate the previous ACME account: if its key was stolen, ask the CA to do so")
	}
	if err := a.register(ctx, client); err != nil {
		return fmt.Errorf("register with the CA: %w", err)
	}
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(a.cfg.Domains...))
	if err != nil {
		return fmt.Errorf("order: %w", err)
	}
	if err := a.authorize(ctx, client, order, record); err != nil {
		return err
	}
	if order, err = client.WaitOrder(ctx, order.URI); err != nil {
		return fmt.Errorf("wait for the order: %w", err)
	}
	return a.finish(ctx, client, order, record)
}

// deactivate ends the account with a key, if there is one, at a client's authority. The authority remembers that the account has
// proved its names, so whoever has the key could go on ordering certificates.
func deactivate(ctx context.Context, at *acme.Client, encodedKey []byte) error {
	if len(encodedKey) == 0 {
		return nil
	}
	key, err := parseKey(encodedKey)
	if err != nil {
		return err
	}
	client := &acme.Client{Key: key, DirectoryURL: at.DirectoryURL, UserAgent: at.UserAgent, HTTPClient: at.HTTPClient}
	return client.DeactivateReg(ctx)
}

// begin records the attempt, with a new account key if there is none for this authority. The key is stored before it is
// used.
func (a *ACME) begin(ctx context.Context, record *proto.RegistryCertificate) error {
	if record.GetDirectory() != a.cfg.Directory || len(record.GetAccountKey()) == 0 {
		_, encoded, err := newKey()
		if err != nil {
			return err
		}
		record.Directory, record.AccountKey, record.Failures = a.cfg.Directory, encoded, 0
	}
	record.AttemptedUnixMs, record.Challenges = a.now().UnixMilli(), nil
	record.Failures++
	return a.records.PutRegistryCertificate(ctx, record)
}

// authorize proves control of the names: it stores the challenges for all nodes to answer, and then asks the authority
// to validate them.
func (a *ACME) authorize(ctx context.Context, client *acme.Client, order *acme.Order, record *proto.RegistryCertificate) error {
	var accepted []*acme.Challenge
	var pending []string
	for _, url := range order.AuthzURLs {
		authorization, err := client.GetAuthorization(ctx, url)
		if err != nil {
			return fmt.Errorf("read authorization: %w", err)
		}
		if authorization.Status == acme.StatusValid {
			continue // valid from an earlier order
		}
		domain := authorization.Identifier.Value
		i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == "tls-alpn-01" })
		if i < 0 {
			return fmt.Errorf("authorize %s: the CA does not offer TLS-ALPN-01", domain)
		}
		challenge := authorization.Challenges[i]
		record.Challenges = append(record.Challenges, &proto.ACMEChallenge{Domain: domain, Token: challenge.Token})
		accepted, pending = append(accepted, challenge), append(pending, url)
	}
	if err := a.records.PutRegistryCertificate(ctx, record); err != nil {
		return fmt.Errorf("store challenges: %w", err)
	}
	for i, challenge := range accepted {
		if _, err := client.Accept(ctx, challenge); err != nil {
			return fmt.Errorf("accept challenge for %s: %w", record.Challenges[i].GetDomain(), err)
		}
	}
	for _, url := range pending {
		if _, err := client.WaitAuthorization(ctx, url); err != nil {
			return fmt.Errorf("wait for authorization: %w", err)
		}
	}
	return nil
}

// finish has a certificate signed for a new key and stores both.
func (a *ACME) finish(ctx context.Context, client *acme.Client, order *acme.Order, record *proto.RegistryCertificate) error {
	key, encoded, err := newKey()
	if err != nil {
		return err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: a.cfg.Domains}, key)
	if err != nil {
		return fmt.Errorf("make signing request: %w", err)
	}
	chain, _, err := client.CreateCertFromOrder(ctx, order, request, true)
	if err != nil {
		return fmt.Errorf("have the certificate signed: %w", err)
	}
	record.Chain, record.Key, record.Challenges = chain, encoded, nil
	pair, err := parsePair(record)
	if err != nil {
		return fmt.Errorf("use the certificate that has come: %w", err)
	}
	if err := verifyNames(pair.Leaf, a.cfg.Domains); err != nil {
		return fmt.Errorf("use the certificate that has come: %w", err)
	}
	record.Failures, record.Problem = 0, ""
	if err := a.records.PutRegistryCertificate(ctx, record); err != nil {
		return fmt.Errorf("store the certificate: %w", err)
	}
	return nil
}

// noteFailure records the error and withdraws the challenges. If that fails, the next attempt does it.
func (a *ACME) noteFailure(ctx context.Context, attempted *proto.RegistryCertificate, failure error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), orderNoteTimeout)
	defer cancel()
	record, err := a.records.RegistryCertificate()
	if err != nil || record.GetRevision() != attempted.GetRevision() {
		return // another node has taken over
	}
	record.Challenges, record.Problem = nil, failure.Error()
	_ = a.records.PutRegistryCertificate(ctx, record)
}

// newKey makes a private key, and its stored form (PKCS #8).
func newKey() (key *ecdsa.PrivateKey, encoded []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err == nil {
		encoded, err = x509.MarshalPKCS8PrivateKey(key)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("make key: %w", err)
	}
	return key, encoded, nil
}
