package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxWaiting bounds the events that wait in memory. The others wait at the source.
	maxWaiting = 5000
	// maxBusy is in how many repositories events are worked on at a time.
	maxBusy = 4
	// gatherPause lets the events of one push come together.
	gatherPause = 100 * time.Millisecond
	// maxFeedPause bounds the pause after a feed has failed, which doubles from a tick.
	maxFeedPause = 15 * time.Second
)

// follow copies what the source's events name, until ctx ends. Only a run that has accepted the source gives it a cursor, and no
// other cluster takes that.
func (r *runner) follow(ctx context.Context) {
	retries := loop.Backoff{First: tick, Max: maxFeedPause}
	for pause := tick; ctx.Err() == nil; _ = loop.Sleep(ctx, pause) {
		cursor := r.reached().GetCursor()
		if cursor == "" {
			continue
		}
		err := r.followFrom(ctx, cursor)
		r.update(func(p *proto.MirrorProgress) {
			if pause = retries.Next(pause); p.FeedError == "" {
				pause = tick
			}
			switch {
			case errors.Is(err, errCursorGone):
				p.Cursor, p.Behind, p.FeedError, pause = "", true, "", tick
			case err != nil && ctx.Err() == nil:
				p.FeedError = clip(err.Error())
			}
		})
	}
}

// followFrom copies until the feed ends.
func (r *runner) followFrom(ctx context.Context, cursor string) error {
	e, err := r.ends()
	if err != nil {
		return err
	}
	coming := make(chan events.Event)
	go func() { // dispatch waits for it
		defer close(coming)
		defer loop.Contain(ctx)
		err = e.feed.follow(ctx, cursor, func(event events.Event) bool {
			coming <- event
			return true
		})
	}()
	r.dispatch(ctx, e, coming)
	return err
}

// dispatch has events copied until there are no more: those of one repository in order, so that a signature finds its image, and
// repositories side by side, so that a large image holds up no others. The cursor moves whenever nothing is left.
func (r *runner) dispatch(ctx context.Context, e *ends, coming <-chan events.Event) {
	waiting, busy, done := map[string][]events.Event{}, map[string]bool{}, make(chan string)
	var gathered <-chan time.Time
	for cursor, count := "", 0; coming != nil || count+len(busy) > 0; {
		next := coming
		if count == maxWaiting {
			next = nil
		}
		select {
		case event, open := <-next:
			if !open {
				coming = nil
			} else if cursor = event.Cursor; r.scope.hasRepository(event.Repository) {
				waiting[event.Repository], count = append(waiting[event.Repository], event), count+1
			}
		case name := <-done:
			delete(busy, name)
		case <-gathered:
			gathered = nil
			for name, batch := range waiting {
				if !busy[name] && (len(busy) < maxBusy || ctx.Err() != nil) {
					busy[name], count = true, count-len(batch)
					delete(waiting, name)
					go func() {
						defer func() { done <- name }()
						defer loop.Contain(ctx)
						r.copyChanges(ctx, e, name, batch)
					}()
				}
			}
		}
		if count > 0 && gathered == nil {
			gathered = time.After(gatherPause)
		}
		if count+len(busy) == 0 && cursor != "" && ctx.Err() == nil {
			r.update(func(p *proto.MirrorProgress) { p.Cursor, p.FeedError = cursor, "" })
		}
	}
}

// copyChanges copies what the events of a repository ask for, or leaves it to a run.
func (r *runner) copyChanges(ctx context.Context, e *ends, repository string, batch []events.Event) {
	var selections []transfer.Selection
	images, selectErr := r.selectImages(ctx, e, repository, batch)
	if len(images) > 0 {
		selections = append(selections, transfer.Selection{From: repository, To: r.scope.atTarget(repository), Images: images})
	}
	later := r.newPutOff() // Only a run can tell whether those moves are many, and hold them.
	report, err := transfer.Copy(ctx, r.sourceOf(e), e.target, selections, r.copyOptions(later.whyKeep))
	if ctx.Err() != nil {
		return
	}
	if err = cmp.Or(selectErr, err, report.Err()); err != nil {
		r.log.Warn().Err(err).Msg("cannot copy a change, a run will try again")
	}
	// What was pushed may be the signature that a gate has waited for, and only a run finds the tags that it has held back.
	gated := r.mirror.GetPushes() && len(r.Store.LocalPolicy().Gates(repository)) > 0
	r.update(func(p *proto.MirrorProgress) {
		p.Behind = p.Behind || len(later.moves) > 0
		p.Behind = p.Behind || err != nil || report.Tags > 0 && IsEmpty(p) || gated && (p.GetFailures() > 0 || p.GetRunning() != nil)
		p.Tags, p.Bytes = p.Tags+uint64(report.Tags), p.Bytes+uint64(report.Bytes)
	})
}

// selectImages returns what events ask for, also with an error. Tags are copied as they are now, not as an event has them.
func (r *runner) selectImages(ctx context.Context, e *ends, repository string, batch []events.Event) (images []transfer.Image, err error) {
	if err := r.scope.checkPlace(ctx, e.source, repository); err != nil {
		return nil, err
	}
	for i, event := range batch {
		var image transfer.Image
		switch {
		case r.scope.hasTag(event.Tag):
			image = transfer.Image{Reference: event.Tag, Tag: event.Tag}
		case event.Action == manifestPushed && i+1 < len(batch) && batch[i+1].Action == tagMoved && batch[i+1].NewDigest == event.NewDigest:
			// Its tag decides. To look into it would count as a pull.
		case err == nil:
			image.Reference, err = r.mirroredSubject(ctx, e, event)
		}
		if image.Reference != "" && !slices.Contains(images, image) {
			images = append(images, image)
		}
	}
	return images, err
}

// mirroredSubject returns the digest of the image that a push has attached something to, if the target has that image.
func (r *runner) mirroredSubject(ctx context.Context, e *ends, event events.Event) (subject string, err error) {
	subject = transfer.AttachedTo(event.Tag)
	if event.Action == manifestPushed && reference.CheckDigest(event.NewDigest) == nil {
		var manifest transfer.Manifest
		var content struct{ Subject struct{ Digest string } }
		if manifest, err = e.source.Manifest(ctx, event.Repository, event.NewDigest); err == nil {
			err = json.Unmarshal(manifest.Content, &content)
		}
		subject = content.Subject.Digest
	}
	if err == nil && reference.CheckDigest(subject) == nil {
		if _, err = e.target.Resolve(ctx, r.scope.atTarget(event.Repository), subject); err == nil {
			return subject, nil
		}
	}
	if errors.Is(err, transfer.ErrMissing) {
		return "", nil
	}
	return "", err
}
