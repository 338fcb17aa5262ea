// Package gateway serves the OCI distribution protocol, version 2, over HTTP.
//
// A request takes one path: ServeHTTP (middleware.go) counts and logs it and recovers panics; splitPath (route.go)
// parses its path; a handler from the table below does the work and returns an error or nil; error.go alone turns
// errors into responses. The gateway keeps no state between requests: any node may serve any step of a push.
package gateway

import (
	"context"
	"io"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/gateway/push/budget"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// BlobRecords knows which blobs each repository has and where their bytes are. Reads see every write acknowledged
// before, on any node; writes are durable when they return. All methods are safe for concurrent use and may be
// repeated.
type BlobRecords interface {
	// Blob fails with ErrBlobUnknown or ErrRepositoryUnknown.
	Blob(ctx context.Context, repository, digest string) (*proto.Blob, error)
	// RetainBlob is Blob for an answer that the client will rely on: the blob is kept for hours even if no manifest
	// refers to it yet. A lost blob is unknown.
	RetainBlob(ctx context.Context, repository, digest string) (*proto.Blob, error)
	// BlobRepositories returns up to limit repositories that have the blob, in byte order, after the given name, and
	// whether there are more.
	BlobRepositories(ctx context.Context, digest, after string, limit int) (repositories []string, more bool, err error)
	// MountBlob links a blob of the repository from into repository, with the errors of RetainBlob.
	MountBlob(ctx context.Context, repository, from, digest string) error
	// DeleteBlob removes the blob from this repository only, with the errors of Blob.
	DeleteBlob(ctx context.Context, repository, digest string) error
	// CommitBlob turns an upload, or extents alone, into a blob and links it. Fails with ErrUploadUnknown,
	// ErrUploadSize, ErrUploadFinished, ErrUploadLost.
	CommitBlob(ctx context.Context, commit *proto.CommitBlob) error
}

// Uploads records the progress of uploads, with the guarantees of BlobRecords.
type Uploads interface {
	// NewUpload returns the id of a new, empty upload. The owner may have ownerLimit in progress; 0 for no limit. It is
	// recorded, and counts, from its first bytes on. Fails with ErrTooManyUploads.
	NewUpload(ctx context.Context, repository, owner string, ownerLimit int) (id string, err error)
	// CheckUploads fails with ErrTooManyUploads if the owner is known to have reached the limit.
	CheckUploads(owner string, ownerLimit int) error
	// UploadFrom returns an upload with its extents at an offset or later. It fails with ErrUploadUnknown, also for an
	// id of another repository. An upload without a record exists for the owner who started it.
	UploadFrom(ctx context.Context, repository, id, owner string, offset uint64) (*proto.Upload, error)
	// ExtendUpload appends durable extents if the upload still has the expected size. With Begin, it may have no record
	// yet. Fails with ErrTooManyUploads, ErrUploadUnknown, ErrUploadSize, ErrUploadFinished.
	ExtendUpload(ctx context.Context, extend *proto.ExtendUpload) error
	// CancelUpload fails with ErrUploadUnknown.
	CancelUpload(ctx context.Context, repository, id, owner string) error
}

// Manifests stores manifests, with the guarantees of BlobRecords.
type Manifests interface {
	// Manifest fails with ErrManifestUnknown or ErrRepositoryUnknown.
	Manifest(ctx context.Context, repository, digest string) (*proto.Manifest, error)
	// RetainManifest is to Manifest what RetainBlob is to Blob.
	RetainManifest(ctx context.Context, repository, digest string) (*proto.Manifest, error)
	// ManifestByTag fails with ErrManifestUnknown or ErrRepositoryUnknown.
	ManifestByTag(ctx context.Context, repository, tag string) (*proto.Manifest, error)
	// ManifestBlob locates the bytes of a manifest that is stored as a blob, with the errors of Manifest.
	ManifestBlob(ctx context.Context, repository, digest string) (*proto.Blob, error)
	// PutManifest stores a manifest and moves tags to it atomically. Fails with ErrReferenceUnknown if required blobs
	// or manifests are missing from the repository, and with ErrPrecondition.
	PutManifest(ctx context.Context, put *proto.PutManifest) error
	// DeleteManifest deletes the manifest and every tag that points to it, with the errors of Manifest, and with
	// ErrPrecondition unless the manifest meets wanted; nil always holds.
	DeleteManifest(ctx context.Context, repository, digest string, wanted *proto.Precondition) error
}

// Lists lists names in byte order.
type Lists interface {
	// Tags returns up to limit tags after a name, which need not exist, and whether there are more. Fails with
	// ErrRepositoryUnknown.
	Tags(ctx context.Context, repository, after string, limit int) (tags []string, more bool, err error)
	// DeleteTag deletes the tag only. Fails with ErrTagUnknown, ErrRepositoryUnknown, or ErrPrecondition.
	DeleteTag(ctx context.Context, repository, tag string, wanted *proto.Precondition) error
	// Repositories is like Tags.
	Repositories(ctx context.Context, after string, limit int) (repositories []string, more bool, err error)
	// Referrers returns up to limit manifests whose subject is the given digest, without their content, in order of
	// digests after the given one, and whether there are more. The subject need not exist; an unknown repository may be
	// an ErrRepositoryUnknown.
	Referrers(ctx context.Context, repository, subject, after string, limit int) (referrers []*proto.Manifest, more bool, err error)
}

// Metadata is the cluster's replicated metadata, such as *metadata.Store. Besides the errors named, every method can
// fail with ErrUnavailable, and every write with ErrOutcomeUnknown. Without a quorum, a read by digest may return
// deleted content; it then calls metadata.NoteStale.
type Metadata interface {
	BlobRecords
	Uploads
	Manifests
	Lists
	Origins
	redirect.SigningKeys
}

// Origins tell imports, exports and mirrors what they must know of a repository.
type Origins interface {
	LocalPolicy() *policy.Compiled
	// IsGoneForGood reports whether a manifest has a tombstone.
	IsGoneForGood(repository, digest string) (bool, error)
	// TagRecord says whether an import has set a tag, and when it was first pushed.
	TagRecord(ctx context.Context, repository, tag string) (*proto.Tag, error)
	// SourceUse says how an imported image was used at its source.
	SourceUse(ctx context.Context, repository, digest string) (*proto.SourceUse, error)
}

// Blobs stores the bytes of blobs. *blobstore.Store implements it.
type Blobs interface {
	// Append stores everything it reads from r after byte from.Size. Extents that fill up on the way are passed to
	// record once they are durable. The remaining ones, or all if record is nil, are returned as tail: durable but
	// unrecorded, beginning at byte tailFrom of the blob. After an error, only what was recorded counts. Errors of r
	// and record are wrapped, and r is not read after Append has returned.
	Append(ctx context.Context, from blobstore.Progress, r io.Reader, record func(ctx context.Context, done blobstore.Recorded) error) (
		to blobstore.Progress, tail []*proto.Extent, tailFrom uint64, err error)
	// Pull is Read for a client. A worthy blob is kept whole on this node; others may be if they are read often. The
	// reader may implement io.WriterTo and use SendFile if the writer has it.
	Pull(ctx context.Context, digest string, extents []*proto.Extent, offset, length uint64, worthy bool) (io.ReadCloser, error)
	// Read opens length bytes from offset of the blob made of extents. Bytes are verified before they are returned.
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
}

// handler serves one request. An error before the first byte of the response becomes the response; after that it cuts
// the connection.
type handler func(ctx context.Context, x *exchange) error

// gateway is the http.Handler that New returns.
type gateway struct {
	cfg      Config
	metadata Metadata
	blobs    Blobs
	metrics  *metrics
	// handlers are the handlers by operation and method.
	handlers map[operation]map[string]handler

	uploads   *limit.Limiter // requests that send blob bytes
	pulls     *limit.Limiter // requests that receive blob bytes
	manifests *limit.Limiter // bytes of manifests held in memory while they are pushed
	// pulledManifests is the same for pulls of large manifests: slow readers must not block pushes.
	pulledManifests *limit.Limiter
	referrerLists   *limit.Limiter
	// parsing is the memory that pushed manifests take once they have arrived.
	parsing *bodies.Budget
	// requests limits the request rate of each client; nil for no limit.
	requests *limit.Rate
	// clients limits the concurrent requests of each client; nil for no limit.
	clients *limit.Clients
	// origins refuses requests to the API that other sites' pages make.
	origins *http.CrossOriginProtection
	// buffers are copyBytes long, for sending blobs.
	buffers sync.Pool
	now     func() time.Time
	// auth authenticates clients; nil for no authentication.
	auth      *login.Logins
	redirects *redirect.Redirects
	pushes    *push.Receiver
	budget    *budget.Budget
}

// copyBytes is the size of the buffer that a running pull may hold, so it must be small.
const copyBytes = 64 << 10

// New returns the registry's HTTP handler. It starts nothing. Zero fields of cfg take the defaults.
func New(cfg Config, metadata Metadata, blobs Blobs) http.Handler {
	cfg = cfg.withDefaults()
	g := &gateway{cfg: cfg, metadata: metadata, blobs: blobs, metrics: newMetrics(cfg.Metrics, cfg.Logger), now: time.Now}
	g.redirects = &redirect.Redirects{
		Homes: cfg.Homes, Mode: cfg.Redirect, MinBytes: cfg.RedirectMinBytes, Life: cfg.RedirectTTL, Keys: metadata,
	}
	g.uploads = g.newTransferLimit("uploads", cfg.MaxConcurrentUploads, refusal.ErrUploadsBusy)
	if cfg.Places != nil {
		cfg.Places.WatchUploads(g.uploads)
	}
	g.pulls = g.newTransferLimit("pulls", cfg.MaxConcurrentPulls, refusal.ErrPullsBusy)
	manifestsBusy := limit.Busy(refusal.ErrManifestsBusy, "%d bytes of manifests", cfg.ManifestBufferBytes)
	g.manifests = limit.NewNamed("bytes of pushed manifests", cfg.ManifestBufferBytes, cfg.LimitWait, manifestsBusy, g.metrics.limit("manifest_bytes"))
	g.pulledManifests = limit.NewNamed("bytes of pulled manifests", cfg.ManifestBufferBytes, cfg.LimitWait, manifestsBusy, g.metrics.limit("pulled_manifest_bytes"))
	referrersBusy := limit.Busy(refusal.ErrManifestsBusy, "%d lists of referrers", maxReferrerLists)
	g.referrerLists = limit.NewNamed("lists of referrers", maxReferrerLists, cfg.LimitWait, referrersBusy, g.metrics.limit("referrer_lists"))
	g.referrerLists.MaxWaiting = math.MaxInt64 // A whole fleet may verify signatures at once.
	g.parsing = bodies.NewBudget("manifests", 4*cfg.ManifestBufferBytes, manifestsBusy)
	g.requests = limit.NewRate(cfg.RequestsPerSecond, cfg.RequestBurst, g.metrics.limit("requests"))
	g.origins = trustedOrigins(cfg.CORSOrigins)
	g.clients = limit.NewClients(cfg.RequestsPerClient, cfg.LimitWait, g.metrics.limit("client_requests"))
	g.buffers.New = func() any { buffer := make([]byte, copyBytes); return &buffer }
	g.pushes = push.NewReceiver(metadata, blobs, g.uploads, &g.buffers, cfg.Logger)
	g.budget = budget.New(cfg.ProjectLimits, cfg.Room)
	tags, referrers := g.orCached(g.listTags, g.listCachedTags), g.orCached(g.listReferrers, g.listCachedReferrers)
	blob, manifest := g.orCached(g.getBlob, g.getCachedBlob), g.orCached(g.getManifest, g.getManifest)
	g.handlers = map[operation]map[string]handler{
		opRoot:      {http.MethodGet: g.root, http.MethodHead: g.root, http.MethodOptions: g.root},
		opBase:      {http.MethodGet: g.base, http.MethodHead: g.base},
		opCatalog:   {http.MethodGet: g.listRepositories, http.MethodHead: g.listRepositories},
		opSearch:    {http.MethodGet: g.search},
		opTags:      {http.MethodGet: tags, http.MethodHead: tags},
		opReferrers: {http.MethodGet: referrers, http.MethodHead: referrers},
		opBlob:      {http.MethodGet: blob, http.MethodHead: blob, http.MethodDelete: g.atPrimary(g.deleteBlob)},
		opUploads:   {http.MethodPost: g.atPrimary(g.unlessCached(g.unlessTaken(g.paced(g.startUpload))))},
		opUpload: {
			http.MethodGet: g.uploadStatus, http.MethodHead: g.uploadStatus,
			http.MethodPatch: g.atPrimary(g.extendUpload), http.MethodPut: g.atPrimary(g.finishUpload), http.MethodDelete: g.cancelUpload,
		},
		opManifest: {
			http.MethodGet: manifest, http.MethodHead: manifest,
			http.MethodPut: g.atPrimary(g.unlessTaken(g.paced(g.putManifest))), http.MethodDelete: g.atPrimary(g.deleteManifest),
		},
	}
	if cfg.Auth != nil {
		g.auth = login.New(*cfg.Auth, g.metrics.limit("logins"), g.metrics.limit("failed_logins"), func() time.Time { return g.now() })
		g.auth.Pressure = cfg.Pressure
		g.handlers[opToken] = map[string]handler{http.MethodGet: g.getToken, http.MethodPost: g.postToken}
	}
	return g
}

// root answers health checks of balancers. It needs no login and reveals nothing.
func (g *gateway) root(_ context.Context, x *exchange) error {
	if g.wantsPage(x) {
		x.w.Header().Set("Location", x.origin.Prefix+"/ui/")
		return x.reply(http.StatusSeeOther)
	}
	x.w.Header().Set("Cache-Control", "no-cache")
	return x.reply(http.StatusOK)
}

// base answers whether this is a registry.
func (g *gateway) base(_ context.Context, x *exchange) error {
	return x.replyJSON(http.StatusOK, "application/json", struct{}{})
}
