package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	// lookInterval is the longest time between two looks at the folder; dueInterval is that while a backup is due or fails.
	lookInterval, dueInterval = time.Minute, 2 * time.Second
	// After a failed backup the next attempt waits for firstRetry, then twice as long each time, up to lastRetry.
	firstRetry, lastRetry = 30 * time.Second, time.Hour
	// maxAhead is how far in the future a backup may be and still count: nodes' clocks differ.
	maxAhead = time.Hour
	// stopTimeout is how long a node that stops waits for a mount that hangs.
	stopTimeout = 3 * time.Second
)

// ScheduleConfig is what a schedule needs of its node.
type ScheduleConfig struct {
	settings.BackupConfig
	// Data and ReserveBytes are the node's settings.
	Data         []string
	ReserveBytes uint64
	ClusterID    func() string
	Now          func() time.Time
	Log          zerolog.Logger
	// StateBytes returns the size of the state, which the default reserve follows. It may be nil.
	StateBytes func() uint64
	// Cutoff returns the time since which the cluster has served for an age. With nil, backups age by the calendar.
	Cutoff func(now time.Time, age time.Duration) time.Time
	// Network makes the connections to a bucket.
	Network dial.Network
}

// Schedule makes a node's backups. The place itself says when one is due, and its lock who makes it. So nodes need not agree
// on anything, nor know whether they share the place, and a backup that was missed or cut off is made as soon as possible.
type Schedule struct {
	cfg ScheduleConfig
	// watchdog runs during a step. It ends nothing, since a call to a mount that hangs can't be ended.
	watchdog *flow.Watchdog

	// failed is the error of this node's last backup, until the folder has a newer one. The next attempt waits until retryAt.
	failed  error
	backoff time.Duration
	retryAt time.Time
	// wanted makes a backup due while the place has only earlier ones, until this node has written one.
	wanted time.Time

	mu   sync.Mutex // guards seen against readers other than Run, and request; never held while a disk is used
	seen seen
	// request is an operator's wish for a backup, and asked wakes Run for it.
	request request
	asked   chan struct{}
}

// seen is what a node knows of its folder.
type seen struct {
	memory
	bytes           uint64
	kept            uint32
	next            time.Time
	running, beside bool
	fault           string
}

// memory is the part that survives a restart, in the data folder: the mount may be missing then.
type memory struct {
	Folder string `json:"folder"`
	// Since is when the node was first told to use it, Last the time of its last good backup.
	Since time.Time `json:"since"`
	Last  time.Time `json:"last,omitzero"`
}

// NewSchedule returns a schedule for Run. Without a folder it does and reports nothing.
func NewSchedule(cfg ScheduleConfig) *Schedule {
	s := &Schedule{cfg: cfg, asked: make(chan struct{}, 1)}
	s.watchdog = flow.NewWatchdog(nil, func() { cfg.Log.Error().Err(flow.ErrStandstill).Str("folder", cfg.To).Msg("backup stands still") })
	s.seen.memory, _ = s.recall()
	return s
}

// Run makes backups until ctx ends. The node must be a member of its cluster.
func (s *Schedule) Run(ctx context.Context) error {
	if s.cfg.To == "" {
		return nil
	}
	ended := make(chan struct{})
	go func() { // ends with ctx, once the folder's disk answers
		defer close(ended)
		loop.Keep(ctx, func(ctx context.Context) {
			for ctx.Err() == nil {
				await.Signal(ctx, s.asked, s.step(ctx))
			}
		})
	}()
	<-ctx.Done()
	select {
	case <-ended:
	case <-time.After(stopTimeout):
		s.cfg.Log.Warn().Str("folder", s.cfg.To).Msg("stopping without waiting for the backup's disk")
	}
	return nil
}

// step makes a backup if one is due, and returns the time until the next step.
func (s *Schedule) step(ctx context.Context) time.Duration {
	request := s.takeRequest()
	err := s.backUpIfDue(ctx)
	if ctx.Err() != nil {
		return 0
	}
	err = errors.Join(cmp.Or(err, s.failed), s.remember())
	s.noteFault(err)
	s.answer(request)
	if wait := s.seen.next.Sub(s.cfg.Now()); wait > 0 && err == nil {
		return min(wait, lookInterval)
	}
	return min(dueInterval/2+rand.N(dueInterval), s.cfg.Every) // Two nodes that withdraw for each other must not meet again.
}

// openPlace opens the place anew, so that a key or credentials that were replaced count at once.
func (s *Schedule) openPlace(watchdog *flow.Watchdog) (*place.Place, error) {
	return Location{Path: s.cfg.To, KeyFile: s.cfg.KeyFile, S3: s.cfg.S3, Watchdog: watchdog, network: s.cfg.Network}.open()
}

func (s *Schedule) backUpIfDue(ctx context.Context) error {
	s.watchdog.NoteProgress()
	defer s.watchdog.Disarm()
	p, err := s.openPlace(s.watchdog)
	var found sight
	if err == nil {
		defer p.Close()
		found, err = s.look(ctx, p)
	}
	if found.due && ctx.Err() == nil && !time.Now().Before(s.retryAt) {
		return s.attempt(ctx, p)
	}
	s.change(func(seen *seen) { seen.running = false })
	return err
}

// sight is what a look at the place has found.
type sight struct {
	due     bool
	all     []Listed
	current BackupSummary
}

// look reads what the place has.
func (s *Schedule) look(ctx context.Context, p *place.Place) (sight, error) {
	if err := s.checkPlace(ctx, p); err != nil {
		return sight{}, err
	}
	all, current, err := list(ctx, p)
	if err != nil {
		return sight{}, err
	}
	now, found := s.cfg.Now(), s.seen
	found.kept, found.next, found.beside = 0, now, isBeside(p.Folder, s.cfg.Data)
	if current.isGood() && current.Cluster == s.cfg.ClusterID() && current.Time.Sub(now) < maxAhead {
		if !current.Time.Equal(found.Last) {
			s.failed, s.backoff, s.retryAt = nil, 0, time.Time{}
		}
		found.Last, found.bytes, found.next = current.Time, current.BlobBytes, s.cfg.Next(current.Time)
		if current.Time.Before(s.wanted) {
			found.next = now
		}
	}
	for _, one := range all {
		if one.Kind == KindGood && current.Cluster == s.cfg.ClusterID() {
			found.kept++
		}
	}
	s.change(func(seen *seen) { *seen = found })
	return sight{!found.next.After(now), all, current}, nil
}

// checkPlace refuses a wrong key, and a place that is missing or has lost all that it had, like a mount point without its mount.
func (s *Schedule) checkPlace(ctx context.Context, p *place.Place) error {
	if err := s.cfg.CheckFolder(); err != nil {
		return err
	}
	if err := p.CheckWritable(ctx, backupFile); err != nil {
		return err
	}
	if unused, err := isUnused(ctx, p); err != nil || !unused {
		return err
	}
	if err := s.facts().checkScheduledPlace(ctx, s.cfg.To, p); err != nil {
		return err
	}
	s.change(func(seen *seen) { seen.Last, seen.bytes = time.Time{}, 0 })
	return nil
}

// attempt makes a backup, unless another node does or just has.
func (s *Schedule) attempt(ctx context.Context, p *place.Place) error {
	lock, err := p.Lock(ctx)
	busy := errors.Is(err, place.ErrBusy)
	s.change(func(seen *seen) { seen.running = busy })
	if busy {
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Release()
	found, err := s.look(ctx, p)
	if !found.due {
		return err
	}
	s.change(func(seen *seen) { seen.running = true })
	defer s.change(func(seen *seen) { seen.running = false })
	failed := s.newRound(p, lock, found.all, found.current).run(ctx)
	if failed == nil { // Its time may be earlier, by this node's clock.
		s.wanted = time.Time{}
	}
	_, err = s.look(ctx, p)
	err = errors.Join(err, s.remember())
	if s.failed = failed; failed != nil {
		retries := loop.Backoff{First: firstRetry, Max: s.cfg.Every}
		if !errors.Is(failed, errPartial) { // A blob may be lost for good, and all else is safe.
			retries.Max = min(retries.Max, lastRetry)
		}
		s.backoff = retries.Next(s.backoff)
		s.retryAt = time.Now().Add(s.backoff)
	}
	return err
}

func (s *Schedule) change(change func(*seen)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.seen)
}

func (s *Schedule) memoryFile() string {
	return filepath.Join(s.cfg.Data[0], datafolder.ScheduleDir, "seen.json")
}

// recall returns what the node remembers of the folder, or a new beginning.
func (s *Schedule) recall() (m memory, found bool) {
	content, err := os.ReadFile(s.memoryFile())
	if err != nil || json.Unmarshal(content, &m) != nil || m.Folder != s.cfg.To {
		return memory{Folder: s.cfg.To, Since: time.Now()}, false
	}
	return m, true
}

// remember writes the memory down if it has changed.
func (s *Schedule) remember() error {
	if known, found := s.recall(); found && known.Last.Equal(s.seen.Last) {
		return nil
	}
	content, err := json.Marshal(s.seen.memory)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(s.memoryFile()), 0o700)); err != nil {
		return err
	}
	return durable.WriteFile(s.memoryFile(), content)
}
