package registryca

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// interval is how often a node looks for a new CA and at the age of its certificate.
	interval = time.Second
	// createTimeout limits one attempt to store a CA.
	createTimeout = 10 * time.Second
)

var errNoCA = errors.New("the cluster has not created the registry's CA yet")

// Issuer provides one node's certificate. It implements certificate.Certificates.
type Issuer struct {
	// Names are the host names and addresses that all nodes answer to.
	Names []string
	// URL is where redirects reach this node. It may be empty.
	URL     string
	Records certificate.ACMERecords
	Members func() []*proto.Node
	Now     func() time.Time
	Log     zerolog.Logger

	ca      atomic.Pointer[x509.Certificate]
	current atomic.Pointer[tls.Certificate]
	// failure is the result of the last attempt to have a certificate.
	failure atomic.Pointer[error]
	issuing sync.Mutex
}

// Run creates the CA if the cluster has none, and keeps the certificate up to date until ctx ends.
func (i *Issuer) Run(ctx context.Context) error {
	keep := func() {
		err := i.refresh()
		if errors.Is(err, errNoCA) && len(i.Members()) > 0 {
			err = i.Ensure(ctx)
		}
		i.failure.Store(&err)
	}
	keep()
	return follow.Every(ctx, interval, keep)
}

// GetCertificate implements the field of tls.Config.
func (i *Issuer) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if current := i.current.Load(); current != nil {
		return current, nil
	}
	err := i.refresh()
	return i.current.Load(), err
}

// NotAfter is when the certificate or its CA expires, whichever is first. It is zero if there is none yet.
func (i *Issuer) NotAfter() time.Time {
	current := i.current.Load()
	if current == nil {
		return time.Time{}
	}
	return slices.MinFunc([]time.Time{current.Leaf.NotAfter, i.CA().NotAfter}, time.Time.Compare)
}

// CA returns the CA that this node uses, or nil if there is none yet.
func (i *Issuer) CA() *x509.Certificate { return i.ca.Load() }

// Covers reports whether clients that trust the CA can follow a redirect to a node.
func (i *Issuer) Covers(member *proto.Node) bool {
	ca := i.CA()
	return ca != nil && permits(ca, hostOf(member.GetRedirectUrl()))
}

// Ensure creates the CA unless there is one. Of several nodes that try at once, the first wins.
func (i *Issuer) Ensure(ctx context.Context) error {
	err := i.refresh()
	if errors.Is(err, errNoCA) {
		err = i.create(ctx, false)
	}
	if errors.Is(err, metadata.ErrChanged) {
		err = i.create(ctx, false)
	}
	return err
}

// Replace creates a new CA for the names that the registry and its nodes have now.
func (i *Issuer) Replace(ctx context.Context) error {
	if err := i.create(ctx, true); err != nil {
		return err
	}
	awaitOtherNodes(ctx)
	return nil
}

// awaitOtherNodes gives them time to find a new CA, since clients come as soon as the command has returned.
func awaitOtherNodes(ctx context.Context) {
	_ = loop.Sleep(ctx, 2*interval) // The CA is stored in any case.
}

func (i *Issuer) create(ctx context.Context, replace bool) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	if err := i.Records.CatchUp(ctx); err != nil {
		return fmt.Errorf("create the registry's CA: %w", err)
	}
	record, err := i.Records.RegistryCertificate()
	if err != nil {
		return err
	}
	if len(record.GetCa()) > 0 && !replace {
		return i.refresh()
	}
	ca, key, err := newCA(i.Names, i.nodeHosts(), i.Now())
	if err != nil {
		return fmt.Errorf("create the registry's CA: %w", err)
	}
	record.CaCrossCertificate, err = crossSign(record, ca, slices.Concat(i.Names, i.nodeHosts()))
	if err != nil {
		return fmt.Errorf("sign the registry's new CA with the old one: %w", err)
	}
	record.AwaitedCa = nil
	record.Ca = ca
	record.CaKey = key
	if err := i.Records.PutRegistryCertificate(ctx, record); err != nil {
		return fmt.Errorf("store the registry's CA: %w", err)
	}
	if err := i.Records.CatchUp(ctx); err != nil {
		return fmt.Errorf("read the registry's new CA: %w", err)
	}
	return i.refresh()
}

// refresh issues a certificate if there is none, if it is due, or if the CA has changed. It reads only this node's state.
func (i *Issuer) refresh() error {
	i.issuing.Lock()
	defer i.issuing.Unlock()
	record, err := i.Records.RegistryCertificate()
	if err != nil {
		return err
	}
	if len(record.GetCa()) == 0 {
		return errNoCA
	}
	now := i.Now()
	if current := i.current.Load(); current != nil && bytes.Equal(i.CA().Raw, record.GetCa()) && !isDue(current.Leaf, now) {
		return nil
	}
	ca, err := x509.ParseCertificate(record.GetCa())
	if err != nil {
		return fmt.Errorf("read the registry's CA: %w", err)
	}
	names := slices.Clone(i.Names)
	if host := hostOf(i.URL); !slices.Contains(names, host) {
		names = append(names, host)
	}
	issued, err := issue(ca, record.GetCaKey(), names, now)
	if err != nil {
		return err
	}
	if cross := record.GetCaCrossCertificate(); len(cross) > 0 {
		// It precedes the CA, since OpenSSL follows only the first issuer that it finds.
		issued.Certificate = slices.Insert(issued.Certificate, 1, cross)
	}
	i.ca.Store(ca)
	i.current.Store(issued)
	i.Log.Info().Strs("names", issued.Leaf.DNSNames).Time("until", issued.Leaf.NotAfter).Msg("issued certificate for clients")
	return nil
}

// isDue is also true for a certificate that was issued while the clock was ahead.
func isDue(leaf *x509.Certificate, now time.Time) bool {
	return now.Before(leaf.NotBefore) || leaf.NotAfter.Sub(now) < leafRenewal
}

func (i *Issuer) nodeHosts() []string {
	hosts := []string{hostOf(i.URL)}
	for _, member := range i.Members() {
		hosts = append(hosts, hostOf(member.GetRedirectUrl()))
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
}

func hostOf(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.ToLower(parsed.Hostname()), ".")
}

// Problems returns this node's lines for the status.
func (i *Issuer) Problems() (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if failure := i.failure.Load(); failure != nil && *failure != nil {
		add("this node can't issue its certificate for clients (registry.tls.issue): %v", *failure)
	}
	ca := i.CA()
	if ca == nil {
		return problems
	}
	const replace = "replace the registry's CA and install it on all clients"
	outside := "is outside the registry's CA, which covers " + strings.Join(cluster.DescribeRegistryCA(ca).Names, ", ")
	for _, name := range i.Names {
		if !permits(ca, name) {
			add("clients can't use the name %s, since it %s: remove it from registry.tls.issue, or %s", name, outside, replace)
		}
	}
	for _, member := range i.Members() {
		if host := hostOf(member.GetRedirectUrl()); host != "" && !permits(ca, host) {
			add("node %s gets no redirects, since %s %s: change its registry.url, or %s", member.GetName(), host, outside, replace)
		}
	}
	if ca.NotAfter.Sub(i.Now()) < caNotice {
		add("the registry's CA is valid only until %s: %s", ca.NotAfter.Format(time.DateOnly), replace)
	}
	return problems
}
