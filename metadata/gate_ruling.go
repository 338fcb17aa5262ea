package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxRulingParts bounds the parts of an index that a ruling is about.
	MaxRulingParts = 256
	// maxReasonBytes bounds a ruling's reason.
	maxReasonBytes = 500
)

// bucketRulings has the bans and exceptions by id.
var bucketRulings = declareBucket("rulings", GatesLevel, &proto.Ruling{}, restored(), NotDumped)

func init() {
	declareDefinitions(DefinesRuling, (*Store).defineRulings)
	declareRuleActions(bucketRulings, proto.ChangeAction_CHANGE_ACTION_BAN_ADDED, proto.ChangeAction_CHANGE_ACTION_BAN_REMOVED)
	declareRuleActions(bucketRulings, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_ADDED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_REMOVED)
	declareCommand((*commandTx).putRuling, commandKind{
		level:            GatesLevel,
		invalidatesEdges: true,
		precheck:         func(c *proto.Command) error { return checkRuling(c.GetPutRuling().GetRuling()) },
		details: func(_ *Store, c *proto.Command) ([]string, error) {
			return []string{gate.Describe(c.GetPutRuling().GetRuling())}, nil
		},
	})
	declareCommand((*commandTx).deleteRuling, commandKind{level: GatesLevel, invalidatesEdges: true})
}

// putRuling adds a ban or an exception, and drops those that have ended.
func (c *commandTx) putRuling(command *proto.PutRuling) error {
	ruling := command.GetRuling()
	if err := cmp.Or(checkRuling(ruling), c.checkProject(ruling.GetProject(), 0)); err != nil {
		return err
	}
	if taken, err := c.Has(bucketRulings, keyOf(ruling.GetId())); err != nil || taken {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "ruling %s", ruling.GetId()))
	}
	left, err := c.dropRulings(func(old *proto.Ruling) bool { return !gate.InForce(old, timeOf(c.now)) })
	if err != nil {
		return err
	}
	if err := c.checkRoomForRuling(left, ruling); err != nil {
		return err
	}
	next := pb.CloneOf(ruling)
	if !c.command.GetFromBackup() {
		next.Author, next.CreatedUnixMs = c.account, c.now
	}
	return errors.Join(c.put(bucketRulings, keyOf(next.GetId()), next),
		c.recordRuling(next, proto.ChangeAction_CHANGE_ACTION_BAN_ADDED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_ADDED))
}

// checkRoomForRuling refuses a new ruling beyond the limits.
func (c *commandTx) checkRoomForRuling(stored []*proto.Ruling, next *proto.Ruling) error {
	kind := "exceptions"
	if c.level < reservesLevel {
		kind = "bans and exceptions"
	} else if next.GetBan() {
		kind = "bans"
	}
	counts, all := map[string]int{}, 0
	for _, old := range stored {
		if c.level < reservesLevel || old.GetBan() == next.GetBan() {
			counts[old.GetProject()]++
			all++
		}
	}
	switch project := next.GetProject(); {
	case project == "" && counts[""] >= gate.MaxRulings:
		return invalid("operators have %d %s, their limit: remove one", gate.MaxRulings, kind)
	case project == "":
	case counts[project] >= gate.MaxProjectRulings:
		return invalid("project %s has %d %s, its limit: remove one", project, gate.MaxProjectRulings, kind)
	case all-counts[""] >= gate.MaxRulings && counts[project] >= c.reserve(gate.MaxProjectRulings):
		return invalid("the cluster's projects have %d %s together, their limit: remove some of project %s, or ask an operator", gate.MaxRulings, kind, project)
	}
	return nil
}

func checkRuling(r *proto.Ruling) error {
	isBad := func(name string) bool { return !isName(name) }
	switch _, err := policy.ParseRepositories(r.GetRepositories()); {
	case err != nil:
		return invalid("%v", err)
	case !isName(r.GetId()) || r.GetDigest() != "" && !isName(r.GetDigest()) || slices.ContainsFunc(r.GetParts(), isBad):
		return invalid("ruling %.80q about %.80q", r.GetId(), r.GetDigest())
	case len(r.GetParts()) > MaxRulingParts:
		return invalid("the index has more than %d parts: name the parts one by one", MaxRulingParts)
	case len(r.GetDerived()) > maxLayerSets || slices.ContainsFunc(r.GetDerived(), isBadLayerSet) || len(r.GetDerived()) > 0 && !r.GetBan():
		return invalid("only a ban can be about derived images, by at most %d sets of 1 to %d layers", maxLayerSets, maxOwnLayers)
	case r.GetVulnerability() != "" && !isName(r.GetVulnerability()):
		return invalid("%.80q is not the id of a vulnerability: write one like CVE-2024-3094", r.GetVulnerability())
	case r.GetPackage() != "" && !isPackageName(r.GetPackage()):
		return invalid("%.80q is not the name of a package: write one name as the finding has it, without a version", r.GetPackage())
	case r.GetBan() && r.GetPackage() != "":
		return invalid("a ban is about one digest: name an image or a digest, and no package")
	case r.GetProject() != "" && !policy.InProject(r.GetRepositories(), r.GetProject()):
		return invalid("%s is outside project %s", r.GetRepositories(), r.GetProject())
	case r.GetBan() && (r.GetDigest() == "" || r.GetVulnerability() != ""):
		return invalid("a ban is about one digest: name an image or a digest, and no vulnerability")
	case !r.GetBan() && r.GetUntilUnixMs() == 0:
		return invalid("an exception needs an end: say how long it lasts")
	case strings.Trim(r.GetReason(), " ") == "" || len(r.GetReason()) > maxReasonBytes || strings.ContainsFunc(r.GetReason(), func(c rune) bool { return c < ' ' || c == 0x7f }):
		return invalid("give a reason, in one line of at most %d bytes", maxReasonBytes)
	}
	return nil
}

func isPackageName(name string) bool {
	return isName(name) && !strings.HasPrefix(name, "pkg:") && !strings.ContainsAny(strings.TrimPrefix(name, "@"), "*?,@")
}

func (c *commandTx) deleteRuling(command *proto.DeleteRuling) error {
	id := command.GetId()
	ruling := &proto.Ruling{}
	if found, err := c.Record(bucketRulings, keyOf(id), ruling); err != nil || !found {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "ruling %.80s", id))
	}
	c.rulings = true
	return errors.Join(c.Remove(bucketRulings, keyOf(id)),
		c.recordRuling(ruling, proto.ChangeAction_CHANGE_ACTION_BAN_REMOVED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_REMOVED))
}

// recordRuling puts a change on the trail, with the action for the ruling's kind.
func (c *commandTx) recordRuling(ruling *proto.Ruling, ofBan, ofException proto.ChangeAction) error {
	change := &proto.Change{Action: ofException, Subject: ruling.GetId(), Details: c.command.GetDetails(), Project: ruling.GetProject()}
	if ruling.GetBan() {
		change.Action = ofBan
	}
	if c.level >= trustEventsLevel {
		change.Ruling = pb.CloneOf(ruling)
		change.Ruling.Parts = nil
		change.Ruling.Derived = slices.Repeat([]*proto.LayerSet{{}}, min(len(ruling.GetDerived()), 1)) // This only says that it has some.
		if !strings.Contains(ruling.GetRepositories(), "*") {
			change.Repository = ruling.GetRepositories()
		}
	}
	return c.recordChange(change)
}

// deleteRulingsOf deletes a project's rulings, so that none gets into a later project of that name.
func (c *commandTx) deleteRulingsOf(project string) error {
	all, err := c.allRulings()
	if err != nil {
		return err
	}
	for _, ruling := range all {
		if ruling.GetProject() == project && c.level >= trustEventsLevel && gate.InForce(ruling, timeOf(c.now)) {
			err := c.recordRuling(ruling, proto.ChangeAction_CHANGE_ACTION_BAN_REMOVED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_REMOVED)
			if err != nil {
				return err
			}
		}
	}
	_, err = c.dropRulings(func(ruling *proto.Ruling) bool { return ruling.GetProject() == project })
	return err
}

// dropRulings removes some rulings, and returns the others.
func (c *commandTx) dropRulings(goes func(*proto.Ruling) bool) (left []*proto.Ruling, _ error) {
	c.rulings = true
	all, err := c.allRulings()
	if err != nil {
		return nil, err
	}
	for _, ruling := range all {
		if !goes(ruling) {
			left = append(left, ruling)
		} else if err := c.Remove(bucketRulings, keyOf(ruling.GetId())); err != nil {
			return nil, err
		}
	}
	return left, nil
}

func (v view) allRulings() (all []*proto.Ruling, _ error) {
	if level, err := v.Level(); err != nil || level < GatesLevel {
		return nil, err
	}
	return v.recordsIn[*proto.Ruling](bucketRulings, span{})
}

func (m *Machine) publishRulings(v view) error {
	all, err := v.allRulings()
	if err == nil {
		m.rulings.Store(gate.NewRulings(all))
	}
	return err
}

// LocalRulings returns the bans and exceptions, without asking other nodes. It is never nil.
func (s *Store) LocalRulings() *gate.Rulings { return s.machine.rulings.Load() }

// PutRuling adds a ban or an exception. Errors: ErrChanged if its id is taken, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutRuling(ctx context.Context, ruling *proto.Ruling) error {
	return s.submit(ctx, &proto.PutRuling{Ruling: ruling})
}

// DeleteRuling removes a ban or an exception. Errors: ErrChanged if it is gone, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteRuling(ctx context.Context, id string) error {
	return s.submit(ctx, &proto.DeleteRuling{Id: id})
}

func (s *Store) defineRulings(define defineFunc) error {
	for _, ruling := range s.LocalRulings().All() {
		define(ruling.GetId(), ruling)
	}
	return nil
}
