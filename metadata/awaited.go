package metadata

import (
	"cmp"
	"context"
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// A restore first lists all that it will bring. An entry goes when its record is first written, by anybody, and the restore brings only
// what is still listed. So nobody takes a name that is awaited, and nothing comes back twice.

// AwaitedLevel is the level from which a restore lists its names.
const AwaitedLevel = 6

// MaxAwaitedAtOnce bounds the names of one command.
const MaxAwaitedAtOnce = 500

// The kinds of names on the list, besides those of rules (AwaitedRule). Records have the names of their buckets.
const (
	// AwaitedRepository has no name. The other entries of a repository count only while this one is there.
	AwaitedRepository = "repositories"
	AwaitedTag        = "tags"
	AwaitedManifest   = "manifests"
	AwaitedDeleted    = "deleted-manifests"
	AwaitedBlob       = "links"
	// AwaitedWanted has the tags and digests that clients have asked for.
	AwaitedWanted = "wanted"
	// AwaitedAccount is the rule that is no Definition.
	AwaitedAccount = "accounts"
)

// These kinds have one entry each. One says whose list this is, and the other that its settings have arrived.
const (
	awaitedList     = "list"
	awaitedSettings = "imported-settings"
)

// bucketAwaited has the list by kind 0 repository 0 name.
var bucketAwaited = declareBucket("awaited", AwaitedLevel, &proto.AwaitedName{}, leftOut(ofLog), NotDumped)

func init() {
	declareCommand((*commandTx).awaitNames, commandKind{changesImages: true, level: AwaitedLevel})
}

// AwaitedRule returns the kind on the list for a kind of Definition; empty if nobody can remove those by name.
func AwaitedRule(definition string) string {
	return string(map[string]bucket{
		DefinesProject: bucketProjects, DefinesRuling: bucketRulings, DefinesSigner: signerTable.bucket, DefinesUpstream: upstreamTable.bucket,
		DefinesEdges: edgeGroupTable.bucket, DefinesMirror: mirrorTable.bucket, DefinesWebhook: webhookTable.bucket, DefinesIssuer: issuerTable.bucket,
		DefinesReporter: reporterTable.bucket,
	}[definition])
}

func awaitedKey(n *proto.AwaitedName) []byte {
	return keyOf(n.GetKind(), n.GetRepository(), n.GetName())
}

func (c *commandTx) awaitNames(command *proto.AwaitNames) error {
	if count := len(command.GetAdd()) + len(command.GetDrop()); count > MaxAwaitedAtOnce {
		return invalid("%d names are more than %d", count, MaxAwaitedAtOnce)
	}
	if command.GetClear() {
		if err := c.Remove(bucketAwaited, keyOf(awaitedList, "", "")); err != nil {
			return err
		}
		if more, err := c.dropAwaited(nil); err != nil || more {
			c.result.Unfinished = true
			return err
		}
	}
	for _, name := range command.GetAdd() {
		if err := c.addAwaited(name); err != nil {
			return err
		}
	}
	for _, name := range command.GetDrop() {
		if err := c.Remove(bucketAwaited, awaitedKey(name)); err != nil {
			return err
		}
	}
	return nil
}

// addAwaited leaves out the content that is here already.
func (c *commandTx) addAwaited(n *proto.AwaitedName) error {
	if !isName(n.GetKind()) || len(awaitedKey(n)) > 3*nameBytes {
		return invalid("awaited name %.80q", awaitedKey(n))
	}
	if kind := n.GetKind(); kind == AwaitedTag || kind == AwaitedManifest || kind == AwaitedBlob {
		if here, err := c.Has(bucket(kind), keyOf(n.GetRepository(), n.GetName())); err != nil || here {
			return err
		}
	}
	return c.put(bucketAwaited, awaitedKey(n), n)
}

// dropAwaited removes some of the entries with a prefix, and reports whether there are more.
func (c *commandTx) dropAwaited(prefix []byte) (more bool, _ error) {
	rests, more, err := c.Suffixes(bucketAwaited, span{Prefix: prefix}, MaxAwaitedAtOnce)
	if err != nil {
		return false, err
	}
	for _, rest := range rests {
		if err := c.Remove(bucketAwaited, []byte(string(prefix)+rest)); err != nil {
			return false, err
		}
	}
	return more, nil
}

// awaitedListOf returns the list's own entry; nil without a list. It outlasts an abandoned restore, which may still be resumed.
func (v view) awaitedListOf(level uint32) (*proto.AwaitedName, error) {
	if level < AwaitedLevel {
		return nil, nil
	}
	return v.findRecord[*proto.AwaitedName](bucketAwaited, keyOf(awaitedList, "", ""))
}

// listed returns an entry of a repository, or nil.
func (v view) listed(kind, repository, name string) (*proto.AwaitedName, error) {
	if counts, err := v.Has(bucketAwaited, keyOf(AwaitedRepository, repository, "")); err != nil || !counts {
		return nil, err
	}
	return v.findRecord[*proto.AwaitedName](bucketAwaited, keyOf(kind, repository, name))
}

// awaited returns the entry of a name that an unfinished restore may still bring, or nil. While the list is being written, any name
// may. An empty reference stands for the repository.
func (v view) awaited(level uint32, repository, reference string) (*proto.AwaitedName, error) {
	list, err := v.awaitedListOf(level)
	if err != nil || list == nil {
		return nil, err
	}
	switch settings, err := v.settings(); {
	case err != nil || unfinishedRestore(settings) == nil:
		return nil, err
	case !list.GetWhole():
		return &proto.AwaitedName{}, nil
	}
	return v.listed(awaitedKindOf(reference), repository, reference)
}

func awaitedKindOf(reference string) string {
	switch {
	case reference == "":
		return AwaitedRepository
	case isDigest(reference):
		return AwaitedManifest
	}
	return AwaitedTag
}

// checkArrived refuses a command about a name that is awaited, unless it would give the name that same digest.
func (c *commandTx) checkArrived(repository, reference, digest string) error {
	if c.command.GetFromBackup() || c.policy.Cached(repository) {
		return nil
	}
	entry, err := c.awaited(c.level, repository, reference)
	if err != nil || entry == nil || digest != "" && digest == entry.GetDigest() {
		return err
	}
	return refuse(proto.Refusal_REFUSAL_AWAITED, "%q in repository %q", reference, repository)
}

// checkListed refuses a restore's push of a tag or manifest that was here before, and has been deleted.
func (c *commandTx) checkListed(command *proto.PutManifest) error {
	list, err := c.awaitedListOf(c.level)
	if err != nil || !list.GetWhole() || !c.command.GetFromBackup() {
		return err
	}
	repository, digest := command.GetRepository(), command.GetManifest().GetDigest()
	require := func(b bucket, name string, kinds ...string) error {
		found, err := c.Has(b, keyOf(repository, name))
		for i := 0; i < len(kinds) && !found && err == nil; i++ {
			var entry *proto.AwaitedName
			entry, err = c.listed(kinds[i], repository, name)
			found = entry != nil
		}
		if err != nil || found {
			return err
		}
		return refuse(proto.Refusal_REFUSAL_PRECONDITION, "%q was deleted since the restore began", name)
	}
	err = require(bucketManifests, digest, AwaitedManifest, AwaitedDeleted)
	for _, tag := range command.GetTags() {
		err = cmp.Or(err, require(bucketTags, tag, AwaitedTag))
	}
	return err
}

// noteArrival takes a name of a repository off the list.
func (c *commandTx) noteArrival(repository, name string, kinds ...string) error {
	list, err := c.awaitedListOf(c.level)
	for i := 0; i < len(kinds) && list != nil && err == nil; i++ {
		err = c.Remove(bucketAwaited, keyOf(kinds[i], repository, name))
	}
	return err
}

// noteRuleChange marks a rule that is written or removed. With a removed project or upstream, its repositories are given up: they
// would come back under other rules.
func (c *commandTx) noteRuleChange(change *proto.Change) error {
	rule, isRule := ruleActions[change.GetAction()]
	if !isRule {
		return nil
	}
	if list, err := c.awaitedListOf(c.level); err != nil || list == nil {
		return err
	}
	entry := &proto.AwaitedName{Kind: rule.kind, Name: change.GetSubject(), Written: !rule.removes}
	before, err := c.view.findRecord[*proto.AwaitedName](bucketAwaited, awaitedKey(entry))
	if err != nil {
		return err
	}
	entry.Removed = rule.removes || before.GetRemoved() // A new project of that name must not get the old one's robots.
	if err := c.put(bucketAwaited, awaitedKey(entry), entry); err != nil {
		return err
	}
	hasRepositories := bucket(rule.kind) == upstreamTable.bucket || bucket(rule.kind) == bucketProjects && !c.command.GetDeleteProject().GetLeavesImages()
	if !rule.removes || !hasRepositories {
		return nil
	}
	for more := true; more; {
		more, err = c.dropAwaited(keyOf(AwaitedRepository, entry.GetName()+"/"))
		if err != nil {
			return err
		}
	}
	return c.noteArrival(entry.GetName(), "", AwaitedRepository)
}

// giveUpAwaited takes a repository off the list, unless an immutable tag is awaited in it: a push could then take that name.
func (c *commandTx) giveUpAwaited(repository string) error {
	entry, err := c.awaited(c.level, repository, "")
	switch {
	case err != nil || entry == nil || !c.mayProtect(repository):
	case entry.GetKind() == "": // The list is not whole yet.
		err = c.checkArrived(repository, "", "")
	default:
		err = c.view.scanRecords(bucketAwaited, span{Prefix: keyOf(AwaitedTag, repository, "")}, func(_ []byte, tag *proto.AwaitedName) error {
			if c.policy.Immutable(repository, tag.GetName()) {
				return refuseImmutable(repository, tag.GetName())
			}
			return nil
		})
	}
	if err != nil {
		return err
	}
	return c.noteArrival(repository, "", AwaitedRepository)
}

// giveUpAwaitedHistory takes some of a repository's history off the list, and reports whether there is more.
func (c *commandTx) giveUpAwaitedHistory(repository string) (more bool, _ error) {
	switch list, err := c.awaitedListOf(c.level); {
	case err != nil || list == nil:
		return false, err
	case !list.GetWhole():
		return false, c.checkArrived(repository, "", "")
	}
	return c.dropAwaited(keyOf(AwaitedDeleted, repository, ""))
}

// noteSettings reports whether an earlier run of the restore has imported them. An operator may have changed them since.
func (c *commandTx) noteSettings() (again bool, _ error) {
	if list, err := c.awaitedListOf(c.level); err != nil || list == nil {
		return false, err
	}
	entry := &proto.AwaitedName{Kind: awaitedSettings}
	again, err := c.Has(bucketAwaited, awaitedKey(entry))
	if err != nil {
		return false, err
	}
	return again, c.put(bucketAwaited, awaitedKey(entry), entry)
}

// explainAbsence adds ErrAwaited to the error of a read, if the name may still arrive.
func (s *Store) explainAbsence(repository, reference string, err error) error {
	if !IsAbsent(err) || s.IsPrimary() && s.UnfinishedRestore() == nil {
		return err
	}
	mayArrive, failure := s.readLocal(func(v view) (bool, error) {
		if site := s.LocalSite(); site.GetRole() == proto.SiteRole_SITE_ROLE_STANDBY && !site.GetYielded() {
			progress, err := v.standbyProgress()
			return progress.GetCompleteIndex() == 0 || s.UnfinishedRestore().GetLogIndex() > 0, err
		}
		if s.UnfinishedRestore() == nil {
			return false, nil
		}
		if entry, err := v.awaited(s.Level(), repository, reference); err != nil || entry != nil || reference == "" {
			return entry != nil, err
		}
		return v.Has(bucket(awaitedKindOf(reference)), keyOf(repository, reference)) // It has arrived since the read.
	})
	if mayArrive && failure == nil {
		return fmt.Errorf("%w: %w", ErrAwaited, err)
	}
	return cmp.Or(failure, err)
}

// Want asks the restore to bring an awaited tag or digest next. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Want(ctx context.Context, repository, reference string) error {
	wanted := &proto.AwaitedName{Kind: AwaitedWanted, Repository: repository, Name: reference}
	isNew, err := s.readLocal(func(v view) (bool, error) {
		entry, err := v.awaited(s.Level(), repository, reference)
		if err != nil || entry.GetName() == "" {
			return false, err
		}
		known, err := v.Has(bucketAwaited, awaitedKey(wanted))
		return !known, err
	})
	if err != nil || !isNew {
		return err
	}
	return s.submit(ctx, &proto.AwaitNames{Add: []*proto.AwaitedName{wanted}})
}

// BeginAwaiting prepares the list of a backup, before NoteRestore. It returns true if an earlier run of that restore has written all of
// it. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) BeginAwaiting(ctx context.Context, backup string, resume bool) (whole bool, _ error) {
	list, err := s.readCurrent(ctx, func(v view) (*proto.AwaitedName, error) { return v.awaitedListOf(s.Level()) })
	if err != nil {
		return false, err
	}
	continues := s.UnfinishedRestore() != nil || resume && !s.LocalSettings().GetRestore().GetComplete()
	if continues && list.GetWhole() && list.GetDigest() == backup {
		return true, nil
	}
	if err := s.ClearAwaited(ctx); err != nil {
		return false, err
	}
	return false, s.ChangeAwaited(ctx, []*proto.AwaitedName{{Kind: awaitedList, Digest: backup}}, nil)
}

// EndListing says that the list is whole. Errors: those of BeginAwaiting.
func (s *Store) EndListing(ctx context.Context, backup string) error {
	return s.ChangeAwaited(ctx, []*proto.AwaitedName{{Kind: awaitedList, Digest: backup, Whole: true}}, nil)
}

// ChangeAwaited adds and drops at most MaxAwaitedAtOnce names. Errors: ErrInvalid, and those of BeginAwaiting.
func (s *Store) ChangeAwaited(ctx context.Context, add, drop []*proto.AwaitedName) error {
	return s.submit(ctx, &proto.AwaitNames{Add: add, Drop: drop})
}

// ClearAwaited deletes the list. Errors: those of BeginAwaiting.
func (s *Store) ClearAwaited(ctx context.Context) error {
	for {
		result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_AwaitNames{AwaitNames: &proto.AwaitNames{Clear: true}}})
		if err != nil || !result.GetUnfinished() {
			return err
		}
	}
}

// Awaited returns at most MaxAwaitedAtOnce entries of a kind, after a name. For rules the repository is empty. AwaitedWanted has those
// of all repositories. Error: ErrUnavailable.
func (s *Store) Awaited(ctx context.Context, kind, repository, after string) (names []*proto.AwaitedName, _ error) {
	within := span{Prefix: keyOf(kind, repository, ""), After: []byte(after)}
	if kind == AwaitedWanted {
		within = span{Prefix: keyOf(kind, "")}
	}
	err := s.read(ctx, func(v view) error {
		if counts, err := v.Has(bucketAwaited, keyOf(AwaitedRepository, repository, "")); err != nil || !counts && repository != "" {
			return err
		}
		return v.scanRecords(bucketAwaited, within, func(_ []byte, name *proto.AwaitedName) error {
			if names = append(names, name); len(names) == MaxAwaitedAtOnce {
				return errStop
			}
			return nil
		})
	})
	return names, err
}
