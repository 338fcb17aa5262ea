package metadata

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// A session is a login that lasts: made once, it is known to every node, and ends on all of them at once. Tokens can't do
// that, since they count until they expire.

const (
	// sessionsLevel is the level from which there are sessions.
	sessionsLevel = 2
	// idleSessionsLevel is the level from which they can have an idle time.
	idleSessionsLevel = 6
	// maxSessions is how many sessions a subject has at a time.
	maxSessions = 50
	// maxSessionText bounds each text of a session.
	maxSessionText = 1024
	// sessionPrefix lets people and secret scanners recognise a session's secret.
	sessionPrefix = "atolls_"
)

// ErrSessionUnknown says that there is no such session, or that it has ended.
var ErrSessionUnknown = errors.New("the session has ended")

func init() {
	declareCommand((*commandTx).putSession, commandKind{level: sessionsLevel, atStandby: true})
	declareCommand((*commandTx).deleteSession, commandKind{level: sessionsLevel, atStandby: true})
}

// NewSessionSecret returns a session's secret and the hash to keep of it.
func NewSessionSecret() (secret string, sum []byte) {
	random := make([]byte, secretBytes)
	_, _ = rand.Read(random) // never fails, by its documentation
	secret = sessionPrefix + base64.RawURLEncoding.EncodeToString(random)
	return secret, hashSession(secret)
}

// IsSessionSecret reports whether a text looks like the secret of a session.
func IsSessionSecret(text string) bool { return strings.HasPrefix(text, sessionPrefix) }

func hashSession(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

func (c *commandTx) putSession(command *proto.PutSession) error {
	session := command.GetSession()
	texts := append([]string{session.GetSubject(), session.GetMethod(), session.GetClient(), session.GetSecretId(), session.GetLoginId()}, session.GetGroups()...)
	switch {
	case len(session.GetSha256()) != sha256.Size:
		return invalid("a session's hash has %d bytes, not %d", len(session.GetSha256()), sha256.Size)
	case session.GetSubject() == "" || strings.ContainsRune(session.GetSubject(), separator):
		return invalid("a session of %q", session.GetSubject())
	case session.GetExpiresUnixMs() <= c.loginTime():
		return invalid("a session that has ended already")
	case len(session.GetGroups()) > MaxGroups:
		return invalid("a session with %d groups, more than %d", len(session.GetGroups()), MaxGroups)
	}
	for _, text := range texts {
		if len(text) > maxSessionText {
			return invalid("a session with a text of %d bytes, more than %d", len(text), maxSessionText)
		}
	}
	if found, err := c.Has(bucketSessions, session.GetSha256()); err != nil || found {
		return err // repeated
	}
	if err := c.endOldSessions(session.GetSubject()); err != nil {
		return err
	}
	session.CreatedUnixMs = c.loginTime()
	if strings.HasPrefix(session.GetSubject(), endedPrefix) { // A mark must be later than all logins that it ends.
		session.CreatedUnixMs = c.now
	}
	return c.saveSession(session)
}

func (c *commandTx) saveSession(session *proto.Session) error {
	if err := c.put(bucketSessions, session.GetSha256(), session); err != nil {
		return err
	}
	if err := c.PutValue(bucketSessionsByTime, timeKey(session.GetExpiresUnixMs(), string(session.GetSha256())), nil); err != nil {
		return err
	}
	return c.PutValue(bucketSessionsBySubject, sessionOfSubject(session), nil)
}

// sessionOfSubject is a session's key in bucketSessionsBySubject.
func sessionOfSubject(session *proto.Session) []byte {
	return append(keyOf(session.GetSubject(), ""), timeKey(session.GetCreatedUnixMs(), string(session.GetSha256()))...)
}

// endOldSessions makes room for one more session of a subject.
func (c *commandTx) endOldSessions(subject string) error {
	sums, err := c.sessionsOf(subject)
	if err != nil {
		return err
	}
	for ; len(sums) >= maxSessions; sums = sums[1:] {
		if err := c.dropSession(sums[0]); err != nil {
			return err
		}
	}
	return nil
}

// sessionsOf returns the hashes of a subject's sessions, oldest first.
func (v view) sessionsOf(subject string) (sums [][]byte, err error) {
	err = v.Scan(bucketSessionsBySubject, span{Prefix: keyOf(subject, "")}, func(key, _ []byte) error {
		_, sum, err := splitTimeKey(key)
		sums = append(sums, []byte(sum))
		return err
	})
	return sums, err
}

func (c *commandTx) deleteSession(command *proto.DeleteSession) error {
	found, err := c.Has(bucketSessions, command.GetSha256())
	if err != nil || !found {
		return err // it has ended already
	}
	return c.dropSession(command.GetSha256())
}

func (c *commandTx) dropSession(sum []byte) error {
	var session proto.Session
	if err := c.MustRecord(bucketSessions, sum, &session); err != nil {
		return err
	}
	if err := c.Remove(bucketSessionsByTime, timeKey(session.GetExpiresUnixMs(), string(sum))); err != nil {
		return err
	}
	if err := c.Remove(bucketSessionsBySubject, sessionOfSubject(&session)); err != nil {
		return err
	}
	return c.Remove(bucketSessions, sum)
}

// expireSessions drops sessions that ended before a time; 0 keeps all.
func (c *commandTx) expireSessions(before int64, limit int) (int, error) {
	if before == 0 {
		return 0, nil
	}
	sums, err := c.olderThan(bucketSessionsByTime, "", before, limit)
	if err != nil {
		return 0, err
	}
	for _, sum := range sums {
		if err := c.dropSession([]byte(sum)); err != nil {
			return 0, err
		}
	}
	return len(sums), nil
}

// PutSession records a session: see NewSessionSecret for its hash. The state machine sets when it began. Errors: ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutSession(ctx context.Context, session *proto.Session) error {
	return s.submit(ctx, &proto.PutSession{Session: session})
}

// LocalSession returns the session with this secret, by what this node knows. Errors: ErrSessionUnknown, ErrCorrupt, ErrClosed.
func (s *Store) LocalSession(secret string, now time.Time) (*proto.Session, error) {
	if !IsSessionSecret(secret) {
		return nil, ErrSessionUnknown
	}
	session, err := s.localRecord[*proto.Session](bucketSessions, hashSession(secret))
	if err != nil {
		return nil, fmt.Errorf("look up session: %w", err)
	}
	if session == nil || now.UnixMilli() >= session.GetExpiresUnixMs() {
		return nil, ErrSessionUnknown
	}
	return session, nil
}

// Sessions returns a subject's sessions, oldest first. Error: ErrUnavailable.
func (s *Store) Sessions(ctx context.Context, subject string) (sessions []*proto.Session, err error) {
	err = s.read(ctx, func(v view) error {
		sums, err := v.sessionsOf(subject)
		if err != nil {
			return err
		}
		for _, sum := range sums {
			session := &proto.Session{}
			if err := v.MustRecord(bucketSessions, sum, session); err != nil {
				return err
			}
			sessions = append(sessions, session)
		}
		return nil
	})
	return sessions, err
}

// EndSession ends a session, on all nodes at once. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) EndSession(ctx context.Context, sha256 []byte) error {
	return s.submit(ctx, &proto.DeleteSession{Sha256: sha256})
}
