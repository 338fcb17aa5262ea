package transfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/metadata/policy"
)

// ErrUntold says that an end does not tell which of its repositories are private.
var ErrUntold = errors.New("it has no private projects")

// Projects is an end that may know which of its repositories are in private projects. The repository need not exist.
type Projects interface {
	// IsPrivate may fail with ErrUntold.
	IsPrivate(ctx context.Context, repository string) (bool, error)
}

// isPrivate asks an end of any kind.
func isPrivate(ctx context.Context, p *patience, end any, repository string) (private bool, err error) {
	projects, tells := end.(Projects)
	if !tells {
		return false, ErrUntold
	}
	err = p.do(ctx, func() (err error) {
		private, err = projects.IsPrivate(ctx, repository)
		return err
	})
	return private, err
}

// checkPrivacy fails if the copy would open a private project. A target that tells nothing is a file, or a registry with rules of its own.
func (r *repository) checkPrivacy(ctx context.Context) error {
	isUnnamed := r.ReachesPrivate != nil && !r.ReachesPrivate(r.From)
	if _, tells := r.target.(Projects); !isUnnamed && (!tells || r.PublishPrivate || r.SameRegistry) {
		return nil
	}
	switch private, err := isPrivate(ctx, &r.reads, r.source, r.From); {
	case errors.Is(err, ErrUntold), err == nil && !private:
		return nil
	case err != nil:
		return fmt.Errorf("ask whether it is private: %w", err)
	case isUnnamed:
		return Errorf(ErrExcluded, "%s", leftOutAsPrivate(r.From))
	}
	switch private, err := isPrivate(ctx, &r.writes, r.target, r.To); {
	case errors.Is(err, ErrUntold), private:
		return nil
	case err != nil:
		return fmt.Errorf("ask whether %s is private: %w", r.To, err)
	}
	return fmt.Errorf("it is in a private project, and its copy %s would not be: make %s a private project at the target, "+
		"choose another prefix, or give --publish-private", r.To, policy.ProjectName(r.To))
}

func leftOutAsPrivate(repository string) string {
	return "is left out, since only a pattern like " + policy.ProjectName(repository) + "/** reaches into its private project"
}
