// Package transfer copies images from one end to another: registries, and the folders and files that they keep images in.
// The ends are in the packages below.
//
// A copy keeps no state. It writes blobs before their manifest, manifests before their index, and signatures before the tag
// of their image. So what a target has is whole, and a copy that was cut off goes on by asking the target what it has.
package transfer

import (
	"cmp"
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// DefaultParallel is Options.Parallel if that is 0.
	DefaultParallel = 8
	// progressInterval is the time between calls of Options.Progress.
	progressInterval = 500 * time.Millisecond
	// maxKnownBlobs bounds the blobs whose repository at the target is remembered, for mounts.
	maxKnownBlobs = 200_000
)

// Selection says what to copy of one repository. An image comes with all that is attached to it and its platforms:
// referrers, and tags like sha256-HEX.sig. Without Images and Tags it is all tags, and of Files all untagged manifests too.
type Selection struct {
	// From is the repository's name at the source, To that at the target.
	From, To string
	// Images names images to copy, and Tags chooses among the tags.
	Images []Image
	Tags   func(tag string) bool
	// Named says that somebody has asked for this repository, so that finding nothing is a fault. Catalogs list empty ones.
	Named bool
}

// Image names an image of a repository.
type Image struct {
	// Reference is a tag or digest at the source.
	Reference string
	// Tag is what it is called at the target; empty for no tag.
	Tag string
}

// Move is a tag of the target that is about to get another image.
type Move struct {
	// From is the repository's name at the source, To that at the target.
	From, To string
	Tag      string
	// Source and Target are what the tag stands for at each end.
	Source, Target Head
}

// Options says how to copy. With the zero value the target's tags follow the source's.
type Options struct {
	// DryRun writes nothing, and reads no blob.
	DryRun bool
	// Import brings tags with their history, and moves only tags that an import has set, unless Overwrite is set too.
	// It trusts the source so far that it takes blobs from any repository of the target.
	Import, Overwrite bool
	// KeepAge tells the target that tags are as old as at the source, and not new pushes. Import implies it.
	KeepAge bool
	// WhyKeep, if set, is asked before a tag of the target moves. It returns why the tag stays as it is, or an empty text.
	WhyKeep func(context.Context, Move) (string, error)
	// SameRegistry says that both ends are one registry, so that blobs are mounted from their source.
	SameRegistry bool
	// AskSource reads manifests from the source even if the target has them, so that the source's gates decide about each tag.
	AskSource bool
	// SkipBanned leaves out the banned images of tags that were not named one by one.
	SkipBanned bool
	// BringsBack also copies what was deleted for good at the target. SameRegistry implies it.
	BringsBack bool
	// PublishPrivate also copies from a private project to a place that the target says is in none. SameRegistry implies it.
	PublishPrivate bool
	// ReachesPrivate, if set, says whether a repository of the source is meant even if it is in a private project.
	ReachesPrivate func(repository string) bool
	// Mounts, if set, tells a dry run whether the target would find a blob in another repository.
	Mounts func(ctx context.Context, repository, digest string) bool
	// Platforms, if set, limits which manifests of an index are copied. The index itself stays as it is.
	Platforms Platforms
	// Parallel is how many repositories, images and blobs are worked on at a time, each.
	Parallel int
	// RetryPause is the pause after an end was unavailable. It doubles with each try; a second if 0.
	RetryPause time.Duration
	// Progress is called twice a second, by one goroutine.
	Progress func(Counts)
}

// copier is a copy under way.
type copier struct {
	Options
	tally
	source Source
	target Target
	// files is the source, if it is of that kind.
	files Files
	// reads asks the source, writes the target.
	reads, writes patience

	imagePlaces, blobPlaces places
	blobLocks               locks
	// blobHomes has, by digest, a repository of the target with that blob.
	blobHomes *lru.Cache[string, string]
}

// Copy copies what the target lacks. What can't be copied is in the report, and the rest goes on. An error says that the copy
// has ended early, because ctx has or an end is gone; the report then tells how far it came.
func Copy(ctx context.Context, source Source, target Target, selections []Selection, options Options) (*Report, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	parallel := cmp.Or(max(options.Parallel, 0), DefaultParallel)
	c := &copier{Options: options, source: source, target: target, imagePlaces: make(places, parallel), blobPlaces: make(places, parallel)}
	c.reads, c.writes = patience{pause: c.RetryPause, stop: stop}, patience{pause: c.RetryPause, stop: stop}
	c.BringsBack = c.BringsBack || c.SameRegistry
	c.files, _ = source.(Files)
	c.blobHomes = bounded.Cache[string, string](maxKnownBlobs)
	c.kinds, c.report.Repositories = map[Kind]int{}, len(selections)

	var progress sync.WaitGroup
	if c.Progress != nil {
		progress.Go(func() { c.tellProgress(ctx) })
	}
	make(places, parallel).each(ctx, len(selections), func(i int) {
		(&repository{copier: c, Selection: selections[i]}).copy(ctx)
		if ctx.Err() == nil {
			c.count(func(n *Counts) { n.RepositoriesDone++ })
		}
	})
	err := context.Cause(ctx)
	stop(nil)
	progress.Wait()
	return c.final(), err
}

func (c *copier) tellProgress(ctx context.Context) {
	for range loop.Ticks(ctx, progressInterval) {
		c.Progress(c.counts())
	}
}
