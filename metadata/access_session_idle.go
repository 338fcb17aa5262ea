package metadata

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// A session with an idle time expires after that time, and its use puts the expiry off.

func init() {
	declareCommand((*commandTx).renewSession, commandKind{level: idleSessionsLevel, atStandby: true})
}

func (c *commandTx) renewSession(command *proto.RenewSession) error {
	session, err := c.view.findRecord[*proto.Session](bucketSessions, command.GetSha256())
	if err != nil || renewedExpiry(session, c.loginTime()) <= session.GetExpiresUnixMs() {
		return err
	}
	session.ExpiresUnixMs = renewedExpiry(session, c.loginTime())
	return errors.Join(c.dropSession(session.GetSha256()), c.saveSession(session))
}

func renewedExpiry(session *proto.Session, nowUnixMs int64) int64 {
	return min(nowUnixMs+session.GetIdleMs(), session.GetLatestUnixMs())
}

// PutIdleSession is PutSession for one that also ends if it is not used for a time.
func (s *Store) PutIdleSession(ctx context.Context, session *proto.Session, idle time.Duration) error {
	session.IdleMs = idle.Milliseconds()
	session.LatestUnixMs = session.GetExpiresUnixMs()
	session.ExpiresUnixMs = min(session.GetExpiresUnixMs(), s.cfg.Now().Add(idle).UnixMilli())
	return s.PutSession(ctx, session)
}

// NoteSessionUse starts a session's idle time anew, once a minute or a quarter of it has passed. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) NoteSessionUse(ctx context.Context, session *proto.Session) error {
	passed := s.cfg.Now().UnixMilli() + session.GetIdleMs() - session.GetExpiresUnixMs()
	if passed < min(time.Minute.Milliseconds(), session.GetIdleMs()/4) || session.GetExpiresUnixMs() >= session.GetLatestUnixMs() {
		return nil
	}
	return s.submit(ctx, &proto.RenewSession{Sha256: session.GetSha256()})
}
