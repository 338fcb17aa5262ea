package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// A repository of a user's project records whether the default upstream has its name, so that pulls need not ask.

func init() {
	declareCommand((*commandTx).putNameCheck, commandKind{level: ProjectsLevel, atStandby: true})
}

func (c *commandTx) putNameCheck(command *proto.PutNameCheck) error {
	repository, check := command.GetRepository(), command.GetCheck()
	if !isName(repository) || check.GetUpstreamUrl() == "" {
		return invalid("check of the name %q", repository)
	}
	if err := c.requireRepository(repository); err != nil {
		return err
	}
	var record proto.Repository
	if err := c.MustRecord(bucketRepositories, keyOf(repository), &record); err != nil {
		return err
	}
	record.NameCheck = &proto.NameCheck{UpstreamUrl: check.GetUpstreamUrl(), Taken: check.GetTaken(), CheckedUnixMs: c.now}
	return c.put(bucketRepositories, keyOf(repository), &record)
}

// PutNameCheck records what the default upstream has said about a repository's name. Errors: ErrRepositoryUnknown, ErrInvalid, ErrLevel,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutNameCheck(ctx context.Context, repository string, check *proto.NameCheck) error {
	return s.submit(ctx, &proto.PutNameCheck{Repository: repository, Check: check})
}

// NameUse says what is stored under the name of a repository.
type NameUse struct {
	// Exists is true from the first blob on, and HasImages while there is a manifest.
	Exists, HasImages bool
	// Check is the last one that was recorded, or nil.
	Check *proto.NameCheck
}

// LocalNameUse looks a repository up in this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalNameUse(repository string) (use NameUse, err error) {
	err = s.machine.view(func(v view) error {
		var record proto.Repository
		if use.Exists, err = v.Record(bucketRepositories, keyOf(repository), &record); err != nil || !use.Exists {
			return err
		}
		use.Check = record.GetNameCheck()
		use.HasImages, err = v.HasPrefix(bucketManifestAges, keyOf(repository, ""))
		return err
	})
	return use, err
}
