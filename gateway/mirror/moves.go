package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A copy moves a tag at once only if a mirror has set it, and it moves forward. It puts off the other moves until the run has seen
// all tags. The run then makes those that need no confirmation or have one, and holds the rest.

const (
	// A run is held if it would move manyBack tags back, or fewBack that are more than one in maxLoss.
	manyBack, fewBack = 10, 3
	// maxChanges bounds what is read of a tag's history.
	maxChanges = 1000
)

// doubt is why a move is put off; empty if it is not. It continues a sentence that begins with the tag.
type doubt string

const (
	wasPushed doubt = "was not set by a mirror, and stays"
	goesBack  doubt = "would move back, and stays"
)

// doubtOf judges a move. earlier has the images that the tag has left in this cluster, whichever end that is.
func doubtOf(move transfer.Move, earlier []string) doubt {
	source, target := move.Source, move.Target
	switch {
	case target.SetBy == transfer.SetByClient:
		return wasPushed
	case target.SetBy == transfer.SetByUnknown && !slices.Contains(earlier, target.Digest): // The mirror can't have brought that.
		return wasPushed
	case slices.Contains(earlier, source.Digest):
		return goesBack
	case target.SetBy == transfer.SetByCopy && !source.Pushed.IsZero() && source.Pushed.Before(target.Pushed):
		return goesBack
	}
	return ""
}

// earlierImages returns the images that a tag has left in this cluster. History may be turned off or evicted. Then the target's
// image counts as one, if this cluster has it too.
func (r *runner) earlierImages(ctx context.Context, move transfer.Move) (digests []string, _ error) {
	repository := move.To
	if r.mirror.GetPushes() {
		repository = move.From
	}
	changes, err := r.Store.TagHistory(ctx, repository, move.Tag, metadata.ChangePlace{}, maxChanges)
	for _, change := range changes {
		if digest := change.GetOldDigest(); digest != "" {
			digests = append(digests, digest)
		}
	}
	if err != nil || len(digests) > 0 || !r.mirror.GetPushes() {
		return digests, err
	}
	if _, err = r.Store.Manifest(ctx, repository, move.Target.Digest); metadata.IsAbsent(err) {
		return nil, nil
	}
	return []string{move.Target.Digest}, err
}

// putOff gathers the moves that a copy has not made.
type putOff struct {
	runner *runner

	mu    sync.Mutex // guards moves during the copy
	moves map[doubt][]transfer.Move
}

func (r *runner) newPutOff() *putOff { return &putOff{runner: r, moves: map[doubt][]transfer.Move{}} }

// whyKeep is for transfer.Options.
func (p *putOff) whyKeep(ctx context.Context, move transfer.Move) (string, error) {
	earlier, err := p.runner.earlierImages(ctx, move)
	if err != nil {
		return "", fmt.Errorf("read the tag's history: %w", err)
	}
	why := doubtOf(move, earlier)
	if why != "" {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.moves[why] = append(p.moves[why], move)
	}
	return string(why), nil
}

// nameOf returns a tag like team/app:v1, by the source's name.
func nameOf(move transfer.Move) string { return move.From + ":" + move.Tag }

// pushedHold returns nil if no tags are to be overwritten.
func pushedHold(moves []transfer.Move) *proto.MirrorHold {
	if len(moves) == 0 {
		return nil
	}
	const reason = "somebody else has set %d of the target's tags to another image than the source has, so none is overwritten"
	return holdOf(moves, fmt.Sprintf(reason, len(moves)))
}

// backHold returns nil if the tags may move back without a confirmation. of counts all tags that the run has compared.
func backHold(moves []transfer.Move, of int) *proto.MirrorHold {
	if len(moves) < fewBack || len(moves) < manyBack && len(moves)*maxLoss <= of {
		return nil
	}
	return holdOf(moves, fmt.Sprintf("the source has earlier images for %d of the target's %d tags, so none is moved back", len(moves), of))
}

// holdOf binds a hold to the images that the target would lose. The source's tags may move on before somebody confirms.
func holdOf(moves []transfer.Move, reason string) *proto.MirrorHold {
	var tags, images []string
	for _, move := range moves {
		tags = append(tags, nameOf(move))
		images = append(images, nameOf(move)+"@"+move.Target.Digest)
	}
	slices.Sort(tags)
	slices.Sort(images)
	return &proto.MirrorHold{Id: holdID(images...), Reason: reason, Tags: first(tags)}
}

// joinHolds returns one hold for all that are not nil, or nil.
func joinHolds(holds ...*proto.MirrorHold) *proto.MirrorHold {
	var ids, reasons, tags []string
	var last *proto.MirrorHold
	for _, hold := range holds {
		if hold != nil {
			last = hold
			ids = append(ids, hold.GetId())
			reasons = append(reasons, hold.GetReason())
			tags = append(tags, hold.GetTags()...)
		}
	}
	if len(ids) < 2 {
		return last
	}
	return &proto.MirrorHold{Id: holdID(ids...), Reason: strings.Join(reasons, "; "), Tags: first(tags)}
}

// release decides on all that a run has put off, and on its deletions. It returns what is to be done, and holds the mirror for the rest.
func (r *runner) release(moves map[doubt][]transfer.Move, compared int, lacking gone) (released []transfer.Move, deleted []string) {
	back, deletions := backHold(moves[goesBack], compared), lacking.hold()
	confirmed := r.passes(joinHolds(pushedHold(moves[wasPushed]), back, deletions))
	if confirmed {
		released = append(released, moves[wasPushed]...)
	}
	if confirmed || back == nil {
		released = append(released, moves[goesBack]...)
	}
	if confirmed || deletions == nil {
		deleted = lacking.tags
	}
	return released, deleted
}

// makeMoves copies the tags of released moves, unless they have changed at the target since. It adds what it does to a report.
func (r *runner) makeMoves(ctx context.Context, e *ends, moves []transfer.Move, report *transfer.Report) error {
	if len(moves) == 0 {
		return nil
	}
	replaced := map[string]string{}
	images := map[string][]transfer.Image{}
	for _, move := range moves {
		replaced[nameOf(move)] = move.Target.Digest
		images[move.From] = append(images[move.From], transfer.Image{Reference: move.Tag, Tag: move.Tag})
	}
	var selections []transfer.Selection
	for name, ofRepository := range images {
		selections = append(selections, transfer.Selection{From: name, To: r.scope.atTarget(name), Images: ofRepository})
	}
	options := r.copyOptions(func(_ context.Context, move transfer.Move) (string, error) {
		if replaced[nameOf(move)] == move.Target.Digest {
			return "", nil
		}
		return "waits for the next run, and stays", nil
	})
	made, err := transfer.Copy(ctx, r.sourceOf(e), r.targetOf(e, selections), selections, options)
	report.Findings = slices.DeleteFunc(report.Findings, func(f transfer.Finding) bool { return f.Kind == transfer.Kept && replaced[f.Name] != "" })
	report.Findings = append(report.Findings, made.Findings...)
	report.Tags += made.Tags
	report.Manifests += made.Manifests
	report.Bytes += made.Bytes
	report.Faults += made.Faults
	return err
}
