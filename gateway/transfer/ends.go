package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// Errors by which the ends tell what became of a request. Any other is final for what was asked, and the copy goes on.
var (
	// ErrMissing says that an end does not have something.
	ErrMissing = errors.New("missing")
	// ErrDamaged says that the source has something else than it should.
	ErrDamaged = errors.New("damaged")
	// ErrUnavailable says that another try may work.
	ErrUnavailable = errors.New("unavailable")
	// ErrChanged says that a tag is no longer what Tagging.Previous says.
	ErrChanged = errors.New("the tag has changed meanwhile")
	// ErrOvertaken says that a target leaves a tag as it is, since it knows that the source's has moved on.
	ErrOvertaken = errors.New("the tag has moved on at the source")
	// ErrRejected says that a target finds fault with a manifest itself.
	ErrRejected = errors.New("rejected")
	// ErrNotAdmitted says that a gate or a ban of this cluster refuses a manifest.
	ErrNotAdmitted = errors.New("not admitted")
	// ErrBanned is the ErrNotAdmitted of a ban.
	ErrBanned = Errorf(ErrNotAdmitted, "banned")
	// ErrExcluded says that a source leaves a tag or a manifest out on purpose, which is no fault.
	ErrExcluded = errors.New("excluded")
	// ErrTombstone comes with ErrMissing for a manifest that was deleted for good.
	ErrTombstone = errors.New("deleted for good")
	// ErrBroken says that an end will do nothing more, which ends the copy.
	ErrBroken = errors.New("broken")
)

// Errorf returns an error that wraps another without repeating its words.
func Errorf(wrapped error, format string, args ...any) error {
	return &worded{wrapped, fmt.Sprintf(format, args...)}
}

type worded struct {
	wrapped error
	text    string
}

func (w *worded) Error() string { return w.text }
func (w *worded) Unwrap() error { return w.wrapped }

// Head is what a tag or digest stands for.
type Head struct {
	Digest string
	// MediaType is empty if the end can't tell without reading the manifest.
	MediaType string
	// Imported says of a target's tag that an import has set it, and nobody has since.
	Imported bool
	// Pushed is when a tag was set; zero if the end does not tell.
	Pushed time.Time
	// SetBy says how a target's tag came to its image.
	SetBy Setter
}

// Setter is who has set a tag. Only atoll tells that.
type Setter int

// The setters of a tag.
const (
	SetByUnknown Setter = iota
	// SetByCopy stands for an import or a mirror.
	SetByCopy
	// SetByClient stands for a push or a restore.
	SetByClient
)

// Manifest is a manifest as it was pushed.
type Manifest struct {
	Digest string
	// MediaType is empty if the source does not store it.
	MediaType string
	Content   []byte
}

// Source is an end to copy from. Its methods are called concurrently, and nothing that they return is trusted.
type Source interface {
	Repositories(ctx context.Context) ([]string, error)
	Tags(ctx context.Context, repository string) ([]string, error)
	Resolve(ctx context.Context, repository, tag string) (Head, error)
	Manifest(ctx context.Context, repository, digest string) (Manifest, error)
	// Referrers returns the digests of the manifests that have this one as their subject.
	Referrers(ctx context.Context, repository, digest string) ([]string, error)
	BlobSize(ctx context.Context, repository, digest string) (int64, error)
	Blob(ctx context.Context, repository, digest string) (content io.ReadCloser, size int64, err error)
}

// Files is a source that is read from a disk, and so knows more than the protocol tells.
type Files interface {
	Source
	// Manifests returns the digests of all manifests, tagged or not.
	Manifests(ctx context.Context, repository string) ([]string, error)
	Past(ctx context.Context, repository, tag string) (Past, error)
}

// Registry is an end that is asked by the protocol.
type Registry interface {
	Source
	// AttachedTags returns the tags that are AttachedTo a digest, without listing all.
	AttachedTags(ctx context.Context, repository, digest string) ([]string, error)
	// ListedReferrers returns those that clients find: by the API, or else under the tag sha256-HEX.
	ListedReferrers(ctx context.Context, repository, digest string) ([]string, error)
}

// Past is what a source knows of a tag's history.
type Past struct {
	// Pushed is when the tag was last set; zero if unknown.
	Pushed time.Time
	// Earlier is what it has pointed at, the oldest first. What it points at now may be among that.
	Earlier []string
}

// Target is an end to copy to. Its methods are called concurrently. It gets a manifest after all that this names.
type Target interface {
	// Resolve takes a tag or a digest.
	Resolve(ctx context.Context, repository, reference string) (Head, error)
	BlobSize(ctx context.Context, repository, digest string) (int64, error)
	PutBlob(ctx context.Context, repository string, blob Blob) error
	PutManifest(ctx context.Context, repository string, manifest Manifest, as Tagging) error
}

// Blob is a blob on its way to a target.
type Blob struct {
	Digest string
	Size   int64
	// From is a repository of the target that has it, if one is known. Anywhere lets the target look for one.
	From     string
	Anywhere bool
	// Open is for a target that needs the bytes. If they are wrong, reading fails before their end.
	Open func() (io.ReadCloser, error)
}

// Tagging says which tag a manifest gets; the zero value, none.
type Tagging struct {
	Tag string
	// Previous is what the tag points at, or empty. A target that can, fails with ErrChanged unless that still holds.
	Previous string
	// Import marks the tag as Head.Imported. Earlier is the history of a new one, the oldest first.
	Import  bool
	Earlier []string
	// Aged says that the tag is as old as at the source, where it was Pushed; zero if that is not known.
	Aged   bool
	Pushed time.Time
	// Use is about the manifest, with or without a tag; zero if the source does not tell.
	Use Use
	// Copied has the target refuse a manifest that was deleted there for good.
	Copied bool
}
