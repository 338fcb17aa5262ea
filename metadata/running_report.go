package metadata

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Sites report which images they run. Only what differs from a reporter's last list enters the log. node/retention/running/DESIGN.md has
// the design.

const (
	// RunningLevel is the level from which there are reports, and from which retention deletes what collect.untagged lets go.
	RunningLevel = 6
	// Elsewhere begins the repository of a running image that is in another registry.
	Elsewhere = "//"
	// DefinesReporter is the kind of Definition that has a proto.Reporter.
	DefinesReporter = "reporter"
	// DefinesRunning is the kind that has a part of its list, as a proto.ReportRunning.
	DefinesRunning = "running"

	maxReporters = 10_000
	// runningAtOnce and runningBytesAtOnce bound the images of one command.
	runningAtOnce      = 200
	runningBytesAtOnce = 256 << 10
)

var (
	reporterName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)
	reporterTable = declareTable(&table[*proto.Reporter]{
		bucket: "reporters", level: RunningLevel, noun: "reporter", plural: "reporters", limit: maxReporters, check: checkReporter,
		backup: restored("revision"), dump: NotDumped, defines: DefinesReporter,
	})
	// bucketRunning has the lists by repository 0 reference 0 reporter.
	bucketRunning = declareBucket("running", RunningLevel, &proto.RunningImage{}, restored(), NotDumped)
	// bucketRunningByReporter has an empty value for reporter 0 repository 0 reference.
	bucketRunningByReporter = declareRawBucket("running-by-reporter", RunningLevel, leftOut(ofIndexes))
)

func init() {
	const reportedAgain = "sites report again, to the new primary"
	declareDefinitions(DefinesRunning, (*Store).defineRunning)
	declareFollowing(reporterTable.bucket, following[*proto.Reporter]{stage: stageRest, unsurveyed: reportedAgain})
	declareFollowing(bucketRunning, following[*proto.RunningImage]{stage: stageRest, unsurveyed: reportedAgain, adopt: (*commandTx).adoptRunning})
	declareCommand((*commandTx).reportRunning, commandKind{level: RunningLevel})
	declareCommand((*commandTx).deleteReporter, commandKind{
		level:   RunningLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_REPORTER_DELETED,
		subject: func(c *proto.Command) string { return c.GetDeleteReporter().GetName() },
	})
}

func checkReporter(reporter *proto.Reporter) error {
	if !reporterName.MatchString(reporter.GetName()) {
		return invalid("%.140q is no name for a reporter: use up to 128 letters, digits, dots, dashes and underscores", reporter.GetName())
	}
	return nil
}

func (c *commandTx) reportRunning(command *proto.ReportRunning) error {
	reporter := pb.CloneOf(command.GetReporter())
	if _, err := reporterTable.checkPut(c, reporter, reporter.GetRevision()); err != nil {
		return err
	}
	reporter.Revision++
	if err := reporterTable.put(c, reporter); err != nil {
		return err
	}
	for i, image := range slices.Concat(command.GetPut(), command.GetRemove()) {
		if i == runningAtOnce || image.GetReporter() != reporter.GetName() || !isName(image.GetRepository()) || !isName(image.GetReference()) {
			return invalid("image %d of the report, %.300q", i+1, image.GetRepository())
		}
		stays := i < len(command.GetPut())
		err := c.setRunning(image, stays)
		if err == nil && !stays {
			err = c.noteLastUse(image)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) setRunning(image *proto.RunningImage, present bool) error {
	if err := c.setMark(bucketRunningByReporter, keyOf(image.GetReporter(), image.GetRepository(), image.GetReference()), present); err != nil {
		return err
	}
	if !present {
		return c.Remove(bucketRunning, runningKey(image))
	}
	return c.put(bucketRunning, runningKey(image), image)
}

func runningKey(image *proto.RunningImage) []byte {
	return keyOf(image.GetRepository(), image.GetReference(), image.GetReporter())
}

// noteLastUse has the ages of an image that leaves a list begin now.
func (c *commandTx) noteLastUse(image *proto.RunningImage) (err error) {
	use := &proto.PullCount{Repository: image.GetRepository()}
	if use.Digest, err = c.digestOf(image.GetRepository(), image.GetReference()); err != nil {
		return err
	}
	if !isDigest(image.GetReference()) {
		use.Tag = image.GetReference()
	}
	return errors.Join(c.countPull(use), c.renewHistory(image.GetRepository(), use.GetDigest()))
}

// renewHistory has the time in history begin anew for a deleted image, its relatives and its referrers.
func (c *commandTx) renewHistory(repository, digest string) error {
	if deleted, err := c.deleted(repository, digest); err != nil || deleted == nil {
		return err
	}
	family, err := c.relatives(repository, digest, maxRelatives)
	for i := 0; i < min(len(family), maxRelatives) && err == nil; i++ {
		referrers, _, referrersErr := c.Suffixes(bucketDeletedReferrers, span{Prefix: keyOf(repository, family[i], "")}, maxRelatives)
		family = append(family, referrers...)
		deleted, deletedErr := c.deleted(repository, family[i])
		if err = cmp.Or(referrersErr, deletedErr); err == nil && deleted != nil {
			err = c.redateDeleted(repository, family[i])
		}
	}
	return err
}

func (c *commandTx) adoptRunning(image *proto.RunningImage, from *proto.FollowedRecord) error {
	if image != nil {
		return c.setRunning(image, true)
	}
	old, err := c.view.findRecord[*proto.RunningImage](bucketRunning, from.GetKey().GetKey())
	if err != nil || old == nil {
		return err
	}
	return c.setRunning(old, false)
}

func (c *commandTx) deleteReporter(command *proto.DeleteReporter) error {
	if err := checkReporter(&proto.Reporter{Name: command.GetName()}); err != nil {
		return err
	}
	if listed, err := c.HasPrefix(bucketRunningByReporter, keyOf(command.GetName(), "")); err != nil || listed {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "reporter %s", command.GetName()))
	}
	return reporterTable.remove(c, command.GetName())
}

// LocalReporters returns all reporters by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalReporters() []*proto.Reporter { return reporterTable.local(s.machine) }

// LocalReporter returns one of LocalReporters, or nil.
func (s *Store) LocalReporter(name string) *proto.Reporter {
	return reporterTable.localNamed(s.machine, name)
}

// eachListed visits a reporter's images in this node's state.
func (s *Store) eachListed(ctx context.Context, reporter string, visit func(*proto.RunningImage)) error {
	return s.eachRecord(ctx, bucketRunningByReporter, keyOf(reporter, ""), func(v view, name string, _ []byte) error {
		image := &proto.RunningImage{}
		err := v.MustRecord(bucketRunning, keyOf(name, reporter), image)
		visit(image)
		return err
	})
}

// ReportRunning replaces a reporter, which is nil if it is new, and its list. That has each image once. It returns how many images have
// come and gone. Removals are last, so a call that is cut off holds all that it held before, or all that runs now. Errors: ErrChanged,
// ErrInvalid, ErrStandby, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) ReportRunning(ctx context.Context, old, next *proto.Reporter, list []*proto.RunningImage) (added, removed int, err error) {
	byName := func(a, b *proto.RunningImage) int {
		return cmp.Or(strings.Compare(a.GetRepository(), b.GetRepository()), strings.Compare(a.GetReference(), b.GetReference()))
	}
	put := slices.SortedFunc(slices.Values(list), byName)
	var gone []*proto.RunningImage
	known := map[*proto.RunningImage]bool{} // with whether its places are the same
	err = s.eachListed(ctx, next.GetName(), func(stored *proto.RunningImage) {
		if i, stays := slices.BinarySearchFunc(put, stored, byName); stays {
			known[put[i]] = pb.Equal(put[i], stored)
			return
		}
		stored.Places = nil
		gone = append(gone, stored)
	})
	put = slices.DeleteFunc(put, func(image *proto.RunningImage) bool { return known[image] })
	commands := reportCommands(put, gone)
	for i := 0; i < len(commands) && err == nil; i++ {
		reporter := pb.CloneOf(next)
		reporter.Revision = old.GetRevision() + uint64(i)
		if i < len(commands)-1 { // The report is not whole yet, and both lists take room.
			reporter.ReportedUnixMs = old.GetReportedUnixMs()
			reporter.Bytes += old.GetBytes()
		}
		commands[i].Reporter = reporter
		err = s.submit(ctx, commands[i])
	}
	return len(list) - len(known), len(gone), err
}

// reportCommands divides changes among at least one command.
func reportCommands(put, remove []*proto.RunningImage) []*proto.ReportRunning {
	last, size := &proto.ReportRunning{}, 0
	commands := []*proto.ReportRunning{last}
	for i, image := range slices.Concat(put, remove) {
		if size > runningBytesAtOnce || len(last.Put)+len(last.Remove) == runningAtOnce {
			last, size = &proto.ReportRunning{}, 0
			commands = append(commands, last)
		}
		size += pb.Size(image)
		if i < len(put) {
			last.Put = append(last.Put, image)
		} else {
			last.Remove = append(last.Remove, image)
		}
	}
	return commands
}

// DeleteReporter empties a reporter's list, and deletes it. Errors: those of ReportRunning.
func (s *Store) DeleteReporter(ctx context.Context, reporter *proto.Reporter) error {
	if _, _, err := s.ReportRunning(ctx, reporter, reporter, nil); err != nil {
		return err
	}
	return s.submit(ctx, &proto.DeleteReporter{Name: reporter.GetName()})
}

func (s *Store) defineRunning(define defineFunc) error {
	for _, reporter := range s.LocalReporters() {
		var list []*proto.RunningImage
		if err := s.eachListed(context.Background(), reporter.GetName(), func(image *proto.RunningImage) { list = append(list, image) }); err != nil {
			return err
		}
		for _, part := range reportCommands(list, nil) {
			part.Reporter = reporter
			define(reporter.GetName(), part)
		}
	}
	return nil
}

// RestoreRunning adds a part of a backup's list, unless its reporter has reported again or was removed. Errors: those of ReportRunning.
func (s *Store) RestoreRunning(ctx context.Context, part *proto.ReportRunning) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	current := s.LocalReporter(part.GetReporter().GetName())
	if current == nil || current.GetReportedUnixMs() != part.GetReporter().GetReportedUnixMs() {
		return nil
	}
	return s.submit(ctx, &proto.ReportRunning{Reporter: current, Put: part.GetPut()})
}
