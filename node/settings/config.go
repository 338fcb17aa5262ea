// Package settings has a node's configuration, and says what is wrong with it.
package settings

import (
	"cmp"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
)

// Config is everything an operator can set on a node. The koanf tags are the keys of the
// configuration file; flags and environment variables use the same words.
type Config struct {
	// Name is the operator's name for the node, unique in the cluster: lower-case
	// letters, digits and dashes, as in a host name. Default: the host name.
	Name string `koanf:"name"`
	// Data are the data folders. They are created if missing, and belong to one process at a
	// time. The first has the Raft log, the state and shards; the others, each on a disk of its
	// own, only shards.
	Data []string `koanf:"data"`
	// Join lists the cluster addresses (HOST:PORT) of the cluster's nodes, with or without
	// this one's. With an empty data folder the node joins whichever of them belongs to a
	// cluster. If this node is the first of the list and all others answer that they belong to
	// none, it forms the cluster.
	Join []string `koanf:"join"`
	// Bootstrap forms a new cluster of this one node if the data folder is empty. It has no
	// effect on a folder that already belongs to a cluster.
	Bootstrap bool `koanf:"bootstrap"`
	// Token is a join token, for which a node without a certificate gets one from the nodes
	// in Join. It is only needed at the first start. Secret.
	Token string `koanf:"token"`
	// TokenFile is a file with a join token, instead of Token: other users can read a
	// process's command line.
	TokenFile string `koanf:"token-file"`
	// Zone is the failure zone: nodes in one zone may fail together.
	Zone string `koanf:"zone"`
	// Witness makes a node that votes, but holds no shards and serves no clients. It is fixed
	// when the node joins.
	Witness bool `koanf:"witness"`
	// Capacity is how many bytes the node offers for shards, its weight in placement; 0 for
	// the size of the file system.
	Capacity uint64 `koanf:"capacity"`
	// Parity is m, the number of shards that may be lost; -1 derives it from the number of
	// nodes: 0 for one, 1 for two to four, 2 from five on.
	Parity int `koanf:"parity"`
	// ReserveBytes stays free on the data folder's file system, so that the Raft log can
	// always grow; 0 means 5 % of it, at most 4 GiB, and more beside a large state.
	ReserveBytes uint64 `koanf:"reserve-bytes"`
	// CacheBytes bounds the pieces of blobs that the node keeps beside its shards, to send them
	// from its own disks; 0 for none. They take at most half of the free space, and count as free.
	CacheBytes uint64 `koanf:"cache-bytes"`
	// DownAfter is how long a node must be unreachable before its shards are rebuilt on other
	// nodes: longer than a restart or short maintenance of a machine. The leader's value
	// applies, so it should be the same on all nodes.
	DownAfter time.Duration `koanf:"down-after"`
	// Reads says how tags and lists are answered without a quorum: with 503 (consistent), or
	// from this node's state, with a Warning (available).
	Reads string `koanf:"reads"`
	// ShutdownTimeout bounds how long running transfers may go on once the node is told to
	// stop.
	ShutdownTimeout time.Duration `koanf:"shutdown-timeout"`
	// PasswordFolder holds files with passwords for other registries, which another program renews.
	// Operators can have any of its files sent to any registry, so it must hold nothing else.
	PasswordFolder string `koanf:"password-folder"`
	// SealKeyFile has the keys that seal the secrets in the data folder. It must be the same on all nodes.
	SealKeyFile string `koanf:"seal-key-file"`

	Registry   RegistryConfig   `koanf:"registry"`
	Auth       AuthConfig       `koanf:"auth"`
	Audit      AuditConfig      `koanf:"audit"`
	Cluster    ClusterConfig    `koanf:"cluster"`
	Operations OperationsConfig `koanf:"operations"`
	Limits     LimitsConfig     `koanf:"limits"`
	Collect    CollectConfig    `koanf:"collect"`
	Retention  RetentionConfig  `koanf:"retention"`
	Scrub      ScrubConfig      `koanf:"scrub"`
	Backup     BackupConfig     `koanf:"backup"`
	Tracing    TracingConfig    `koanf:"tracing"`
	Log        LogConfig        `koanf:"log"`

	// doubts are faults that only a node with data may start with.
	doubts []error
	// doubtedValues are warnings that any node may start with.
	doubtedValues []string
}

// RegistryConfig is about the port for clients.
type RegistryConfig struct {
	// Listen is the address of the registry port.
	Listen string `koanf:"listen"`
	// URL is the base URL at which clients reach this node's registry port directly, not
	// through a balancer. Blobs are redirected to it, so it must work for all clients. Without
	// it nothing is redirected to this node.
	URL string `koanf:"url"`
	// PublicURL is the registry's URL for people and other programs, through a balancer if there is one. It should be the same on all
	// nodes. Without it, each request shows by which URL the client came.
	PublicURL string `koanf:"public-url"`
	// Redirect says when a client is redirected to a blob's home, the node that keeps it at
	// hand: off, auto or always.
	Redirect string `koanf:"redirect"`
	// RedirectMinBytes is the size from which blobs are redirected.
	RedirectMinBytes int64 `koanf:"redirect-min-bytes"`
	// RedirectTTL is how long a client may take to follow a redirect.
	RedirectTTL time.Duration `koanf:"redirect-ttl"`
	// RedirectAcrossZones shares a crowd with the nodes of all zones, for clients that enter at one node wherever they are.
	RedirectAcrossZones bool `koanf:"redirect-across-zones"`
	// TrustedProxies are the networks (CIDR) or addresses of balancers whose
	// Forwarded, X-Forwarded and PROXY headers count.
	TrustedProxies []string `koanf:"trusted-proxies"`
	// RequireIndexChildren refuses image indexes that list manifests which are not in
	// the repository.
	RequireIndexChildren bool `koanf:"require-index-children"`
	// Unchecked keeps the other nodes from trying this one as clients do, and its certificate from being judged.
	Unchecked bool `koanf:"unchecked"`
	// PlainHTTP makes the registry port speak plain HTTP, so that anybody on the way can read
	// and change what passes, passwords included. It is for use behind a balancer that
	// terminates TLS, on a trusted network, and for single machines.
	PlainHTTP bool `koanf:"plain-http"`
	// Headers are added to every answer, each written as NAME: VALUE.
	Headers []string `koanf:"headers"`
	// CORSOrigins are the origins, like https://ui.example.net, of web pages that may use the
	// registry; * for all.
	CORSOrigins []string `koanf:"cors-origins"`
	// ServerHeader adds the program and its release to every answer.
	ServerHeader bool `koanf:"server-header"`
	// TLS configures the registry port's certificate, unless PlainHTTP is set.
	TLS RegistryTLSConfig `koanf:"tls"`
}

// ClusterConfig is about the port between nodes. It only speaks TLS 1.3 with certificates
// on both sides. The cluster issues them itself, unless the three files are given.
type ClusterConfig struct {
	// Listen is the address of the cluster port.
	Listen string `koanf:"listen"`
	// Address is HOST:PORT at which the other nodes reach the cluster port. Default: the
	// node's name with the port of Listen.
	Address string `koanf:"address"`
	// CA is the file with the cluster's certificate authority, PEM.
	CA string `koanf:"ca"`
	// Cert is the file with this node's certificate, PEM.
	Cert string `koanf:"cert"`
	// Key is the file with the certificate's private key, PEM.
	Key string `koanf:"key"`
	// ElectionTimeout is how long a node waits for its leader before it starts an election; 0 for
	// DefaultElectionTimeout. Slow links and disks need more. It should be the same on all nodes.
	ElectionTimeout time.Duration `koanf:"election-timeout"`
	// Unpaced leaves it to TCP how clients and other nodes share the node's network link.
	Unpaced bool `koanf:"unpaced"`
}

// DefaultElectionTimeout is the default of ClusterConfig.ElectionTimeout.
const DefaultElectionTimeout = time.Second

const (
	// minElectionTimeout keeps short hiccups from causing elections.
	minElectionTimeout = 500 * time.Millisecond
	// maxElectionTimeout bounds how long a cluster does without a leader that has died.
	maxElectionTimeout = time.Minute
)

// OperationsConfig is about the port for probes and metrics.
type OperationsConfig struct {
	// Listen is the address of the operations port: /livez, /readyz, /metrics.
	Listen string `koanf:"listen"`
}

// LimitsConfig bounds what clients can make one node do at the same time.
type LimitsConfig struct {
	// Connections bounds the open connections of clients; 0 for half of the process's limit
	// of open files, at most 16384.
	Connections int `koanf:"connections"`
	// Uploads bounds the requests that send blob bytes.
	Uploads int `koanf:"uploads"`
	// Pulls bounds the requests that receive blob bytes.
	Pulls int `koanf:"pulls"`
	// RequestsPerSecond bounds the rate of requests without a body from one client address;
	// 0 for no bound. Steps of an upload do not count.
	RequestsPerSecond int `koanf:"requests-per-second"`
	// RequestBurst is how many of them may come at once after a pause; 0 for 10 seconds'
	// worth.
	RequestBurst int `koanf:"request-burst"`
	// RequestsPerClient bounds the concurrent requests of one client address; 0 for no bound.
	RequestsPerClient int `koanf:"requests-per-client"`
	// UploadsPerAccount bounds the unfinished uploads of one account; 0 for no bound.
	UploadsPerAccount int `koanf:"uploads-per-account"`
	// BufferBytes bounds the memory for stripes in flight.
	BufferBytes int64 `koanf:"buffer-bytes"`
}

// DefaultEvents is how long events stay on record unless the operator says otherwise.
const DefaultEvents = 7 * 24 * time.Hour

// KeepUntagged makes an Untagged of 0 keep untagged manifests even in a new cluster.
func (c *CollectConfig) KeepUntagged() { c.keepsUntagged = true }

// UntaggedAge returns Untagged as metadata.StoreConfig takes it.
func (c CollectConfig) UntaggedAge() time.Duration {
	if c.keepsUntagged && c.Untagged == 0 {
		return -1
	}
	return c.Untagged
}

// EventAge returns how long events stay on record.
func (c CollectConfig) EventAge() time.Duration { return cmp.Or(c.Events, DefaultEvents) }

// CollectConfig is about garbage collection. The leader's values apply, so they should be
// the same on all nodes.
type CollectConfig struct {
	// Grace is how long a blob without a manifest is kept. A push must not take longer from
	// its first blob to its manifest.
	Grace time.Duration `koanf:"grace"`
	// Untagged is how long a manifest is kept that has no tag, is in no image index, and is
	// no referrer of an existing manifest; 0 keeps them. Not shorter than Grace, for the same
	// reason.
	Untagged time.Duration `koanf:"untagged"`
	// keepsUntagged tells an Untagged that was set to 0 from one that was not set.
	keepsUntagged bool
	// Events is how long events stay on record; 0 for DefaultEvents, as the first release's programs leave it.
	Events time.Duration `koanf:"events"`
	// Interval is the time between two rounds.
	Interval time.Duration `koanf:"interval"`
}

// ScrubConfig is about checking shards before anybody reads them.
type ScrubConfig struct {
	// Period is the time in which the node reads all its shards once; 0 to scrub only on
	// request.
	Period time.Duration `koanf:"period"`
	// BytesPerSecond bounds how fast it reads.
	BytesPerSecond uint64 `koanf:"bytes-per-second"`
}

// LogConfig is about the node's own log.
type LogConfig struct {
	// Level is the lowest level that is logged: debug, info, warn or error.
	Level string `koanf:"level"`
	// Format is json, or console for people.
	Format string `koanf:"format"`
	// File gets the log instead of standard error.
	File string `koanf:"file"`
}

// Values of Config.Reads.
const (
	ReadsConsistent = "consistent"
	ReadsAvailable  = "available"
)

// Default ports. Operators and firewalls rely on them, so they are part of the interface.
const (
	DefaultRegistryPort   = 5000
	DefaultClusterPort    = 5100
	DefaultOperationsPort = 5200
)

// DefaultConfig returns the default configuration. Name and Data have no usable default.
func DefaultConfig() Config {
	return Config{
		Parity:          -1,
		CacheBytes:      256 << 30,
		DownAfter:       5 * time.Minute,
		Reads:           ReadsConsistent,
		ShutdownTimeout: 30 * time.Second,
		Registry: RegistryConfig{
			Listen: fmt.Sprintf(":%d", DefaultRegistryPort), Redirect: string(redirect.RedirectAuto),
			RedirectMinBytes: 1 << 20, RedirectTTL: 10 * time.Minute,
		},
		Auth: AuthConfig{
			Enabled: true, Service: "atoll", TokenLife: 30 * time.Minute, LoginLife: time.Hour,
			SessionLife: DefaultSessionLife, RefusePasswords: RefuseNobody,
		},
		Cluster:    ClusterConfig{Listen: fmt.Sprintf(":%d", DefaultClusterPort), ElectionTimeout: DefaultElectionTimeout},
		Operations: OperationsConfig{Listen: fmt.Sprintf("127.0.0.1:%d", DefaultOperationsPort)},
		Limits:     LimitsConfig{Uploads: 256, Pulls: 1024, UploadsPerAccount: 1000, BufferBytes: 64 << 20},
		Collect:    CollectConfig{Grace: 24 * time.Hour, Events: DefaultEvents, Interval: time.Minute},
		Retention: RetentionConfig{
			History: metadata.DefaultHistoryAge, Trail: metadata.DefaultTrailAge, Notice: metadata.DefaultNotice,
		},
		Backup:  BackupConfig{Every: 24 * time.Hour, At: "02:00", Keep: 7, Reread: 30 * 24 * time.Hour},
		Tracing: TracingConfig{Percent: 100},
		Scrub:   ScrubConfig{Period: 14 * 24 * time.Hour, BytesPerSecond: 64 << 20},
		Log:     LogConfig{Level: "info", Format: "json"},
	}
}
