package gateway

import (
	"crypto/rand"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
)

// exchange is one request with its response.
type exchange struct {
	route
	r    *http.Request
	w    *response
	body *body
	// query is the URL's query as far as it can be parsed; clients and proxies add parameters of their own.
	query url.Values
	// origin is the client's address and the URL it used.
	origin proxies.Origin
	// id identifies the request in logs and responses.
	id string
	// methodLabel is the method as a label of metrics.
	methodLabel string
	// pattern is the path's pattern in the API or among the pages, for the log: names in the path may be mistyped secrets.
	pattern string
	// upload is the id of an upload that the request started, for the log.
	upload string
	// who is the authenticated client; anonymous without authentication.
	who login.Identity
	// party is the name of the share that its login gives it; empty without one.
	party string
	// login is the login attempt that led to who.
	login login.Attempt
	// refused is why the API or a page was not asked, for the audit log.
	refused *api.Error
	// mounted says that a blob was linked without sending its bytes, mountedFrom the repository it came from; empty if
	// it was there already.
	mounted     bool
	mountedFrom string
	// edge has passed the request on; nil if the client asks directly.
	edge Edge
	// restores says that the request is part of the restore of a backup, to which neither upstreams nor gates apply.
	restores bool
	// cached is nil for an own repository.
	cached *cachedPull
	// exemption is why the client gets a manifest that gates refuse, for the audit log; empty if it does not.
	exemption string
	// forPushers says that gates serve the manifest only to those who may push.
	forPushers bool
	// granted is the scope of an issued token.
	granted string
	// begun is when the request arrived.
	begun time.Time
	// redirected is why a pull was redirected or not, for the log.
	redirected redirect.Decision
	// uploadLimit is how many uploads an account may have in progress.
	uploadLimit int
	// usage has the policy, by which refusals are explained; nil for none.
	usage Usage
}

// newExchange prepares the exchange. It reads nothing of the body.
func (g *gateway) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	control := http.NewResponseController(w)
	path, rawQuery := splitPath(r.URL.Path), r.URL.RawQuery
	if path.operation == opUpload {
		// Scripts append "?digest=" to a Location that has a query already.
		rawQuery = strings.ReplaceAll(rawQuery, "?", "&")
	}
	query, _ := url.ParseQuery(rawQuery)
	certified, ok := certificate.ClientName(r)
	if !ok || proxies.IsTrusted(proxies.PeerOf(r), g.cfg.TrustedProxies) || proxies.EndedTLS(r) {
		certified = "" // it is the proxy's
	}
	authorization, single := headers.Single(r.Header["Authorization"])
	from := proxies.OriginOf(r, g.cfg.TrustedProxies).At(g.cfg.PublicURL)
	return &exchange{
		route: path,
		r:     r,
		w:     &response{ResponseWriter: w, control: control, now: g.now, request: r, idle: g.cfg.IdleTimeout},
		body:  newBody(r, control, g.cfg.IdleTimeout, g.now),
		query: query,
		id:    requestID(r),
		begun: g.now(),

		origin: from,
		login: login.Attempt{
			Authorization: authorization, Several: !single, Certified: certified, Client: from.Client, Stale: &metadata.Stale{},
			ContinuesUpload: path.operation == opUpload && (r.Method == http.MethodPatch || r.Method == http.MethodPut),
			Connection:      r.TLS, Unattended: r.Header.Get("X-Atoll-Unattended") != "" || query.Has("follow"),
		},

		methodLabel: "other",
		restores:    metadata.IsFromBackup(r.Context()),
		uploadLimit: g.cfg.UploadsPerAccount, usage: g.cfg.Usage,
	}
}

// digestParameter returns the digest in the query.
func (x *exchange) digestParameter() (string, error) {
	digest, ok := headers.Single(x.query["digest"])
	if !ok {
		return "", refusal.New(refusal.ErrDigestInvalid, "the URL has several digests", nil)
	}
	if digest == "" {
		return "", refusal.New(refusal.ErrDigestInvalid, "the URL lacks the digest of the blob: add the parameter digest=sha256:HEX", nil)
	}
	return digest, reference.CheckDigest(digest)
}

// reply writes a response without a body.
func (x *exchange) reply(status int) error {
	if status != http.StatusNoContent && status != http.StatusNotModified {
		x.w.Header().Set("Content-Length", "0")
	}
	x.w.WriteHeader(status)
	return nil
}

// replyForm is that of encoding/json, in which an empty list is null and maps are sorted, without escapes for HTML.
var replyForm = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.EscapeForHTML(false))

// replyJSON writes a response with a JSON body; to HEAD, only the headers.
func (x *exchange) replyJSON(status int, mediaType string, value any) error {
	content, err := json.Marshal(value, replyForm)
	if err != nil {
		return fmt.Errorf("encode reply: %w", err)
	}
	content = append(content, '\n')
	x.w.Header().Set("Content-Type", mediaType)
	x.w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	x.w.WriteHeader(status)
	if x.r.Method != http.MethodHead {
		// A client that has gone shows in x.w.err.
		_, _ = x.w.Write(content)
	}
	return nil
}

// setUpload sets the headers that describe an upload: its URL and size.
func (x *exchange) setUpload(id string, size uint64) {
	header := x.w.Header()
	location := x.origin.Prefix + uploadPath(x.repository, id)
	location += "?" + offsetParameter + "=" + strconv.FormatUint(size, 10)
	header.Set("Location", location)
	if x.origin.SchemeKnown && x.origin.HostKnown && proxies.ValidHost(x.origin.Host) {
		// ollama and similar clients take Location for an absolute URL, but prefer this header.
		header.Set("Docker-Upload-Location", x.origin.Scheme+"://"+x.origin.Host+location)
	}
	header.Set("Range", headers.UploadRange(size))
	header.Set("Docker-Upload-UUID", id)
	x.upload = id
}

// replyCreated answers that a blob or manifest is stored and readable.
func (x *exchange) replyCreated(location, digest string) error {
	x.w.Header().Set("Location", x.origin.Prefix+location)
	x.w.Header().Set("Docker-Content-Digest", digest)
	return x.reply(http.StatusCreated)
}

// maxRequestIDBytes bounds request ids from outside.
const maxRequestIDBytes = 64

// requestID takes over the balancer's request id if it is safe to log, or makes one.
func requestID(r *http.Request) string {
	id := r.Header.Get("X-Request-Id")
	if id == "" || len(id) > maxRequestIDBytes {
		return rand.Text()
	}
	for _, c := range []byte(id) {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		if !letter && (c < '0' || c > '9') && c != '-' && c != '_' && c != '.' {
			return rand.Text()
		}
	}
	return id
}

// warnIfStale marks a response that was read without a quorum, or on a node that is behind. No cache may keep it.
func (x *exchange) warnIfStale(stale *metadata.Stale) {
	if !stale.Happened() {
		return
	}
	cause := "the cluster has no quorum"
	if stale.Behind() {
		cause = "this node is behind the cluster"
	}
	headers.Warn(x.w.Header(), cause+": this may be out of date")
	x.w.Header().Set("Cache-Control", "no-store, no-transform")
}
