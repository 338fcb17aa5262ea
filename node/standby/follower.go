package standby

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// A standby asks its primary after busyPause while there is anything to do, and otherwise after idlePause.
	busyPause = 400 * time.Millisecond
	idlePause = time.Second
	// compareEvery is the time between two comparisons of all records.
	compareEvery    = time.Hour
	maxProblemBytes = 1000
)

// moment is an index of the primary's log, with a time of this cluster at which the primary had not passed it.
type moment struct {
	logIndex uint64
	unixMS   int64
}

func (m moment) orEarlier(other moment) moment {
	if other.logIndex < m.logIndex {
		return other
	}
	return m
}

// follower is the leader's work at a standby. Only its progress outlasts it.
type follower struct {
	*Site
	site     *proto.Site
	primary  *partner
	progress *proto.StandbyProgress
	// The feed has brought restrictions up to rulesAt, and content up to contentAt. Both are 0 until the primary has named an index.
	rulesAt   uint64
	contentAt moment
	// wanted are keys to ask for, apart from the feed.
	wanted  []*proto.FollowedKey
	waiting waitingRecords
	// comparison is nil while none runs.
	comparison *comparison
	downloads  *downloads
	// knownTrail has the changes that the site had before its first resync.
	knownTrail map[changeID]bool
	// lostLayer and needsRescue are from the last look at the site's own state, and the next is due at nextLook.
	lostLayer   string
	needsRescue bool
	nextLook    time.Time
}

// keepFollowing begins again from the recorded progress whenever a command has failed. Downloads go on meanwhile.
func (s *Site) keepFollowing(ctx context.Context, site *proto.Site) {
	primary, err := s.connect(site.GetPartner())
	if err != nil { // It was checked before it was stored.
		s.Log.Error().Err(err).Msg("cannot follow the primary")
		return
	}
	defer primary.close()
	blobs := newDownloads(s, primary, site.GetBytesPerSecond())
	defer blobs.close()
	for ctx.Err() == nil {
		f := &follower{Site: s, site: site, primary: primary, downloads: blobs, waiting: waitingRecords{}}
		err = f.run(ctx, err)
		_ = loop.Sleep(ctx, idlePause) // The loop ends with ctx.
	}
}

// run records why the last follower has ended, and follows until there is an error at this site.
func (f *follower) run(ctx context.Context, earlier error) (err error) {
	if err := errors.Join(f.Store.CatchUp(ctx), f.Store.AwaitVerified(ctx)); err != nil {
		return err
	}
	if f.progress, err = f.Store.LocalStandbyProgress(); err != nil {
		return err
	}
	f.contentAt = f.complete()
	f.rulesAt = f.contentAt.logIndex
	f.comparison = newCheck()
	if f.rulesAt == 0 {
		f.comparison = newResync()
	}
	if earlier != nil {
		err = f.recordProblem(ctx, earlier)
	}
	if err == nil && f.Store.LocalSite().GetUncompared() {
		err = f.listStranded(ctx, f.site)
	}
	if err == nil && f.rulesAt == 0 && !f.site.GetSharesPast() {
		f.knownTrail, err = f.ownTrail(ctx)
	}
	for err == nil {
		var pause time.Duration
		if pause, err = f.exchange(ctx); err == nil {
			err = loop.Sleep(ctx, pause)
		}
	}
	return err
}

func (f *follower) complete() moment {
	return moment{f.progress.GetCompleteIndex(), f.progress.GetCompleteUnixMs()}
}

// exchange asks the primary once, and adopts what it can. It returns the pause before the next time.
func (f *follower) exchange(ctx context.Context) (time.Duration, error) {
	if err := errors.Join(f.renewTrust(f.primary), f.lookAtOwnState()); err != nil {
		return 0, err
	}
	query, err := f.nextQuery()
	if err != nil {
		return 0, err
	}
	asked := time.Now()
	report := &proto.StandbyReport{Progress: f.progress, LagMs: lagOf(f.progress).Milliseconds(), AwaitsRescue: f.needsRescue}
	answer, err := f.primary.ask(ctx, &proto.SiteRequest{From: f.greeting(f.site), Records: query, Report: report})
	if err != nil {
		return idlePause, errors.Join(f.adoptReady(ctx), f.recordProblem(ctx, err))
	}
	if next, err := f.nextRole(ctx, answer.GetFrom()); err != nil {
		return 0, err
	} else if next != nil {
		return idlePause, f.Store.PutSite(ctx, &proto.PutSite{Site: next})
	}
	records := answer.GetRecords()
	if records.GetGap() {
		f.Log.Info().Msg("the primary's feed does not reach back far enough, so all records are compared")
		f.rulesAt, f.wanted, f.waiting, f.comparison = 0, nil, waitingRecords{}, newResync()
		return busyPause, nil
	}
	if err := f.take(ctx, query, records, moment{records.GetLogIndex(), asked.UnixMilli()}); err != nil {
		return 0, err
	}
	downloadErr := f.downloads.problem()
	lossErr := f.lossProblem()
	caErr := f.AdoptCA(ctx, answer.GetRegistryCa()) // Other problems don't keep the CA from being adopted.
	sealErr := f.sealProblem(answer.GetFrom())
	f.setProblem(cmp.Or(downloadErr, lossErr, caErr, sealErr))
	if err := f.recordProgress(ctx, records); err != nil {
		return 0, err
	}
	if yielded := answer.GetYieldedIndex(); yielded > 0 && f.progress.GetCompleteIndex() >= yielded {
		return idlePause, f.takeOver(ctx, f.site, false)
	}
	return f.pauseAfter(query, records), nil
}

func (f *follower) sealProblem(primary *proto.SiteGreeting) error {
	if primary.GetSeals() && f.Store.LocalSealing() == nil {
		return errors.New("images arrive, but the standby stores secrets in the clear that the primary seals: set seal-key-file on its nodes")
	}
	return nil
}

func (f *follower) pauseAfter(query *proto.RecordsQuery, answer *proto.RecordsAnswer) time.Duration {
	moreContent := query.GetContentAfter() > 0 && answer.GetContentIndex() < answer.GetLogIndex()
	switch {
	case moreContent || answer.GetMoreTrail() || answer.GetWantedLeft() > 0 || query.GetCompare() != nil && f.comparison.isResync():
		return 0
	case len(answer.GetRecords()) > 0 || len(f.waiting) > 0 || f.comparison != nil:
		return busyPause
	}
	return idlePause
}

func (f *follower) nextQuery() (query *proto.RecordsQuery, err error) {
	if f.comparison == nil && time.Since(time.UnixMilli(f.progress.GetComparedUnixMs())).Abs() >= compareEvery {
		f.comparison = newCheck()
	}
	query = &proto.RecordsQuery{}
	if f.comparison.holdsFeed() || f.comparison.hasSteps() && len(f.wanted) == 0 && !f.isFull(fromComparison) {
		query.Compare, err = f.nextRanges()
	}
	if f.comparison.holdsFeed() {
		return query, err
	}
	query.RulesAfter = f.rulesAt
	if !f.isFull(fromFeed) {
		query.ContentAfter = f.contentAt.logIndex
	}
	query.TrailAfter = f.progress.GetTrailPlace()
	query.SharesPast = f.site.GetSharesPast()
	query.Wanted = slices.Concat(f.wanted, f.waiting.overdue())
	return query, err
}

// isFull reports whether more content has to wait for downloads. Without any, only more records can end a wait.
func (f *follower) isFull(from origin) bool {
	isBlocked := len(f.waiting) >= maxBlocked && f.progress.GetWaitingBytes() > 0
	return f.waiting.isFull(from) && (f.downloads.isBusy() || isBlocked)
}

// take adopts an answer's restrictions, and then all content that no longer waits.
func (f *follower) take(ctx context.Context, query *proto.RecordsQuery, answer *proto.RecordsAnswer, now moment) error {
	f.progress.SeenIndex = now.logIndex
	wanted := map[recordKey]bool{}
	for _, key := range f.wanted {
		wanted[keyOf(key)] = true
	}
	var restrictions []*proto.FollowedRecord
	for _, record := range answer.GetRecords() {
		switch {
		case metadata.IsRestriction(record):
			restrictions = append(restrictions, record)
		case wanted[keyOf(record.GetKey())]:
			f.waiting.add(record, f.complete(), fromComparison)
		default:
			f.waiting.add(record, f.contentAt, fromFeed)
		}
	}
	f.advance(query, answer, now)
	if err := f.restrict(ctx, restrictions); err != nil {
		return err
	}
	if query.GetCompare() != nil {
		if err := f.compare(ctx, answer); err != nil {
			return err
		}
	}
	return f.adoptReady(ctx)
}

// advance notes what need not be asked for again.
func (f *follower) advance(query *proto.RecordsQuery, answer *proto.RecordsAnswer, now moment) {
	switch {
	case f.rulesAt == 0 || answer.GetContentIndex() == now.logIndex:
		f.contentAt = now
	case query.GetRulesAfter() == 0:
		return
	case query.GetContentAfter() > 0:
		f.contentAt.logIndex = answer.GetContentIndex()
	}
	f.rulesAt = now.logIndex
	answered := max(0, len(query.GetWanted())-int(answer.GetWantedLeft()))
	f.wanted = f.wanted[min(answered, len(f.wanted)):]
}

// restrict adopts rules and removals, and drops the older values that wait.
func (f *follower) restrict(ctx context.Context, records []*proto.FollowedRecord) error {
	for _, record := range records {
		delete(f.waiting, keyOf(record.GetKey()))
	}
	metadata.NoteRemovedLinks(f.waiting.records(), records)
	return f.adopt(ctx, records)
}

// adoptReady adopts the content that no longer waits, and fetches the blobs of the rest.
func (f *follower) adoptReady(ctx context.Context) error {
	ready, lacking, err := f.Store.LocalAdoptable(f.waiting.records())
	if err != nil {
		return err
	}
	f.waiting.remove(ready)
	if !f.comparison.isResync() { // It may yet find what a running download is for.
		f.downloads.keepOnly(lacking)
	}
	f.downloads.want(ctx, lacking, f.waiting.blobsOfFeed())
	f.progress.WaitingRecords = uint64(len(f.waiting))
	f.progress.WaitingBytes = 0
	for _, size := range lacking {
		f.progress.WaitingBytes += size
	}
	return f.adopt(ctx, ready)
}

func (f *follower) adopt(ctx context.Context, records []*proto.FollowedRecord) error {
	if len(records) == 0 {
		return nil
	}
	return f.Store.Adopt(ctx, &proto.AdoptRecords{SiteRevision: f.site.GetRevision(), Records: records, Progress: f.progress})
}

// recordProgress records an answer's trail, and up to which moment nothing is missing.
func (f *follower) recordProgress(ctx context.Context, answer *proto.RecordsAnswer) error {
	if f.comparison != nil && !f.comparison.hasSteps() && len(f.wanted) == 0 {
		f.progress.ComparedUnixMs = time.Now().UnixMilli()
		f.progress.Differences = f.comparison.differences
		f.comparison = nil
	}
	f.progress.Comparing = f.comparison != nil
	if !f.comparison.isResync() && !answer.GetMoreTrail() && f.lostLayer == "" {
		complete := f.waiting.earliest(f.contentAt)
		f.progress.CompleteIndex, f.progress.CompleteUnixMs = complete.logIndex, complete.unixMS
	}
	if len(answer.GetTrailPlace()) > 0 {
		f.progress.TrailPlace = answer.GetTrailPlace()
	}
	return f.Store.Adopt(ctx, &proto.AdoptRecords{SiteRevision: f.site.GetRevision(), Trail: f.newChanges(answer), Progress: f.progress})
}

func (f *follower) setProblem(err error) (changed bool) {
	problem := ""
	if err != nil {
		problem = brief.Cut(strings.ToValidUTF8(err.Error(), ""), maxProblemBytes)
	}
	changed = problem != f.progress.GetProblem()
	if changed && err != nil {
		f.Log.Warn().Err(err).Msg("cannot follow the primary, will try again")
	}
	f.progress.Problem = problem
	f.progress.Stopped = isRefused(err)
	return changed
}

func (f *follower) recordProblem(ctx context.Context, err error) error {
	if ctx.Err() != nil || !f.setProblem(err) {
		return ctx.Err()
	}
	return f.Store.Adopt(ctx, &proto.AdoptRecords{SiteRevision: f.site.GetRevision(), Progress: f.progress})
}
