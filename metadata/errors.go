package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// Refusals by the state machine. A refused command changes nothing, and every node refuses it alike. Test for these
// with errors.Is; the text says what was refused.
var (
	// ErrRepositoryUnknown: nothing was ever pushed to the repository.
	ErrRepositoryUnknown = errors.New("repository unknown")
	// ErrBlobUnknown: the blob is not linked in the repository.
	ErrBlobUnknown = errors.New("blob unknown")
	// ErrBlobInUse: a manifest of the repository needs the blob.
	ErrBlobInUse = errors.New("an image needs this blob")
	// ErrTombstone: the manifest was deleted for good, and only a client's push brings it back.
	ErrTombstone = errors.New("the image stays away")
	// ErrUploadUnknown: the repository has no such upload, or it expired or was cancelled.
	ErrUploadUnknown = errors.New("upload unknown")
	// ErrUploadSize: the upload's size is not the one that the caller expected. The error is an *UploadSizeError.
	ErrUploadSize = errors.New("upload has another size")
	// ErrUploadFinished: the upload has already become a blob.
	ErrUploadFinished = errors.New("upload is finished")
	// ErrUploadLost: the upload has too few intact shards to be read. The client has to start again.
	ErrUploadLost = errors.New("upload is lost")
	// ErrManifestUnknown: the repository has no manifest with this digest.
	ErrManifestUnknown = errors.New("manifest unknown")
	// ErrTagUnknown: the repository has no such tag.
	ErrTagUnknown = errors.New("tag unknown")
	// ErrAwaited says that a name may still arrive. Reads return it together with the error for a name that is unknown.
	ErrAwaited = errors.New("it has not arrived yet, since a restore or a standby's first copy is unfinished")
	// ErrReferenceUnknown: the manifest references blobs or manifests that the repository does not have. The error is a
	// *ReferenceUnknownError.
	ErrReferenceUnknown = errors.New("manifest references unknown content")
	// ErrPrecondition: a tag or manifest is not in the state that the caller requires. The error is a
	// *PreconditionError.
	ErrPrecondition = errors.New("precondition does not hold")
	// ErrExtentLate: the extent was stored so long ago that the sweep may have removed its shards. The client may push
	// it again.
	ErrExtentLate = errors.New("extent is recorded too late")
	// ErrExtentUnknown: no blob or upload has the extent any more.
	ErrExtentUnknown = errors.New("extent unknown")
	// errKeyKnown: another node has already added a signing key or token key with this id.
	errKeyKnown = errors.New("key exists already")
	// ErrNodeUnknown: no node has this id.
	ErrNodeUnknown = errors.New("node unknown")
	// ErrNodeNameTaken: another node has this name and is not removed.
	ErrNodeNameTaken = errors.New("node name is taken")
	// ErrNodeRemoved: the node was removed and can't come back under its id.
	ErrNodeRemoved = errors.New("node was removed")
	// ErrNodeNotEmpty: the node holds shards, which would be lost with it.
	ErrNodeNotEmpty = errors.New("node holds shards")
	// ErrHolderUnknown: the extent can't be read without shards on nodes that are no longer members. The client may try
	// again; a new placement avoids those nodes.
	ErrHolderUnknown = errors.New("shard holder is not a member of the cluster")
	// ErrAccountUnknown: there is no account of this name.
	ErrAccountUnknown = errors.New("account unknown")
	// ErrTagImmutable: the policy or a project forbids moving or deleting the tag. The error is a *TagImmutableError.
	ErrTagImmutable = errors.New("tag is immutable")
	// ErrQuota: the repository, or a prefix of it, would exceed its quota. The error is a *QuotaError.
	ErrQuota = errors.New("quota exceeded")
	// ErrCached: the repository is filled from an upstream.
	ErrCached = errors.New("a cached repository takes no pushes")
	// ErrNotInHistory: history does not have what is to be restored.
	ErrNotInHistory = errors.New("not in history")
	// ErrRetentionPaused: retention rules delete nothing until an operator resumes them.
	ErrRetentionPaused = errors.New("retention is paused")
	// ErrTooManyChanges: the project is beyond its rate of changes.
	ErrTooManyChanges = errors.New("too many changes")
	// ErrTooManyUploads: the owner has too many uploads in progress. Finishing one makes room.
	ErrTooManyUploads = errors.New("too many uploads in progress")
	// ErrTooManyExtents: the blob consists of too many extents. Larger chunks make fewer.
	ErrTooManyExtents = errors.New("too many extents")
	// ErrJoinToken: the join token is unknown, expired or used up, or its secret is wrong.
	ErrJoinToken = errors.New("join token is not valid")
	// ErrChanged: what the caller wants to change has changed since the caller read it.
	ErrChanged = errors.New("it has changed meanwhile")
	// ErrClusterID: the state belongs to another cluster.
	ErrClusterID = errors.New("state belongs to another cluster")
	// ErrInvalid: no state could accept the command.
	ErrInvalid = errors.New("invalid command")
)

// Failures to reach the cluster.
var (
	// ErrUnavailable: there is no leader or no quorum. A write that fails with this was not carried out.
	ErrUnavailable = errors.New("metadata unavailable")
	// ErrBehind comes with ErrUnavailable if there is a quorum, but this node has not caught up with it in time.
	ErrBehind = consensus.ErrBehind
	// ErrOutdated: the cluster is below ServedLevel.
	ErrOutdated = errors.New("this node serves nothing until the cluster's data of an older release are upgraded: " +
		"'atoll upgrade' on its machine shows what that waits for")
	// ErrUnverified: a deletion was not proposed, since this node's state has not passed its first check.
	ErrUnverified = errors.New("this node is still checking its state, and deletes nothing by it: use another node, or try again later")
	// ErrOutcomeUnknown: the write may have been carried out, or may yet be.
	ErrOutcomeUnknown = errors.New("outcome of the write is unknown")
)

// Errors that end the process: the state on this node's disk can't be trusted or written.
var (
	// ErrCorrupt: a record, a command, or the database itself is damaged.
	ErrCorrupt = state.ErrCorrupt
	// ErrDiverged: this node's state differs from the majority's.
	ErrDiverged = errors.New("state differs from the cluster's")
	// ErrUnknownCommand: a newer version of atoll wrote the command.
	ErrUnknownCommand = errors.New("command is from a newer version")
	// ErrLocked: another process has the state open.
	ErrLocked = state.ErrLocked
	// ErrClosed: the machine was closed, or has failed.
	ErrClosed = state.ErrClosed
)

// UploadSizeError is an ErrUploadSize with the upload's size.
type UploadSizeError struct {
	// Size is the number of bytes acknowledged so far.
	Size uint64
}

func (e *UploadSizeError) Error() string {
	return fmt.Sprintf("%v: %d bytes are recorded", ErrUploadSize, e.Size)
}

// Is makes the error match ErrUploadSize.
func (e *UploadSizeError) Is(target error) bool { return target == ErrUploadSize }

// ReferenceUnknownError is an ErrReferenceUnknown with the missing digests.
type ReferenceUnknownError struct {
	// Digests of missing content, in the manifest's order.
	Digests []string
	// Reason says why an index needs them, and what to do. It is empty where they are always needed.
	Reason string
}

func (e *ReferenceUnknownError) Error() string {
	if e.Reason != "" {
		return fmt.Sprintf("%v: %s", ErrReferenceUnknown, strings.Join(append(slices.Clone(e.Digests), e.Reason), ": "))
	}
	return fmt.Sprintf("%v: %s", ErrReferenceUnknown, strings.Join(e.Digests, ", "))
}

// Is makes the error match ErrReferenceUnknown.
func (e *ReferenceUnknownError) Is(target error) bool { return target == ErrReferenceUnknown }

// invalidError is the ErrInvalid of a command, with its reason.
type invalidError struct{ reason error }

func (e invalidError) Error() string   { return fmt.Sprintf("%v: %v", ErrInvalid, e.reason) }
func (e invalidError) Unwrap() []error { return []error{ErrInvalid, e.reason} }

// invalidReason is an invalidError whose text is the reason alone.
type invalidReason struct{ invalidError }

func (e invalidReason) Error() string { return e.reason.Error() }

// ReasonOnly rewords the ErrInvalid of a command for a user, who has sent no command: it still matches ErrInvalid, but its text is
// only the reason. Any other error, and nil, is returned as it is.
func ReasonOnly(err error) error {
	if invalid, ok := errors.AsType[invalidError](err); ok {
		return invalidReason{invalid}
	}
	return err
}

// refusalError returns the error for a refusal, or nil if the command was carried out.
func refusalError(result *proto.Result) error {
	switch result.GetRefusal() {
	case proto.Refusal_REFUSAL_UNSPECIFIED:
		return nil
	case proto.Refusal_REFUSAL_UPLOAD_SIZE:
		return &UploadSizeError{Size: result.GetUploadSize()}
	case proto.Refusal_REFUSAL_REFERENCE_UNKNOWN:
		return &ReferenceUnknownError{Digests: result.GetDigests()}
	case proto.Refusal_REFUSAL_PRECONDITION:
		return &PreconditionError{Tag: result.GetTag(), Digest: result.GetDigest()}
	case proto.Refusal_REFUSAL_QUOTA:
		return quotaError(result.GetQuota())
	case proto.Refusal_REFUSAL_PROJECT_LIMIT:
		return &LimitError{ErrQuota, cmp.Or(result.GetDetail(), "the project is at its limit of repositories or tags: ask an operator")}
	case proto.Refusal_REFUSAL_TAG_IMMUTABLE:
		return &TagImmutableError{Tag: result.GetTag()}
	}
	sentinel := refusalSentinel(result.GetRefusal())
	if result.GetDetail() == "" {
		return sentinel
	}
	if errors.Is(sentinel, ErrInvalid) {
		return invalidError{errors.New(result.GetDetail())}
	}
	return fmt.Errorf("%w: %s", sentinel, result.GetDetail())
}

// refusalSentinel returns the error of a refusal without data of its own.
func refusalSentinel(refusal proto.Refusal) error {
	switch refusal {
	case proto.Refusal_REFUSAL_REPOSITORY_UNKNOWN:
		return ErrRepositoryUnknown
	case proto.Refusal_REFUSAL_BLOB_UNKNOWN:
		return ErrBlobUnknown
	case proto.Refusal_REFUSAL_BLOB_IN_USE:
		return ErrBlobInUse
	case proto.Refusal_REFUSAL_TOMBSTONE:
		return ErrTombstone
	case proto.Refusal_REFUSAL_UPLOAD_UNKNOWN:
		return ErrUploadUnknown
	case proto.Refusal_REFUSAL_UPLOAD_FINISHED:
		return ErrUploadFinished
	case proto.Refusal_REFUSAL_UPLOAD_LOST:
		return ErrUploadLost
	case proto.Refusal_REFUSAL_MANIFEST_UNKNOWN:
		return ErrManifestUnknown
	case proto.Refusal_REFUSAL_TAG_UNKNOWN:
		return ErrTagUnknown
	case proto.Refusal_REFUSAL_NODE_UNKNOWN:
		return ErrNodeUnknown
	case proto.Refusal_REFUSAL_NODE_NAME_TAKEN:
		return ErrNodeNameTaken
	case proto.Refusal_REFUSAL_NODE_REMOVED:
		return ErrNodeRemoved
	case proto.Refusal_REFUSAL_NODE_NOT_EMPTY:
		return ErrNodeNotEmpty
	case proto.Refusal_REFUSAL_HOLDER_UNKNOWN:
		return ErrHolderUnknown
	case proto.Refusal_REFUSAL_CLUSTER_ID:
		return ErrClusterID
	case proto.Refusal_REFUSAL_ACCOUNT_UNKNOWN:
		return ErrAccountUnknown
	case proto.Refusal_REFUSAL_TOO_MANY_UPLOADS:
		return ErrTooManyUploads
	case proto.Refusal_REFUSAL_NOT_IN_HISTORY:
		return ErrNotInHistory
	case proto.Refusal_REFUSAL_RETENTION_PAUSED:
		return ErrRetentionPaused
	case proto.Refusal_REFUSAL_FEED_IN_USE:
		return ErrFeedInUse
	case proto.Refusal_REFUSAL_STANDBY:
		return ErrStandby
	case proto.Refusal_REFUSAL_FROZEN:
		return ErrFrozen
	case proto.Refusal_REFUSAL_AWAITED:
		return ErrAwaited
	case proto.Refusal_REFUSAL_CACHED:
		return ErrCached
	case proto.Refusal_REFUSAL_JOIN_TOKEN:
		return ErrJoinToken
	case proto.Refusal_REFUSAL_CHANGED:
		return ErrChanged
	case proto.Refusal_REFUSAL_EXPIRED:
		return ErrUnavailable
	case proto.Refusal_REFUSAL_EXTENT_LATE:
		return ErrExtentLate
	case proto.Refusal_REFUSAL_EXTENT_UNKNOWN:
		return ErrExtentUnknown
	case proto.Refusal_REFUSAL_KEY_KNOWN:
		return errKeyKnown
	case proto.Refusal_REFUSAL_LEVEL:
		return ErrLevelHeld
	default: // REFUSAL_INVALID, and refusals that only newer nodes know
		return ErrInvalid
	}
}

// IsAbsent reports whether an error says that a blob, a manifest or a repository does not exist.
func IsAbsent(err error) bool {
	return errors.Is(err, ErrBlobUnknown) || errors.Is(err, ErrManifestUnknown) || errors.Is(err, ErrRepositoryUnknown)
}

// cutShort is for the error of a change whose first command has been applied. If the cluster has stopped taking changes since, the
// cause is not wrapped: it would say that nothing has changed.
func cutShort(err error) error {
	if errors.Is(err, ErrStandby) || errors.Is(err, ErrFrozen) {
		return fmt.Errorf("%w: only a part of the change was made, so repeat it: %s", ErrOutcomeUnknown, err.Error())
	}
	return err
}
