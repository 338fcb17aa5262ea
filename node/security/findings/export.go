package findings

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// requestRetries is how often a request for an archive is repeated.
	requestRetries = 2
	// maxUnanswered is after how many archives a load gives up on a server that has never answered.
	maxUnanswered = 3
)

// export is the work of compiling OSV's export at a URL, one archive at a time.
type export struct {
	load
	client   *outbound.Client
	compiler *advisories.Compiler
	// active is empty if there is no feed, or if it can't be read.
	active   *advisories.Feed
	answered bool
}

// compile pushes the feed of the export. faults names the ecosystems that it lacks.
func (l load) compile(ctx context.Context, cluster advisories.Registry) (digest string, faults, err error) {
	e := &export{load: l, active: &advisories.Feed{}}
	if active, err := l.activeFeed(ctx); err == nil {
		e.active = active.Feed
		digest = active.digest
	}
	noteAnswer := func(*http.Response) { e.answered = true }
	if e.client, err = outbound.New(outbound.Config{URL: l.source.URL, Guard: l.Guard, Retries: requestRetries, OnResponse: noteAnswer}); err != nil {
		return "", nil, err
	}
	defer e.client.Close()
	if err := l.emptyDir(); err != nil {
		return "", nil, err
	}
	if e.compiler, err = advisories.NewCompiler(l.Dir, l.ecosystems, l.Now()); err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, e.compiler.Close()) }()
	e.compiler.CheckRoom = l.checkRoom
	if strings.HasSuffix(l.source.URL, ".zip") {
		err = e.addArchive(ctx, "", l.source.URL, l.force)
	} else {
		err = e.addEcosystems(ctx)
	}
	if errors.Is(err, errUnchanged) {
		return digest, nil, nil
	}
	if err != nil {
		return "", nil, err
	}
	digest, err = e.compiler.Push(ctx, cluster)
	return digest, e.compiler.Faults(), err
}

func (e *export) addEcosystems(ctx context.Context) error {
	tried := 0
	for _, ecosystem := range advisories.Ecosystems() {
		if len(e.ecosystems) > 0 && !slices.Contains(e.ecosystems, ecosystem) {
			continue
		}
		err := e.addEcosystem(ctx, ecosystem)
		if errors.Is(err, errNoArchive) && len(e.ecosystems) == 0 { // A copy of the export may have only some.
			continue
		}
		tried++
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && !e.answered && tried == maxUnanswered:
			return err
		case err != nil:
			e.compiler.Fail(ecosystem, err)
		}
	}
	if tried == 0 {
		return errors.New("the server has no archives like Debian/all.zip there: give the folder of OSV's export")
	}
	return nil
}

// addEcosystem adds an ecosystem's archive. Without a new one, its active tables go on lending their severities to the others.
func (e *export) addEcosystem(ctx context.Context, ecosystem string) error {
	address := e.source.URL + "/" + url.PathEscape(ecosystem) + "/all.zip"
	err := e.addArchive(ctx, ecosystem, address, e.force)
	if err == nil {
		return nil
	}
	unreadable := e.borrowFrom(ctx, e.active.TablesOf(ecosystem))
	if !errors.Is(err, errUnchanged) {
		return errors.Join(err, unreadable)
	}
	if unreadable != nil {
		return e.addArchive(ctx, ecosystem, address, true)
	}
	e.compiler.Keep(e.active, ecosystem)
	return nil
}

func (e *export) borrowFrom(ctx context.Context, tables []advisories.Table) error {
	for _, table := range tables {
		if err := e.readTable(ctx, advisories.Repository, table, e.compiler.BorrowFrom); err != nil {
			return err
		}
	}
	return nil
}

// addArchive downloads and compiles one. Errors: errNoArchive, and errUnchanged unless always is set.
func (e *export) addArchive(ctx context.Context, ecosystem, address string, always bool) error {
	file, err := e.namelessFile()
	if err != nil {
		return err
	}
	defer file.Close()
	archive := advisories.Archive{Ecosystem: ecosystem, Origin: e.compiler.Origin(address)}
	d := download{Finder: e.Finder, client: e.client, address: address, file: file}
	if last := e.active.ArchiveOf(ecosystem); !always && last.Origin == archive.Origin {
		d.knownETag = last.ETag
	}
	if err := d.run(ctx); err != nil {
		return err
	}
	e.progress(d.size)
	if len(d.etag) <= maxETagBytes {
		archive.ETag = d.etag
	}
	return e.compiler.AddArchive(ctx, archive, file, d.size)
}
