package metadata

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func teamRobot(name, repositories string) *proto.Account {
	return &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Rules: []*proto.PolicyRule{{Repositories: []string{repositories}, Rights: []string{"push"}}}}
}

// Whoever decides by the policy or by what an account was is asked again if that changes before the edit is in force.
func TestEditAccountDecidesAgain(t *testing.T) {
	t.Parallel()
	s, log := openEmptyStore(t, StoreConfig{})
	if _, err := s.EditAccount(t.Context(), "ci", func(*policy.Compiled, *proto.Account) (*proto.Account, error) { return teamRobot("ci", "a"), nil }); !errors.Is(err, ErrLevel) {
		t.Errorf("at level 1: %v", err)
	}
	raiseTo(t, s, ownRulesLevel)

	// edit has something happen during the first decision, and returns how often it was asked to decide.
	edit := func(meanwhile func() error, next *proto.Account) (rounds int, err error) {
		_, err = s.EditAccount(t.Context(), "CI", func(_ *policy.Compiled, current *proto.Account) (*proto.Account, error) {
			rounds++
			if rounds == 1 {
				if err := meanwhile(); err != nil {
					t.Fatal(err)
				}
			}
			if current.GetDisabled() {
				return nil, errors.New("somebody has disabled it")
			}
			return next, nil
		})
		return rounds, err
	}
	newPolicy := func() error { return s.PutPolicy(t.Context(), s.LocalPolicy().Revision(), immutablePolicy("v*")) }
	nothing := func() error { return nil }
	disable := func() error {
		_, err := s.ChangeAccount(t.Context(), "ci", func(a *proto.Account) error { a.Disabled = true; return nil })
		return err
	}
	if rounds, err := edit(newPolicy, teamRobot("ci", "a")); rounds != 2 || err != nil {
		t.Errorf("created while the policy changes: %d rounds, %v", rounds, err)
	}
	if rounds, err := edit(newPolicy, nil); rounds != 2 || err != nil {
		t.Errorf("deleted while the policy changes: %d rounds, %v", rounds, err)
	}
	if rounds, err := edit(func() error { return s.PutAccount(t.Context(), teamRobot("ci", "b"), nil) }, teamRobot("ci", "a")); rounds != 2 || err != nil {
		t.Errorf("created while somebody else creates it: %d rounds, %v", rounds, err)
	}
	if rounds, err := edit(nothing, teamRobot("ci", "c")); rounds != 1 || err != nil {
		t.Errorf("changed: %d rounds, %v", rounds, err)
	}
	if rounds, err := edit(disable, nil); rounds != 2 || err == nil {
		t.Errorf("deleted while somebody disables it: %d rounds, %v", rounds, err)
	}
	ci, err := s.LocalAccount("ci")
	if err != nil {
		t.Fatal(err)
	}
	if rights := s.LocalPolicy().Rights(SubjectOf(ci), "c"); rights != policy.Pull|policy.Push {
		t.Errorf("it may %v in c", rights)
	}
	checkInvariants(t, log.machine)
}
