package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/proto"
)

const (
	// runningMark begins the positions of the first pass, which has the images that run. It sorts before all repositories.
	runningMark = "!"
	// These bound what an event names, and maxIDBytes each id there.
	maxAnnouncedIDs    = 20
	maxAnnouncedTags   = 5
	maxAnnouncedPlaces = 3
	maxIDBytes         = 100
	// patience is how often the leader tries an image whose packages or statements can't be read, before it goes on without them.
	patience = 5
)

var (
	announcePauses = loop.Backoff{First: time.Second, Max: 5 * time.Minute}
	errUnread      = errors.New("its packages or statements can't be read now")
)

// Announce makes events of what each new feed finds in images that are in use. It is a duty of the leader.
func (f *Finder) Announce(ctx context.Context) {
	var state *proto.Advisories
	hasNewFeed := func() bool {
		state, _ = f.Store.LocalAdvisories() // A damaged state ends the node.
		return state.GetAnnouncing() != ""
	}
	for pause, failures := lookPause, 0; f.Store.PollIf(ctx, pause, hasNewFeed) == nil; {
		err := f.announce(ctx, state, failures >= patience)
		if err == nil || errors.Is(err, metadata.ErrChanged) || ctx.Err() != nil {
			pause, failures = lookPause, 0
			continue
		}
		failures++
		pause = announcePauses.After(failures)
		f.Log.Warn().Err(err).Dur("pause", pause).Msg("new findings are not announced yet")
	}
}

// comparison goes through the images with two feeds.
type comparison struct {
	*Finder
	before, after *feed
	// lenient says that an image which can't be read does not hold up the others any longer.
	lenient bool
	// early has the images that the first pass has taken. It is nil if that pass began under another leader.
	early map[string]bool
}

// announce completes a comparison from where the state says that it is.
func (f *Finder) announce(ctx context.Context, state *proto.Advisories, lenient bool) error {
	batch := &proto.AnnounceFindings{Announced: state.GetAnnounced(), Announcing: state.GetAnnouncing(), From: state.GetPosition()}
	before, beforeErr := f.feed(ctx, state.GetAnnounced())
	after, afterErr := f.feed(ctx, state.GetAnnouncing())
	err := errors.Join(beforeErr, afterErr)
	if err == nil {
		err = comparison{Finder: f, before: before, after: after, lenient: lenient}.run(ctx, batch)
	}
	if metadata.IsAbsent(err) || errors.Is(err, advisories.ErrDamaged) {
		f.Log.Warn().Err(err).Msg("two feeds of advisories can't be compared, so new findings are not announced")
	} else if err != nil {
		return err
	}
	batch.To = ""
	return f.Store.AnnounceFindings(ctx, batch)
}

// run proposes full batches, and leaves the last one to its caller.
func (c comparison) run(ctx context.Context, batch *proto.AnnounceFindings) error {
	repositories, err := c.Inventory.Repositories(ctx, inventory.Query{})
	if err != nil {
		return err
	}
	byPosition := func(a, b string) int { return strings.Compare(a+"@", b+"@") }
	slices.SortFunc(repositories, byPosition)
	reached, _, begun := strings.Cut(batch.GetFrom(), "@")
	if !begun {
		c.early = map[string]bool{}
	}
	marks := []string{""}
	if len(c.Store.LocalReporters()) > 0 {
		marks = []string{runningMark, ""}
	}
	for _, mark := range marks {
		for _, repository := range repositories {
			if begun && byPosition(mark+repository, reached) < 0 {
				continue
			}
			if err := c.Inventory.Each(ctx, repository, func(image inventory.Image) error { return c.add(ctx, batch, mark, image) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// takes reports whether an image belongs to the pass with a mark. One that starts or stops between the passes is in one of them.
func (c comparison) takes(mark string, image inventory.Image) bool {
	switch {
	case c.early == nil:
		return image.Running == (mark == runningMark)
	case mark != runningMark:
		return !c.early[positionOf(image)]
	case image.Running:
		c.early[positionOf(image)] = true
	}
	return image.Running
}

// add adds what is new in an image to a batch, and proposes that if it is full.
func (c comparison) add(ctx context.Context, batch *proto.AnnounceFindings, mark string, image inventory.Image) error {
	if !isWatched(image, c.Now()) || !c.takes(mark, image) || mark+positionOf(image) <= batch.GetFrom() {
		return nil
	}
	news, err := c.newsOf(ctx, image)
	if err != nil {
		return fmt.Errorf("image %s: %w", positionOf(image), err)
	}
	if news != nil {
		batch.Images = append(batch.Images, &proto.ImageFindings{Repository: image.Repository, Digest: image.Digest, Findings: news})
	}
	if len(batch.GetImages()) < metadata.MaxAnnounced {
		return nil
	}
	batch.To = mark + positionOf(image)
	if err := c.Store.AnnounceFindings(ctx, batch); err != nil {
		return err
	}
	batch.From, batch.Images = batch.GetTo(), nil
	return nil
}

// isWatched reports whether new findings in an image become events. One that waits has had none so far, and a layer that is yet to be
// read may replace what the others have.
func isWatched(image inventory.Image, now time.Time) bool {
	return image.State != packages.Waiting && metadata.InUse(image.Running, image.Pulled, now)
}

func positionOf(image inventory.Image) string { return image.Repository + "@" + image.Digest }

// newsOf returns nil if nothing is new in an image, or if it has gone.
func (c comparison) newsOf(ctx context.Context, image inventory.Image) (*proto.NewFindings, error) {
	contents, err := c.Inventory.Read(ctx, image)
	if err != nil {
		return nil, unlessGone(err)
	}
	if hasWaitingLayer(contents) && !c.lenient {
		return nil, errUnread
	}
	was, is := newResult(contents), newResult(contents)
	err = errors.Join(c.before.Match(ctx, contents.System, contents.Packages, &was.Report), c.after.Match(ctx, contents.System, contents.Packages, &is.Report))
	if err != nil {
		return nil, err
	}
	is.Findings = newFindings(was.Findings, is.Findings, c.before.Has)
	if err := c.applyStatements(ctx, is); err != nil || len(is.Findings) == 0 {
		return nil, unlessGone(err)
	}
	if is.State == vulnerabilities.Waiting && !c.lenient {
		return nil, errUnread
	}
	news := &proto.NewFindings{
		Count: uint32(vulnerabilities.CountOf(is.Findings).Total()), Severity: string(is.Findings[0].Severity), FeedDateUnixMs: c.after.Date.UnixMilli(),
	}
	for _, finding := range is.Findings {
		if len(news.Ids) < maxAnnouncedIDs && len(finding.ID) <= maxIDBytes && !slices.Contains(news.Ids, finding.ID) {
			news.Ids = append(news.Ids, finding.ID)
		}
	}
	if news.Running, err = c.Store.LocalPlaces(image.Repository, image.Digest); err != nil {
		return nil, err
	}
	if len(news.Running) > maxAnnouncedPlaces {
		news.Running = append(news.Running[:maxAnnouncedPlaces], "and more")
	}
	news.Tags, err = c.Store.LocalTagsOf(image.Repository, image.Digest, maxAnnouncedTags)
	return news, err
}

// newFindings returns those that the image had under none of their ids, which change when a flaw gets its CVE. What is in a table
// that the earlier feed lacks is not new, but only newly covered.
func newFindings(was, is []vulnerabilities.Finding, hadTable func(name string) bool) []vulnerabilities.Finding {
	type known struct{ id, in string }
	// An alias can be an advisory for several CVEs, so only a finding's own id identifies it.
	ids, aliases := map[known]bool{}, map[known]bool{}
	for _, f := range was {
		ids[known{f.ID, f.Package}] = true
		for _, alias := range f.Aliases {
			aliases[known{alias, f.Package}] = true
		}
	}
	return slices.DeleteFunc(is, func(f vulnerabilities.Finding) bool {
		return !hadTable(f.Ecosystem) || ids[known{f.ID, f.Package}] || aliases[known{f.ID, f.Package}] ||
			slices.ContainsFunc(f.Aliases, func(alias string) bool { return ids[known{alias, f.Package}] })
	})
}

func unlessGone(err error) error {
	if metadata.IsAbsent(err) {
		return nil
	}
	return err
}
