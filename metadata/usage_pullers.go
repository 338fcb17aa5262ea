package metadata

import (
	"cmp"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// maxPullers bounds the accounts on record for a manifest.
const maxPullers = 32

// notePuller keeps the last accounts that have asked for a manifest.
func notePuller(a *proto.Activity, account string, unixMS int64) {
	if at := slices.IndexFunc(a.Pullers, func(p *proto.Puller) bool { return p.GetAccount() == account }); at >= 0 {
		a.Pullers[at].PulledUnixMs = max(a.Pullers[at].GetPulledUnixMs(), unixMS)
	} else if account != "" {
		a.Pullers = append(a.Pullers, &proto.Puller{Account: account, PulledUnixMs: unixMS})
	}
	slices.SortStableFunc(a.Pullers, func(x, y *proto.Puller) int { return cmp.Compare(x.GetPulledUnixMs(), y.GetPulledUnixMs()) })
	a.Pullers = a.Pullers[max(0, len(a.Pullers)-maxPullers):]
}

// LocalPullers returns the last accounts that have asked for any of some manifests, and whether earlier ones may be missing.
func (s *Store) LocalPullers(repository string, digests []string) (_ []*proto.Puller, more bool, err error) {
	var all proto.Activity
	err = s.machine.view(func(v view) error {
		for _, digest := range digests {
			activity, err := v.activity(repository, digest)
			if err != nil {
				return err
			}
			for _, puller := range activity.GetPullers() {
				notePuller(&all, puller.GetAccount(), puller.GetPulledUnixMs())
			}
		}
		return nil
	})
	return all.GetPullers(), len(all.GetPullers()) == maxPullers, err
}
