package node

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// rotateInterval is how often the leader checks a rotation of the certificate authority.
const rotateInterval = time.Second

// watchRotation takes each step of a rotation of the certificate authority once it is due, until
// ctx ends.
func (l *leadership) watchRotation(ctx context.Context) {
	rotates := func() bool { return identity.RotationOf(l.store.LocalAuthority()) != identity.RotationSettled }
	for l.store.PollIf(ctx, rotateInterval, rotates) == nil {
		record := l.store.LocalAuthority()
		next, _ := identity.NextAuthority(record, l.peers.Holdings())
		if next == nil {
			continue
		}
		err := l.store.PutAuthority(ctx, record.GetRevision(), next)
		switch {
		case errors.Is(err, metadata.ErrChanged): // another leader was first
		case err != nil && ctx.Err() == nil:
			l.log.Warn().Err(err).Msg("could not advance the rotation of the certificate authority, trying again")
		case err == nil:
			l.log.Info().Stringer("was", identity.RotationOf(record)).Uint64("revision", record.GetRevision()+1).Msg("rotation of the certificate authority advanced")
		}
	}
}
