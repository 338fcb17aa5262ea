package metadata

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// An account's record says when its logins end. People without an account have none: their names come from a password file, an issuer
// or a directory. When an operator ends their logins, a mark stays for as long as any token can live. It is a session that nobody can
// show the secret of, under a subject that nobody can be. When the mark goes, logins that began after it end once more.

// endedPrefix precedes the subject whose logins were ended, in the subject of the mark.
const endedPrefix = "ended:"

// EndedLogins says how an operator has ended the logins of somebody without an account. The zero value is for never.
type EndedLogins struct {
	// Generation differs before and after each time, like an account's.
	Generation uint64
	// Last is the latest time.
	Last time.Time
	// Removed says that an account of this name was removed. A line in a password file does not bring that person back.
	Removed bool
}

// EndLogins ends all logins of a subject without an account, on all nodes at once, and returns how many sessions were among them.
// Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) EndLogins(ctx context.Context, subject string) (sessions int, err error) {
	_, sum := NewSessionSecret()
	mark := &proto.Session{Sha256: sum, Subject: endedPrefix + policy.FoldSubject(subject), ExpiresUnixMs: s.cfg.Now().Add(TokenKeyLife).UnixMilli()}
	if err := s.PutSession(ctx, mark); err != nil {
		return 0, err
	}
	// None of them counts any more. They go so that nobody sees them in a list.
	ended, err := s.Sessions(ctx, subject)
	if err != nil {
		return 0, err
	}
	for _, session := range ended {
		if err := s.EndSession(ctx, session.GetSha256()); err != nil {
			return 0, err
		}
	}
	return len(ended), nil
}

// LocalEndedLogins tells how the logins of a subject were ended, by what this node knows. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalEndedLogins(subject string) (ended EndedLogins, err error) {
	err = s.machine.view(func(v view) error {
		name, _ := policy.FoldName(strings.TrimPrefix(subject, "user:"))
		removal, err := v.tombstone(AccountTombstone("user:" + name))
		if err != nil {
			return err
		}
		ended.Removed = removal != nil
		return v.Scan(bucketSessionsBySubject, span{Prefix: keyOf(endedPrefix+policy.FoldSubject(subject), "")}, func(key, _ []byte) error {
			created, sum, err := splitTimeKey(key)
			if err != nil {
				return err
			}
			ended.Generation ^= binary.BigEndian.Uint64([]byte(sum)) // whatever the clocks said
			ended.Last = time.UnixMilli(created)
			return nil
		})
	})
	if err != nil {
		return ended, fmt.Errorf("look up ended logins: %w", err)
	}
	return ended, nil
}
