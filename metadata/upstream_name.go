package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// A name without an upstream's prefix becomes the cluster's once: by an operator's project, or by its first push, before which the
// default upstream is asked. When its repository is deleted, a tombstone keeps it the cluster's.

func init() {
	declareCommand((*commandTx).putNameCheck, commandKind{level: ProjectsLevel, atStandby: true})
}

// putNameCheck is in the logs of releases up to 0.7.0.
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

// NameClaim says why a name is the cluster's.
type NameClaim int

// The claims to a name.
const (
	// Unclaimed names are the default upstream's.
	Unclaimed NameClaim = iota
	ClaimedByProject
	ClaimedByPush
	ClaimedByTombstone
)

// NameClaim says whose a name is. Only Unclaimed asks other nodes, as CatchUpForContent does. Error: ErrUnavailable.
func (s *Store) NameClaim(ctx context.Context, name string) (claim NameClaim, err error) {
	look := func(v view) (err error) {
		claim, err = s.nameClaim(v, name)
		return err
	}
	if err = s.machine.view(look); err == nil && claim == Unclaimed {
		err = s.readContent(ctx, look)
	}
	return claim, err
}

func (s *Store) nameClaim(v view, name string) (NameClaim, error) {
	project := s.LocalPolicy().Project(name)
	if project != nil && !project.SelfService || name == FeedRepository {
		return ClaimedByProject, nil
	}
	record, err := v.findRecord[*proto.Repository](bucketRepositories, keyOf(name))
	switch {
	case err != nil:
		return Unclaimed, err
	case wasRefusedAsTaken(project, record):
		return Unclaimed, nil
	case record != nil:
		return ClaimedByPush, nil
	}
	if deleted, err := v.tombstone(nameTombstone(name)); deleted == nil {
		return Unclaimed, err
	}
	return ClaimedByTombstone, nil
}

// NameUse says what is stored under the name of a repository.
type NameUse struct {
	// Exists is true from the first blob on, and HasImages while there is a manifest.
	Exists, HasImages bool
}

// LocalNameUse looks a repository up in this node's state. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalNameUse(repository string) (use NameUse, err error) {
	err = s.machine.view(func(v view) error {
		if use.Exists, err = v.Has(bucketRepositories, keyOf(repository)); err != nil || !use.Exists {
			return err
		}
		use.HasImages, err = v.HasPrefix(bucketManifestAges, keyOf(repository, ""))
		return err
	})
	return use, err
}
