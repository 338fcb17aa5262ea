package metadata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A page of repositories is found in one of two ways. If most repositories qualify, it is the next stretch of the order's keys. If few
// do, that would skip nearly all keys, so the listings of the candidates are read instead, and the first of them are kept.

// ErrRepositoriesUnsorted says that the cluster has just been upgraded, and is still making the listings of its repositories.
var ErrRepositoriesUnsorted = errors.New("repositories from before the upgrade are still being sorted: try again in a few minutes, or list them by name")

const (
	// orderLooks is how many keys of an order are looked at for each entry of a page, before the candidates are read instead.
	orderLooks = 20
	// maxListingLooks bounds the candidates that one page reads.
	maxListingLooks = 250_000
	// seekAfter is how many other listings are skipped before a seek is the quicker way to the next candidate.
	seekAfter = 8
)

// RepositoryQuery says which repositories are wanted.
type RepositoryQuery struct {
	// Among are the candidates, sorted.
	Among []string
	// Text is a part of the name or the description, in any case, and Kind that of the main image. Empty ones leave nothing out.
	Text, Kind string
	Order      RepositoryOrder
	// After is Next of the page before.
	After string
	Limit int
}

// RepositoryPage is the answer to a RepositoryQuery.
type RepositoryPage struct {
	Names []string
	// Next is where the next page begins, in any bytes; empty after the last.
	Next string
	// CutShort says that there were too many candidates to look at all. In the order of names, Next leads on to the others.
	CutShort bool
}

// FindRepositories returns a page of names. Until a cluster that was upgraded has listings, only names are searched, and other orders and
// kinds fail with ErrLevel or ErrRepositoriesUnsorted. Error: ErrUnavailable.
func (s *Store) FindRepositories(ctx context.Context, query RepositoryQuery) (page RepositoryPage, err error) {
	f := &finder{RepositoryQuery: query, fresh: map[string]*proto.Summary{}}
	f.Text, f.Limit = strings.ToLower(f.Text), max(1, pageLimit(f.Limit))
	if f.Order == ByName {
		from, found := slices.BinarySearch(f.Among, f.After)
		if f.Among = f.Among[from:]; found {
			f.Among = f.Among[1:]
		}
	}
	filtered := f.Text != "" || f.Kind != ""
	switch err := s.readNamed(ctx, view.checkListed); {
	case err != nil && !errors.Is(err, ErrLevel) && !errors.Is(err, ErrRepositoriesUnsorted):
		return page, err
	case f.Order == ByName && f.Kind == "" && (err != nil || !filtered):
		f.findByName()
		return f.page()
	case err != nil:
		return page, err
	case filtered:
		if err := s.summarizeQueued(f); err != nil {
			return page, err
		}
	}
	if err := s.machine.view(f.find); err != nil {
		return page, err
	}
	return f.page()
}

// checkListed fails while not all repositories have listings.
func (v view) checkListed() error {
	return atLevel(listingsLevel, func(v view) error {
		if pending, err := v.Has(bucketCluster, []byte(keyListings)); err != nil || pending {
			return cmp.Or(err, ErrRepositoriesUnsorted)
		}
		return nil
	})(v)
}

// summarizeQueued lets filters see what was pushed since the leader's last round, as far as one command of the leader would.
func (s *Store) summarizeQueued(f *finder) error {
	queued, err := s.queued("", summariesAtOnce)
	left := summaryBytes
	for _, repository := range queued {
		if _, wanted := slices.BinarySearch(f.Among, repository); wanted && left > 0 && err == nil {
			f.fresh[repository], err = s.summary(repository, &left)
		}
	}
	return err
}

// finder finds one page.
type finder struct {
	RepositoryQuery
	// fresh are summaries that are newer than their listings.
	fresh map[string]*proto.Summary
	// places are those of the first repositories found so far, sorted, and one more than the page has at most.
	places []string
	// lastLooked is the candidate at which the search was cut short.
	lastLooked string
	lowered    []byte
}

func (f *finder) isFull() bool { return len(f.places) > f.Limit }

func (f *finder) page() (page RepositoryPage, err error) {
	if f.isFull() {
		f.places = f.places[:f.Limit]
		page.Next = f.places[f.Limit-1]
	}
	if page.CutShort = f.lastLooked != ""; page.CutShort && f.Order == ByName {
		page.Next = f.lastLooked
	}
	page.Names = make([]string, len(f.places))
	for i := 0; i < len(f.places) && err == nil; i++ {
		page.Names[i], err = f.Order.repositoryAt(f.places[i])
	}
	return page, err
}

func (f *finder) findByName() {
	for i := 0; i < len(f.Among) && !f.isFull(); i++ {
		if strings.Contains(f.Among[i], f.Text) {
			f.places = append(f.places, f.Among[i])
		}
	}
}

func (f *finder) find(v view) error {
	if looks := orderLooks * (f.Limit + 1); f.Order != ByName && len(f.Among) > looks/4 {
		if done, err := f.followOrder(v, looks); err != nil || done {
			return err
		}
		f.places = nil
	}
	candidates := f.Among[:min(len(f.Among), maxListingLooks)]
	err := v.eachListing(candidates, func(repository string, value []byte) (bool, error) {
		err := f.consider(repository, value)
		return f.Order != ByName || !f.isFull(), err
	})
	if len(candidates) < len(f.Among) && (f.Order != ByName || !f.isFull()) {
		f.lastLooked = candidates[len(candidates)-1]
	}
	return err
}

// followOrder looks at some keys of the order, and reports whether that was enough.
func (f *finder) followOrder(v view, looks int) (done bool, err error) {
	err = v.Scan(bucketListingOrders, span{Prefix: []byte(f.Order), After: []byte(f.After)}, func(place, _ []byte) error {
		if looks--; looks < 0 || f.isFull() {
			return errStop
		}
		repository, err := f.Order.repositoryAt(string(place))
		if _, wanted := slices.BinarySearch(f.Among, repository); err != nil || !wanted {
			return err
		}
		value, _, err := v.Value(bucketListings, keyOf(repository))
		if err != nil {
			return err
		}
		return f.consider(repository, value)
	})
	return looks >= 0 || f.isFull(), err
}

// eachListing visits the encoded listings of sorted repositories for as long as visit says so.
func (v view) eachListing(repositories []string, visit func(repository string, value []byte) (more bool, err error)) (err error) {
	for more := true; more && err == nil && len(repositories) > 0; {
		first, skipped := repositories[0], 0
		value, found, readErr := v.Value(bucketListings, keyOf(first))
		if repositories, err = repositories[1:], readErr; found {
			more, err = visit(first, value)
		}
		if !more || err != nil || len(repositories) == 0 {
			break
		}
		err = v.Scan(bucketListings, span{After: keyOf(first)}, func(key, value []byte) (err error) {
			for len(repositories) > 0 && repositories[0] < string(key) {
				repositories = repositories[1:]
			}
			if skipped++; len(repositories) > 0 && repositories[0] == string(key) {
				more, err = visit(repositories[0], value)
				repositories, skipped = repositories[1:], 0
			}
			if err == nil && (!more || len(repositories) == 0 || skipped == seekAfter) {
				return errStop
			}
			return err
		})
	}
	return err
}

// consider adds a repository to the places if it qualifies and is among the first.
func (f *finder) consider(repository string, value []byte) error {
	fresh := f.fresh[repository]
	if fresh == nil && !f.mayMatch(repository, value) {
		return nil
	}
	listing := &proto.Listing{}
	if err := state.Decode(bucketListings, keyOf(repository), value, listing); err != nil {
		return err
	}
	if fresh != nil {
		listing.Kind, listing.ImageDescription = fresh.GetKind(), fresh.GetDescription()
	}
	if f.Kind != "" && listing.GetKind() != f.Kind || !strings.Contains(repository, f.Text) && !strings.Contains(strings.ToLower(descriptionOf(listing)), f.Text) {
		return nil
	}
	if place := f.Order.place(repository, listing); place > f.After && (!f.isFull() || place < f.places[f.Limit]) {
		at, _ := slices.BinarySearch(f.places, place)
		f.places = slices.Insert(f.places[:min(len(f.places), f.Limit)], at, place)
	}
	return nil
}

// mayMatch spares the decoding of most listings that don't match: an encoded one has its texts as they are.
func (f *finder) mayMatch(repository string, value []byte) bool {
	if !bytes.Contains(value, []byte(f.Kind)) {
		return false
	}
	if strings.Contains(repository, f.Text) || strings.ContainsFunc(f.Text, func(c rune) bool { return c > '~' }) {
		return true
	}
	f.lowered = appendLower(f.lowered[:0], value)
	return bytes.Contains(f.lowered, []byte(f.Text))
}

func descriptionOf(listing *proto.Listing) string {
	return cmp.Or(listing.GetDescription(), listing.GetImageDescription())
}

// RepositoryListing is what lists show of a repository besides its RepositoryInfo. What is not known is empty.
type RepositoryListing struct {
	Kind, Description string
	Bytes, Pulls      uint64
}

// LocalListings returns those of some repositories by this node's state, at any level.
func (s *Store) LocalListings(repositories []string) (map[string]RepositoryListing, error) {
	listings, left := make(map[string]RepositoryListing, len(repositories)), summaryBytes
	for _, repository := range repositories {
		var listing *proto.Listing
		var outdated bool
		err := s.machine.view(func(v view) (err error) {
			listing, outdated, err = v.listing(repository)
			return err
		})
		var summary *proto.Summary
		if err == nil && outdated && left > 0 {
			summary, err = s.summary(repository, &left)
		}
		if err != nil {
			return nil, err
		}
		if summary != nil {
			listing.Kind, listing.ImageDescription = summary.GetKind(), summary.GetDescription()
		}
		listings[repository] = RepositoryListing{listing.GetKind(), descriptionOf(listing), listing.GetBytes(), listing.GetPulls()}
	}
	return listings, nil
}

// listing returns a repository's listing, and whether it lacks a summary of the present tags. Without one, it goes by the usage.
func (v view) listing(repository string) (listing *proto.Listing, outdated bool, err error) {
	listing = &proto.Listing{}
	level, err := v.Level()
	if err != nil || level < historyLevel {
		return listing, false, err
	}
	if level >= listingsLevel {
		if found, err := v.Record(bucketListings, keyOf(repository), listing); err != nil || found {
			queued, queueErr := v.Has(bucketListingOrders, queueKey(repository))
			return listing, queued, errors.Join(err, queueErr)
		}
	}
	usage, err := v.scopeUsage(policy.Scope{Name: repository})
	return &proto.Listing{Bytes: liveBytes(usage), Pulls: usage.GetPulls()}, true, err
}
