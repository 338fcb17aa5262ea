package access

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// RestoredAccess is part of a backup's policy and accounts, sent over the operator's
// socket. Secret: it has password hashes.
type RestoredAccess struct {
	// Policy is an encoded atoll.Policy, Accounts are encoded atoll.Account.
	Policy   []byte   `json:"policy,omitempty"`
	Accounts [][]byte `json:"accounts,omitempty"`
	// Definitions has the records of metadata.Definition, by their kinds.
	Definitions map[string][]byte `json:"definitions,omitempty"`
}

// AccessRestored says what RestoreAccess has added.
type AccessRestored struct {
	// Policy says that the policy was restored; false if the cluster already had one.
	Policy bool `json:"policy"`
	// Accounts counts the new ones; names that were taken are skipped.
	Accounts uint64 `json:"accounts"`
	// Administrator says that one of them has replaced the user that 'atoll init' had made.
	Administrator bool `json:"administrator,omitempty"`
	// Shadowed names the skipped ones whose password or secrets differ here, each followed by a space.
	Shadowed string `json:"shadowed,omitempty"`
	// Removed names those that are left out, since they were removed here, and Revoked those that come without their revoked secrets.
	Removed string `json:"removed,omitempty"`
	Revoked string `json:"revoked,omitempty"`
}

// RestoreAccess adds the policy and accounts that the cluster lacks. It can be repeated.
func (o *Access) RestoreAccess(ctx context.Context, part RestoredAccess) (AccessRestored, error) {
	if err := o.CheckAudit(); err != nil {
		return AccessRestored{}, err
	}
	done, err := o.restoreAccess(ctx, part)
	o.RecordChange(ctx, "restore", "accounts and policy", fmt.Sprintf("policy %v, %d accounts", done.Policy, done.Accounts), err)
	return done, err
}

func (o *Access) restoreAccess(ctx context.Context, part RestoredAccess) (done AccessRestored, err error) {
	if len(part.Policy) > 0 {
		restored := &atoll.Policy{}
		if err := pb.Unmarshal(part.Policy, restored); err != nil {
			return done, socket.Refusal("decode policy: " + err.Error())
		}
		switch err := o.Store.PutPolicy(ctx, 0, restored); {
		case err == nil:
			done.Policy = true
		case !errors.Is(err, metadata.ErrChanged):
			return done, explainAccess(err)
		}
	}
	for _, encoded := range part.Accounts {
		account := &atoll.Account{}
		if err := pb.Unmarshal(encoded, account); err != nil {
			return done, socket.Refusal("decode account: " + err.Error())
		}
		if err := o.restoreAccount(ctx, account, &done); err != nil {
			return done, explainAccess(err)
		}
	}
	return done, o.restoreDefinitions(ctx, part)
}

func (o *Access) restoreAccount(ctx context.Context, account *atoll.Account, done *AccessRestored) error {
	secrets := len(account.GetSecrets())
	account.Secrets = slices.DeleteFunc(account.Secrets, func(secret *atoll.AccountSecret) bool {
		revoked, _ := o.Store.LocalTombstone(metadata.SecretTombstones(account, secret)...) // The command checks again.
		return revoked != nil
	})
	err := o.Store.RestoreAccount(ctx, account)
	if err == nil {
		done.Accounts++
	}
	if err == nil && len(account.GetSecrets()) < secrets {
		done.Revoked += account.GetName() + " "
	}
	if !errors.Is(err, metadata.ErrChanged) {
		return err
	}
	present, err := o.Store.Account(ctx, account.GetName())
	if errors.Is(err, metadata.ErrAccountUnknown) { // It has been removed, or its project has.
		done.Removed += account.GetName() + " "
		return nil
	}
	if err != nil || hasSameLogins(present, account) {
		return err
	}
	untouched := present.GetDescription() == access.MadeByInit &&
		present.GetUpdatedUnixMs() == present.GetCreatedUnixMs()
	if !untouched || present.GetKind() != account.GetKind() {
		done.Shadowed += account.GetName() + " "
		return nil
	}
	account.Invitation = nil
	if err := o.Store.PutAccount(ctx, account, present); err != nil {
		return err
	}
	done.Accounts++
	done.Administrator = true
	return nil
}

func hasSameLogins(a, b *atoll.Account) bool {
	return slices.Equal(a.GetPasswordHash(), b.GetPasswordHash()) && slices.EqualFunc(a.GetSecrets(), b.GetSecrets(), metadata.SameSecret)
}

func (o *Access) restoreDefinitions(ctx context.Context, part RestoredAccess) error {
	for kind, record := range part.Definitions {
		if o.RestoreDefinition == nil {
			return socket.Refusal("this node can't restore a " + kind)
		}
		if err := o.RestoreDefinition(ctx, kind, record); err != nil && !errors.Is(err, metadata.ErrChanged) {
			return explainAccess(err)
		}
	}
	return nil
}
