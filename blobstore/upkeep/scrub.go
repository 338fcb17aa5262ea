package upkeep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// scrubFile is the file in the shard folder with the scrub's progress.
	scrubFile = "scrub.json"
	// MinScrubBytesPerSecond is the minimum pace, so that a node with few shards finishes early.
	MinScrubBytesPerSecond = 1 << 20
	// scrubFileBytes is the minimum that a shard counts against the pace, since opening a file takes a disk about as
	// long as reading so many bytes.
	scrubFileBytes = 64 << 10
	// scrubPause is how long to wait before a failed pass continues.
	scrubPause = time.Minute
	// scrubSlack is the least time by which a pass may be late.
	scrubSlack = 10 * time.Minute
)

// ScrubStatus is the progress of a node's scrub.
type ScrubStatus struct {
	// Running is set during a pass.
	Running bool
	// Done is the finished part of the pass, 0 to 1.
	Done float64
	// Current is the running pass, or else the last one. Last is the last one that has ended.
	Current, Last ScrubPass
	// Overdue says that no pass has ended for much longer than one should take.
	Overdue bool
}

// ScrubPass is one pass of the scrub over all shards of a node. Its JSON form is part of scrubFile.
type ScrubPass struct {
	Started time.Time `json:"started"`
	// Ended is zero during the pass.
	Ended time.Time `json:"ended"`
	// Shards and Bytes count what was read.
	Shards uint64 `json:"shards"`
	Bytes  uint64 `json:"bytes"`
	// Damaged counts shards that differ from what was written, and Missing those on record here that do not exist.
	Damaged uint64 `json:"damaged"`
	Missing uint64 `json:"missing"`
}

// scrubProgress is the content of scrubFile.
type scrubProgress struct {
	Current ScrubPass `json:"current"`
	Last    ScrubPass `json:"last"`
	// Folder is the next shard folder of the current pass.
	Folder int `json:"folder"`
	// Fast is set if the pass was requested, and so runs at the maximum pace.
	Fast bool `json:"fast"`
}

// Scrub slowly reads this node's shards again and again, and compares the files with the records, so that damage and
// loss are found before the shards are needed. It only reports them.
type Scrub struct {
	catalog Catalog
	reports *Reports
	disks   *disk.Disks
	node    string
	log     zerolog.Logger
	// period is the time for one pass, and maxRate the maximum pace in bytes per second. A shard counts for at least
	// scrubFileBytes.
	period  time.Duration
	maxRate uint64
	now     func() time.Time
	limiter *rate.Limiter

	// passWanted receives a value when a pass is requested, and look when a comparison of files with records is.
	passWanted, compareWanted chan struct{}
	// read counts the bytes read since the process started.
	read atomic.Uint64

	mu       sync.Mutex // guards progress
	progress scrubProgress
}

// NewScrub returns the scrub of a node, which continues where the last process was. It makes one pass in each period,
// unless that is 0, at no more than maxRate bytes per second.
func NewScrub(node string, disks *disk.Disks, catalog Catalog, reports *Reports, period time.Duration, maxRate uint64, log zerolog.Logger) *Scrub {
	c := &Scrub{
		catalog: catalog, reports: reports, disks: disks, node: node, log: log, period: period, maxRate: maxRate, now: time.Now,
		limiter:    rate.NewLimiter(rate.Inf, layout.MaxReadBytes),
		passWanted: make(chan struct{}, 1), compareWanted: make(chan struct{}, 1),
	}
	if err := c.load(); err != nil {
		c.log.Warn().Err(err).Msg("cannot load the scrub's progress; starting again")
		c.progress = scrubProgress{}
	}
	return c
}

// Start starts a pass over all shards, as fast as the configuration allows. A running one starts again.
func (c *Scrub) Start() {
	c.begin(true)
	loop.Nudge(c.passWanted)
}

// Status returns the progress of the scrub.
func (c *Scrub) Status() ScrubStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &c.progress
	running := !p.Current.Started.IsZero() && p.Current.Ended.IsZero()
	status := ScrubStatus{Running: running, Current: p.Current, Last: p.Last}
	if running {
		status.Done = float64(p.Folder) / disk.ShardFolders
	}
	if since := cmp.Or(p.Last.Ended, p.Current.Started); c.period > 0 && !since.IsZero() {
		status.Overdue = c.now().Sub(since) > c.period+max(c.period/2, scrubSlack)
	}
	return status
}

// Tell returns the status for other nodes and operators, after starting a pass if now is set.
func (c *Scrub) Tell(now bool) *proto.ScrubResponse {
	if now {
		c.Start()
	}
	status := c.Status()
	return &proto.ScrubResponse{
		Running: status.Running, DonePermille: uint32(status.Done * 1000),
		Current: status.Current.message(), Last: status.Last.message(),
	}
}

func (p ScrubPass) message() *proto.ScrubPass {
	unixMS := func(t time.Time) int64 {
		if t.IsZero() {
			return 0
		}
		return t.UnixMilli()
	}
	return &proto.ScrubPass{
		StartedUnixMs: unixMS(p.Started), EndedUnixMs: unixMS(p.Ended),
		Shards: p.Shards, Bytes: p.Bytes, Damaged: p.Damaged, Missing: p.Missing,
	}
}

// CompareSoon makes the scrub check soon that this node has all the shards that are on record here.
func (c *Scrub) CompareSoon() {
	loop.Nudge(c.compareWanted)
}

// errWanted ends a pass because another one was requested.
var errWanted = errors.New("another pass is wanted")

// Run scrubs until ctx ends.
func (c *Scrub) Run(ctx context.Context) {
	c.compareNow(ctx)
	for ctx.Err() == nil {
		wait := c.untilNext()
		if wait <= 0 {
			err := c.pass(ctx)
			if err == nil || errors.Is(err, errWanted) {
				continue
			}
			if ctx.Err() == nil {
				c.log.Warn().Err(err).Msg("scrub was interrupted, will continue")
			}
			wait = scrubPause
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-c.passWanted:
		case <-c.compareWanted:
			c.compareNow(ctx)
		}
		timer.Stop()
	}
}

// untilNext returns how long to wait for the next pass, or 0 if one is running. If the last one began in the future,
// the clock has been set back; since nobody knows how long ago it was, the next one begins now.
func (c *Scrub) untilNext() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.progress.Current
	switch {
	case !current.Started.IsZero() && current.Ended.IsZero():
		return 0
	case c.period == 0:
		return scrubPause // Passes run only on request.
	case current.Started.IsZero():
		c.progress = scrubProgress{Current: ScrubPass{Started: c.now()}}
		return 0
	}
	now := c.now()
	wait := c.period - now.Sub(current.Started)
	if current.Started.After(now) {
		wait = 0
	}
	if wait <= 0 {
		c.progress.Folder, c.progress.Fast, c.progress.Current = 0, false, ScrubPass{Started: now}
	}
	return wait
}

// begin starts a pass, in place of a running one.
func (c *Scrub) begin(fast bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.progress.Folder, c.progress.Fast, c.progress.Current = 0, fast, ScrubPass{Started: c.now()}
}

// ReadAll makes a pass over all shards and returns when it is done.
func (c *Scrub) ReadAll(ctx context.Context) error {
	c.begin(true)
	return c.pass(ctx)
}

// pass reads the shards, beginning with the folder where an interrupted pass ended. It fails with errWanted if another
// pass is started meanwhile.
func (c *Scrub) pass(ctx context.Context) error {
	c.mu.Lock()
	started, folder, fast := c.progress.Current.Started, c.progress.Folder, c.progress.Fast
	c.mu.Unlock()
	if folder == 0 {
		missing, err := c.compare(ctx)
		if err != nil {
			return err
		}
		c.count(started, ScrubPass{Missing: missing})
	}
	for saved := uint64(0); folder < disk.ShardFolders; folder++ {
		c.limiter.SetLimit(c.pace(fast || c.Status().Overdue))
		if err := c.readFolders(ctx, started, byte(folder)); err != nil {
			return err
		}
		var read uint64
		if err := c.editProgress(started, func(p *scrubProgress) { p.Folder, read = folder+1, p.Current.Shards }); err != nil {
			return err
		}
		if read == saved && folder > 0 {
			continue // Reading an empty folder again costs less than saving.
		}
		saved = read
		if err := c.save(); err != nil {
			return err
		}
	}
	var last ScrubPass
	err := c.editProgress(started, func(p *scrubProgress) {
		p.Current.Ended = c.now()
		p.Last, last = p.Current, p.Current
	})
	if err != nil {
		return err
	}
	event := c.log.Info()
	if last.Damaged+last.Missing > 0 {
		event = c.log.Warn()
	}
	event.Uint64("shards", last.Shards).Uint64("bytes", last.Bytes).Uint64("damaged", last.Damaged).Uint64("missing", last.Missing).
		Dur("took", last.Ended.Sub(last.Started)).Msg("scrub has read all shards")
	return c.save()
}

// editProgress edits the progress of the pass that began at started. It fails with errWanted if another pass has begun.
func (c *Scrub) editProgress(started time.Time, edit func(*scrubProgress)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.progress.Current.Started.Equal(started) {
		return errWanted
	}
	edit(&c.progress)
	return nil
}

// count adds to the counts of a pass.
func (c *Scrub) count(started time.Time, more ScrubPass) {
	_ = c.editProgress(started, func(p *scrubProgress) { // If the pass is over, the next check ends it.
		pass := &p.Current
		pass.Shards, pass.Bytes = pass.Shards+more.Shards, pass.Bytes+more.Bytes
		pass.Damaged, pass.Missing = pass.Damaged+more.Damaged, pass.Missing+more.Missing
	})
}

// pace returns how fast to read, so that a pass takes one period.
func (c *Scrub) pace(fast bool) rate.Limit {
	if fast || c.period == 0 {
		return rate.Limit(c.maxRate)
	}
	usage, err := c.catalog.ShardUsage()
	if err != nil {
		return MinScrubBytesPerSecond
	}
	costs := float64(usage[c.node].GetBytes()) + scrubFileBytes*float64(usage[c.node].GetShards())
	wanted := costs / c.period.Seconds()
	return rate.Limit(min(max(wanted, MinScrubBytesPerSecond), float64(c.maxRate)))
}

// interrupted handles a requested comparison, and fails if the pass has to end.
func (c *Scrub) interrupted(ctx context.Context, started time.Time) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c.compareWanted:
		c.compareNow(ctx)
	default:
	}
	return c.editProgress(started, func(*scrubProgress) {})
}

// compareNow is Compare that is repeated later if it fails.
func (c *Scrub) compareNow(ctx context.Context) {
	if c.Compare(ctx) != nil && ctx.Err() == nil {
		time.AfterFunc(scrubPause, c.CompareSoon)
	}
}

// Compare reports the shards that are on record here but do not exist, and logs the result. It may run beside Run.
func (c *Scrub) Compare(ctx context.Context) error {
	missing, err := c.compare(ctx)
	switch {
	case err != nil && ctx.Err() == nil:
		c.log.Warn().Err(err).Msg("cannot compare this node's shards with the records, will try again")
	case missing > 0:
		c.log.Warn().Uint64("shards", missing).Msg("shards are missing on this node, and will be rebuilt")
	}
	return err
}

// compareRest is how many times as long as it has worked a comparison rests. It runs at each start, beside the first clients.
const compareRest = 9

// compare reports shards that are on record here but do not exist, and returns their number. Since shards are durable
// before they are recorded, these are lost, or have moved since the record was read, which the report will show.
func (c *Scrub) compare(ctx context.Context) (missing uint64, err error) {
	if err := c.catalog.CatchUp(ctx); err != nil {
		return 0, fmt.Errorf("catch up with the records: %w", err)
	}
	pacer := loop.NewPacer(compareRest)
	for after := []byte(nil); ; {
		extents, err := c.catalog.ExtentsOn(c.node, after, scanPage)
		if err != nil {
			return missing, fmt.Errorf("list extents: %w", err)
		}
		var lost []*proto.ShardRef
		for _, extent := range extents {
			after = extent.GetId()
			number := uint32(slices.Index(extent.GetHolders(), c.node))
			if slices.Contains(extent.GetDamagedShards(), number) {
				continue
			}
			lacks, err := c.disks.Lacks(after, number)
			if err != nil {
				return missing, fmt.Errorf("look for a shard: %w", err)
			}
			if lacks {
				lost = append(lost, &proto.ShardRef{ExtentId: after, ShardNumber: number, NodeId: c.node})
			}
		}
		if len(lost) > 0 {
			if err := c.catalog.ReportShards(ctx, lost); err != nil {
				return missing, fmt.Errorf("report missing shards: %w", err)
			}
		}
		missing += uint64(len(lost))
		if len(extents) < scanPage {
			return missing, nil
		}
		if len(lost) > 0 { // Repair waits for these reports.
			continue
		}
		if err := pacer.Rest(ctx); err != nil {
			return missing, err
		}
	}
}

// load reads the progress that save has written, if any.
func (c *Scrub) load() error {
	content, err := os.ReadFile(filepath.Join(c.disks.All[0].Dir(), scrubFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(content, &c.progress)
	}
	if err == nil && (c.progress.Folder < 0 || c.progress.Folder > disk.ShardFolders) {
		err = fmt.Errorf("folder %d does not exist", c.progress.Folder)
	}
	return err
}

// save saves the progress for the next process. It does not sync it: after a power failure, some shards are just read
// again.
func (c *Scrub) save() error {
	c.mu.Lock()
	content, err := json.Marshal(&c.progress)
	c.mu.Unlock()
	if err != nil {
		return err
	}
	path := filepath.Join(c.disks.All[0].Dir(), scrubFile)
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		return fmt.Errorf("save progress of the scrub: %w", err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		return fmt.Errorf("save progress of the scrub: %w", err)
	}
	return nil
}
