package peers

import (
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// DownSilence is how long the leader itself must have had no answer from a node before it
// records it as down, whatever its predecessor recorded: longer than a node and its
// connections take to come back together with a new leader.
const DownSilence = HealthyFor + 10*time.Second

// Sighting is what the leader knows of a node when it judges whether it is alive.
type Sighting struct {
	recorded atoll.Liveness
	// RecordedFor is the age of the recorded state, possibly by another leader's clock, so
	// that it may be negative. 0 if this leader recorded it: then Silence says more.
	RecordedFor time.Duration
	// answered says that the node has ever answered this process.
	answered bool
	// closing says that its last answer announced a stop.
	closing bool
	// inMaintenance says that an operator has it waited for.
	inMaintenance bool
	// Silence is how long this process has asked without an answer, by its own clock.
	Silence time.Duration
}

// Liveness returns the state to record. A node becomes down once it was unreachable for
// downAfter. The record has the beginning of that time, so that it goes on with a new
// leader; but one that has only just begun to watch, or whose clock is wrong, first waits
// for DownSilence itself. A record from a clock that was ahead can't make it wait for
// longer than downAfter of silence. For a node that has answered this process only the
// process's own monotonic clock counts: setting a clock makes no node down. A node in maintenance is not down.
func (s Sighting) Liveness(downAfter time.Duration) atoll.Liveness {
	patience := HealthyFor
	if s.closing {
		patience = PromptFor
	}
	gone := s.Silence - HealthyFor
	if !s.answered {
		gone = max(gone, s.RecordedFor)
	}
	switch {
	case s.Silence < patience && s.answered:
		return atoll.Liveness_LIVENESS_UNSPECIFIED
	case s.Silence < patience:
		return s.recorded // this process has just started: keep what is recorded
	case s.recorded == atoll.Liveness_LIVENESS_UNSPECIFIED, s.inMaintenance:
		return atoll.Liveness_LIVENESS_UNREACHABLE
	case s.recorded == atoll.Liveness_LIVENESS_UNREACHABLE && s.Silence >= DownSilence && gone >= downAfter:
		return atoll.Liveness_LIVENESS_DOWN
	default:
		return s.recorded
	}
}

// InMaintenance reports whether a member is in maintenance now.
func (p *Watcher) InMaintenance(member *atoll.Node) bool {
	return member.MaintenanceUntilUnixMs != 0 && p.Now().UnixMilli() < member.MaintenanceUntilUnixMs
}
