package standby

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxLines bounds the stranded records that the status names.
	maxLines = 200
	// reviewEvery is how often the primary is asked what has become of them.
	reviewEvery = 5 * time.Second
	// restFactor is how much longer a regular look rests than it has taken, at least.
	restFactor = 20
)

// listStranded stores what a survey finds, and then lets the site go on.
func (s *Site) listStranded(ctx context.Context, site *proto.Site) error {
	err := s.survey(ctx, site.GetPartner(), func(records []*proto.StrandedRecord) error {
		return s.Store.PutStranded(ctx, &proto.PutStranded{SiteRevision: site.GetRevision(), Records: records})
	})
	if err != nil {
		return err
	}
	return s.Store.FinishComparison(ctx, site.GetRevision())
}

// keepReviewing releases the stranded records that the primary gets or deletes. A fenced site first finds them.
func (s *Site) keepReviewing(ctx context.Context, site *proto.Site) {
	for ctx.Err() == nil {
		work := s.review
		if site.GetRole() == roleFenced && s.Store.LocalSite().GetUncompared() {
			work = s.listStranded
		}
		began := time.Now()
		pause := reviewEvery
		if err := work(ctx, site); err != nil {
			s.Log.Debug().Err(err).Msg("cannot compare with the primary")
		} else {
			pause = max(pause, restFactor*time.Since(began))
		}
		_ = loop.Sleep(ctx, pause) // The loop ends with ctx.
	}
}

func (s *Site) review(ctx context.Context, site *proto.Site) error {
	if s.isBeingRestored() {
		return nil
	}
	return s.eachStranded(listedKinds, func(records []*proto.StrandedRecord) error {
		primary, err := s.receiverOf(site)
		if err != nil {
			return err
		}
		defer primary.close()
		fates, err := s.askFates(ctx, primary, records)
		if err != nil {
			return err
		}
		settled := &proto.PutStranded{SiteRevision: site.GetRevision(), Release: true}
		for i, record := range records {
			if isSettled(fates[i]) && (record.GetProject() == nil || fates[i].GetDeleted()) { // A rescue tells of a project's members.
				settled.Records = append(settled.Records, record)
			}
		}
		return s.Store.PutStranded(ctx, settled)
	})
}

// isBeingRestored is true while the images of the list may be missing, or in service on their way into history.
func (s *Site) isBeingRestored() bool {
	return s.Store.IsPrimary() && s.Store.UnfinishedRestore().GetLogIndex() > 0
}

// eachStranded passes the stored list on in pages.
func (s *Site) eachStranded(kinds []string, visit func([]*proto.StrandedRecord) error) error {
	for _, kind := range kinds {
		for after := (*proto.StrandedRecord)(nil); ; {
			records, err := s.Store.LocalStranded(kind, after, recordsAtOnce)
			if err != nil {
				return err
			}
			if len(records) == 0 {
				break
			}
			after = records[len(records)-1]
			if err := visit(records); err != nil {
				return err
			}
		}
	}
	return nil
}

var errUnreported = errors.New("a stranded record waits for a rescue")

// awaitsRescue is also true if the list can't be read.
func (s *Site) awaitsRescue() bool {
	return nil != s.eachStranded(listedKinds, func(records []*proto.StrandedRecord) error {
		if slices.ContainsFunc(records, func(record *proto.StrandedRecord) bool { return !record.GetReported() }) {
			return errUnreported
		}
		return nil
	})
}

// listing describes stranded records that come in the order of listedKinds.
type listing struct {
	lines []string
	count uint64
	// unreported is the first line that no rescue has dealt with; empty for none.
	unreported string
	// tagged has the manifests that a tag's line stands for.
	tagged map[string]bool
}

func newListing() *listing { return &listing{tagged: map[string]bool{}} }

func (l *listing) add(records []*proto.StrandedRecord) error {
	for _, record := range records {
		if l.unreported == "" && !record.GetReported() {
			l.unreported = describe(record)
		}
		repository, tag := namesOf(record)
		if tag == "" && l.tagged[repository+"@"+record.GetDigest()] {
			continue
		}
		for _, digest := range record.GetKeeps() {
			l.tagged[repository+"@"+digest] = tag != "" || l.tagged[repository+"@"+digest]
		}
		if l.count++; l.count > maxLines {
			continue
		}
		line := describe(record)
		if record.GetUnixMs() > 0 {
			line = time.UnixMilli(record.GetUnixMs()).UTC().Format(time.RFC3339) + " " + line
		}
		if record.GetReported() && isImage(record) {
			line += " (conflict)"
		}
		l.lines = append(l.lines, line)
	}
	return nil
}

// namesOf returns the repository of an image or the name of a rule, and a tag's name.
func namesOf(record *proto.StrandedRecord) (name, tag string) {
	name, tag, _ = strings.Cut(string(record.GetKey().GetKey()), "\x00")
	if record.GetKey().GetKind() != kindTags {
		return name, ""
	}
	return name, tag
}

func describe(record *proto.StrandedRecord) (text string) {
	name, tag := namesOf(record)
	switch kind := record.GetKey().GetKind(); {
	case kind == kindTags:
		text = "tag " + name + ":" + tag + "@" + record.GetDigest()
	case kind == kindManifests, kind == kindHistory:
		text = "image " + name + "@" + record.GetDigest()
	case record.GetBan() != nil:
		return "ban of " + gate.Describe(record.GetBan())
	case kind == kindRulings:
		text = "ban or exception " + name
	case kind == name:
		text = "the " + name
	default:
		text = strings.ReplaceAll(strings.TrimSuffix(kind, "s"), "-", " ") + " " + name
	}
	switch {
	case record.GetOnlyMembers():
		return "members of " + text
	case record.GetForever():
		return "deletion of " + text + " for good"
	case record.GetRemoved():
		return "deletion of " + text
	case isImage(record) || record.GetProject() != nil:
		return text
	}
	return "change of " + text
}
