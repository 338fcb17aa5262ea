package metadata

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	issuersLevel = 5
	// MaxIssuers bounds their number: each node has them in memory, and fetches their keys.
	MaxIssuers = 500
	// maxIssuerBytes bounds the record of one.
	maxIssuerBytes = 64 << 10
	// DefinesIssuer is the kind of Definition that has a proto.Issuer.
	DefinesIssuer = "issuer"
)

var issuerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

var issuerTable = declareTable(&table[*proto.Issuer]{
	bucket:  "issuers",
	level:   issuersLevel,
	noun:    "issuer",
	plural:  "issuers",
	limit:   MaxIssuers,
	check:   checkIssuer,
	backup:  withoutClearSecrets[*proto.Issuer](restored("revision")),
	dump:    "issuers",
	defines: DefinesIssuer,
})

func init() {
	declareCommand((*commandTx).putIssuer, commandKind{
		level:    issuersLevel,
		action:   proto.ChangeAction_CHANGE_ACTION_ISSUER_CHANGED,
		writes:   string(issuerTable.bucket),
		precheck: func(c *proto.Command) error { return checkIssuer(c.GetPutIssuer().GetIssuer()) },
		subject:  func(c *proto.Command) string { return c.GetPutIssuer().GetIssuer().GetName() },
	})
	declareCommand((*commandTx).deleteIssuer, commandKind{
		level:   issuersLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_ISSUER_DELETED,
		removes: string(issuerTable.bucket),
		subject: func(c *proto.Command) string { return c.GetDeleteIssuer().GetName() },
	})
}

func (c *commandTx) putIssuer(command *proto.PutIssuer) error {
	next := pb.CloneOf(command.GetIssuer())
	if _, err := issuerTable.checkPut(c, next, next.GetRevision()); err != nil {
		return err
	}
	others, err := c.view.recordsIn[*proto.Issuer](issuerTable.bucket, span{})
	if err != nil {
		return err
	}
	if err := CheckIssuerApart(next, others); err != nil {
		return invalid("%v", err)
	}
	next.Revision = c.At.LogIndex
	return issuerTable.put(c, next)
}

func checkIssuer(issuer *proto.Issuer) error {
	switch name := issuer.GetName(); {
	case !issuerName.MatchString(name):
		return invalid("%.80q is no name for an issuer: use up to 64 small letters, digits, dots, dashes and underscores", name)
	case pb.Size(issuer) > maxIssuerBytes:
		return invalid("issuer %s has more than %d bytes: leave out the keys and CAs that it does not use", name, maxIssuerBytes)
	}
	return nil
}

// CheckIssuerApart fails if one token could count for an issuer and for one of another name.
func CheckIssuerApart(issuer *proto.Issuer, others []*proto.Issuer) error {
	for _, other := range others {
		if other.GetName() != issuer.GetName() && other.GetAudience() == issuer.GetAudience() && shareAKey(issuer, other) && !excludes(issuer, other) {
			return fmt.Errorf("issuers %s and %s have the same key and audience, so their tokens can't be told apart: "+
				"check whose keys these are, or require different values of one claim", issuer.GetName(), other.GetName())
		}
	}
	return nil
}

func shareAKey(a, b *proto.Issuer) bool {
	return slices.ContainsFunc(a.GetKeys(), func(key *proto.IssuerKey) bool {
		return slices.ContainsFunc(b.GetKeys(), func(other *proto.IssuerKey) bool { return bytes.Equal(key.GetPublic(), other.GetPublic()) })
	})
}

// excludes reports whether both issuers require some claim, and accept no common value of it.
func excludes(a, b *proto.Issuer) bool {
	ofB := RequiredClaims(b)
	for claim, values := range RequiredClaims(a) {
		isCommon := func(value string) bool { return slices.Contains(ofB[claim], value) }
		if len(ofB[claim]) > 0 && !slices.ContainsFunc(values, isCommon) {
			return true
		}
	}
	return false
}

// RequiredClaims returns the values that an issuer accepts, by claim.
func RequiredClaims(issuer *proto.Issuer) map[string][]string {
	values := map[string][]string{}
	for _, required := range issuer.GetRequired() {
		claim, value, _ := strings.Cut(required, "=")
		values[claim] = append(values[claim], value)
	}
	return values
}

func (c *commandTx) deleteIssuer(command *proto.DeleteIssuer) error {
	return issuerTable.removeUnchanged(c, command.GetName(), command.GetRevision())
}

// LocalIssuers returns all issuers by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalIssuers() []*proto.Issuer { return issuerTable.local(s.machine) }

// LocalIssuer returns one of LocalIssuers, or nil.
func (s *Store) LocalIssuer(name string) *proto.Issuer {
	return issuerTable.localNamed(s.machine, name)
}

// LocalIssuerOf returns the issuer with whose prefix the name of a user or group begins, or nil.
func (s *Store) LocalIssuerOf(name string) *proto.Issuer {
	return s.LocalIssuer(strings.TrimSuffix(policy.GroupPrefix(name), ":"))
}

// IssuersChanged returns a channel that is closed when LocalIssuers may have changed.
func (s *Store) IssuersChanged() <-chan struct{} { return issuerTable.changed(s.machine).Next() }

// PutIssuer adds an issuer if its revision is 0, and else replaces that revision. Errors: ErrChanged, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutIssuer(ctx context.Context, issuer *proto.Issuer) error {
	return s.submit(ctx, &proto.PutIssuer{Issuer: issuer})
}

// DeleteIssuer deletes an issuer, unless it has changed since it was read. Errors: those of PutIssuer.
func (s *Store) DeleteIssuer(ctx context.Context, issuer *proto.Issuer) error {
	return s.submit(ctx, &proto.DeleteIssuer{Name: issuer.GetName(), Revision: issuer.GetRevision()})
}
