package metadata

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/proto"
)

// repositoryNames keeps the names of all repositories in memory, once somebody has listed or searched them: reading 100,000 records
// for each search would take longer than the search.
type repositoryNames struct {
	// reading is held while the names are read from the state.
	reading sync.Mutex

	mu sync.Mutex
	// watched says that changes are noted; they are not before anybody has asked.
	watched bool
	noted   []nameChange
	// known are the names before the changes that are noted; nil until they are read. Callers have the list, so it never changes.
	known []string
	// forgotten counts how often all this was thrown away.
	forgotten int
}

// nameChange is a repository that was created or deleted.
type nameChange struct {
	name   string
	exists bool
}

// maxNotedNames bounds the changes that are noted while nobody asks.
const maxNotedNames = 10_000

// note is told of each transaction's changes, before they can be seen as applied.
func (n *repositoryNames) note(changes []nameChange) {
	if len(changes) == 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.watched {
		return
	}
	if n.noted = append(n.noted, changes...); len(n.noted) > maxNotedNames {
		n.forgetLocked()
	}
}

// forget is for a state that is replaced.
func (n *repositoryNames) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgetLocked()
}

func (n *repositoryNames) forgetLocked() {
	n.watched, n.noted, n.known = false, nil, nil
	n.forgotten++
}

// watch has changes noted from now on.
func (n *repositoryNames) watch() (forgotten int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watched = true
	return n.forgotten
}

// current returns the names, or nil if they have to be read.
func (n *repositoryNames) current() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known != nil && len(n.noted) > 0 {
		n.known, n.noted = changeNames(n.known, n.noted), nil
	}
	return n.known
}

// keep is given the names as read after watch. It may have been told of some changes that they have already.
func (n *repositoryNames) keep(names []string, forgotten int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if forgotten == n.forgotten {
		n.known, n.noted = changeNames(names, n.noted), nil
	}
}

// changeNames returns a new sorted list with the changes, of which the last one of a name counts.
func changeNames(names []string, changes []nameChange) []string {
	last := map[string]bool{}
	for _, change := range changes {
		last[change.name] = change.exists
	}
	changed := make([]string, 0, len(names)+len(last))
	for _, name := range slices.Sorted(maps.Keys(last)) {
		i, found := slices.BinarySearch(names, name)
		if changed, names = append(changed, names[:i]...), names[i:]; found {
			names = names[1:]
		}
		if last[name] {
			changed = append(changed, name)
		}
	}
	return append(changed, names...)
}

// RepositoryNames returns the names of all repositories in byte order. Callers share the list and must not change it. Error:
// ErrUnavailable.
func (s *Store) RepositoryNames(ctx context.Context) (names []string, err error) {
	n := &s.machine.names
	forgotten := n.watch() // before the state is read, so that no change is missed
	err = s.readNamed(ctx, func(v view) error {
		if names = n.current(); names != nil {
			return nil
		}
		n.reading.Lock()
		defer n.reading.Unlock()
		if names = n.current(); names != nil {
			return nil
		}
		names, _, err = v.Suffixes(bucketRepositories, span{}, math.MaxInt)
		if err == nil {
			n.keep(names, forgotten)
		}
		return err
	})
	return names, err
}

// RepositoryInfo is what a list of repositories shows.
type RepositoryInfo struct {
	Name string
	// CreatedUnixMs is when it got its first blob.
	CreatedUnixMs int64
	// Tags is how many tags it has, counted up to a limit, beyond which MoreTags is set.
	Tags     int
	MoreTags bool
	// PushedUnixMs is when a tag was pushed last; 0 if that is not known.
	PushedUnixMs int64
}

// RepositoryInfos describes repositories, and leaves out those that do not exist. It counts up to countTags tags in each. Error:
// ErrUnavailable.
func (s *Store) RepositoryInfos(ctx context.Context, names []string, countTags int) (infos []RepositoryInfo, err error) {
	err = s.readNamed(ctx, func(v view) error {
		infos = make([]RepositoryInfo, 0, len(names))
		for _, name := range names {
			info, found, err := v.repositoryInfo(name, countTags)
			if err != nil {
				return err
			}
			if found {
				infos = append(infos, info)
			}
		}
		return nil
	})
	return infos, err
}

func (v view) repositoryInfo(name string, countTags int) (info RepositoryInfo, found bool, err error) {
	var record proto.Repository
	if !isName(name) {
		return info, false, nil
	}
	if found, err = v.Record(bucketRepositories, keyOf(name), &record); err != nil || !found {
		return info, false, err
	}
	info = RepositoryInfo{Name: name, CreatedUnixMs: record.GetCreatedUnixMs()}
	tags, more, err := v.Suffixes(bucketTags, span{Prefix: keyOf(name, "")}, countTags)
	if err != nil {
		return info, false, err
	}
	info.Tags, info.MoreTags = len(tags), more
	newest, err := v.newestTags(name, 1)
	if errors.Is(err, ErrLevel) || errors.Is(err, ErrTagsUnsorted) {
		return info, true, nil
	}
	if err == nil && len(newest) > 0 {
		info.PushedUnixMs, _, err = splitTimeKey([]byte(newest[0]))
	}
	return info, true, err
}
