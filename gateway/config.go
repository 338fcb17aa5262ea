package gateway

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/proto"
)

// Config configures a gateway. Zero fields take the defaults.
type Config struct {
	// Logger gets one line per request. The zero Logger writes nothing.
	Logger zerolog.Logger
	// Metrics is where metrics are registered; nil for nowhere.
	Metrics prometheus.Registerer
	// MaxConcurrentUploads limits the requests that send blob bytes at the same time. Each holds buffers of the blob
	// store. Default 256.
	MaxConcurrentUploads int
	// Backlog counts what this node has yet to send; nil for redirects without regard to load.
	Backlog *redirect.Backlog
	// MaxConcurrentPulls limits the requests that receive blob bytes at the same time. Default 1024.
	MaxConcurrentPulls int
	// LimitWait is how long a request waits for a slot before it is refused with 503 (uploads) or 429 (pulls). Default
	// 10 s.
	LimitWait time.Duration
	// RequestsPerSecond limits the sustained rate of requests without a body from one client address; more are refused
	// with 429. Default 0: no limit.
	RequestsPerSecond int
	// RequestBurst is how many of them a client may send at once after a rest. Default 10 seconds' worth.
	RequestBurst int
	// RequestsPerClient limits the concurrent requests of one client address; 0 for no limit. More wait for LimitWait
	// before they are refused.
	RequestsPerClient int
	// RequireIndexChildren refuses image indexes that list manifests missing from the repository. By default they may
	// be pushed later, or never: copying only some platforms makes a sparse index.
	RequireIndexChildren bool
	// IdleTimeout is how long a client may take to send 16 KiB, or what is left, and to receive 64 KiB. A transfer that
	// makes progress may last for ever. Default 60 s.
	IdleTimeout time.Duration
	// ManifestTimeout is how long a client may take to send or receive a whole manifest, which is held in memory
	// meanwhile. Default 60 s.
	ManifestTimeout time.Duration
	// ManifestBufferBytes limits the memory for manifests that are being pushed, and again for large ones being pulled.
	// Parsing takes several times that. At least MaxManifestBytes; default 16 MiB.
	ManifestBufferBytes int64
	// Homes knows the best node to read a blob from; nil for no redirects.
	Homes redirect.Homes
	// Redirect says when pulls are redirected to that node. Default RedirectAuto.
	Redirect redirect.RedirectMode
	// RedirectMinBytes is the smallest blob worth a redirect. Default 1 MiB.
	RedirectMinBytes int64
	// RedirectTTL is how long a redirect's URL is valid. Default 10 min.
	RedirectTTL time.Duration
	// PublicURL is the registry's URL for people and other programs, see proxies.ParsePublic; nil to go by what each request used.
	PublicURL *url.URL
	// TrustedProxies are the networks of proxies whose Forwarded and X-Forwarded headers are believed.
	TrustedProxies []netip.Prefix
	// ProxyNotes collects misconfigurations of the proxies in front; nil for nowhere.
	ProxyNotes *proxies.Notes
	// UploadsPerAccount limits the uploads that one account may have in progress; 0 for no limit.
	UploadsPerAccount int
	// ProjectLimits bounds the changes and the unfinished uploads of each team; nil for no bounds. It requires Room.
	ProjectLimits ProjectLimits
	Room          Room
	// Upstreams fills cached repositories; nil for none.
	Upstreams *upstream.Upstreams
	// Gates decides which manifests may be served; nil for all.
	Gates Gates
	// IsBuildCache reports whether a manifest is a build cache that no runtime can start. Gates let who may push read those. It may be nil.
	IsBuildCache func(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error)
	// Remedy returns the command that restores a missing tag or digest, or an empty string. It may be nil.
	Remedy func(repository, reference string) string
	// IsBroken reports whether a manifest needs a blob that is lost. It may be nil.
	IsBroken func(repository string, manifest *proto.Manifest) (bool, error)
	// CheckRead says why a blob can't be read now, and CheckPush why none can be stored. Only trials ask. They may be nil.
	CheckRead func(ctx context.Context, digest string) error
	CheckPush func() error
	// RequirePrimary refuses pushes and deletions at a standby, and in a frozen cluster; nil for never.
	RequirePrimary func(context.Context) error
	// Edges knows the edges; nil for none.
	Edges Edges
	// EdgeCluster returns the name by which edges tell this cluster from others; nil for none.
	EdgeCluster func() string
	// AwaitLeader, if set, holds up each client's request while the node has not heard from a leader since its start.
	AwaitLeader func(context.Context) error
	// Want is told of a tag or digest that a client lacks with metadata.ErrAwaited; nil for nobody.
	Want func(ctx context.Context, repository, reference string) error
	// Usage counts pulls; nil for not.
	Usage Usage
	// Audit is the audit log; nil for none. AuditPulls records pulls too.
	Audit      *audit.AuditLog
	AuditPulls bool
	// PullEvents hears of pulls; nil for nobody.
	PullEvents PullEvents
	// Server is the Server header of every response; empty for none.
	Server string
	// Headers are the operator's own headers for every response, see headers.ParseOwn.
	Headers http.Header
	// CORSOrigins are the origins of web pages that may use the registry, see CheckOrigins.
	CORSOrigins []string
	// Places is told the share of upload slots in use; nil for nobody.
	Places *limit.Places
	// Pressure hears which limits hold requests back, and who uses them; nil for nobody.
	Pressure *share.Pressure
	// API answers below /api/, Pages below /ui/; nil for nothing. Both learn who asks from api.CallerOf.
	API   http.Handler
	Pages Pages
	// Auth configures authentication. Nil lets everybody do everything.
	Auth *login.AuthConfig
}

// MaxManifestBytes is the largest manifest that is accepted.
const MaxManifestBytes = manifests.MaxBytes

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Logger:               zerolog.Nop(),
		MaxConcurrentUploads: 256,
		MaxConcurrentPulls:   1024,
		LimitWait:            10 * time.Second,
		IdleTimeout:          60 * time.Second,
		ManifestTimeout:      60 * time.Second,
		ManifestBufferBytes:  16 << 20,
		Redirect:             redirect.RedirectAuto,
		RedirectMinBytes:     1 << 20,
		RedirectTTL:          10 * time.Minute,
	}
}

func (c Config) withDefaults() Config {
	d := DefaultConfig()
	c.MaxConcurrentUploads = positive(c.MaxConcurrentUploads, d.MaxConcurrentUploads)
	c.MaxConcurrentPulls = positive(c.MaxConcurrentPulls, d.MaxConcurrentPulls)
	c.LimitWait = positive(c.LimitWait, d.LimitWait)
	c.IdleTimeout = positive(c.IdleTimeout, d.IdleTimeout)
	c.ManifestTimeout = positive(c.ManifestTimeout, d.ManifestTimeout)
	c.ManifestBufferBytes = max(positive(c.ManifestBufferBytes, d.ManifestBufferBytes), MaxManifestBytes)
	c.RedirectMinBytes = positive(c.RedirectMinBytes, d.RedirectMinBytes)
	c.RedirectTTL = positive(c.RedirectTTL, d.RedirectTTL)
	if c.ProxyNotes == nil {
		c.ProxyNotes = &proxies.Notes{}
	}
	c.Redirect = cmp.Or(c.Redirect, d.Redirect)
	return c
}

// positive returns value, or fallback unless value is positive.
func positive[T int | int64 | time.Duration](value, fallback T) T {
	if value <= 0 {
		return fallback
	}
	return value
}
