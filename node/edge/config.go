package edge

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/containerd/platforms"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// minBytes is the smallest disk budget.
const minBytes = 16 << 20

// Config configures an edge. Its fields are the flags of 'atoll edge serve', which errors name.
type Config struct {
	// Join has the registry's URL, or those of its nodes. PlainHTTP allows http:// beyond this machine.
	Join      []string
	PlainHTTP bool
	// CAFile has the CA of the registry's certificate; empty for the system's.
	CAFile string
	// TokenFile is read whenever the edge has to enrol.
	TokenFile string
	// Data is its folder, in which blobs take up to MaxBytes.
	Data     string
	MaxBytes uint64
	// Name and Platform are this host's by default. Zone is where it stands, like site1/rack7.
	Name, Platform, Zone string
	// Listen is where clients pull, by TLS if there is a certificate.
	Listen, TLSCert, TLSKey string
	// PeerListen is where it feeds its neighbours; empty for nowhere. PeerAddress is how they reach that, if not by this host's
	// address towards the cluster.
	PeerListen, PeerAddress string
	// MetricsListen is where it serves metrics; empty for nowhere.
	MetricsListen string
	// ShutdownTimeout is how long running pulls may take once the edge is told to stop; 0 for DefaultShutdownTimeout.
	ShutdownTimeout time.Duration
	// Reload has the edge read its CA and its certificate at once, which it also does by itself; nil for never.
	Reload <-chan os.Signal
	Log    zerolog.Logger
	// Listening is told the address for clients once they can connect; nil for nobody.
	Listening func(net.Addr)
	// Network has its ports, and makes its connections.
	Network dial.Network
}

var zoneForm = regexp.MustCompile(`^([A-Za-z0-9._-]{1,63}(/[A-Za-z0-9._-]{1,63}){0,3})?$`)

// complete fills in the defaults, and reports all mistakes.
func (c *Config) complete() error {
	var mistakes []error
	need := func(holds bool, format string, args ...any) {
		if !holds {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	host, _ := os.Hostname() // Without one, the name is refused below.
	c.Name, c.Platform = cmp.Or(c.Name, host), cmp.Or(c.Platform, runtime.GOOS+"/"+runtime.GOARCH)
	c.ShutdownTimeout = cmp.Or(c.ShutdownTimeout, DefaultShutdownTimeout)
	_, platformErr := platforms.Parse(c.Platform)
	_, _, addressErr := net.SplitHostPort(c.PeerAddress)
	need(len(c.Join) > 0, "--join is missing: give the registry's URL, like https://registry.example.net")
	need(c.Data != "", "--data is missing: give a folder for the cache, like /var/cache/atoll")
	need(c.Listen != "", "--listen is empty: give an address like 127.0.0.1:5000")
	need(metadata.IsEdgeName(c.Name), "--name %q is no name for an edge: use letters, digits, '.', '_' and '-'", c.Name)
	need(zoneForm.MatchString(c.Zone), "--zone %q is no zone: write one like site1/rack7", c.Zone)
	need(platformErr == nil, "--platform %q is no platform: write one like linux/arm64", c.Platform)
	need(c.PeerAddress == "" || addressErr == nil, "--peer-address %q is no address: write one like 192.0.2.7:5300", c.PeerAddress)
	need(c.MaxBytes >= minBytes, "--max-size is too small: give at least %s", policy.FormatBytes(minBytes))
	need((c.TLSCert == "") == (c.TLSKey == ""), "--tls-cert and --tls-key belong together: give both, or neither")
	typed := c.Join
	c.Join = nil
	for _, text := range typed {
		if !strings.Contains(text, "://") {
			text = "https://" + text
		}
		u, err := url.Parse(strings.TrimSuffix(strings.TrimRight(text, "/"), "/v2"))
		if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Scheme != "https" && u.Scheme != "http" {
			need(false, "--join has something that is no URL of a registry: write one like https://registry.example.net, without a login")
			continue
		}
		local := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		need(u.Scheme == "https" || local || c.PlainHTTP, "--join %s would send tokens in clear text: use https://, or add --plain-http", u)
		c.Join = append(c.Join, u.String())
	}
	return errors.Join(mistakes...)
}
