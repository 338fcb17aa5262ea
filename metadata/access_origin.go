package metadata

import (
	"context"
	"errors"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A robot's secret is shown to whoever makes it. If that is another robot, everybody who has one of that robot's secrets may have been
// behind it. Each secret has a copy of this whole chain, so that it stays known when a robot in the middle is removed or rotated.

const (
	// AccountOriginLevel is the level from which accounts record their creator, their last use, who has seen their secrets, and invitations.
	AccountOriginLevel = 3
	// tokenOriginLevel is the level from which join tokens and standby tokens record their creator.
	tokenOriginLevel = 5
	// maxSeenBy bounds the chain of a secret. A longer one is marked as incomplete.
	maxSeenBy = 32
)

// recordOrigin sets who has created next and who has seen its secrets, whatever the proposer has sent. Only a backup is believed.
// current is nil for a new account.
func (c *commandTx) recordOrigin(current, next, sent *proto.Account) error {
	switch {
	case c.level < AccountOriginLevel:
		return nil
	case current != nil:
		next.CreatedBy = current.GetCreatedBy()
	case c.command.GetFromBackup():
		next.CreatedUnixMs = sent.GetCreatedUnixMs()
		return nil
	default:
		next.CreatedBy = c.account
	}
	for _, secret := range next.GetSecrets() {
		secret.SeenBy, secret.SeenByOthers = nil, false
		at := slices.IndexFunc(current.GetSecrets(), func(old *proto.AccountSecret) bool { return SameSecret(old, secret) })
		switch {
		case at >= 0:
			secret.SeenBy, secret.SeenByOthers = current.Secrets[at].GetSeenBy(), current.Secrets[at].GetSeenByOthers()
		case next.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT && c.account != "":
			if err := c.recordSeen(secret); err != nil {
				return err
			}
		}
	}
	return nil
}

// recordSeen gives a new secret the chain of the command's account.
func (c *commandTx) recordSeen(secret *proto.AccountSecret) error {
	secret.SeenBy = []string{c.account}
	name, isRobot := strings.CutPrefix(c.account, "robot:")
	if !isRobot {
		return nil
	}
	maker, err := c.view.account(name)
	if errors.Is(err, ErrAccountUnknown) { // It was removed while its request was running.
		secret.SeenByOthers = true
		return nil
	}
	for _, own := range maker.GetSecrets() {
		secret.SeenByOthers = secret.SeenByOthers || !IsSeenKnown(own)
		for _, who := range own.GetSeenBy() {
			switch {
			case slices.Contains(secret.SeenBy, who):
			case len(secret.SeenBy) == maxSeenBy:
				secret.SeenByOthers = true
			default:
				secret.SeenBy = append(secret.SeenBy, who)
			}
		}
	}
	return err
}

// tokenCreator returns what a new token records as its creator.
func (c *commandTx) tokenCreator() string {
	if c.level < tokenOriginLevel {
		return ""
	}
	return c.account
}

// IsSeenKnown reports whether the record of a robot's secret names all who have got it from the cluster.
func IsSeenKnown(secret *proto.AccountSecret) bool {
	return len(secret.GetSeenBy()) > 0 && !secret.GetSeenByOthers()
}

// RestoreAccount creates an account of a backup, with its origin. Its invitation stays behind, since that may
// have been used after the backup was made. Errors: those of PutAccount.
func (s *Store) RestoreAccount(ctx context.Context, account *proto.Account) error {
	account = pb.CloneOf(account)
	account.Invitation = nil
	return s.AsRestore().PutAccount(ctx, account, nil)
}
