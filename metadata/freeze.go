package metadata

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/atollregistry/atoll/proto"
)

// While a cluster is frozen, no tag, manifest or history changes, and no repository gains or loses a blob. Commands that would do that
// are marked changesImages. Repair, refills and all that is no image go on, so that an operator can still lock somebody out.

const (
	// freezeLevel is the level from which a cluster can be frozen.
	freezeLevel = 6
	freezeName  = "freeze"
	// maxFreezeReasonBytes bounds what clients are told.
	maxFreezeReasonBytes = 200
	// maxThaw bounds the time after a freeze in which nothing expires.
	maxThaw = 24 * time.Hour
)

// ErrFrozen says that an operator has stopped all changes of images. The error's text has the reason.
var ErrFrozen = errors.New("an operator has frozen the registry, so images can't be pushed or deleted for now")

var freezeTable = declareTable(&table[*proto.Freeze]{
	bucket: "freeze", level: freezeLevel, noun: "freeze", backup: leftOut("it would stop the restore"), dump: NotDumped,
})

func init() { declareCommand((*commandTx).setFreeze, commandKind{level: freezeLevel, atStandby: true}) }

// freeze returns an empty record if the cluster was never frozen.
func (c *commandTx) freeze() (*proto.Freeze, error) {
	if c.level < freezeLevel {
		return &proto.Freeze{}, nil
	}
	return c.view.recordOrEmpty[*proto.Freeze](freezeTable.bucket, keyOf(freezeName))
}

func (c *commandTx) setFreeze(command *proto.SetFreeze) error {
	freeze, err := c.freeze()
	reason, action := command.GetReason(), proto.ChangeAction_CHANGE_ACTION_CLUSTER_FROZEN
	switch {
	case err != nil || reason == freeze.GetReason():
		return err
	case len(reason) > maxFreezeReasonBytes || strings.ContainsFunc(reason, unicode.IsControl):
		return invalid("the reason must be one line of at most %d bytes", maxFreezeReasonBytes)
	case reason == "":
		action = proto.ChangeAction_CHANGE_ACTION_CLUSTER_UNFROZEN
		freeze.UntilUnixMs = c.now
	case !isPrimary(c.site): // Its images would go on changing with the primary's.
		return c.refuseAtStandby()
	case freeze.GetReason() == "":
		freeze = &proto.Freeze{Name: freezeName, SinceUnixMs: c.now}
	}
	freeze.Revision, freeze.Reason, freeze.Account = c.At.LogIndex, reason, c.account
	return errors.Join(freezeTable.put(c, freeze), c.recordAction(action, reason))
}

// checkUnfrozen refuses a command that changes images, unless it repeats the primary or mends a lost blob.
func (c *commandTx) checkUnfrozen(command *proto.Command) error {
	if !kindOf(command).changesImages || command.GetFromPrimary() || command.GetRefillSource() != "" {
		return nil
	}
	freeze, err := c.freeze()
	if err == nil && freeze.GetReason() != "" {
		err = refuse(proto.Refusal_REFUSAL_FROZEN, "%s", freeze.GetReason())
	}
	return err
}

// collectsImages reports whether images, their links and their history may expire. A standby leaves that to its primary.
func (c *commandTx) collectsImages() (bool, error) {
	freeze, err := c.freeze()
	return isPrimary(c.site) && freeze.GetReason() == "", err
}

// holdForFreeze keeps what nobody could restore or finish pushing during a freeze, for as long again as that has lasted.
func (s *Store) holdForFreeze(command *proto.Expire, now time.Time) {
	last := s.LocalFreeze()
	thaw := min(last.GetUntilUnixMs()-last.GetSinceUnixMs(), maxThaw.Milliseconds())
	if s.IsFrozen() || now.UnixMilli() >= last.GetUntilUnixMs() && now.UnixMilli() < last.GetUntilUnixMs()+thaw {
		command.BlobsBeforeUnixMs, command.ManifestsBeforeUnixMs, command.HistoryBeforeUnixMs = 0, 0, 0
	}
}

// SetFreeze freezes the cluster, or ends that if the reason is empty. Errors: ErrStandby, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) SetFreeze(ctx context.Context, reason string) error {
	return s.submit(ctx, &proto.SetFreeze{Reason: reason})
}

// LocalFreeze returns the current or last freeze as this node knows it; nil for none. Callers must not change it.
func (s *Store) LocalFreeze() *proto.Freeze { return freezeTable.localNamed(s.machine, freezeName) }

// FreezeChanged returns a channel that is closed when LocalFreeze changes.
func (s *Store) FreezeChanged() <-chan struct{} { return freezeTable.changed(s.machine).Next() }

// IsFrozen reports whether a freeze is in force, as far as this node knows. That of a standby waits for its promotion.
func (s *Store) IsFrozen() bool { return s.LocalFreeze().GetReason() != "" && s.IsPrimary() }

// TakesImages reports whether the cluster is the primary and not frozen, as far as this node knows.
func (s *Store) TakesImages() bool { return s.IsPrimary() && !s.IsFrozen() }

// RequireTakesImages is RequirePrimary for a change of images. Errors: ErrFrozen, ErrStandby, ErrUnavailable.
func (s *Store) RequireTakesImages(ctx context.Context) error {
	if err := s.RequirePrimary(ctx); err != nil || !s.IsFrozen() {
		return err
	}
	if err := s.CatchUp(ctx); err != nil || !s.IsFrozen() {
		return err
	}
	return fmt.Errorf("%w: %s", ErrFrozen, s.LocalFreeze().GetReason())
}
