package rescue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// repeatRevocations disables each account from which a lost change took a way to log in, and copies the tombstones of
// the lost changes. Disabling can be undone. An account that was changed since stays as it is, also in a repeated run.
func repeatRevocations(ctx context.Context, old, cluster *metadata.Store, parted fork, report *report) error {
	if len(parted.lost) == 0 || !cluster.IsPrimary() { // A standby gets all of that from its primary.
		return nil
	}
	changedSince := accountsIn(parted.since)
	for _, name := range accountsIn(parted.lost) {
		was, oldErr := accountOrNil(old, name)
		is, err := accountOrNil(cluster, name)
		if err := errors.Join(oldErr, err); err != nil {
			return fmt.Errorf("compare the account %s with the old state's: %w", name, err)
		}
		if slices.Contains(changedSince, name) || !logsInAgain(was, is) {
			continue
		}
		_, err = cluster.ChangeAccount(ctx, name, func(record *proto.Account) error {
			record.Disabled = true
			return nil
		})
		if err != nil {
			return fmt.Errorf("disable %s, whose login was revoked: %w", name, err)
		}
		report.line(outcomeDisabled, metadata.SubjectOf(is).String(), contrastAccounts(was, is))
	}
	tombstones, err := old.LocalTombstonesSince(parted.lost[0].GetTimeUnixMs())
	if err == nil && cluster.Level() >= metadata.TombstonesLevel {
		err = cluster.AddTombstones(ctx, tombstones)
	}
	if err != nil {
		return fmt.Errorf("copy the old state's tombstones: %w", err)
	}
	return nil
}

// accountsIn returns the names of the accounts that some changes are about.
func accountsIn(changes []*proto.Change) (names []string) {
	for _, change := range changes {
		action := change.GetAction()
		if action == proto.ChangeAction_CHANGE_ACTION_ACCOUNT_CHANGED || action == proto.ChangeAction_CHANGE_ACTION_ACCOUNT_DELETED {
			names = append(names, change.GetSubject())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// logsInAgain reports whether the cluster's account takes a login that the old state's did not. Either may be nil.
func logsInAgain(was, is *proto.Account) bool {
	switch {
	case is == nil || is.GetDisabled():
		return false
	case was == nil || was.GetDisabled():
		return true
	case len(is.GetPasswordHash()) > 0 && !bytes.Equal(was.GetPasswordHash(), is.GetPasswordHash()):
		return true
	}
	return slices.ContainsFunc(is.GetSecrets(), func(secret *proto.AccountSecret) bool { return !metadata.IsOutlasted(secret, was) })
}
