package findings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// feed is one that is in use, with all that this node has worked out from it.
type feed struct {
	*advisories.Matcher
	digest string
	survey *survey
	// fault is the last failure to read a table.
	fault atomic.Pointer[fault]
}

type fault struct {
	err error
	at  time.Time
}

// faultShows is for how long the status has a fault. While it lasts, each pass of the survey meets it again.
const faultShows = 3 * passPause

func (f *feed) noteFault(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		f.fault.Store(&fault{err, time.Now()})
	}
}

// noFeedError says that no feed is active, and what to do.
type noFeedError string

func (e noFeedError) Error() string { return string(e) }

const errNoFeed = noFeedError("no advisories are loaded: an operator can load some with 'atoll security advisories load'")

// activeFeed returns the feed that is active by this node's state. Errors: noFeedError, and those of feed.
func (f *Finder) activeFeed(ctx context.Context) (*feed, error) {
	state, err := f.Store.LocalAdvisories()
	if err != nil {
		return nil, err
	}
	if state.GetActive() == nil {
		return nil, errNoFeed
	}
	return f.feed(ctx, state.GetActive().GetDigest())
}

// feed returns a feed of metadata.FeedRepository. Errors: those of readFeed.
func (f *Finder) feed(ctx context.Context, digest string) (*feed, error) {
	f.mu.Lock()
	known := f.feeds[digest]
	f.mu.Unlock()
	if known != nil {
		return known, nil
	}
	_, config, err := f.readFeed(ctx, metadata.FeedRepository, digest)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.feeds[digest] == nil {
		open := func(ctx context.Context, t advisories.Table) (io.ReaderAt, error) {
			return f.fetch(ctx, metadata.FeedRepository, t)
		}
		f.feeds[digest] = &feed{Matcher: advisories.NewMatcher(config, open), digest: digest, survey: newSurvey()}
	}
	return f.feeds[digest], nil
}

// forgetFeeds drops the feeds that are no longer in use. Requests may still read their tables, so it leaves closing those to the
// garbage collector.
func (f *Finder) forgetFeeds(state *proto.Advisories) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.feeds, func(digest string, _ *feed) bool {
		return digest != state.GetActive().GetDigest() && digest != state.GetAnnounced() && digest != state.GetAnnouncing()
	})
}

// readFeed returns a feed's manifest and config. Errors: advisories.ErrDamaged, and those of the stores.
func (f *Finder) readFeed(ctx context.Context, repository, digest string) (*proto.Manifest, *advisories.Feed, error) {
	manifest, err := f.Store.Manifest(ctx, repository, digest)
	if err != nil {
		return nil, nil, err
	}
	blobs := manifest.GetBlobs()
	if manifest.GetArtifactType() != advisories.ArtifactType || len(blobs) == 0 {
		return nil, nil, fmt.Errorf("it is no feed of advisories: those have the artifact type %s, and 'atoll security advisories load FOLDER' makes one", advisories.ArtifactType)
	}
	blob, err := f.Store.SoundBlob(ctx, repository, blobs[0].GetDigest())
	if err != nil {
		return nil, nil, err
	}
	if blob.GetSize() > advisories.MaxConfigBytes {
		return nil, nil, fmt.Errorf("%w: its config has more than %d bytes", advisories.ErrDamaged, advisories.MaxConfigBytes)
	}
	content, err := smallblob.Read(ctx, f.Blobs, blob, advisories.MaxConfigBytes)
	if err != nil {
		return nil, nil, err
	}
	config, err := advisories.ParseFeed(content)
	if err != nil {
		return nil, nil, err
	}
	for _, table := range config.Tables { // Only the manifest keeps a blob.
		if !slices.ContainsFunc(blobs, func(d *proto.Descriptor) bool { return d.GetDigest() == table.Digest }) {
			return nil, nil, fmt.Errorf("%w: table %.60q is none of its layers", advisories.ErrDamaged, table.Name)
		}
	}
	return manifest, config, nil
}

// fetch copies a table to this node. One that is lost counts as gone, so that nothing waits for it.
func (f *Finder) fetch(ctx context.Context, repository string, table advisories.Table) (*os.File, error) {
	blob, err := f.Store.SoundBlob(ctx, repository, table.Digest)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", table.Name, err)
	}
	if blob.GetSize() != uint64(table.Size) {
		return nil, fmt.Errorf("%w: table %s has another size than the config says", advisories.ErrDamaged, table.Name)
	}
	content, err := f.Blobs.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", table.Name, err)
	}
	defer content.Close()
	file, err := f.namelessFile()
	if err != nil {
		return nil, err
	}
	if _, err := f.appendTo(file, 0, content, table.Size); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// spoolStep is how many bytes are written between two looks at the free space.
const spoolStep = 16 << 20

// namelessFile returns one that goes when it is closed, or with the process.
func (f *Finder) namelessFile() (*os.File, error) {
	if err := f.emptyDir(); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(f.Dir, "spool-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// appendTo lets a file of some size grow up to a limit. It returns the new size, also with an error.
func (f *Finder) appendTo(file *os.File, size int64, content io.Reader, limit int64) (int64, error) {
	for {
		if err := f.checkRoom(spoolStep); err != nil {
			return size, err
		}
		written, err := io.Copy(io.NewOffsetWriter(file, size), io.LimitReader(content, spoolStep))
		size += written
		if size > limit {
			return size, fmt.Errorf("it has more than %s", policy.FormatBytes(uint64(limit)))
		}
		if err != nil || written < spoolStep {
			return size, err
		}
	}
}

// checkRoom fails if writing so many bytes would touch the reserve, which the log needs.
func (f *Finder) checkRoom(bytes uint64) error {
	if room := f.Room(); room < bytes {
		return fmt.Errorf("the disk of %s has too little room for the advisories: free %s", f.Dir, policy.FormatBytes(bytes-room))
	}
	return nil
}

func (f *Finder) makeDir() error {
	if err := os.RemoveAll(f.Dir); err != nil {
		return err
	}
	return os.Mkdir(f.Dir, 0o700)
}

// onceUntilSuccess is sync.OnceValue for work that may succeed the next time.
func onceUntilSuccess(work func() error) func() error {
	var mu sync.Mutex
	done := false
	return func() (err error) {
		mu.Lock()
		defer mu.Unlock()
		if !done {
			err = work()
			done = err == nil
		}
		return err
	}
}
