package metadata

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/proto"
)

// Precheck refuses a command that the cluster's level does not allow, or that has an invalid account, group of edges, or times in its settings.
// It proposes nothing, and is for those who check many changes before they make the first. Errors: ErrLevel, ErrInvalid.
func (s *Store) Precheck(command *proto.Command) error {
	if err := checkLevel(command, s.Level()); err != nil {
		return err
	}
	if kind := kindOf(command); kind.precheck != nil {
		return asInvalid(kind.precheck(command))
	}
	return nil
}

// LocalFirstBelow returns a repository of this node's state that has an upstream's prefix; empty if there is none.
func (s *Store) LocalFirstBelow(upstream string) (string, error) {
	return s.readLocal(func(v view) (string, error) { return v.firstBelow(upstream) })
}

// DeleteEmptyUpstream deletes an upstream that has no repositories. Errors: ErrChanged if it has some or is gone, ErrLevel,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteEmptyUpstream(ctx context.Context, name string) error {
	return s.submit(ctx, &proto.DeleteUpstream{Name: name})
}

// asInvalid turns a refusal of the state machine into the error that its proposer would get.
func asInvalid(err error) error {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refusalError(refused.result)
	}
	return err
}
