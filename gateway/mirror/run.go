package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxListed bounds the findings of a run and the tags of a hold that the state keeps, and maxTextBytes each text.
	maxListed    = 20
	maxTextBytes = 600
	holdIDBytes  = 5
)

// run compares all that the mirror names, once. If ctx ends first, the run stays open, and whoever takes over begins with one.
func (r *runner) run(ctx context.Context) {
	r.update(func(p *proto.MirrorProgress) {
		p.Running, p.Behind = &proto.MirrorRun{Revision: r.mirror.GetRevision(), StartedUnixMs: time.Now().UnixMilli()}, false
	})
	err := r.bringUpToDate(ctx)
	if ctx.Err() != nil {
		return
	}
	r.update(func(p *proto.MirrorProgress) { endRun(p, err, time.Now()) })
	r.record(ctx)
	p := r.reached()
	event := r.log.Info()
	if p.GetFailures() > 0 || p.GetHold() != nil {
		event = r.log.Warn()
	}
	last := p.GetLast()
	event.Err(err).Str("hold", p.GetHold().GetReason()).Uint64("tags", last.GetTags()).Uint64("bytes", last.GetBytes()).
		Uint64("deleted", last.GetDeleted()).Uint64("faults", last.GetFaults()).Strs("findings", last.GetFindings()).Msg("mirror has run")
}

func endRun(p *proto.MirrorProgress, err error, now time.Time) {
	p.Last, p.Running = p.Running, nil
	p.Last.EndedUnixMs, p.Last.PausedUntilUnixMs = now.UnixMilli(), 0
	if err != nil {
		p.Last.Error = clip(err.Error())
	}
	if err != nil || p.Last.Faults > 0 {
		p.Failures, p.FailingSinceUnixMs = p.Failures+1, cmp.Or(p.FailingSinceUnixMs, now.UnixMilli())
		return
	}
	p.Failures, p.FailingSinceUnixMs = 0, 0
	if p.Hold == nil && !IsEmpty(p) {
		p.CompleteUnixMs = p.Last.StartedUnixMs
	}
}

func (r *runner) bringUpToDate(ctx context.Context) error {
	e, err := r.ends()
	if err != nil {
		return err
	}
	if err := r.ping(ctx, e); err != nil {
		return err
	}
	if err := e.checkTwo(ctx); err != nil {
		return err
	}
	switch accepted, err := r.acceptSource(ctx, e); {
	case err != nil && (!r.mirror.GetDeletes() || cmp.Or(r.reached().GetSource(), notAtoll) == notAtoll):
		_, copyErr := r.copyAll(ctx, e, gone{}) // No cluster is expected, so only deletions and events wait.
		return cmp.Or(copyErr, err)
	case err != nil || !accepted:
		return err
	}
	if !r.mirror.GetDeletes() {
		_, err := r.copyAll(ctx, e, gone{})
		return err
	}
	// Counted before the copy: the tags of a wrong source must not make the loss look small.
	gone, planErr := r.scope.findGone(ctx, e.source, e.target)
	gone.tags = slices.DeleteFunc(gone.tags, r.isRunning)
	deleted, copyErr := r.copyAll(ctx, e, gone)
	if err := cmp.Or(copyErr, planErr); err != nil {
		return err
	}
	return r.deleteGone(ctx, e, deleted)
}

// acceptSource notes which cluster the source is, and where its events go on. A mirror that deletes takes nothing from another
// one than before: that may be empty, or restored from an old backup.
func (r *runner) acceptSource(ctx context.Context, e *ends) (bool, error) {
	if !r.mirror.GetDeletes() && !r.mirror.GetOnChange() {
		return true, nil
	}
	cluster, cursor, err := e.feed.now(ctx)
	if err != nil {
		return false, err
	}
	if before := r.reached().GetSource(); r.mirror.GetDeletes() && before != "" && before != cluster {
		hold := &proto.MirrorHold{Id: holdID(before, cluster), Reason: "the source is another cluster than before, perhaps a new or a restored one, so nothing is copied or deleted"}
		if !r.passes(hold) {
			return false, nil
		}
	}
	r.update(func(p *proto.MirrorProgress) {
		if p.Source == "" || r.mirror.GetDeletes() { // else it is held once it is to delete
			p.Source = cluster
		}
		if cluster == notAtoll && r.mirror.GetDeletes() {
			p.Running.Findings = []string{"the source does not tell which cluster it is, as atoll does at /api/v1/events: only the limit of a tenth guards deletions"}
		}
		if !r.mirror.GetOnChange() {
			return
		}
		if p.Cursor = cmp.Or(p.Cursor, cursor); p.Cursor == "" {
			p.FeedError = noEvents
		}
	})
	r.record(ctx)
	return true, nil
}

// passes reports whether there is no hold, or this very one was confirmed for this run. Otherwise the mirror is held.
func (r *runner) passes(hold *proto.MirrorHold) bool {
	r.update(func(p *proto.MirrorProgress) {
		if hold.GetId() == r.mirror.GetConfirmed() && p.GetLast().GetRevision() != r.mirror.GetRevision() {
			hold = nil
		}
		p.Hold = hold
	})
	return hold == nil
}

func holdID(about ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(about, " ")))
	return hex.EncodeToString(sum[:holdIDBytes])
}

// copyAll copies what differs, and returns those of the lacking tags that may be deleted.
func (r *runner) copyAll(ctx context.Context, e *ends, lacking gone) (deleted []string, _ error) {
	names, err := r.scope.repositories(ctx, e.source, "")
	if err != nil {
		return nil, fmt.Errorf("list the source's repositories: %w", err)
	}
	names, nameFaults := r.scope.place(names)
	selections := make([]transfer.Selection, len(names))
	for i, name := range names {
		selections[i] = transfer.Selection{From: name, To: r.scope.atTarget(name), Tags: r.scope.hasTag}
		if slices.Contains(r.mirror.GetRepositories(), name) { // A wrong name is a fault. To have no release yet is none.
			_, err := e.source.Tags(ctx, name)
			selections[i].Named = errors.Is(err, transfer.ErrMissing)
		}
	}
	later := r.newPutOff()
	options := r.copyOptions(later.whyKeep)
	options.Progress = r.count
	report, err := transfer.Copy(ctx, r.sourceOf(e), r.targetOf(e, selections), selections, options)
	if err == nil {
		var moves []transfer.Move
		compared := report.Tags + report.TagsUnchanged + len(later.moves[wasPushed]) + len(later.moves[goesBack])
		moves, deleted = r.release(later.moves, compared, lacking)
		err = r.makeMoves(ctx, e, moves, report)
	}
	if err == nil {
		r.noticeWithdrawals(ctx, e)
	}
	report.Faults += len(nameFaults)
	r.count(report.Counts)
	r.update(func(p *proto.MirrorProgress) {
		if caveat := e.other.Caveat(); caveat != "" {
			p.Running.Findings = append(p.Running.Findings, caveat)
		}
		p.Running.Findings = first(slices.Concat(nameFaults, listed(report), p.Running.Findings))
	})
	return deleted, err
}

func (r *runner) copyOptions(whyKeep func(context.Context, transfer.Move) (string, error)) transfer.Options {
	options := transfer.Options{KeepAge: true, AskSource: r.mirror.GetPushes(), Platforms: r.mirror.GetPlatforms(), WhyKeep: whyKeep}
	options.PublishPrivate = r.mirror.GetPublishesPrivate() || isUndecided(r.mirror)
	if !isUndecided(r.mirror) {
		options.ReachesPrivate = func(repository string) bool { return policy.AnyReaches(r.mirror.GetRepositories(), repository, true) }
	}
	return options
}

// targetOf returns what a run writes its selections to.
func (r *runner) targetOf(e *ends, selections []transfer.Selection) transfer.Target {
	if r.reached().GetCursor() == "" {
		return e.target
	}
	sourceNames := map[string]string{}
	for _, selection := range selections {
		sourceNames[selection.To] = selection.From
	}
	return patientTarget{e.target, r.sourceOf(e), sourceNames}
}

// count notes how far the run is.
func (r *runner) count(n transfer.Counts) {
	r.update(func(p *proto.MirrorProgress) {
		run := p.Running
		tags, bytes := uint64(n.Tags), max(uint64(n.Bytes), run.Bytes)
		p.Tags, p.Bytes = p.Tags+tags-run.Tags, p.Bytes+bytes-run.Bytes
		run.Tags, run.TagsUnchanged, run.Manifests, run.Bytes = tags, uint64(n.TagsUnchanged), uint64(n.Manifests), bytes
		run.Repositories, run.RepositoriesDone, run.Faults = uint64(n.Repositories), uint64(n.RepositoriesDone), uint64(n.Faults)
	})
}

// listed returns the findings as texts, faults first.
func listed(report *transfer.Report) []string {
	var faults, notes, moves []string
	keepsTags := slices.ContainsFunc(report.Findings, func(f transfer.Finding) bool { return f.Kind == transfer.Kept })
	if report.Tags+report.TagsUnchanged+report.Faults == 0 && !keepsTags {
		notes = append(notes, noMatch)
	}
	for _, finding := range report.Findings {
		switch {
		case finding.Kind.IsFault():
			faults = append(faults, clip(finding.String()))
		case finding.Kind == transfer.Moved:
			moves = append(moves, clip(finding.Name+": moved "+finding.Message))
		default:
			notes = append(notes, clip(finding.String()))
		}
	}
	return slices.Concat(faults, notes, moves)
}

func first(texts []string) []string { return slices.Clone(texts[:min(len(texts), maxListed)]) }

// clip makes a text with another server's words fit for the state.
func clip(text string) string { return brief.Cut(text, maxTextBytes) }
