package metadata

import (
	"context"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ensureRepository creates the repository if it does not exist. The first blob or manifest does that; an upload that
// has only begun does not.
func (c *commandTx) ensureRepository(repository string) error {
	exists, err := c.Has(bucketRepositories, keyOf(repository))
	if err != nil || exists {
		return err
	}
	if err := c.checkRepositoryLimit(policy.ProjectName(repository)); err != nil {
		return err
	}
	if err := c.put(bucketRepositories, keyOf(repository), &proto.Repository{CreatedUnixMs: c.now}); err != nil {
		return err
	}
	if err := c.list(repository); err != nil {
		return err
	}
	if !c.command.GetFromBackup() { // A restore creates a deleted repository for a moment, to fill its history.
		if err := c.liftTombstone(nameTombstone(repository)); err != nil {
			return err
		}
	}
	c.names = append(c.names, nameChange{repository, true})
	return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_REPOSITORY_CREATED, Repository: repository})
}

// requireRepository refuses a command on a repository that does not exist.
func (c *commandTx) requireRepository(repository string) error {
	exists, err := c.Has(bucketRepositories, keyOf(repository))
	if err == nil && !exists {
		err = refuse(proto.Refusal_REFUSAL_REPOSITORY_UNKNOWN, "repository %q", repository)
	}
	return err
}

// notFound returns the error of a read that found nothing in the repository: ErrRepositoryUnknown if the repository
// does not exist, otherwise unknown.
func (v view) notFound(repository string, unknown error) error {
	exists, err := v.Has(bucketRepositories, keyOf(repository))
	if err == nil && !exists {
		return ErrRepositoryUnknown
	}
	if err != nil {
		return err
	}
	return unknown
}

// Repositories returns at most limit names, after the given one in byte order, and whether there are more. Error:
// ErrUnavailable.
func (s *Store) Repositories(ctx context.Context, after string, limit int) (repositories []string, more bool, err error) {
	return readPage(ctx, s.readNamed, bucketRepositories, span{After: []byte(after)}, limit)
}

// maxPage bounds how many names one call returns. Callers ask again for more.
const maxPage = 10_000

func pageLimit(limit int) int { return max(0, min(limit, maxPage)) }

// wasRefusedAsTaken reports whether an earlier release has found that the upstream has the name of a user's
// repository, and has refused it since. That name stays the upstream's.
func wasRefusedAsTaken(project *policy.Project, record *proto.Repository) bool {
	return project != nil && project.SelfService && record.GetNameCheck().GetTaken()
}
