package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// The record of a login has the groups that an issuer or a directory gave a person. A token must fit into a header, so it names the
// record instead of listing thousands of groups. The content of a record never changes: other groups make another record.

const (
	// loginsLevel is the level from which logins are recorded.
	loginsLevel = 3
	// maxLogins is how many different records a subject has at a time.
	maxLogins = 16
	// maxLoginText bounds each text of a record other than the groups, which the size of a command bounds.
	maxLoginText = 2 << 10
)

// ErrLoginUnknown says that there is no such record of a login.
var ErrLoginUnknown = errors.New("the login is not on record")

func init() { declareCommand((*commandTx).putLogin, commandKind{level: loginsLevel, atStandby: true}) }

func (c *commandTx) putLogin(command *proto.PutLogin) error {
	login := command.GetLogin()
	subject, id := login.GetSubject(), login.GetId()
	switch {
	case subject == "" || strings.ContainsRune(subject, separator) || !isName(id):
		return invalid("a login of %q with the id %q", subject, id)
	case max(len(subject), len(login.GetName()), len(login.GetRemark())) > maxLoginText:
		return invalid("a login with a text of more than %d bytes", maxLoginText)
	case login.GetExpiresUnixMs() <= c.loginTime():
		return invalid("a login that has ended already")
	}
	others, err := c.loginsOf(subject)
	if err != nil {
		return err
	}
	login.RecordedUnixMs = c.now
	if len(others) > 0 { // Keep the order, whatever the clocks say.
		login.RecordedUnixMs = max(c.now, others[0].GetRecordedUnixMs()+1)
	}
	replaced := slices.IndexFunc(others, func(other *proto.LoginRecord) bool { return other.GetId() == id })
	if replaced >= 0 { // Tokens may rely on the later end.
		login.ExpiresUnixMs = max(login.GetExpiresUnixMs(), others[replaced].GetExpiresUnixMs())
	} else if len(others) >= maxLogins {
		replaced = len(others) - 1
	}
	if replaced >= 0 {
		if err := c.dropLogin(others[replaced]); err != nil {
			return err
		}
	}
	if err := c.put(bucketLogins, keyOf(subject, id), login); err != nil {
		return err
	}
	return c.PutValue(bucketLoginsByTime, loginTimeKey(login), nil)
}

// loginTimeKey is a record's key in bucketLoginsByTime.
func loginTimeKey(login *proto.LoginRecord) []byte {
	return timeKey(login.GetExpiresUnixMs(), string(keyOf(login.GetSubject(), login.GetId())))
}

func (c *commandTx) dropLogin(login *proto.LoginRecord) error {
	if err := c.Remove(bucketLoginsByTime, loginTimeKey(login)); err != nil {
		return err
	}
	return c.Remove(bucketLogins, keyOf(login.GetSubject(), login.GetId()))
}

// loginsOf returns the records of a subject, newest first.
func (v view) loginsOf(subject string) (logins []*proto.LoginRecord, err error) {
	logins, err = v.recordsIn[*proto.LoginRecord](bucketLogins, span{Prefix: keyOf(subject, "")})
	slices.SortFunc(logins, func(a, b *proto.LoginRecord) int { return cmp.Compare(b.GetRecordedUnixMs(), a.GetRecordedUnixMs()) })
	return logins, err
}

// expiredLogins returns the keys of at most limit records that ended before a time; 0 keeps all.
func (v view) expiredLogins(level uint32, before int64, limit int) ([]string, error) {
	if level < loginsLevel || before == 0 {
		return nil, nil
	}
	return v.olderThan(bucketLoginsByTime, "", before, limit)
}

func (c *commandTx) expireLogins(before int64, limit int) (int, error) {
	keys, err := c.expiredLogins(c.level, before, limit)
	if err != nil {
		return 0, err
	}
	for _, key := range keys {
		var login proto.LoginRecord
		if err := c.MustRecord(bucketLogins, []byte(key), &login); err != nil {
			return 0, err
		}
		if err := c.dropLogin(&login); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}

// PutLogin adds or renews the record of a login. Errors: ErrInvalid if it is too large for the log, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutLogin(ctx context.Context, login *proto.LoginRecord) error {
	return s.submit(ctx, &proto.PutLogin{Login: login})
}

// LocalLogin returns the record of a login from this node's state. Errors: ErrLoginUnknown, ErrCorrupt, ErrClosed.
func (s *Store) LocalLogin(subject, id string) (*proto.LoginRecord, error) {
	login, err := s.localRecord[*proto.LoginRecord](bucketLogins, keyOf(subject, id))
	if err != nil {
		return nil, fmt.Errorf("look up login: %w", err)
	}
	if login == nil {
		return nil, ErrLoginUnknown
	}
	return login, nil
}

// LocalLastLogin returns a subject's newest record from this node's state. Errors: ErrLoginUnknown, ErrCorrupt, ErrClosed.
func (s *Store) LocalLastLogin(subject string) (*proto.LoginRecord, error) {
	logins, err := s.readLocal(func(v view) ([]*proto.LoginRecord, error) { return v.loginsOf(subject) })
	if err != nil {
		return nil, fmt.Errorf("look up last login: %w", err)
	}
	if len(logins) == 0 {
		return nil, ErrLoginUnknown
	}
	return logins[0], nil
}
