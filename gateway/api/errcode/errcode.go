// Package errcode has the one table from errors to responses: HTTP status, OCI error code and message.
package errcode

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// Error codes. Those that the OCI specification lacks are known to clients from other registries: go-containerregistry
// does not retry after an unknown code.
const (
	BlobUnknown         = "BLOB_UNKNOWN"
	UploadInvalid       = "BLOB_UPLOAD_INVALID"
	UploadUnknown       = "BLOB_UPLOAD_UNKNOWN"
	Denied              = "DENIED"
	DigestInvalid       = "DIGEST_INVALID"
	ManifestBlobUnknown = "MANIFEST_BLOB_UNKNOWN"
	ManifestInvalid     = "MANIFEST_INVALID"
	ManifestUnknown     = "MANIFEST_UNKNOWN"
	NameInvalid         = "NAME_INVALID"
	NameUnknown         = "NAME_UNKNOWN"
	PageInvalid         = "PAGINATION_NUMBER_INVALID"
	RangeInvalid        = "RANGE_INVALID"
	SizeInvalid         = "SIZE_INVALID"
	TagInvalid          = "TAG_INVALID"
	TooManyRequests     = "TOOMANYREQUESTS"
	Unauthorized        = "UNAUTHORIZED"
	Unavailable         = "UNAVAILABLE"
	Unknown             = "UNKNOWN"
	Unsupported         = "UNSUPPORTED"
)

// tooManyChunks is the message for metadata.ErrTooManyExtents.
var tooManyChunks = fmt.Sprintf("the upload has too many chunks, at most %d are allowed: push the blob again in larger ones", metadata.MaxExtents)

// Seconds for Retry-After: about an election, a moment, and the time for an operator to act.
const (
	retryElection = 5
	retrySoon     = 2
	retryOperator = 60
)

// Reply is the response to an error.
type Reply struct {
	Err     error
	Status  int
	Code    string
	Message string
	// RetryAfter is in seconds; 0 for no header.
	RetryAfter int
}

// replies maps errors to responses. The first row that matches by errors.Is applies; an error without a row is a 500
// that reveals only the request id. Rows with 500 are for errors that no request can cause, so that every sentinel is
// listed.
var replies = []Reply{
	{Err: refusal.ErrRouteUnknown, Status: http.StatusNotFound, Code: Unsupported, Message: "no such endpoint"},
	{Err: refusal.ErrMethod, Status: http.StatusMethodNotAllowed, Code: Unsupported, Message: "method not allowed on this endpoint"},
	{Err: refusal.ErrNameInvalid, Status: http.StatusBadRequest, Code: NameInvalid, Message: "invalid repository name"},
	{Err: refusal.ErrTagInvalid, Status: http.StatusBadRequest, Code: TagInvalid, Message: "invalid tag"},
	{Err: refusal.ErrDigestInvalid, Status: http.StatusBadRequest, Code: DigestInvalid, Message: "invalid digest"},
	{Err: refusal.ErrSizeInvalid, Status: http.StatusBadRequest, Code: SizeInvalid, Message: "the body does not have the announced length"},
	{Err: refusal.ErrRangeInvalid, Status: http.StatusRequestedRangeNotSatisfiable, Code: RangeInvalid, Message: "range not satisfiable"},
	{Err: refusal.ErrTooManyRanges, Status: http.StatusBadRequest, Code: RangeInvalid, Message: "too many ranges"},
	{Err: refusal.ErrChunkMalformed, Status: http.StatusBadRequest, Code: UploadInvalid, Message: "malformed Content-Range"},
	{Err: refusal.ErrManifestInvalid, Status: http.StatusBadRequest, Code: ManifestInvalid, Message: "invalid manifest"},
	{Err: refusal.ErrManifestSize, Status: http.StatusRequestEntityTooLarge, Code: SizeInvalid, Message: "the manifest is too large"},
	{Err: refusal.ErrManifestDamaged, Status: http.StatusInternalServerError, Code: Unknown, Message: "the stored manifest does not match its digest and was not sent: push it again, and tell an operator"},
	{Err: refusal.ErrManifestsBusy, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "too many concurrent manifest transfers", RetryAfter: retryElection},
	{Err: refusal.ErrTooManyTags, Status: http.StatusRequestURITooLong, Code: TagInvalid, Message: "too many tags in one request"},
	{Err: refusal.ErrPageInvalid, Status: http.StatusBadRequest, Code: PageInvalid, Message: "n must be a whole number, 0 or more"},
	{Err: refusal.ErrPreconditionInvalid, Status: http.StatusBadRequest, Code: Unsupported, Message: "malformed precondition"},
	{Err: refusal.ErrUploadsBusy, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "too many concurrent uploads", RetryAfter: retryElection},
	{Err: refusal.ErrPullsBusy, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "too many concurrent pulls", RetryAfter: retrySoon},
	{Err: limit.ErrClientBusy, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "too many concurrent requests from your address", RetryAfter: retrySoon},
	{Err: limit.ErrTooFast, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "too many requests", RetryAfter: retrySoon},
	{Err: refusal.ErrBodySlow, Status: http.StatusRequestTimeout, Code: UploadInvalid, Message: "timed out waiting for the request body: send it again"},
	{Err: refusal.ErrBodyBroken, Status: http.StatusBadRequest, Code: UploadInvalid, Message: "the request body ended early"},
	// Not 401, on which clients look for credentials. Lazy pullers return to the first node only on 403.
	{Err: refusal.ErrSignature, Status: http.StatusForbidden, Code: Denied, Message: "invalid URL signature: request the blob from the registry again"},
	// Problems with credentials wrap login.ErrUnauthenticated, so they precede it.
	{Err: login.ErrSecretExpired, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "the secret has expired: ask the account's owner for a new one"},
	{Err: login.ErrWrongLogin, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "wrong name or password"},
	{Err: login.ErrTokenExpired, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "the token has expired: request a new one or log in again"},
	{Err: login.ErrTokenRevoked, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "the token was revoked, as its account or password has changed: log in again"},
	{Err: login.ErrTokenKey, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "the token was signed with an unknown key: log in again"},
	{Err: login.ErrTokenMalformed, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "invalid token: log in again"},
	{Err: login.ErrUnauthenticated, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "authentication required: log in first"},
	{Err: refusal.ErrInsufficientScope, Status: http.StatusUnauthorized, Code: Unauthorized, Message: "the token lacks the required scope: request one with the scope in WWW-Authenticate"},
	{Err: refusal.ErrDenied, Status: http.StatusForbidden, Code: Denied, Message: "you are not allowed to do this"},
	{Err: login.ErrThrottled, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "too many failed logins: wait before trying again", RetryAfter: retrySoon},
	{Err: login.ErrBusy, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "too many concurrent logins: try again", RetryAfter: retrySoon},
	{Err: login.ErrIssuerUnavailable, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "cannot fetch the keys of the token's issuer: try again", RetryAfter: retryElection},
	{Err: login.ErrDirectorySettings, Status: http.StatusInternalServerError, Code: Unknown,
		Message: "the registry's settings for its LDAP directory have a mistake: tell an operator, who sees it in 'atoll status'"},
	{Err: login.ErrDirectoryUnavailable, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "cannot ask the directory for this name: try again, or tell an operator", RetryAfter: retryElection},
	{Err: login.ErrNoTokenKey, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the cluster has no token signing key yet: try again", RetryAfter: retrySoon},
	{Err: refusal.ErrTokenRequest, Status: http.StatusBadRequest, Code: Unsupported, Message: "malformed token request"},
	{Err: refusal.ErrAudit, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "audit log unavailable, so this request is refused: tell an operator", RetryAfter: retryOperator},
	{Err: refusal.ErrHostInvalid, Status: http.StatusBadRequest, Code: Unsupported, Message: "invalid host"},
	{Err: refusal.ErrUpstream, Status: http.StatusBadGateway, Code: Unavailable, Message: "not in the cache, and the upstream has failed: try again"},
	{Err: refusal.ErrUpstreamLimit, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "not in the cache, and the upstream's rate limit is used up", RetryAfter: retryOperator},
	{Err: refusal.ErrRestoring, Status: http.StatusServiceUnavailable, Code: Unavailable, RetryAfter: retryOperator,
		Message: "the registry is being restored from a backup and has no such repository yet: try again later, or put the upstream's name in front"},
	{Err: refusal.ErrBehind, Status: http.StatusServiceUnavailable, Code: Unavailable, RetryAfter: retryOperator,
		Message: "this site may lack repositories of the primary: pull from the primary"},
	{Err: refusal.ErrPanic, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},

	{Err: metadata.ErrAwaited, Status: http.StatusServiceUnavailable, Code: Unavailable, RetryAfter: retryElection,
		Message: "this name has not arrived yet, since the registry is being restored or copied: try again later, or tell an operator"},
	{Err: metadata.ErrRepositoryUnknown, Status: http.StatusNotFound, Code: NameUnknown, Message: "repository unknown"},
	{Err: metadata.ErrBlobUnknown, Status: http.StatusNotFound, Code: BlobUnknown, Message: "the repository has no such blob"},
	{Err: metadata.ErrUploadUnknown, Status: http.StatusNotFound, Code: UploadUnknown, Message: "upload unknown: it may have expired; push the blob again"},
	{Err: metadata.ErrUploadFinished, Status: http.StatusNotFound, Code: UploadUnknown, Message: "the upload is finished"},
	// Two concurrent writers. On BLOB_UPLOAD_INVALID go-containerregistry starts again.
	{Err: metadata.ErrUploadSize, Status: http.StatusRequestedRangeNotSatisfiable, Code: UploadInvalid, Message: "another request has extended the upload: continue from its current end, or push the blob again"},
	// Not 404, on which some clients abort the push. On 503 they start again.
	{Err: metadata.ErrUploadLost, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the upload was lost: push the blob again", RetryAfter: retrySoon},
	{Err: metadata.ErrManifestUnknown, Status: http.StatusNotFound, Code: ManifestUnknown, Message: "manifest unknown"},
	{Err: metadata.ErrTagUnknown, Status: http.StatusNotFound, Code: ManifestUnknown, Message: "tag unknown"},
	{Err: metadata.ErrReferenceUnknown, Status: http.StatusNotFound, Code: ManifestBlobUnknown, Message: "the repository has no content with this digest"},
	// The specification allows only this status for a refused deletion.
	{Err: metadata.ErrBlobInUse, Status: http.StatusMethodNotAllowed, Code: Unsupported, Message: "an image of this repository needs the blob: delete that image instead"},
	{Err: metadata.ErrPrecondition, Status: http.StatusPreconditionFailed, Code: Denied, Message: "precondition failed"},
	// Not 409, which some clients take for a push in progress.
	{Err: metadata.ErrFeedInUse, Status: http.StatusForbidden, Code: Denied, Message: "this is part of the feed of advisories that is in use: load another one first, or run 'atoll security advisories unload'"},
	{Err: metadata.ErrTombstone, Status: http.StatusForbidden, Code: Denied, Message: "the image was deleted for good: see 'atoll cluster tombstone list'"},
	{Err: metadata.ErrTagImmutable, Status: http.StatusForbidden, Code: Denied, Message: "the tag is immutable"},
	{Err: metadata.ErrStandby, Status: http.StatusForbidden, Code: Denied, Message: "this cluster is not the primary: push there"},
	{Err: metadata.ErrFrozen, Status: http.StatusForbidden, Code: Denied, Message: metadata.ErrFrozen.Error()},
	{Err: metadata.ErrCached, Status: http.StatusForbidden, Code: Denied, Message: "the repository is filled from an upstream and takes no pushes"},
	{Err: metadata.ErrQuota, Status: http.StatusForbidden, Code: Denied, Message: "the quota is used up"},
	{Err: metadata.ErrTooManyUploads, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "this account has too many uploads in progress", RetryAfter: retrySoon},
	{Err: metadata.ErrTooManyChanges, Status: http.StatusTooManyRequests, Code: TooManyRequests, Message: "the project makes too many changes", RetryAfter: retryElection},
	{Err: metadata.ErrTooManyExtents, Status: http.StatusRequestEntityTooLarge, Code: SizeInvalid, Message: tooManyChunks},
	{Err: metadata.ErrBehind, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node is behind the cluster and is catching up: try again, or use another node", RetryAfter: retryElection},
	{Err: metadata.ErrUnavailable, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the cluster has no quorum: try again", RetryAfter: retryElection},
	{
		Err: metadata.ErrOutdated, Status: http.StatusServiceUnavailable, Code: Unavailable,
		Message: metadata.ErrOutdated.Error(), RetryAfter: retryElection,
	},
	{Err: metadata.ErrUnverified, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: metadata.ErrUnverified.Error(), RetryAfter: retryElection},
	{Err: metadata.ErrOutcomeUnknown, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the cluster did not answer in time: try again", RetryAfter: retryElection},
	{Err: metadata.ErrHolderUnknown, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "a node left the cluster during the upload: push the blob again", RetryAfter: retrySoon},
	{Err: metadata.ErrExtentLate, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node recorded the data too late: push the blob again", RetryAfter: retrySoon},
	// This node is about to end; the next request reaches another one.
	{Err: metadata.ErrCorrupt, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node has failed: try again, another node will answer", RetryAfter: retrySoon},
	{Err: metadata.ErrDiverged, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node has failed: try again, another node will answer", RetryAfter: retrySoon},
	{Err: metadata.ErrUnknownCommand, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node has failed: try again, another node will answer", RetryAfter: retrySoon},
	{Err: metadata.ErrLocked, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node has failed: try again, another node will answer", RetryAfter: retrySoon},
	{Err: metadata.ErrClosed, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node is shutting down: try again, another node will answer", RetryAfter: retrySoon},
	{Err: metadata.ErrInvalid, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrClusterID, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrNodeUnknown, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrNodeNameTaken, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrNodeRemoved, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrNodeNotEmpty, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrAccountUnknown, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrJoinToken, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrChanged, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrNotInHistory, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrRetentionPaused, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: metadata.ErrExtentUnknown, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},

	diskReply(layout.DiskOutOfInodes), diskReply(layout.DiskExhausted), diskReply(layout.DiskWithoutSize), diskReply(layout.DiskClosed),
	diskReply(layout.DiskReadOnly), diskReply(layout.DiskNotPermitted), diskReply(layout.DiskFailed), diskReply(layout.DiskHanging),
	{Err: layout.ErrNoSpace, Status: http.StatusInsufficientStorage, Code: Unavailable, Message: "the cluster is out of space: an operator must add capacity or delete images", RetryAfter: retryOperator},
	{Err: layout.ErrInsufficientNodes, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "too few healthy nodes to store a blob safely: try again, or tell an operator", RetryAfter: retryElection},
	{Err: layout.ErrTooFewShards, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "too many nodes are down or shards damaged: part of the blob cannot be read or stored", RetryAfter: retryElection},
	{Err: disk.ErrBusy, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the cluster is busy: try again", RetryAfter: retrySoon},
	{Err: disk.ErrShardUnknown, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "part of the blob is missing: try again, or tell an operator", RetryAfter: retryElection},
	{Err: layout.ErrChecksum, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "part of the blob is damaged: try again, or tell an operator", RetryAfter: retryElection},
	{Err: disk.ErrDisk, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "a disk failed: try again, or tell an operator", RetryAfter: retrySoon},
	{Err: disk.ErrClosed, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node is shutting down: try again, another node will answer", RetryAfter: retrySoon},
	{Err: blobstore.ErrHashState, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},
	{Err: layout.ErrInvalid, Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"},

	// From calls with deadlines of their own: a client that disconnects is handled before this table.
	{Err: context.DeadlineExceeded, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "the cluster did not answer in time: try again", RetryAfter: retryElection},
	{Err: context.Canceled, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: "this node is shutting down: try again, another node will answer", RetryAfter: retrySoon},
}

// diskReply is for a push that finds too few nodes because of a disk in that state.
func diskReply(state layout.DiskState) Reply {
	message := "the blob can't be stored, since a disk " + state.Error() + ": tell an operator, to whom 'atoll status' names it"
	return Reply{Err: state, Status: http.StatusServiceUnavailable, Code: Unavailable, Message: message, RetryAfter: retryOperator}
}

// Body is the body of every error response (OCI distribution specification, "Error Codes").
type Body struct {
	Errors []Entry `json:"errors"`
}

// Entry is one error of a Body.
type Entry struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Detail  any    `json:"detail,omitempty"`
}

// Find returns the response for an error.
func Find(err error) Reply {
	for _, row := range replies {
		if errors.Is(err, row.Err) {
			return row
		}
	}
	return Reply{Status: http.StatusInternalServerError, Code: Unknown, Message: "internal error"}
}

// MaxQuotedBytes limits how much of a client's input is quoted to it. Every valid name and digest fits.
const MaxQuotedBytes = 255

// ClipDetail shortens quoted input in a detail.
func ClipDetail(detail any) any {
	quoted, ok := detail.(map[string]string)
	if !ok {
		return detail
	}
	short := make(map[string]string, len(quoted))
	for name, text := range quoted {
		short[name] = brief.Text(text, MaxQuotedBytes, "...")
	}
	return short
}
