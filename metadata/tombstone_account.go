package metadata

import (
	"encoding/hex"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Files for apply say which accounts exist, so they may add an account again that files have pruned, with its secrets.
// All else stays away. That includes a secret that files have replaced, since an older checkout still has it.

func subjectWord(account *proto.Account) string {
	if account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT {
		return "robot:" + account.GetName()
	}
	return "user:" + account.GetName()
}

// AccountTombstone returns the one that the removal of an account like user:ann leaves.
func AccountTombstone(subject string) *proto.Tombstone {
	return &proto.Tombstone{Kind: proto.Tombstone_ACCOUNT, Subject: subject}
}

// SecretTombstones returns those that the revocation of a robot's secret leaves. An imported one is known by two hashes.
func SecretTombstones(robot *proto.Account, secret *proto.AccountSecret) (all []*proto.Tombstone) {
	for _, hash := range [][]byte{secret.GetSha256(), secret.GetImportFingerprint()} {
		if len(hash) > 0 && robot.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT {
			all = append(all, &proto.Tombstone{
				Kind: proto.Tombstone_SECRET, Subject: subjectWord(robot), Id: hex.EncodeToString(hash), Project: robot.GetProject(),
			})
		}
	}
	return all
}

// followAccountChange keeps the tombstones of an account that is created or changed. current is nil for a new one.
func (c *commandTx) followAccountChange(current, next *proto.Account) error {
	if !c.keepsTombstones() {
		return nil
	}
	if err := c.admitAccount(current, next); err != nil {
		return err
	}
	switch {
	case c.command.GetFromBackup():
	case samePassword(current, next):
		isAdopted := c.command.GetFromFiles() && !next.GetPasswordByHand()
		next.PasswordByHand = current.GetPasswordByHand() && !isAdopted
	default:
		next.PasswordByHand = !c.command.GetFromFiles()
	}
	return c.noteRevoked(current, next)
}

// admitAccount refuses to files and restores what a person has taken away, and lifts the tombstones of what does come back.
func (c *commandTx) admitAccount(current, next *proto.Account) error {
	if current == nil {
		if err := c.admitName(AccountTombstone(subjectWord(next))); err != nil {
			return err
		}
	}
	for _, secret := range next.GetSecrets() {
		if IsOutlasted(secret, current) {
			continue
		}
		for _, like := range SecretTombstones(next, secret) {
			found, err := c.tombstone(like)
			if found != nil && (c.command.GetFromFiles() || c.command.GetFromBackup()) {
				return refuse(proto.Refusal_REFUSAL_CHANGED, "a secret of %s was revoked", like.GetSubject())
			}
			if err := errors.Join(err, c.liftTombstone(like)); err != nil {
				return err
			}
		}
	}
	return nil
}

// admitName lets a person give a removed account's name to a new one. The tombstone stays then, since files still mean the old one.
func (c *commandTx) admitName(like *proto.Tombstone) error {
	found, err := c.tombstone(like)
	switch fromFiles, fromBackup := c.command.GetFromFiles(), c.command.GetFromBackup(); {
	case found == nil, !fromFiles && !fromBackup:
		return err
	case fromFiles && found.GetByFiles(), fromBackup && found.GetWithProject():
		return c.liftTombstone(like)
	}
	return refuse(proto.Refusal_REFUSAL_CHANGED, "%s was removed", like.GetSubject())
}

// IsOutlasted reports whether an account, which may be nil, has a secret for at least as long as that record says.
func IsOutlasted(secret *proto.AccountSecret, in *proto.Account) bool {
	return slices.ContainsFunc(in.GetSecrets(), func(kept *proto.AccountSecret) bool {
		end, keptEnd := secret.GetExpiresUnixMs(), kept.GetExpiresUnixMs()
		return SameSecret(secret, kept) && (keptEnd == 0 || end != 0 && keptEnd >= end)
	})
}

// noteRevoked leaves tombstones for the secrets and the password that are taken from an account. next is nil for its removal.
func (c *commandTx) noteRevoked(current, next *proto.Account) error {
	fromFiles := c.command.GetFromFiles()
	if fromFiles && next == nil {
		return nil
	}
	var revoked []*proto.Tombstone
	for _, secret := range current.GetSecrets() {
		isSame := func(kept *proto.AccountSecret) bool { return SameSecret(secret, kept) }
		isOnlyRedated := fromFiles && slices.ContainsFunc(next.GetSecrets(), isSame)
		// Files from Harbor leave a secret out while they can't tell whether it is current.
		isInDoubt := fromFiles && len(secret.GetImportFingerprint()) > 0 && len(next.GetSecrets()) == 0
		if secretCounts(secret, c.now) && !IsOutlasted(secret, next) && !isOnlyRedated && !isInDoubt {
			revoked = append(revoked, SecretTombstones(current, secret)...)
		}
	}
	// Files never replace a password by an imported hash, and old hashes that they don't know would only help a thief.
	mayBeInFiles := len(current.GetPasswordHash()) > 0 && !current.GetPasswordByHand() && len(current.GetImportFingerprint()) == 0
	if mayBeInFiles && !samePassword(current, next) {
		revoked = append(revoked, &proto.Tombstone{Kind: proto.Tombstone_PASSWORD, Subject: subjectWord(current), Id: string(current.GetPasswordHash())})
	}
	for _, t := range revoked {
		if err := c.leaveTombstone(t); err != nil {
			return err
		}
	}
	return nil
}

// noteRemoved leaves the tombstones of an account that is removed by itself.
func (c *commandTx) noteRemoved(account *proto.Account) error {
	t := AccountTombstone(subjectWord(account))
	t.Project, t.ByFiles = account.GetProject(), c.command.GetFromFiles()
	return errors.Join(c.liftTombstone(t), c.leaveTombstone(t), c.noteRevoked(account, nil)) // That of an earlier namesake may be weaker.
}

// noteRemovedWithProject leaves none for a robot's secrets, so that its project can be restored whole.
func (c *commandTx) noteRemovedWithProject(robot, project string) error {
	t := AccountTombstone("robot:" + robot)
	t.Project, t.WithProject = project, true
	return errors.Join(c.liftTombstone(t), c.leaveTombstone(t))
}
