package metadata

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// What is to go is decided outside the log, from a state that has changed since. So Prune checks each target again, and
// spares it if anything still needs it: no plan, however old or wrong, tears an image apart.

const (
	// targetsAtOnce bounds the targets of one command, and pacedTargets those of one that nobody waits for.
	targetsAtOnce = 200
	pacedTargets  = 8
	// confirmedFor is how long a manifest or blob is spared that a client is about to refer to.
	confirmedFor = time.Hour
)

func init() {
	declareCommand((*commandTx).prune, commandKind{changesImages: true, level: historyLevel, deletesManifests: true, deletesInBulk: true})
}

// eachTarget handles targets as far as one command may, and at least one.
func (c *commandTx) eachTarget(targets []*proto.Target, handle func(*proto.Target) error) error {
	for i, target := range targets {
		if c.isOverBudget(i) {
			break
		}
		if !isName(target.GetDigest()) || target.GetTag() != "" && !isName(target.GetTag()) {
			return invalid("tag %q, digest %q", target.GetTag(), target.GetDigest())
		}
		if err := handle(target); err != nil {
			return err
		}
		c.result.Handled++
	}
	return nil
}

func (c *commandTx) prune(command *proto.Prune) error {
	repository, why := command.GetRepository(), proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED
	if basis := command.GetBasis(); basis != nil {
		if err := c.checkBasis(repository, basis); err != nil {
			return err
		}
		c.cause, why = proto.ChangeCause_CHANGE_CAUSE_RETENTION, proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED
	}
	judge := pruneJudge{c.view, command, c.policy, c.now}
	return c.eachTarget(command.GetTargets(), func(target *proto.Target) error {
		if goes, err := judge.goes(target); err != nil || !goes {
			return err
		}
		if target.GetTag() != "" {
			c.result.Tags++
			return c.pruneTag(judge, target)
		}
		c.result.Manifests++
		manifest, live, err := c.anyManifest(repository, target.GetDigest())
		if err != nil {
			return err
		}
		if !live {
			return c.dropDeleted(repository, target.GetDigest(), "")
		}
		return c.dropManifest(repository, &proto.DeletedManifest{Manifest: manifest, SinceUnixMs: c.now}, why)
	})
}

func (c *commandTx) pruneTag(judge pruneJudge, target *proto.Target) error {
	if err := c.deleteAnyTag(judge.GetRepository(), target.GetTag()); err != nil || c.level < familyLevel {
		return err
	}
	if goes, err := judge.manifestGoes(target.GetDigest()); err != nil || !goes {
		return err
	}
	return c.dropRunningSignature(judge.GetRepository(), target.GetTag(), target.GetDigest())
}

// checkBasis refuses what rules have decided that are no longer in force.
func (c *commandTx) checkBasis(repository string, basis *proto.RetentionBasis) error {
	settings, err := c.settings()
	if err != nil {
		return err
	}
	if settings.GetRetentionPaused() {
		return refuse(proto.Refusal_REFUSAL_RETENTION_PAUSED, "check the rules, then resume it")
	}
	if projectRevision(c.policy, repository) != basis.GetProjectRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "project %s", policy.ProjectName(repository))
	}
	var current proto.Policy
	if _, err := c.Record(bucketCluster, []byte(keyPolicy), &current); err != nil || current.GetRevision() == basis.GetPolicyRevision() {
		return err
	}
	return refuse(proto.Refusal_REFUSAL_CHANGED, "the policy is at revision %d, not %d", current.GetRevision(), basis.GetPolicyRevision())
}

// pruneJudge says which targets may go.
type pruneJudge struct {
	view
	*proto.Prune
	policy *policy.Compiled
	now    int64
}

func (j pruneJudge) goes(target *proto.Target) (bool, error) {
	if j.GetFromHistory() {
		goes, err := j.leavesHistory(target.GetDigest())
		return goes && target.GetTag() == "", err
	}
	if inUse, err := j.isFeedInUse(j.GetRepository(), target.GetDigest()); err != nil || inUse {
		return false, err
	}
	if j.GetBasis() != nil {
		if held, err := j.isHeld(target); err != nil || held {
			return false, err
		}
		activity, err := j.activity(j.GetRepository(), target.GetDigest())
		if err != nil || activity.GetPulledLogIndex() > j.GetBasis().GetLogIndex() {
			return false, err
		}
		if at := activity.GetConfirmedUnixMs(); target.GetTag() == "" && at != 0 && j.now-at < confirmedFor.Milliseconds() {
			return false, nil
		}
	}
	if target.GetTag() != "" {
		return j.tagGoes(target)
	}
	return j.manifestGoes(target.GetDigest())
}

// isHeld reports whether a report keeps a target from rules.
func (j pruneJudge) isHeld(target *proto.Target) (bool, error) {
	if target.GetTag() != "" {
		return j.holdsTag(j.GetRepository(), target.GetTag())
	}
	return j.holdsManifest(j.GetRepository(), target.GetDigest())
}

func (j pruneJudge) tagGoes(target *proto.Target) (bool, error) {
	var tag proto.Tag
	_, err := j.Record(bucketTags, keyOf(j.GetRepository(), target.GetTag()), &tag)
	if err != nil || tag.GetDigest() != target.GetDigest() || tag.GetUpdatedUnixMs() != target.GetPushedUnixMs() {
		return false, err
	}
	signs, err := j.signsImage(j.GetRepository(), target.GetTag(), target.GetDigest())
	return !signs && !j.policy.Immutable(j.GetRepository(), target.GetTag()), err
}

func (j pruneJudge) manifestGoes(digest string) (bool, error) {
	manifest, live, err := j.anyManifest(j.GetRepository(), digest)
	if err != nil || !live {
		return false, err
	}
	if j.GetBasis() != nil && manifest.GetCreatedUnixMs() > j.GetBasis().GetClockUnixMs() {
		return false, nil
	}
	for _, needs := range []bucket{bucketTagsByManifest, bucketManifestParents} {
		if needed, err := j.HasPrefix(needs, keyOf(j.GetRepository(), digest, "")); err != nil || needed {
			return false, err
		}
	}
	needed, err := j.hasSubject(j.GetRepository(), manifest)
	return !needed, err
}

// leavesHistory reports whether history has a manifest, and no index or other deleted one needs it.
func (j pruneJudge) leavesHistory(digest string) (bool, error) {
	deleted, err := j.deleted(j.GetRepository(), digest)
	if err != nil || deleted == nil {
		return false, err
	}
	if kept, err := j.isKeptForIndex(j.GetRepository(), digest); err != nil || kept {
		return false, err
	}
	owner, err := j.deletedOwner(j.GetRepository(), deleted)
	return owner == "" || digest == j.GetNamed(), err
}

// RetireOptions say how to delete.
type RetireOptions struct {
	// Now is for somebody who waits. Otherwise the work is spread out, so that clients don't notice it.
	Now bool
	// Forever keeps nothing in history.
	Forever bool
	// PlatformTags has those of the tags that are named after an index and its platform.
	PlatformTags map[string]bool
}

// Retired counts what was deleted, and what was spared or gone already.
type Retired struct{ Tags, Images, Spared int }

// Retire deletes the tags and digests, in any order, that retention rules have chosen from an inventory. It spares what runs or was
// pushed or pulled since, as far as nodes have flushed their pulls, immutable tags, and whatever a tag, an index or a subject still needs. Errors: ErrChanged if the
// policy or the project has, ErrRetentionPaused, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Retire(ctx context.Context, inventory *Inventory, references []string, options RetireOptions) (Retired, error) {
	chosen := setOf(references)
	var targets []*proto.Target
	for _, tag := range inventory.Tags {
		if chosen[tag.Name] {
			isOfPlatform := options.PlatformTags[tag.Name] && s.Level() >= releasesLevel
			targets = append(targets, &proto.Target{Tag: tag.Name, Digest: tag.Digest, PushedUnixMs: tag.Pushed.UnixMilli(), OfPlatform: isOfPlatform})
		}
	}
	for _, image := range inventory.Images {
		if chosen[image.Digest] {
			targets = append(targets, &proto.Target{Digest: image.Digest})
		}
	}
	p := pruning{store: s, command: &proto.Prune{Repository: inventory.Repository, Basis: &inventory.basis}, RetireOptions: options}
	err := p.run(ctx, targets)
	return p.done, err
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// pruning proposes Prune commands.
type pruning struct {
	RetireOptions
	store *Store
	// command is proposed with changing targets.
	command *proto.Prune
	done    Retired
	pacer   *loop.Pacer
}

// run goes through the targets until no more can go: each round frees what those of the round before have needed.
func (p *pruning) run(ctx context.Context, targets []*proto.Target) error {
	p.pacer = loop.NewPacer(backgroundRest)
	p.done.Spared = len(targets)
	for before := -1; before != len(targets); {
		var waiting []*proto.Target
		for some := range slices.Chunk(targets, targetsAtOnce) {
			ready, others, err := p.sift(ctx, some)
			if err == nil {
				err = p.propose(ctx, ready)
			}
			if err != nil {
				return err
			}
			waiting = append(waiting, others...)
		}
		before, targets = len(targets), waiting
	}
	return nil
}

// sift tells the targets that can go now from the others.
func (p *pruning) sift(ctx context.Context, targets []*proto.Target) (ready, others []*proto.Target, err error) {
	err = p.store.read(ctx, func(v view) error {
		judge := pruneJudge{v, p.command, p.store.LocalPolicy(), p.store.cfg.Now().UnixMilli()}
		for _, target := range targets {
			switch goes, err := judge.goes(target); {
			case err != nil:
				return err
			case goes:
				ready = append(ready, target)
			default:
				others = append(others, target)
			}
		}
		return nil
	})
	return ready, others, err
}

func (p *pruning) propose(ctx context.Context, targets []*proto.Target) error {
	for len(targets) > 0 {
		command := p.command
		command.Targets = targets
		if !p.Now {
			command.Targets = targets[:min(len(targets), pacedTargets)]
		}
		staged := p.Forever && command.GetBasis() == nil // It leaves history in a second round.
		result, err := p.store.propose(ctx, &proto.Command{Forever: p.Forever, KeepHistory: staged, Body: &proto.Command_Prune{Prune: command}})
		if err != nil {
			return err
		}
		tags, images := int(result.GetTags()), int(result.GetManifests())
		p.done = Retired{p.done.Tags + tags, p.done.Images + images, p.done.Spared - tags - images}
		if targets = targets[result.GetHandled():]; !p.Now {
			_ = p.pacer.Rest(ctx) // The next command notices the end.
		}
	}
	return nil
}
