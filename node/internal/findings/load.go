package findings

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/advisory"
	"github.com/atollregistry/atoll/gateway/inprocess"
	"github.com/atollregistry/atoll/gateway/login"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/smallblob"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// loadTimeout bounds a load, also one from a server that sends a byte now and then.
	loadTimeout = 4 * time.Hour
	// downloadRetries is how often a request for an archive is repeated.
	downloadRetries = 2
	// duty is the name in logs and events of what the cluster does for its feed.
	duty = "advisories"
)

var errNoArchive = errors.New("the server has no such file")

// load is the work of making a source's feed the active one.
type load struct {
	*Finder
	source advisory.Source
	// ecosystems are fetched from a URL; empty for all that it has.
	ecosystems []string
	force      bool
	// progress gets the size of each archive or table that was read.
	progress func(bytes int64)
}

// run returns the digest of the feed, once it has one.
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
	repository := l.source.Repository
	if l.source.URL != "" {
		repository = metadata.FeedRepository
		digest, err = l.compile(ctx, cluster)
	} else {
		digest, err = l.resolve(ctx, repository, l.source.Reference)
	}
	if err == nil {
		err = l.activate(ctx, cluster, repository, digest)
	}
	if err != nil {
		return digest, fmt.Errorf("load advisories from %s: %w", l.source, err)
	}
	return digest, nil
}

func (l load) resolve(ctx context.Context, repository, reference string) (string, error) {
	records, _, err := l.Store.ImageRecords(ctx, repository, reference)
	if metadata.IsAbsent(err) {
		return "", fmt.Errorf("%w: bring the image here with a mirror or 'atoll import' first", err)
	} else if err != nil {
		return "", err
	}
	return records.Manifest.GetDigest(), nil
}

// compile downloads the export, one archive at a time, and pushes its feed.
func (l load) compile(ctx context.Context, cluster *live.Registry) (digest string, err error) {
	client, err := outbound.New(outbound.Config{URL: l.source.URL, Guard: l.Guard, Retries: downloadRetries})
	if err != nil {
		return "", err
	}
	defer client.Close()
	if err := l.emptyDir(); err != nil {
		return "", err
	}
	compiler, err := advisory.NewCompiler(l.Dir, l.ecosystems, l.Now())
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, compiler.Close()) }()
	compiler.CheckRoom = l.checkRoom
	addresses, found := l.archives(), 0
	for _, address := range addresses {
		switch err := l.download(ctx, client, compiler, address); {
		case errors.Is(err, errNoArchive) && len(l.ecosystems) == 0 && len(addresses) > 1: // A copy of the export may have only some.
		case err != nil:
			return "", fmt.Errorf("%s: %w", address, err)
		default:
			found++
		}
	}
	if found == 0 {
		return "", errors.New("the server has no archives like Debian/all.zip there: give the folder of OSV's export")
	}
	return compiler.Push(ctx, cluster)
}

func (l load) archives() (addresses []string) {
	if strings.HasSuffix(l.source.URL, ".zip") {
		return []string{l.source.URL}
	}
	for _, name := range advisory.Ecosystems() {
		if len(l.ecosystems) == 0 || slices.Contains(l.ecosystems, name) {
			addresses = append(addresses, l.source.URL+"/"+url.PathEscape(name)+"/all.zip")
		}
	}
	return addresses
}

func (l load) download(ctx context.Context, client *outbound.Client, into *advisory.Compiler, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return errors.New(outbound.Explain(err))
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return errNoArchive
	default:
		return fmt.Errorf("the server has answered with status %d", response.StatusCode)
	}
	file, size, err := l.spool(response.Body, advisory.MaxExportBytes)
	if err != nil {
		return err
	}
	defer file.Close()
	l.progress(size)
	return into.Add(ctx, file, size)
}

// activate checks a feed, copies it to metadata.FeedRepository, makes it the active one, and gives it the tag that mirrors follow.
func (l load) activate(ctx context.Context, cluster *live.Registry, repository, digest string) error {
	manifest, config, err := l.readFeed(ctx, repository, digest)
	if err != nil {
		return err
	}
	content, err := smallblob.Manifest(ctx, l.Store, l.Blobs, repository, manifest)
	if err != nil {
		return err
	}
	pushed := transfer.Manifest{Digest: digest, MediaType: manifest.GetMediaType(), Content: content}
	state, err := l.advisories(ctx)
	if err != nil {
		return err
	}
	active := state.GetActive().GetDigest()
	if active != digest {
		if err := l.check(ctx, repository, config, active); err != nil {
			return err
		}
	}
	if err := l.copyFeed(ctx, cluster, repository, manifest, pushed); err != nil {
		return fmt.Errorf("copy the feed to %s: %w", metadata.FeedRepository, err)
	}
	if active != digest {
		err := l.Store.ActivateFeed(ctx, &proto.ActivateFeed{Previous: active, Feed: &proto.AdvisoryFeed{
			Digest: digest, DateUnixMs: config.Date.UnixMilli(), Records: config.Records, Source: l.source.String(),
		}})
		if err != nil {
			return err
		}
	}
	if l.source.Repository == metadata.FeedRepository && l.source.Reference == advisory.Tag {
		return nil // If the tag has moved meanwhile, a mirror has brought the next feed.
	}
	tagged, err := l.resolve(ctx, metadata.FeedRepository, advisory.Tag)
	if metadata.IsAbsent(err) || err == nil && tagged != digest {
		err = cluster.PutManifest(ctx, metadata.FeedRepository, pushed, transfer.Tagging{Tag: advisory.Tag, Previous: tagged})
	}
	if err != nil {
		return fmt.Errorf("the feed is active, but mirrors will not find it until the tag %s:%s can be moved: %w", metadata.FeedRepository, advisory.Tag, err)
	}
	return nil
}

// check refuses a feed that is damaged, and, unless the load is forced, one that is worse than the active one.
func (l load) check(ctx context.Context, repository string, config *advisory.Feed, active string) error {
	if err := l.checkSuccession(ctx, config, active); err != nil && !l.force {
		return fmt.Errorf("%w: check the source, or load it with --force", err)
	}
	if l.source.URL != "" { // This node has just written it.
		return nil
	}
	for _, table := range config.Tables {
		file, err := l.fetch(ctx, repository, table)
		if err != nil {
			return err
		}
		if err := errors.Join(advisory.CheckTable(ctx, table, file), file.Close()); err != nil {
			return err
		}
		l.progress(table.Size)
	}
	return nil
}

func (l load) checkSuccession(ctx context.Context, config *advisory.Feed, active string) error {
	if config.Date.After(l.Now().Add(advisory.MaxAhead)) { // No true feed could follow it.
		return fmt.Errorf("the feed's date, %s, is in the future", config.Date.Format(time.DateOnly))
	}
	if active == "" {
		return nil
	}
	current, err := l.feed(ctx, active)
	if err != nil {
		return fmt.Errorf("the feed can't be compared with the active one: %w", err)
	}
	return current.CheckSuccessor(config)
}

// copyFeed mounts a feed in metadata.FeedRepository, unless it is there.
func (l load) copyFeed(ctx context.Context, cluster *live.Registry, from string, manifest *proto.Manifest, pushed transfer.Manifest) error {
	if _, err := l.Store.Manifest(ctx, metadata.FeedRepository, pushed.Digest); !metadata.IsAbsent(err) {
		return err
	}
	for _, blob := range manifest.GetBlobs() {
		if err := l.Store.MountBlob(ctx, metadata.FeedRepository, from, blob.GetDigest()); err != nil {
			return err
		}
	}
	return cluster.PutManifest(ctx, metadata.FeedRepository, pushed, transfer.Tagging{})
}

// advisories returns the record with all that was acknowledged before the call. Error: metadata.ErrUnavailable.
func (f *Finder) advisories(ctx context.Context) (*proto.Advisories, error) {
	if err := f.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return f.Store.LocalAdvisories()
}
