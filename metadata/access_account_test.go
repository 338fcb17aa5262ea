package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/proto"
)

// TestAccountNames: accounts are called as people and mailboxes are, and no two differ in their case only.
func TestAccountNames(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, accountNamesLevel)
	ctx := t.Context()
	for _, name := range []string{"Jürgen Groß", "me@example.com", "Ann", "ns+robot", "CORP\\ann", "ns/robot", strings.Repeat("x", nameBytes)} {
		if err := s.PutAccount(ctx, userOf(name, "Team A", "developers"), nil); err != nil {
			t.Errorf("%q: %v", name, err)
		}
		if err := s.PutAccount(ctx, userOf(strings.ToUpper(name)), nil); !errors.Is(err, ErrChanged) {
			t.Errorf("%q in upper case: %v", name, err)
		}
		account, err := s.LocalAccount(" " + name)
		if err != nil || account.GetName() != strings.ToLower(name) || !slices.Equal(account.GetGroups(), []string{"team a", "developers"}) {
			t.Errorf("%q is %v (%v)", name, account, err)
		}
	}
	if _, err := s.ChangeAccount(ctx, "ANN", func(a *proto.Account) error { a.Disabled = true; return nil }); err != nil {
		t.Error(err)
	}
	if err := s.DeleteAccount(ctx, "JÜRGEN groß"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", " ", "a:b", "sso\uff1aann", "a*", "a?", "a\nb", "-x", "_oidc", ".", "a\xff", "\u0085", strings.Repeat("x", nameBytes+1)} {
		if err := s.PutAccount(ctx, userOf(name), nil); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", name, err)
		}
		if err := s.PutAccount(ctx, userOf("x", name), nil); !errors.Is(err, ErrInvalid) {
			t.Errorf("group %q: %v", name, err)
		}
	}
	checkInvariants(t, log.machine)
}

// TestNamesOfLaterLevels: below their level new names are refused, by the store before they reach the log, and by the
// state machine as every program of the first release does.
func TestNamesOfLaterLevels(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	policyFor := func(subject string) *proto.Policy {
		p := immutablePolicy("v*")
		p.Rules[0].Subjects = []string{subject}
		return p
	}
	if err := s.PutAccount(t.Context(), userOf("Ann"), nil); err != nil {
		t.Errorf("a name that the first release has, in another case: %v", err)
	}
	account := func(account *proto.Account) *proto.Command {
		return &proto.Command{Body: &proto.Command_PutAccount{PutAccount: &proto.PutAccount{Account: account}}}
	}
	rules := func(subject string) *proto.Command {
		return &proto.Command{Body: &proto.Command_PutPolicy{PutPolicy: &proto.PutPolicy{Policy: policyFor(subject)}}}
	}
	commands := []*proto.Command{
		account(userOf("me@example.com")), account(userOf("bob", "team a")), account(userOf(strings.Repeat("x", 64))),
		rules("user:Jürgen Groß"), rules("user:gh:**"), rules("group:" + strings.Repeat("x", 201)),
	}
	for i, command := range commands {
		if _, err := s.propose(t.Context(), command); !errors.Is(err, ErrLevel) {
			t.Errorf("%v at level 1: %v", command.GetBody(), err)
		}
		command.RequestId, command.Account = requestID(uint64(i)), ""
		log.last++
		results, err := log.machine.Apply([]consensus.Entry{entryOf(t, log.last, command)})
		result := &proto.Result{}
		if err != nil || pb.Unmarshal(results[0], result) != nil || result.GetRefusal() != proto.Refusal_REFUSAL_INVALID {
			t.Errorf("%v in the log at level 1: %v, %v", command.GetBody(), result, err)
		}
	}
	raiseTo(t, s, accountNamesLevel)
	for _, command := range commands[:4] {
		if _, err := s.propose(t.Context(), command); err != nil {
			t.Errorf("%v at level %d: %v", command.GetBody(), accountNamesLevel, err)
		}
	}
}
