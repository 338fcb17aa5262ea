package metadata

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxStandbys bounds both tokens and reports.
	maxStandbys = 32
	// StandbyAwayAfter is how long a standby may be silent. Once it is back, its nodes report their pulls within pullsBackAfter.
	StandbyAwayAfter = time.Minute
	pullsBackAfter   = 5 * time.Minute
)

var (
	standbyTokenTable = declareTable(&table[*proto.StandbyToken]{
		bucket: "standby-tokens", level: StandbyLevel, noun: "standby token", plural: "standby tokens", limit: maxStandbys,
		backup: neverBackedUp, dump: NotDumped,
	})
	standbyReportTable = declareTable(&table[*proto.StandbyReport]{
		bucket: "standby-reports", level: StandbyLevel, noun: "standby", plural: "standbys", limit: maxStandbys,
		backup: leftOut(ofLog), dump: NotDumped,
	})
)

func init() {
	declareCommand((*commandTx).putStandbyToken, commandKind{level: StandbyLevel})
	declareCommand((*commandTx).deleteStandbyToken, commandKind{level: StandbyLevel})
	declareCommand((*commandTx).putStandbyReport, commandKind{level: StandbyLevel, atStandby: true})
	// A token stays valid at whichever site is promoted.
	declareFollowing(standbyTokenTable.bucket, following[*proto.StandbyToken]{})
	declareRuleActions(standbyTokenTable.bucket, proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_ADDED, proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_DELETED)
}

// recordToken puts a token on the trail, by which a failback finds that it was revoked.
func (c *commandTx) recordToken(action proto.ChangeAction, name string) error {
	if c.level < RemovalsLevel {
		return nil
	}
	return c.recordAction(action, name)
}

func (c *commandTx) putStandbyToken(command *proto.PutStandbyToken) error {
	next := pb.CloneOf(command.GetToken())
	if len(next.GetSha256()) != sha256.Size {
		return invalid("standby token %q has no hash", next.GetName())
	}
	if _, err := standbyTokenTable.checkPut(c, next, 0); err != nil {
		return err
	}
	next.Revision = c.At.LogIndex
	next.CreatedUnixMs = c.now
	next.CreatedBy = c.tokenCreator()
	if err := standbyTokenTable.put(c, next); err != nil {
		return err
	}
	return c.recordToken(proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_ADDED, next.GetName())
}

func (c *commandTx) deleteStandbyToken(command *proto.DeleteStandbyToken) error {
	if !isName(command.GetName()) {
		return invalid("standby token %q", command.GetName())
	}
	reports, err := c.view.recordsIn[*proto.StandbyReport](standbyReportTable.bucket, span{})
	if err != nil {
		return err
	}
	for _, report := range reports {
		if report.GetToken() == command.GetName() {
			if err := standbyReportTable.remove(c, report.GetName()); err != nil {
				return err
			}
		}
	}
	if err := standbyTokenTable.remove(c, command.GetName()); err != nil {
		return err
	}
	return c.recordToken(proto.ChangeAction_CHANGE_ACTION_STANDBY_TOKEN_DELETED, command.GetName())
}

func (c *commandTx) putStandbyReport(command *proto.PutStandbyReport) error {
	next := pb.CloneOf(command.GetReport())
	if !isName(next.GetName()) || !isName(next.GetToken()) {
		return invalid("standby %q with the token %q", next.GetName(), next.GetToken())
	}
	if valid, err := c.Has(standbyTokenTable.bucket, keyOf(next.GetToken())); err != nil || !valid {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "standby token %s", next.GetToken()))
	}
	old, err := c.view.findRecord[*proto.StandbyReport](standbyReportTable.bucket, keyOf(next.GetName()))
	if err == nil && old == nil {
		err = standbyReportTable.checkRoom(c)
	}
	if err != nil {
		return err
	}
	next.Revision = c.At.LogIndex
	next.SeenUnixMs = c.now
	next.BackUnixMs = old.GetBackUnixMs()
	if old != nil && c.now-old.GetSeenUnixMs() > StandbyAwayAfter.Milliseconds() {
		next.BackUnixMs = c.now
	}
	next.ServedIndex = max(next.GetServedIndex(), old.GetServedIndex())
	if err := c.noteSites(next); err != nil {
		return err
	}
	return standbyReportTable.put(c, next)
}

// LocalStandbyTokens returns the tokens, sorted by name. Callers must not change them.
func (s *Store) LocalStandbyTokens() []*proto.StandbyToken { return standbyTokenTable.local(s.machine) }

// LocalStandbyReports returns what standbys have last said. Callers must not change it.
func (s *Store) LocalStandbyReports() []*proto.StandbyReport {
	return standbyReportTable.local(s.machine)
}

// LocalStandbys is LocalStandbyReports without those from an earlier time as the primary, and those of a site that was built anew.
func (s *Store) LocalStandbys() []*proto.StandbyReport {
	promoted := s.LocalSite().GetPromotion().GetLogIndex()
	all := s.LocalStandbyReports()
	return slices.DeleteFunc(slices.Clone(all), func(r *proto.StandbyReport) bool {
		replaces := func(other *proto.StandbyReport) bool {
			return other.GetUrl() == r.GetUrl() && other.GetRevision() > r.GetRevision()
		}
		return r.GetRevision() < promoted || r.GetUrl() != "" && slices.ContainsFunc(all, replaces)
	})
}

// LacksPullsOfStandby reports whether a standby may run images that look unused here.
func (s *Store) LacksPullsOfStandby() bool {
	since := func(unixMS int64) time.Duration { return s.cfg.Now().Sub(time.UnixMilli(unixMS)).Abs() }
	return slices.ContainsFunc(s.LocalStandbys(), func(r *proto.StandbyReport) bool {
		return since(r.GetSeenUnixMs()) > StandbyAwayAfter || since(r.GetBackUnixMs()) < pullsBackAfter
	})
}

// PutStandbyToken adds a token. Errors: ErrChanged if the name is taken, ErrStandby, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutStandbyToken(ctx context.Context, token *proto.StandbyToken) error {
	return s.submit(ctx, &proto.PutStandbyToken{Token: token})
}

// DeleteStandbyToken revokes a token, and forgets its standbys. Errors: ErrStandby, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteStandbyToken(ctx context.Context, name string) error {
	return s.submit(ctx, &proto.DeleteStandbyToken{Name: name})
}

// PutStandbyReport records an answer before a standby gets it. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutStandbyReport(ctx context.Context, report *proto.StandbyReport) error {
	return s.submit(ctx, &proto.PutStandbyReport{Report: report})
}
