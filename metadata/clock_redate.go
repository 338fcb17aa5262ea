package metadata

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// After the state's clock has gone back, some records are dated ahead of it. redate finds those that expire in the order of a
// bucket. From outagesLevel on, each Expire also searches a slice of the other records whose times decide something. They get the
// time of the correction, so none becomes older than it is.

var keyRedating = declareKey("redating", outagesLevel, &proto.Redating{}, leftOut(ofIndexes), NotDumped)

// redater is a command that continues the search.
type redater struct {
	*commandTx
	*proto.Redating
}

// redatingSteps are the buckets to search. Their order is part of the log's format.
var redatingSteps = []struct {
	bucket bucket
	redate func(r redater, key string) error
}{
	{bucketSessions, redater.redateSession},
	{bucketJoinTokens, redater.endJoinToken},
	{bucketRepositories, redater.redateRepository},
	{bucketManifestAges, redater.redateManifest},
	{bucketActivity, redater.redateActivity},
	{bucketUsage, redater.redateUsage},
	{bucketAccounts, redater.redateAccount},
	{bucketProjects, redater.redateProject},
}

// errRedateLater says that the next command must go on with the same key.
var errRedateLater = errors.New("redate later")

// redating returns nil unless a search is under way.
func (v view) redating() (*proto.Redating, error) {
	return v.findRecord[*proto.Redating](bucketCluster, []byte(keyRedating))
}

// beginRedating starts the search anew, after the state's clock has gone back from a wrong time.
func (c *commandTx) beginRedating(wrong int64) error {
	if c.level < outagesLevel {
		return nil
	}
	unfinished, err := c.redating()
	if err != nil {
		return err
	}
	r := redater{c, &proto.Redating{WrongUnixMs: max(wrong, unfinished.GetWrongUnixMs()), RightUnixMs: c.now}}
	if err := r.redateRules(); err != nil {
		return err
	}
	return c.put(bucketCluster, []byte(keyRedating), r.Redating)
}

// continueRedating looks at no more than limit records.
func (c *commandTx) continueRedating(limit int) error {
	progress, err := c.redating()
	if err != nil || progress == nil {
		return err
	}
	step := redatingSteps[progress.GetStep()]
	keys, more, err := c.Suffixes(step.bucket, span{After: progress.GetAfter()}, limit)
	if err != nil {
		return err
	}
	for i, key := range keys {
		err := errRedateLater
		if !c.isOverBudget(i) {
			err = step.redate(redater{c, progress}, key)
		}
		if errors.Is(err, errRedateLater) {
			more = true
			break
		}
		if err != nil {
			return err
		}
		progress.After = []byte(key)
		c.result.Renewed++
	}
	if !more {
		progress.Step++
		progress.After = nil
		c.result.Renewed++
	}
	if int(progress.GetStep()) == len(redatingSteps) {
		return c.Remove(bucketCluster, []byte(keyRedating))
	}
	return c.put(bucketCluster, []byte(keyRedating), progress)
}

// correct sets times that are ahead to that of the correction, and reports whether there were any.
func (r redater) correct(times ...*int64) (changed bool) {
	for _, unixMS := range times {
		if *unixMS > r.now {
			*unixMS = r.GetRightUnixMs()
			changed = true
		}
	}
	return changed
}

// correctRecord reads a record, if it exists, and corrects times that are fields of it.
func (r redater) correctRecord(b bucket, key string, record pb.Message, times ...*int64) error {
	if _, err := r.Record(b, []byte(key), record); err != nil || !r.correct(times...) {
		return err
	}
	return r.put(b, []byte(key), record)
}

// redateRules corrects the times from which the notice of retention counts, and from which a restore holds collection back.
func (r redater) redateRules() error {
	r.republish = true
	var rules proto.Policy
	if err := r.correctRecord(bucketCluster, keyPolicy, &rules, &rules.UpdatedUnixMs, &rules.RetentionChangedUnixMs); err != nil {
		return err
	}
	settings, err := r.settings()
	if err != nil {
		return err
	}
	restore := cmp.Or(settings.GetRestore(), &proto.Restore{})
	if !r.correct(&settings.RetentionResumedUnixMs, &restore.BeganUnixMs) {
		return nil
	}
	return r.put(bucketCluster, []byte(keySettings), settings)
}

func (r redater) redateProject(name string) error {
	project, err := r.project(name)
	if err != nil || !r.correct(&project.UpdatedUnixMs, &project.RetentionChangedUnixMs) {
		return err
	}
	r.adoptProjects(r.policy.Projects().With(policy.CompileProject(project)))
	return r.put(bucketProjects, keyOf(name), project)
}

func (r redater) redateAccount(name string) error {
	var account proto.Account
	return r.correctRecord(bucketAccounts, name, &account, &account.CreatedUnixMs, &account.UpdatedUnixMs)
}

func (r redater) redateUsage(key string) error {
	var usage proto.Usage
	return r.correctRecord(bucketUsage, key, &usage, &usage.PushedUnixMs, &usage.PulledUnixMs)
}

func (r redater) redateActivity(key string) error {
	repository, reference := splitRepositoryKey(key)
	return r.editActivity(repository, reference, func(a *proto.Activity) {
		r.correct(&a.PulledUnixMs, &a.PulledByDigestUnixMs, &a.ConfirmedUnixMs, &a.SourcePushedUnixMs, &a.RetiredUnixMs)
		for _, puller := range a.GetPullers() {
			r.correct(&puller.PulledUnixMs)
		}
	})
}

// redateManifest keeps the order of manifests, by which newest-untagged ranks them. Each second before the correction becomes a
// millisecond, so they become older by an hour at most.
func (r redater) redateManifest(key string) error {
	var manifest proto.Manifest
	if err := r.MustRecord(bucketManifests, []byte(key), &manifest); err != nil || manifest.GetCreatedUnixMs() <= r.now {
		return err
	}
	seconds := max(0, r.GetWrongUnixMs()-manifest.GetCreatedUnixMs()) / time.Second.Milliseconds()
	manifest.CreatedUnixMs = r.GetRightUnixMs() - min(seconds, time.Hour.Milliseconds())
	return r.put(bucketManifests, []byte(key), &manifest)
}

// redateSession ends a session that would last too long. The mark of ended logins stays, but no longer refuses new ones.
func (r redater) redateSession(sum string) error {
	var session proto.Session
	if err := r.MustRecord(bucketSessions, []byte(sum), &session); err != nil || !r.correct(&session.CreatedUnixMs) {
		return err
	}
	if err := r.dropSession([]byte(sum)); err != nil || !strings.HasPrefix(session.GetSubject(), endedPrefix) {
		return err
	}
	return r.saveSession(&session)
}

// endJoinToken ends a token that would last too long.
func (r redater) endJoinToken(id string) error {
	var token proto.JoinToken
	if err := r.MustRecord(bucketJoinTokens, []byte(id), &token); err != nil || !r.correct(&token.CreatedUnixMs) {
		return err
	}
	token.ExpiresUnixMs = token.GetCreatedUnixMs()
	return r.put(bucketJoinTokens, []byte(id), &token)
}

func (r redater) redateRepository(name string) error {
	var repository proto.Repository
	if err := r.correctRecord(bucketRepositories, name, &repository, &repository.CreatedUnixMs); err != nil {
		return err
	}
	if err := r.editListing(name, func(listing *proto.Listing) { r.correct(&listing.PushedUnixMs) }); err != nil {
		return err
	}
	return r.redateTags(name)
}

// redateTags keeps the order of a repository's tags: the oldest that are ahead move right behind the newest that is not.
func (r redater) redateTags(repository string) error {
	for moved := 0; ; moved++ {
		names, err := r.firstTagsAhead(repository)
		if err != nil || len(names) == 0 {
			return err
		}
		newest, err := r.lastPushBefore(repository, string(timeKey(r.now+1, "")))
		if err != nil {
			return err
		}
		if newest == r.now || r.isOverBudget(moved) {
			return errRedateLater
		}
		for _, name := range names {
			if err := r.redateTag(repository, name, max(r.GetRightUnixMs(), newest+1)); err != nil {
				return err
			}
		}
	}
}

// firstTagsAhead returns the tags that share the earliest time ahead of the state's clock, at most expireLimit.
func (r redater) firstTagsAhead(repository string) ([]string, error) {
	prefix := keyOf(repository, "")
	first, _, err := r.Suffixes(bucketTagsByTime, span{Prefix: prefix, After: timeKey(r.now, "\xff")}, 1)
	if err != nil || len(first) == 0 {
		return nil, err
	}
	pushed, _, err := splitTimeKey([]byte(first[0]))
	if err != nil {
		return nil, err
	}
	names, _, err := r.Suffixes(bucketTagsByTime, span{Prefix: slices.Concat(prefix, timeKey(pushed, ""))}, expireLimit)
	return names, err
}

func (r redater) redateTag(repository, name string, unixMS int64) error {
	var old proto.Tag
	if err := r.MustRecord(bucketTags, keyOf(repository, name), &old); err != nil {
		return err
	}
	tag := pb.CloneOf(&old)
	tag.UpdatedUnixMs = unixMS
	if err := r.noteTagTime(repository, name, &old, tag); err != nil {
		return err
	}
	r.result.Renewed++
	return r.put(bucketTags, keyOf(repository, name), tag)
}

// lastPushBefore returns the time of a repository's newest tag before a place, or of all without one; 0 if there is none.
func (v view) lastPushBefore(repository, place string) (unixMS int64, err error) {
	err = v.ScanBack(bucketTagsByTime, keyOf(repository, ""), behindTags(repository, place), func(key, _ []byte) (err error) {
		if unixMS, _, err = splitTimeKey(key); err != nil {
			return err
		}
		return errStop
	})
	return unixMS, err
}

// keepTagOrder dates a tag that is pushed now behind those that still wait to be redated. It is then redated with them.
func (c *commandTx) keepTagOrder(repository string, tag *proto.Tag) error {
	progress, err := c.redating()
	if err != nil || progress == nil || tag.GetUpdatedUnixMs() != c.now {
		return err
	}
	newest, err := c.lastPushBefore(repository, "")
	if newest > c.now {
		tag.UpdatedUnixMs = newest + 1
	}
	return err
}
