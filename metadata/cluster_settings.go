package metadata

import (
	"context"
	"reflect"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Settings of a new cluster.
const (
	// DefaultRepairBytesPerSecond is Settings.repair_bytes_per_second while no operator has set a rate.
	DefaultRepairBytesPerSecond = 64 << 20
	// chosenDefaultRate is stored if an operator sets that very rate. Every release and level keeps to it, which a new field would not achieve.
	chosenDefaultRate = DefaultRepairBytesPerSecond - 1
	// DefaultRepairConcurrency is Settings.repair_concurrency.
	DefaultRepairConcurrency = 4
	// minRepairBytesPerSecond is the slowest pace. Below it, a change to a faster one would take minutes to show.
	minRepairBytesPerSecond = 1 << 20
	// maxRepairConcurrency is limited because each extent in repair needs memory and open files.
	maxRepairConcurrency = 64
)

func init() {
	declareCommand((*commandTx).putSettings, commandKind{
		atStandby: true,
		action:    proto.ChangeAction_CHANGE_ACTION_SETTINGS_CHANGED,
		writes:    keySettings,
		subject: func(c *proto.Command) string {
			return changedSettings(c.GetPutSettings().GetPrevious(), c.GetPutSettings().GetSettings())
		},
		precheck: func(c *proto.Command) error { return checkAges(c.GetPutSettings().GetSettings()) },
	})
}

// putSettings changes the settings, unless they have changed since the proposer read them.
func (c *commandTx) putSettings(command *proto.PutSettings) error {
	current, err := c.settings()
	if err != nil {
		return err
	}
	next := command.GetSettings()
	switch {
	case next.GetRepairConcurrency() < 1 || next.GetRepairConcurrency() > maxRepairConcurrency:
		return invalid("repair concurrency is %d, not 1 to %d", next.GetRepairConcurrency(), maxRepairConcurrency)
	case next.GetRepairBytesPerSecond() > 0 && next.GetRepairBytesPerSecond() < minRepairBytesPerSecond:
		return invalid("repair pace of %d bytes a second is below the minimum of %d", next.GetRepairBytesPerSecond(), minRepairBytesPerSecond)
	case proto.Redundancy_name[int32(next.GetRedundancy())] == "":
		return invalid("redundancy %d is not auto, node or zone", next.GetRedundancy())
	case !pb.Equal(current, command.GetPrevious()):
		return refuse(proto.Refusal_REFUSAL_PRECONDITION, "the settings were changed by somebody else meanwhile")
	case !isPrimary(c.site) && !pb.Equal(next, withOwnSettings(pb.CloneOf(current), next)):
		return c.refuseAtStandby()
	}
	if err := checkAges(next); err != nil {
		return err
	}
	newRule := c.level >= RunningLevel && !reflect.DeepEqual(current.CollectUntaggedMs, next.CollectUntaggedMs)
	if current.GetRetentionPaused() && !next.GetRetentionPaused() || newRule {
		next.RetentionResumedUnixMs = c.now
	}
	if err := c.followInventorySetting(HasInventory(current), next); err != nil {
		return err
	}
	c.republish = true
	return c.put(bucketCluster, []byte(keySettings), next)
}

// settings returns the cluster's settings, with defaults if they were never changed.
func (v view) settings() (*proto.Settings, error) {
	settings := &proto.Settings{}
	found, err := v.Record(bucketCluster, []byte(keySettings), settings)
	if err == nil && !found {
		settings.RepairBytesPerSecond, settings.RepairConcurrency = DefaultRepairBytesPerSecond, DefaultRepairConcurrency
	}
	return settings, err
}

// RepairRate returns the rate of repair, 0 for no limit, and whether an operator has set it. If not, repair uses what clients leave.
func RepairRate(settings *proto.Settings) (bytesPerSecond uint64, set bool) {
	stored := settings.GetRepairBytesPerSecond()
	if stored == chosenDefaultRate {
		return DefaultRepairBytesPerSecond, true
	}
	return stored, stored != DefaultRepairBytesPerSecond
}

// SetRepairRate puts an operator's rate into settings.
func SetRepairRate(settings *proto.Settings, bytesPerSecond uint64) {
	if bytesPerSecond == DefaultRepairBytesPerSecond {
		bytesPerSecond = chosenDefaultRate
	}
	settings.RepairBytesPerSecond = bytesPerSecond
}

// LocalSettings returns the cluster's settings from this node's state, without asking other nodes. The message is
// shared: callers must not change it.
func (s *Store) LocalSettings() *proto.Settings { return s.machine.settings.Load() }

// ChangeSettings applies edit to the cluster's settings, again if somebody else changes them at the same time. Errors: ErrPrecondition
// if that goes on, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ChangeSettings(ctx context.Context, edit func(*proto.Settings)) error {
	return retryOn(ErrPrecondition, changeRounds, func() error { return s.changeSettings(ctx, edit) })
}

func (s *Store) changeSettings(ctx context.Context, edit func(*proto.Settings)) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	stored, err := s.readLocal(view.settings)
	if err != nil {
		return err
	}
	next := opened(s.SealKeys(), pb.CloneOf(stored))
	source := next.GetAdvisoriesSource()
	edit(next)
	if next.GetAdvisoriesSource() == source { // Apply can't open a secret, so one that is unchanged must keep its stored form.
		next.AdvisoriesSource, next.Sealed = stored.GetAdvisoriesSource(), stored.GetSealed()
	} else {
		next.Sealed = nil
		if err := s.SealKeys().SealFields(s.sealKeyOfSettings(), next); err != nil {
			return invalidError{err}
		}
	}
	return s.submit(ctx, &proto.PutSettings{Settings: next, Previous: stored})
}
