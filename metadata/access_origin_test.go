package metadata

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func robotWithSecret(name string) *proto.Account {
	_, secret := NewRobotSecret(time.Now(), 0)
	return &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*proto.AccountSecret{secret}}
}

func TestOriginOfAccounts(t *testing.T) {
	t.Parallel()
	s, _ := openEmptyStore(t, StoreConfig{})
	add := func(by string, account *proto.Account) {
		t.Helper()
		noError(t, s.PutAccount(WithAccount(t.Context(), by), account, nil))
	}
	want := func(name, origin string) {
		t.Helper()
		account, err := s.LocalAccount(name)
		noError(t, err)
		got := "by " + account.GetCreatedBy()
		for _, secret := range account.GetSecrets() {
			got += fmt.Sprint(", ", secret.GetSeenBy(), IsSeenKnown(secret))
		}
		if got != origin {
			t.Errorf("%s is %s, want %s", name, got, origin)
		}
	}
	raiseTo(t, s, 2)
	add("user:lea", robotWithSecret("old"))
	want("old", "by , [] false")
	newer := robotWithSecret("newer")
	newer.CreatedBy, newer.Secrets[0].SeenBy = "user:bob", []string{"user:bob"}
	if err := s.PutAccount(t.Context(), newer, nil); !errors.Is(err, ErrLevel) {
		t.Errorf("an origin at level 2: %v", err)
	}

	raiseTo(t, s, AccountOriginLevel)
	newer.Name = "first" // What a proposer says of the origin does not count.
	add("user:lea", newer)
	want("first", "by user:lea, [user:lea] true")
	add("robot:first", robotWithSecret("second"))
	add("robot:second", robotWithSecret("third"))
	noError(t, s.DeleteAccount(t.Context(), "second"))
	want("third", "by robot:second, [robot:second robot:first user:lea] true")
	add("robot:second", robotWithSecret("late"))
	want("late", "by robot:second, [robot:second] false")
	add("robot:old", robotWithSecret("heir"))
	want("heir", "by robot:old, [robot:old] false")

	_, err := s.ChangeAccount(WithAccount(t.Context(), "user:bob"), "old", func(a *proto.Account) error {
		a.Secrets = append(a.Secrets, robotWithSecret("").Secrets...)
		return nil
	})
	noError(t, err)
	want("old", "by , [] false, [user:bob] true")

	// A restore neither becomes the creator, nor makes an unknown secret look known, nor revives an invitation.
	operator := WithAccount(t.Context(), "operator")
	newer.Name = "restored"
	newer.Secrets = append(newer.Secrets, robotWithSecret("").Secrets...)
	noError(t, s.RestoreAccount(operator, newer))
	want("restored", "by user:bob, [user:bob] true, [] false")
	code, invitation := NewInvitation("ann", time.Now().Add(time.Hour))
	noError(t, s.RestoreAccount(operator, &proto.Account{Name: "ann", Kind: proto.AccountKind_ACCOUNT_KIND_USER, Invitation: invitation}))
	if ann, err := s.LocalAccount("ann"); err != nil || IsInvitedBy(ann, code) {
		t.Errorf("the invitation has come back (%v)", err)
	}
	if hidden := string(HideSecrets([]byte("/#" + code))); hidden != "/#(secret)" {
		t.Errorf("a log would have %s", hidden)
	}

	maker := "user:lea"
	for i := range maxSeenBy + 1 {
		add(maker, robotWithSecret(fmt.Sprint("r", i)))
		maker = fmt.Sprint("robot:r", i)
	}
	last, err := s.LocalAccount(fmt.Sprint("r", maxSeenBy))
	if secret := last.GetSecrets()[0]; err != nil || len(secret.SeenBy) != maxSeenBy || slices.Contains(secret.SeenBy, "user:lea") || IsSeenKnown(secret) {
		t.Errorf("the end of a long chain has %v (%v)", secret, err)
	}
}

func TestAccountUse(t *testing.T) {
	t.Parallel()
	now := time.UnixMilli(1_800_000_000_000)
	s, _ := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }})
	flush := func(commands uint64, used time.Time) {
		t.Helper()
		before, _ := s.machine.Applied()
		noError(t, s.FlushAccountUse(t.Context()))
		after, _ := s.machine.Applied()
		account, err := s.LocalAccount("ci")
		noError(t, err)
		if got, err := s.LocalLastUse(account); err != nil || !got.Equal(used) || after-before != commands {
			t.Errorf("after %d commands the last use is %v (%v), want %d and %v", after-before, got, err, commands, used)
		}
	}
	raiseTo(t, s, 2)
	noError(t, s.PutAccount(t.Context(), robotWithSecret("ci"), nil))
	flush(0, time.Time{})

	raiseTo(t, s, AccountOriginLevel)
	account, err := s.LocalAccount("ci")
	noError(t, err)
	changes, first := dump(t, s.machine, string(bucketChanges)), now
	s.NoteAccountUse("ci")
	s.NoteAccountUse("gone")
	flush(1, first)
	now = now.Add(accountUseStep - time.Second)
	s.NoteAccountUse("ci")
	flush(0, first)
	now = now.Add(time.Second)
	s.NoteAccountUse("ci")
	flush(1, now)
	noError(t, s.RecordAccountUse(t.Context(), &proto.RecordAccountUse{Uses: []*proto.AccountUse{{Name: "ci", UsedUnixMs: first.UnixMilli()}}}))
	flush(0, now)
	if dump(t, s.machine, string(bucketChanges)) != changes {
		t.Error("uses are on the trail")
	}
	noError(t, s.PutAccount(t.Context(), account, account)) // It still is as it was read.

	// A later account of the name gets neither the record, nor what a node has yet to write.
	s.NoteAccountUse("ci")
	noError(t, s.DeleteAccount(t.Context(), "ci"))
	now = now.Add(time.Second)
	noError(t, s.PutAccount(t.Context(), robotWithSecret("ci"), nil))
	flush(1, time.Time{})
}
