package edge

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// flushPatience is how long a round of writing may take before the edge goes on without waiting for it.
	flushPatience = 2 * time.Second
	// roundEvery is the longest pause between rounds, after which files that somebody has deleted are back.
	roundEvery = time.Minute
)

var errUnfinished = errors.New("further manifests are left for the next round")

// record is what an edge needs beside its blobs to start without its cluster.
type record struct {
	identity *identity
	// upstreams are the hosts that are not the cluster: see edgewire.Orders.
	upstreams []string
	// until is the end of the lease.
	until time.Time
	// manifests are by their keys, which are the names of their files. A file whose content is unknown has nil.
	manifests map[string]*keptManifest
}

// recorder makes the folder follow the record in memory. Only its goroutine uses these files, so a disk that hangs holds no lock.
type recorder struct {
	folder, manifests folder
	log               zerolog.Logger
	// stored is what the files have. It belongs to the goroutine.
	stored record
	// leaseUnread says that stored lacks the end of the lease, whose file may yet be readable. It belongs to the goroutine.
	leaseUnread bool
	// heard is set before the edge first acts on its cluster's word. Until then, files that can't be read stay, and each round tries
	// them again. Afterwards they may be outdated, and count as damaged.
	heard atomic.Bool
	// due has a value while a round is wanted.
	due chan struct{}
	// failing is set from a round that has failed until one has stored everything.
	failing atomic.Bool

	mu sync.Mutex // guards what follows
	// Each of these is closed at the end of a round. next is the next to begin, owed the one with the last change, and overdue the
	// last for which somebody has waited in vain.
	next, owed, overdue chan struct{}
}

// openRecorder reads the record that an earlier process has left.
func openRecorder(f folder, log zerolog.Logger) (*recorder, error) {
	r := &recorder{folder: f, manifests: folder(f.path(manifestsFolder)), log: log, due: make(chan struct{}, 1), next: make(chan struct{})}
	r.owed, r.overdue = r.next, make(chan struct{})
	close(r.overdue)
	f.load(identityFile, &r.stored.identity)
	f.load(upstreamsFile, &r.stored.upstreams)
	r.leaseUnread = true
	files, err := os.ReadDir(string(r.manifests))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	r.stored.manifests = map[string]*keptManifest{}
	for _, file := range files {
		r.stored.manifests[file.Name()] = nil
	}
	_ = r.readFiles() // The first round tries again, and reports it.
	return r, nil
}

// readFiles reads what stored lacks. If the lease is missing, the manifests may be outdated, and it reads none.
func (r *recorder) readFiles() (err error) {
	if r.leaseUnread {
		err = r.folder.read(leaseFile, &r.stored.until)
		r.leaseUnread = err != nil
	}
	if r.folder.lacks(leaseFile) {
		return nil
	}
	for key, known := range r.stored.manifests {
		if known != nil || strings.HasSuffix(key, durable.NewSuffix) {
			continue
		}
		m := new(keptManifest)
		if failed := r.manifests.read(key, m); failed != nil {
			err = cmp.Or(err, failed)
		} else if m.key() == key && m.check() {
			r.stored.manifests[key] = m
		}
	}
	return err
}

// changed follows each change in memory. It never waits.
func (r *recorder) changed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.owed = r.next
	loop.Nudge(r.due)
}

// hear precedes each change that the cluster has caused.
func (r *recorder) hear() {
	if !r.heard.Swap(true) {
		r.changed()
	}
}

// flush returns when the files have all changes so far, or when the disk has failed or is too slow.
func (r *recorder) flush() {
	if r.isOverdue() {
		return
	}
	r.mu.Lock()
	owed := r.owed
	r.mu.Unlock()
	select {
	case <-owed:
	case <-time.After(flushPatience):
		r.log.Warn().Str("folder", string(r.folder)).Msg("the edge goes on without waiting for its disk, which is slow or hangs")
		r.mu.Lock()
		defer r.mu.Unlock()
		r.overdue = owed
	}
}

func (r *recorder) isOverdue() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-r.overdue:
		return false
	default:
		return true
	}
}

// run writes a round at its start, for each change, from time to time, and once more when ctx has ended.
func (r *recorder) run(ctx context.Context, current func() record, adopt func(record)) {
	for failures, last := 0, false; !last; {
		last = ctx.Err() != nil
		rest := roundEvery
		if err := r.round(current, adopt); errors.Is(err, errUnfinished) {
			last = false
			continue
		} else if err != nil {
			if failures++; !r.failing.Swap(true) {
				r.log.Warn().Err(err).Msg("the edge can't read or store what it needs to start without its cluster, and keeps trying: check its disk")
			}
			rest = retries.After(failures)
		} else if r.failing.Swap(false) {
			failures = 0
			r.log.Info().Msg("the edge's files are up to date again")
		}
		await.Signal(ctx, r.due, rest)
	}
}

// round deletes first: that makes room, and if a write fails, no older answer stays on the disk. Without the lease, a manifest that
// can't be deleted is not served after a restart.
func (r *recorder) round(current func() record, adopt func(record)) error {
	r.mu.Lock()
	defer close(r.next)
	r.next = make(chan struct{})
	r.mu.Unlock()

	var unread error
	if !r.heard.Load() {
		unread = r.readFiles()
		adopt(r.stored)
	}
	wanted := current()
	heard := r.heard.Load()
	r.forgetMissing(wanted)
	err := r.deleteManifests(wanted, heard)
	if err != nil || wanted.until.Before(r.stored.until) || heard && r.leaseUnread {
		err = errors.Join(err, r.deleteLease())
	}
	if err == nil {
		err = errors.Join(r.saveLease(wanted), r.saveManifests(wanted))
	}
	return errors.Join(unread, err, r.saveIdentity(wanted), r.saveUpstreams(wanted))
}

// forgetMissing has the round store again what somebody has deleted. What is outdated stays, until its deletion is synced.
func (r *recorder) forgetMissing(wanted record) {
	if r.folder.lacks(identityFile) {
		r.stored.identity = nil
	}
	if !wanted.until.Before(r.stored.until) && r.folder.lacks(leaseFile) {
		r.stored.until = time.Time{}
	}
	maps.DeleteFunc(r.stored.manifests, func(key string, m *keptManifest) bool { return m == wanted.manifests[key] && r.manifests.lacks(key) })
}

func (r *recorder) deleteManifests(wanted record, heard bool) error {
	var stale []string
	for key, m := range r.stored.manifests {
		if m == nil && heard || m != wanted.manifests[key] {
			stale = append(stale, key)
		}
	}
	if err := r.manifests.delete(stale...); err != nil {
		return err
	}
	for _, key := range stale {
		delete(r.stored.manifests, key)
	}
	return nil
}

// saveManifests stops when nobody waits for the round any more, so that no deletion waits behind thousands of writes.
func (r *recorder) saveManifests(wanted record) error {
	began := time.Now()
	for key, m := range wanted.manifests {
		if r.stored.manifests[key] == m {
			continue
		}
		if err := r.manifests.save(key, m); err != nil {
			r.stored.manifests[key], r.stored.manifests[key+durable.NewSuffix] = nil, nil
			return err
		}
		if r.stored.manifests[key] = m; time.Since(began) > flushPatience {
			return errUnfinished
		}
	}
	return nil
}

func (r *recorder) deleteLease() error {
	if err := r.folder.delete(leaseFile); err != nil {
		return err
	}
	r.stored.until = time.Time{}
	r.leaseUnread = false
	return nil
}

func (r *recorder) saveLease(wanted record) error {
	if wanted.until.Equal(r.stored.until) {
		return nil
	}
	if err := r.folder.save(leaseFile, wanted.until); err != nil {
		r.folder.load(leaseFile, &r.stored.until) // The file has either end.
		return err
	}
	r.stored.until = wanted.until
	return nil
}

func (r *recorder) saveIdentity(wanted record) error {
	if reflect.DeepEqual(wanted.identity, r.stored.identity) {
		return nil
	}
	if err := r.folder.save(identityFile, wanted.identity); err != nil {
		return err
	}
	r.stored.identity = wanted.identity
	return nil
}

func (r *recorder) saveUpstreams(wanted record) error {
	isStored := len(wanted.upstreams) == 0 || !r.folder.lacks(upstreamsFile)
	if isStored && slices.Equal(wanted.upstreams, r.stored.upstreams) {
		return nil
	}
	if err := r.folder.save(upstreamsFile, wanted.upstreams); err != nil {
		return err
	}
	r.stored.upstreams = wanted.upstreams
	return nil
}
