package settings

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
)

// Validate fills in what follows from other settings and from the data folder, and returns
// all faults, joined, each with its key.
func (c *Config) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }

	recorded := c.recorded()
	c.keepName(recorded.Name)
	if !identity.IsNodeName(c.Name) {
		fault("name: %q is not a node name: lower-case letters, digits and dashes, at most 63, as in a host name", c.Name)
	}
	faults = slices.Concat(faults, c.validateData(), c.validateWitness())
	for key, address := range map[string]string{
		"registry.listen": c.Registry.Listen, "cluster.listen": c.Cluster.Listen, "operations.listen": c.Operations.Listen,
	} {
		if err := checkAddress(address, true); err != nil {
			fault("%s: %w", key, err)
		}
	}
	faults = append(faults, c.validateCluster()...)
	faults = append(faults, c.Registry.validate()...)
	faults = append(faults, c.Auth.validate()...)
	if err := c.validateOpen(); err != nil {
		faults = append(faults, err)
	}
	if c.Parity < -1 || c.Parity > 4 {
		fault("parity: %d is not -1 (automatic) or 0 to 4", c.Parity)
	}
	if c.DownAfter < peers.DownSilence {
		fault("down-after: %s is less than %s, within which a stalled node may recover", c.DownAfter, peers.DownSilence)
	}
	if c.Reads != ReadsConsistent && c.Reads != ReadsAvailable {
		fault("reads: %q is not %s or %s", c.Reads, ReadsConsistent, ReadsAvailable)
	}
	if c.ShutdownTimeout <= 0 {
		fault("shutdown-timeout: %s is not a positive duration", c.ShutdownTimeout)
	}
	faults = append(faults, c.Limits.validate()...)
	faults = append(faults, c.Collect.validate()...)
	faults = slices.Concat(faults, c.Retention.validate(), c.Backup.validate(c.Data), c.Tracing.validate(), c.Audit.validate(), c.validateFIPS())
	if c.Scrub.Period < 0 {
		fault("scrub.period: %s is negative; 0 scrubs only on request", c.Scrub.Period)
	}
	if c.Scrub.BytesPerSecond < 1<<20 {
		fault("scrub.bytes-per-second: %d is less than 1 MiB", c.Scrub.BytesPerSecond)
	}
	if _, err := zerolog.ParseLevel(c.Log.Level); err != nil || c.Log.Level == "" {
		fault("log.level: %q is not debug, info, warn or error", c.Log.Level)
	}
	if c.Log.Format != "json" && c.Log.Format != "console" {
		fault("log.format: %q is not json or console", c.Log.Format)
	}
	c.doubtAddresses()
	c.Doubt(c.Auth.LDAP.doubts()...)
	if recorded.ID == "" {
		faults = append(faults, c.doubts...)
	}
	return errors.Join(faults...)
}

func (c *LimitsConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.Connections < 0 {
		fault("limits.connections: %d is negative", c.Connections)
	}
	if c.Uploads < 1 {
		fault("limits.uploads: %d is less than 1", c.Uploads)
	}
	if c.Pulls < 1 {
		fault("limits.pulls: %d is less than 1", c.Pulls)
	}
	if c.RequestsPerSecond < 0 {
		fault("limits.requests-per-second: %d is negative", c.RequestsPerSecond)
	}
	if c.RequestBurst < 0 {
		fault("limits.request-burst: %d is negative", c.RequestBurst)
	}
	if c.RequestsPerClient < 0 {
		fault("limits.requests-per-client: %d is negative", c.RequestsPerClient)
	}
	if c.UploadsPerAccount < 0 {
		fault("limits.uploads-per-account: %d is negative", c.UploadsPerAccount)
	}
	if c.BufferBytes < 16<<20 {
		fault("limits.buffer-bytes: %d is less than 16 MiB, which a single upload may need", c.BufferBytes)
	}
	return faults
}

func (c *CollectConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.Grace <= 0 {
		fault("collect.grace: %s is not a positive duration", c.Grace)
	}
	if c.Untagged < 0 {
		fault("collect.untagged: %s is negative; 0 keeps untagged manifests", c.Untagged)
	}
	if c.Untagged > 0 && c.Untagged < c.Grace {
		fault("collect.untagged: %s is shorter than collect.grace, %s: a manifest could be collected before its image index is pushed",
			c.Untagged, c.Grace)
	}
	if c.Events < 0 {
		fault("collect.events: %s is negative", c.Events)
	}
	if c.Interval <= 0 {
		fault("collect.interval: %s is not a positive duration", c.Interval)
	}
	return faults
}

func (c *Config) validateCluster() (faults []error) {
	if c.Cluster.Address == "" {
		if _, port, err := net.SplitHostPort(c.Cluster.Listen); err == nil {
			c.Cluster.Address = net.JoinHostPort(c.Name, port)
		}
	}
	if err := checkAddress(c.Cluster.Address, false); err != nil {
		faults = append(faults, fmt.Errorf("cluster.address: %w", err))
	}
	for _, address := range c.Join {
		if err := checkAddress(address, false); err != nil {
			faults = append(faults, fmt.Errorf("join: %w", err))
		}
	}
	c.Cluster.ElectionTimeout = cmp.Or(c.Cluster.ElectionTimeout, DefaultElectionTimeout)
	if timeout := c.Cluster.ElectionTimeout; timeout < minElectionTimeout || timeout > maxElectionTimeout {
		faults = append(faults, fmt.Errorf("cluster.election-timeout: %s is not between 500ms and 1m", timeout))
	}
	return append(append(faults, c.validateFiles()...), c.validateToken()...)
}

// validateFiles requires all files of a certificate, or none.
func (c *Config) validateFiles() (faults []error) {
	if c.Cluster.CA == "" && c.Cluster.Cert == "" && c.Cluster.Key == "" {
		return nil
	}
	for key, file := range map[string]string{"cluster.ca": c.Cluster.CA, "cluster.cert": c.Cluster.Cert, "cluster.key": c.Cluster.Key} {
		if file == "" {
			faults = append(faults, fmt.Errorf("%s: no file given: set all of cluster.ca, cluster.cert and cluster.key ('atoll cluster certs' creates them), or none, and the cluster issues certificates itself", key))
		}
	}
	return faults
}

func (c *Config) validateToken() (faults []error) {
	if c.Token == "" && c.TokenFile == "" {
		return nil
	}
	if c.Token != "" && c.TokenFile != "" {
		faults = append(faults, errors.New("token: token-file is set as well: set only one of them"))
	}
	if c.Cluster.CA != "" {
		faults = append(faults, errors.New("token: certificates from files (cluster.ca, cluster.cert, cluster.key) need no join token: set only one of them"))
	}
	if len(c.Join) == 0 {
		faults = append(faults, errors.New("join: no address given: a join token needs the cluster address of a node in that cluster"))
	}
	if c.Token != "" {
		if _, err := identity.ParseToken(c.Token); err != nil {
			faults = append(faults, fmt.Errorf("token: %w", err))
		}
	}
	return faults
}

const (
	// minRedirectTTL leaves clients time to follow.
	minRedirectTTL = 5 * time.Second
	// maxRedirectTTL bounds how long anybody who has seen a signed URL can read the blob. The
	// signing keys live much longer.
	maxRedirectTTL = 24 * time.Hour
)

func (c *RegistryConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	u, err := url.Parse(c.URL)
	switch {
	case c.URL == "":
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "":
		fault("registry.url: %q is not an http or https URL", c.URL)
	case !isDestination(u.Hostname()):
		fault("registry.url: clients can't connect to the host in %q", c.URL)
	case strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" || u.User != nil:
		fault("registry.url: %q must have only a scheme, a host and a port", c.URL)
	}
	if _, err := c.Public(); err != nil {
		faults = append(faults, err)
	}
	if !slices.Contains([]redirect.RedirectMode{redirect.RedirectOff, redirect.RedirectAuto, redirect.RedirectAlways}, redirect.RedirectMode(c.Redirect)) {
		fault("registry.redirect: %q is not off, auto or always", c.Redirect)
	}
	if c.RedirectMinBytes < 1 {
		fault("registry.redirect-min-bytes: %d is less than 1", c.RedirectMinBytes)
	}
	if c.RedirectTTL < minRedirectTTL {
		fault("registry.redirect-ttl: %s is less than %s, which clients need to follow", c.RedirectTTL, minRedirectTTL)
	}
	if c.RedirectTTL > maxRedirectTTL {
		fault("registry.redirect-ttl: %s is more than %s", c.RedirectTTL, maxRedirectTTL)
	}
	if _, err := c.ProxyNetworks(); err != nil {
		faults = append(faults, err)
	}
	if _, err := headers.ParseOwn(c.Headers); err != nil {
		fault("registry.headers: %w", err)
	}
	if err := gateway.CheckOrigins(c.CORSOrigins); err != nil {
		fault("registry.cors-origins: %w", err)
	}
	return append(faults, c.validateTLS()...)
}

// ProxyNetworks parses TrustedProxies. A single address becomes a network of its own.
func (c *RegistryConfig) ProxyNetworks() (networks []netip.Prefix, err error) {
	for _, text := range c.TrustedProxies {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			address, addressErr := netip.ParseAddr(text)
			if addressErr != nil {
				return nil, fmt.Errorf("registry.trusted-proxies: %q is not a network, like 10.0.0.0/8, or an address", text)
			}
			network = netip.PrefixFrom(address, address.BitLen())
		}
		networks = append(networks, network.Masked())
	}
	return networks, nil
}
