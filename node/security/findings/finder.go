// Package findings compares the packages of images with the active feed of advisories, and looks after that feed. DESIGN.md has the
// data, the invariants and the failure cases.
package findings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/node/security/signers"
)

// lookPause is the time between two looks at the state by the background loops.
const lookPause = 500 * time.Millisecond

// Config is what a Finder needs.
type Config struct {
	Store     *metadata.Store
	Blobs     smallblob.Source
	Inventory *inventory.Inventory
	Verifier  *signers.Verifier
	// Dir is a folder for temporary files, and Room returns how many more bytes its disk can spare. Nothing else may be there.
	Dir  string
	Room func() uint64
	Now  func() time.Time
	Log  zerolog.Logger
}

// Finder answers questions about vulnerabilities. It is safe for concurrent use.
type Finder struct {
	Config
	// api is set by Register.
	api *api.API
	// Registry is the node's handler, through which feeds are pushed. It and Guard must be set before the first load.
	Registry http.Handler
	Guard    *outbound.Guard

	// loading has room for one load, which needs much of the disk and a core.
	loading chan struct{}
	// emptyDir makes Dir, without what an earlier process has left there.
	emptyDir func() error
	// documents are kept by the digest of their blob.
	documents *lru.Cache[string, document]

	mu    sync.Mutex
	feeds map[string]*feed
}

// New returns a Finder. It holds nothing until a feed is active.
func New(cfg Config) *Finder {
	documents := bounded.Cache[string, document](cachedDocuments)
	f := &Finder{Config: cfg, loading: make(chan struct{}, 1), feeds: map[string]*feed{}, documents: documents}
	f.emptyDir = onceUntilSuccess(f.makeDir)
	return f
}

// Result has the findings of one platform's image.
type Result struct {
	vulnerabilities.Report

	// statements are by the ids of their vulnerabilities, in upper case.
	statements map[string][]said
	// unsettled says that the image has too much attached to be sure that there is no statement.
	unsettled bool
}

// Of returns the findings of one platform's manifest. Errors: metadata.ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (f *Finder) Of(ctx context.Context, repository, digest string) (*Result, error) {
	contents, err := f.Inventory.Of(ctx, repository, digest)
	if err != nil {
		return nil, err
	}
	active, err := f.activeFeed(ctx)
	if err != nil {
		return f.without(ctx, contents, nil, err)
	}
	result, err := f.compare(ctx, active, contents)
	if err == nil {
		err = f.applyStatements(ctx, result)
	}
	return result, err
}

// Cannot says why no image has findings in this cluster, and what to do; empty if images can have some.
func (f *Finder) Cannot() string {
	state, err := f.Store.LocalAdvisories()
	switch {
	case err != nil:
		return "this node can't read its state: see 'atoll status'"
	case state.GetActive() == nil:
		return errNoFeed.Error()
	case !f.Inventory.On():
		return "this cluster reads no layers: an operator can turn that on with 'atoll cluster settings set inventory true'"
	}
	return ""
}

// compare returns the findings of an image before any statement counts.
func (f *Finder) compare(ctx context.Context, by *feed, contents *packages.Contents) (*Result, error) {
	result := newResult(contents)
	if err := by.Match(ctx, contents.System, contents.Packages, &result.Report); err != nil {
		by.noteFault(ctx, err)
		return f.without(ctx, contents, by, err)
	}
	result.Feed, result.Reason = f.describe(by), contents.Reason
	switch contents.State {
	case packages.Examined:
		result.State = vulnerabilities.Complete
	case packages.Waiting:
		result.State = vulnerabilities.Waiting
	default:
		result.State = vulnerabilities.Unavailable
	}
	addUnread(result, contents)
	return result, nil
}

// addUnread adds the gaps that the packages don't show, since they are not among them.
func addUnread(result *Result, contents *packages.Contents) {
	ofSystem := func(p packages.Package) bool { return p.Type.OfSystem() }
	if system := contents.System; system != nil && contents.State == packages.Examined && !slices.ContainsFunc(contents.Packages, ofSystem) {
		reason := fmt.Sprintf("the image is built on %.60s, and has no database of dpkg, apk or rpm", cmp.Or(system.Name, system.ID, "a distribution"))
		result.NotCovered = append(result.NotCovered, vulnerabilities.Gap{Reason: reason, Examples: []string{}, System: true})
	}
	result.NotCovered = append(result.NotCovered, unreadGaps(contents.Unread)...)
	result.NotCovered = append(result.NotCovered, unidentifiedGaps(contents)...)
}

func newResult(contents *packages.Contents) *Result {
	return &Result{
		Repository: contents.Repository, Digest: contents.Digest,
		Findings: []vulnerabilities.Finding{}, Suppressed: []vulnerabilities.Finding{}, NotCovered: []vulnerabilities.Gap{},
	}
}

// without returns the answer for an image that can't be compared, since a feed or one of its tables can't be had.
func (f *Finder) without(ctx context.Context, contents *packages.Contents, by *feed, why error) (*Result, error) {
	if ctx.Err() != nil || errors.Is(why, metadata.ErrUnavailable) {
		return nil, why
	}
	result := newResult(contents)
	if result.State, result.Reason = f.explain(why); by != nil {
		result.Feed = f.describe(by)
	}
	return result, nil
}

// explain says to anybody why a feed can't be had. The error itself may name nodes and files, so it goes to the log.
func (f *Finder) explain(why error) (vulnerabilities.State, string) {
	switch _, none := errors.AsType[noFeedError](why); {
	case none:
		return vulnerabilities.Unavailable, why.Error()
	case errors.Is(why, advisories.ErrDamaged):
		return vulnerabilities.Unavailable, fmt.Sprintf("%v: an operator can load the advisories again", why)
	}
	f.Log.Debug().Err(why).Msg("the advisories can't be read")
	return vulnerabilities.Waiting, "the advisories can't be read now: 'atoll security advisories status' tells an operator why"
}

func (f *Finder) describe(by *feed) *vulnerabilities.Feed {
	return &vulnerabilities.Feed{Digest: by.digest, Date: by.Date, Old: f.isOld(by.Date)}
}

func (f *Finder) maxAge() time.Duration {
	if settings := f.Store.LocalSettings(); settings.AdvisoriesMaxAgeMs != nil {
		return time.Duration(settings.GetAdvisoriesMaxAgeMs()) * time.Millisecond
	}
	return advisories.DefaultMaxAge
}

func (f *Finder) isOld(date time.Time) bool { return f.maxAge() > 0 && f.Now().Sub(date) > f.maxAge() }

// idsOf returns all ids of a finding.
func idsOf(finding *vulnerabilities.Finding) []string {
	return slices.Concat([]string{finding.ID}, finding.Aliases)
}
