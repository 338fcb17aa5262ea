package findings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

const (
	// loadTimeout bounds a load, also one from a server that sends a byte now and then.
	loadTimeout = 4 * time.Hour
	// duty is the name in logs and events of what the cluster does for its feed.
	duty = "advisories"

	checkOrForce = "%w: check the source, or load it with --force, which drops what it lacks"
)

// load is the work of making a source's feed the active one.
type load struct {
	*Finder
	source advisories.Source
	// ecosystems are fetched from a URL; empty for all that it has.
	ecosystems []string
	force      bool
	// progress gets the size of each archive or table that was read.
	progress func(bytes int64)
}

// parseSource reads a URL, or resolves the name of an image. It drops no unknown host, since a task could not warn of that.
func (f *Finder) parseSource(ctx context.Context, text string) (advisories.Source, error) {
	if !strings.Contains(text, "://") {
		name, err := f.api.ResolveName(ctx, f.Store, text, reference.ToChange)
		if err != nil {
			return advisories.Source{}, err
		}
		if len(name.Warnings) == 0 {
			text = name.Name
		}
	}
	source, err := advisories.ParseSource(text)
	if err != nil {
		return source, api.Invalid("%v", err)
	}
	return source, nil
}

// run returns the digest of the feed, once it has one. It also fails if the feed is active, but an ecosystem was not renewed.
func (l load) run(ctx context.Context) (digest string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loadTimeout, fmt.Errorf("it has taken more than %s", loadTimeout))
	defer cancel()
	select {
	case l.loading <- struct{}{}:
		defer func() { <-l.loading }()
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
	who := login.Identity{Method: login.MethodOperator, Presented: true, Duty: duty}
	cluster, err := live.Cluster(inprocess.URL, &http.Client{Transport: inprocess.Transport{Handler: l.Registry, Who: who}})
	if err != nil {
		return "", err
	}
	var faults, refused error
	repository := l.source.Repository
	if l.source.URL != "" {
		repository = metadata.FeedRepository
		digest, faults, err = l.compile(ctx, cluster)
	} else {
		digest, err = l.resolve(ctx, repository, l.source.Reference)
	}
	if err != nil {
		return "", l.failure(err)
	}
	state, err := l.advisories(ctx)
	active := state.GetActive().GetDigest()
	if err == nil {
		digest, refused, err = l.prepare(ctx, cluster, repository, digest, active)
	}
	if err == nil {
		err = l.activate(ctx, cluster, digest, active)
	}
	if err == nil && (faults != nil || refused != nil) {
		err = errors.New("these ecosystems stay as they were, and all others are loaded")
	}
	return digest, l.failure(errors.Join(faults, refused, err))
}

func (l load) failure(err error) error {
	if err == nil {
		return nil
	}
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	if u, err := url.Parse(l.source.URL); err == nil && l.shownSource() != l.source.String() {
		text = strings.NewReplacer(u.EscapedPath(), seal.HiddenPath, u.Path, seal.HiddenPath).Replace(text)
	}
	return fmt.Errorf("load advisories from %s: %w", l.shownSource(), shownError{text, err})
}

func (l load) shownSource() string { return seal.ShownSource(l.source.String()) }

// shownError has errors in the form that the status and tasks need: on one line, and without the path of the source.
type shownError struct {
	text  string
	cause error
}

func (e shownError) Error() string { return e.text }
func (e shownError) Unwrap() error { return e.cause }

func (l load) resolve(ctx context.Context, repository, reference string) (string, error) {
	records, _, err := l.Store.ImageRecords(ctx, repository, reference)
	if metadata.IsAbsent(err) {
		return "", fmt.Errorf("%w: bring the image here with a mirror or 'atoll image import' first", err)
	} else if err != nil {
		return "", err
	}
	return records.Manifest.GetDigest(), nil
}

// prepare checks a feed, and brings it to metadata.FeedRepository with the tables that stay of the active one. It returns the digest
// of the result. refused names the ecosystems that stay because the feed's are worse.
func (l load) prepare(ctx context.Context, cluster *live.Registry, repository, digest, active string) (_ string, refused, err error) {
	manifest, offered, err := l.readFeed(ctx, repository, digest)
	if err != nil {
		return digest, nil, err
	}
	next := offered
	if digest != active {
		if next, refused, err = l.successor(ctx, offered, active); err != nil {
			return digest, nil, fmt.Errorf(checkOrForce, err)
		}
		if err := l.checkTables(ctx, repository, offered); err != nil {
			return digest, nil, err
		}
	}
	if err := l.copyFeed(ctx, cluster, repository, manifest); err != nil {
		return digest, nil, fmt.Errorf("copy the feed to %s: %w", metadata.FeedRepository, err)
	}
	if next != offered {
		digest, err = next.Push(ctx, cluster)
	}
	return digest, refused, err
}

// successor is advisories.Feed.Successor for the active feed. It fails for a feed that is worse and brings nothing.
func (l load) successor(ctx context.Context, offered *advisories.Feed, active string) (next *advisories.Feed, refused, err error) {
	if !l.force && offered.Date.After(l.Now().Add(advisories.MaxAhead)) { // No true feed could follow it.
		return nil, nil, fmt.Errorf("the feed's date, %s, is in the future", offered.Date.Format(time.DateOnly))
	}
	if active == "" {
		return offered, nil, nil
	}
	current, err := l.feed(ctx, active)
	if err != nil && l.force {
		return offered, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the feed can't be compared with the active one: %w", err)
	}
	next, refused = current.Successor(offered, l.force)
	if refused == nil {
		return next, nil, nil
	}
	if slices.EqualFunc(next.Tables, current.Tables, func(a, b advisories.Table) bool { return a.Digest == b.Digest && a.Date.Equal(b.Date) }) {
		return nil, nil, refused
	}
	return next, fmt.Errorf(checkOrForce, refused), nil
}

// activate makes a feed of metadata.FeedRepository the active one, and gives it the tag that mirrors follow.
func (l load) activate(ctx context.Context, cluster *live.Registry, digest, active string) error {
	manifest, config, err := l.readFeed(ctx, metadata.FeedRepository, digest)
	if err != nil {
		return err
	}
	if active != digest {
		err := l.Store.ActivateFeed(ctx, &proto.ActivateFeed{Previous: active, Feed: &proto.AdvisoryFeed{
			Digest: digest, DateUnixMs: config.Date.UnixMilli(), Records: config.Records, Source: l.shownSource(),
		}})
		if err != nil {
			return err
		}
	}
	if l.source.Repository == metadata.FeedRepository && l.source.Reference == advisories.Tag {
		return nil // If the tag has moved meanwhile, a mirror has brought the next feed.
	}
	tagged, err := l.resolve(ctx, metadata.FeedRepository, advisories.Tag)
	if metadata.IsAbsent(err) || err == nil && tagged != digest {
		err = l.putManifest(ctx, cluster, metadata.FeedRepository, manifest, transfer.Tagging{Tag: advisories.Tag, Previous: tagged})
	}
	if err != nil {
		return fmt.Errorf("the feed is active, but mirrors will not find it until the tag %s:%s can be moved: %w", metadata.FeedRepository, advisories.Tag, err)
	}
	return nil
}

// checkTables refuses a feed that is damaged.
func (l load) checkTables(ctx context.Context, repository string, config *advisories.Feed) error {
	if l.source.URL != "" { // This node has just written it.
		return nil
	}
	for _, table := range config.Tables {
		if err := l.readTable(ctx, repository, table, advisories.CheckTable); err != nil {
			return err
		}
	}
	return nil
}

type tableReader func(context.Context, advisories.Table, io.ReaderAt) error

func (l load) readTable(ctx context.Context, repository string, table advisories.Table, read tableReader) error {
	file, err := l.fetch(ctx, repository, table)
	if err != nil {
		return err
	}
	defer file.Close()
	l.progress(table.Size)
	return read(ctx, table, file)
}

// copyFeed mounts a feed in metadata.FeedRepository, unless it is there.
func (l load) copyFeed(ctx context.Context, cluster *live.Registry, from string, manifest *proto.Manifest) error {
	if _, err := l.Store.Manifest(ctx, metadata.FeedRepository, manifest.GetDigest()); !metadata.IsAbsent(err) {
		return err
	}
	for _, blob := range manifest.GetBlobs() {
		if err := l.Store.MountBlob(ctx, metadata.FeedRepository, from, blob.GetDigest()); err != nil {
			return err
		}
	}
	return l.putManifest(ctx, cluster, from, manifest, transfer.Tagging{})
}

// putManifest pushes a repository's manifest to metadata.FeedRepository.
func (l load) putManifest(ctx context.Context, cluster *live.Registry, from string, manifest *proto.Manifest, as transfer.Tagging) error {
	content, err := smallblob.Manifest(ctx, l.Store, l.Blobs, from, manifest)
	if err != nil {
		return err
	}
	pushed := transfer.Manifest{Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType(), Content: content}
	return cluster.PutManifest(ctx, metadata.FeedRepository, pushed, as)
}

// advisories returns the record with all that was acknowledged before the call. Error: metadata.ErrUnavailable.
func (f *Finder) advisories(ctx context.Context) (*proto.Advisories, error) {
	if err := f.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return f.Store.LocalAdvisories()
}
