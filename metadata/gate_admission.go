package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// metadata/gate/DESIGN.md explains admissions, bans and exceptions.

const (
	// GatesLevel is the level from which there are gates.
	GatesLevel = 3
	// keptAdmissionsLevel is the level from which an admission lasts while history keeps its manifest.
	keptAdmissionsLevel = 4
	// pusherTime is how long the account that first pushed a manifest may read it, so that it can sign it.
	pusherTime = time.Hour
	// maxProofs, maxExaminations and maxExemptReads bound an admission. The oldest proofs and examinations give way.
	maxProofs       = 64
	maxExaminations = 8
	maxExemptReads  = 16
	// maxIndexesAbove bounds the indexes in which a part looks for proofs.
	maxIndexesAbove = 1024
	// admissionBatchBytes is about how much of a backup's admissions one command restores.
	admissionBatchBytes = 64 << 10
)

// The kinds of definitions about gates, with the types of their records.
const (
	DefinesAdmissions = "admissions" // proto.Admit
	DefinesRuling     = "ruling"     // proto.Ruling
)

// bucketAdmissions has the admissions by repository 0 digest.
var bucketAdmissions = declareBucket("admissions", GatesLevel, &proto.Admission{}, restored(), NotDumped)

func init() {
	declareDefinitions(DefinesAdmissions, (*Store).defineAdmissions)
	declareCommand((*commandTx).admitManifests, commandKind{level: GatesLevel, atStandby: true})
	declareCommand((*commandTx).noteExemptRead, commandKind{level: GatesLevel, atStandby: true})
}

// admitManifests refuses the command if its image is gone, and leaves out parts that are.
func (c *commandTx) admitManifests(command *proto.Admit) error {
	for i, facts := range command.GetAdmissions() {
		repository, digest := facts.GetRepository(), facts.GetDigest()
		admission, present, err := c.admissionToChange(repository, digest)
		switch restored := c.command.GetFromBackup(); {
		case err != nil:
			return err
		case !present && !restored && i == 0:
			return refuse(proto.Refusal_REFUSAL_MANIFEST_UNKNOWN, "%s in repository %q", digest, repository)
		case !present && !restored:
			continue
		case restored && pb.Size(admission) == 0:
			admission.ExemptReads, _ = addNew(nil, facts.GetExemptReads(), maxExemptReads)
		}
		var proven, examined bool
		admission.Proofs, proven = addNew(admission.GetProofs(), facts.GetProofs(), maxProofs)
		admission.Examinations, examined = addNew(admission.GetExaminations(), facts.GetExaminations(), maxExaminations)
		if !proven && !examined && !c.command.GetFromBackup() {
			continue
		}
		if admission.AdmittedUnixMs = c.now; c.command.GetFromBackup() {
			admission.AdmittedUnixMs = facts.GetAdmittedUnixMs()
		}
		err = c.put(bucketAdmissions, keyOf(repository, digest), admission)
		if err == nil && i == 0 && isPrimary(c.site) {
			err = c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_MANIFEST_ADMITTED, Repository: repository, NewDigest: digest})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addNew appends the messages that a list lacks, and keeps the last ones up to a limit.
func addNew[M pb.Message](list, more []M, limit int) (_ []M, added bool) {
	for _, m := range more {
		if !slices.ContainsFunc(list, func(known M) bool { return pb.Equal(known, m) }) {
			list, added = append(list, m), true
			list = list[max(0, len(list)-limit):]
		}
	}
	return list, added
}

// admissionToChange returns an admission, empty if there is none, and whether its manifest is present.
func (c *commandTx) admissionToChange(repository, digest string) (admission *proto.Admission, present bool, err error) {
	if !isName(repository) || !isName(digest) {
		return nil, false, invalid("repository %q, digest %q", repository, digest)
	}
	admission = &proto.Admission{}
	_, recordErr := c.Record(bucketAdmissions, keyOf(repository, digest), admission)
	present, err = c.Has(bucketManifestAges, keyOf(repository, digest))
	return admission, present, errors.Join(recordErr, err)
}

func (c *commandTx) noteExemptRead(command *proto.NoteExemptRead) error {
	repository, digest := command.GetRepository(), command.GetDigest()
	admission, present, err := c.admissionToChange(repository, digest)
	if err != nil || !present || !lacksExemptRead(admission, c.account, command.GetByRight()) {
		return err
	}
	admission.ExemptReads = append(admission.ExemptReads, &proto.ExemptRead{Account: c.account, TimeUnixMs: c.now, ByRight: command.GetByRight()})
	return c.put(bucketAdmissions, keyOf(repository, digest), admission)
}

// lacksExemptRead reports whether an account's read is yet to be recorded. The first pusher's always has room.
func lacksExemptRead(admission *proto.Admission, account string, byRight bool) bool {
	reads := admission.GetExemptReads()
	return (!byRight || len(reads) < maxExemptReads-1) && len(reads) < maxExemptReads &&
		!slices.ContainsFunc(reads, func(read *proto.ExemptRead) bool { return read.GetAccount() == account })
}

func (c *commandTx) dropAdmission(repository, digest string) error {
	if c.level < GatesLevel {
		return nil
	}
	return c.Remove(bucketAdmissions, keyOf(repository, digest))
}

// LocalCase returns what this node's state says about a manifest, without asking other nodes. It looks at the indexes that list the
// manifest only until enough is true.
func (s *Store) LocalCase(repository, digest string, enough func(*gate.Case) bool) (*gate.Case, error) {
	c := &gate.Case{Repository: repository, Digest: digest, Signer: s.LocalSigner, Rulings: s.LocalRulings(), Now: s.cfg.Now()}
	return c, s.machine.view(func(v view) error {
		c.Admission = &proto.Admission{}
		if _, err := v.Record(bucketAdmissions, keyOf(repository, digest), c.Admission); err != nil {
			return err
		}
		isEnough := enough(c) // It may replace the rulings.
		if err := errors.Join(v.addPlatforms(c), v.addIndexes(c)); err != nil || isEnough {
			return err
		}
		return v.addInherited(c, enough)
	})
}

// addIndexes lets the ban of an index cover parts that it does not name, since the index was not here when it was made.
func (v view) addIndexes(c *gate.Case) (err error) {
	if c.Rulings.HasBans() {
		c.Indexes, err = v.indexesAbove(c.Repository, c.Digest, maxIndexesAbove, bucketManifestParents, bucketDeletedParents)
	}
	return err
}

// addInherited adds the proofs of the indexes above a manifest until enough is true. None comes from a banned index, or through one.
func (v view) addInherited(c *gate.Case, enough func(*gate.Case) bool) error {
	left := maxIndexesAbove
	return walk([]string{c.Digest}, func(digest string) ([]string, error) {
		if digest != c.Digest {
			above, err := v.findRecord[*proto.Admission](bucketAdmissions, keyOf(c.Repository, digest))
			c.Inherited = append(c.Inherited, above.GetProofs()...)
			if err != nil || len(above.GetProofs()) > 0 && enough(c) {
				return nil, cmp.Or(err, errStop)
			}
		}
		indexes, _, err := v.Suffixes(bucketManifestParents, span{Prefix: keyOf(c.Repository, digest, "")}, left)
		indexes = slices.DeleteFunc(indexes, func(index string) bool { return c.Rulings.Ban(c.Repository, index, c.Now) != nil })
		left -= len(indexes)
		return indexes, err
	})
}

// LocalFirstPusher returns the account that has brought a manifest into its repository less than pusherTime ago, or an empty string.
// It reads the record of changes, so it also knows those who pushed before there was a gate.
func (s *Store) LocalFirstPusher(repository string, manifest *proto.Manifest) (account string, _ error) {
	pushed := manifest.GetCreatedUnixMs()
	if s.cfg.Now().Sub(time.UnixMilli(pushed)) >= pusherTime {
		return "", nil
	}
	named := namedChanges{
		repository: repository, limit: 1,
		ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < pushed },
		skips: func(c RecordedChange) bool {
			return c.GetAction() != proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED || c.GetNewDigest() != manifest.GetDigest() ||
				c.GetTimeUnixMs() != pushed || c.GetCause() != proto.ChangeCause_CHANGE_CAUSE_UNSPECIFIED
		},
	}
	err := s.machine.view(func(v view) error {
		named.view = v
		return named.read()
	})
	if err != nil || len(named.found) == 0 {
		return "", err
	}
	return named.found[0].GetAccount(), nil
}

// Admit adds facts to the admissions of an image and its parts. Errors: ErrManifestUnknown, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) Admit(ctx context.Context, facts []*proto.Admission) error {
	return s.submit(ctx, &proto.Admit{Admissions: facts})
}

// NoteExemptRead records that an account reads a manifest which a gate refuses, unless that is on record. Errors:
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) NoteExemptRead(ctx context.Context, c *gate.Case, account string, byRight bool) error {
	if !lacksExemptRead(c.Admission, account, byRight) {
		return nil
	}
	return s.submit(WithAccount(ctx, account), &proto.NoteExemptRead{
		Repository: c.Repository, Digest: c.Digest, ByRight: byRight,
	})
}

// defineAdmissions adds the admissions to a backup's definitions, in batches.
func (s *Store) defineAdmissions(define defineFunc) error {
	batch, size := &proto.Admit{}, 0
	flush := func() {
		if size > 0 {
			define("from "+batch.GetAdmissions()[0].GetRepository(), batch)
		}
		batch, size = &proto.Admit{}, 0
	}
	defer flush()
	return s.visitRecords(bucketAdmissions, func(key string, admission *proto.Admission) {
		size += len(key) + pb.Size(admission)
		admission.Repository, admission.Digest = splitRepositoryKey(key)
		batch.Admissions = append(batch.Admissions, admission)
		if size > admissionBatchBytes {
			flush()
		}
	})
}
