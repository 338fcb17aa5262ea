package metadata

import (
	"context"
	"errors"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// changeRounds bounds how often a change of an account or of the settings is tried again after a concurrent change.
const changeRounds = 5

// retryOn runs attempt again while it fails with the error of a concurrent change, at most rounds times in all.
func retryOn(conflict error, rounds int, attempt func() error) error {
	for round := 1; ; round++ {
		if err := attempt(); !errors.Is(err, conflict) || round == rounds {
			return err
		}
	}
}

// ChangeAccount applies edit to an account, again if somebody else changes it at the same time, and returns
// the result. Errors: those of edit, ErrAccountUnknown, ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ChangeAccount(ctx context.Context, name string, edit func(*proto.Account) error) (next *proto.Account, err error) {
	err = retryOn(ErrChanged, changeRounds, func() error {
		previous, err := s.Account(ctx, name)
		if err != nil {
			return err
		}
		edited := pb.Clone(previous).(*proto.Account)
		if err := edit(edited); err != nil {
			return err
		}
		next = edited
		return s.PutAccount(ctx, next, previous)
	})
	return next, err
}

// EditAccount creates, changes or deletes an account for somebody who may do so only by the present policy. decide gets the policy and the
// account, nil if there is none, and returns what the account is to be, nil to delete it. It must not change what it gets, and is asked
// again if either has changed before that is in force: the state machine can't decide this itself, since releases may compare names
// differently. Errors: those of decide, ErrAccountUnknown, ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) EditAccount(ctx context.Context, name string, decide func(rules *policy.Compiled, current *proto.Account) (*proto.Account, error)) (next *proto.Account, err error) {
	err = retryOn(ErrChanged, changeRounds, func() error {
		current, err := s.Account(ctx, name)
		if err != nil && !errors.Is(err, ErrAccountUnknown) {
			return err
		}
		rules := s.LocalPolicy()
		decided, err := decide(rules, current)
		if err != nil {
			return err
		}
		next = decided
		revision := new(rules.Revision())
		if next != nil {
			err = s.putAccount(ctx, next, &proto.PutAccount{Previous: current, PolicyRevision: revision, ProjectRevision: projectRevision(rules, next.GetProject())})
		} else {
			deletion := &proto.DeleteAccount{Name: current.GetName(), Previous: current, PolicyRevision: revision, ProjectRevision: projectRevision(rules, current.GetProject())}
			err = s.submit(ctx, deletion)
		}
		return err
	})
	return next, err
}
