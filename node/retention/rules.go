package retention

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
)

var errPaused = fmt.Errorf("%w, by an operator, a forced promotion or a restore from a backup: check 'atoll retention plan', then run 'atoll retention resume'", metadata.ErrRetentionPaused)

// verdict is what the rules say about one repository.
type verdict struct {
	inventory *metadata.Inventory
	rules     *policy.Retention
	decisions []retention.Decision
	// spared is the digest of the image that stays only because gates admit no other.
	spared string
	// immutable are the tags that stay only because they are immutable. Only a look with doubts finds them.
	immutable projects.TagSample
	// inForce is since when the rules have been as they are, and notice for how long something is on show.
	inForce time.Time
	notice  time.Duration
}

// ruled returns the names of those repositories that have rules or are among the untagged, in order. A project's name stands for all
// of its repositories, unless there is one of that very name.
func (k *Keeper) ruled(ctx context.Context, among policy.Repositories, untagged untaggedReader) ([]string, error) {
	collected, err := untagged(ctx)
	if err != nil {
		return nil, err
	}
	names, err := k.store.RepositoryNames(ctx)
	rules, has := k.store.LocalPolicy(), among.Has
	if p := rules.Project(among.Only()); p != nil && p.Name == among.Only() && !slices.Contains(names, p.Name) {
		has = func(name string) bool { return policy.InProject(name, p.Name) }
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !has(name) || !collected[name] && !rules.Retention(name).Any() }), err
}

// untaggedReader is Store.UntaggedRepositories, or what that has returned lately.
type untaggedReader func(context.Context) (map[string]bool, error)

// inventoryReader is Store.Inventory or Store.InventoryInBackground.
type inventoryReader func(ctx context.Context, repository string) (*metadata.Inventory, error)

// judge applies the rules to a repository, and changes nothing. With doubts it reads all tagged images if tags go, to compare
// when they were built.
func (k *Keeper) judge(ctx context.Context, read inventoryReader, repository string, doubts bool) (*verdict, error) {
	found, err := read(ctx, repository)
	if err != nil {
		return nil, fmt.Errorf("read repository %s: %w", repository, err)
	}
	return k.judgeInventory(ctx, found, doubts)
}

// judgeInventory is judge by the rules that an inventory has.
func (k *Keeper) judgeInventory(ctx context.Context, found *metadata.Inventory, doubts bool) (_ *verdict, err error) {
	repository := found.Repository
	compiled := policy.Compile(found.Policy).WithUpstreams(k.store.LocalPolicy().Upstreams())
	if found.Project != nil {
		compiled = compiled.WithProjects(policy.Projects{}.With(policy.CompileProject(found.Project)))
	}
	v := &verdict{
		inventory: found, rules: compiled.Retention(repository), notice: k.store.Ages().Notice,
		inForce: time.UnixMilli(max(found.Policy.GetRetentionChangedUnixMs(), found.Project.GetRetentionChangedUnixMs(), k.store.LocalSettings().GetRetentionResumedUnixMs())),
	}
	v.rules.CollectAfter = k.store.UntaggedRule()
	tags, images := factsOf(found, compiled)
	if err := k.markWarm(repository, tags, images); err != nil {
		return nil, fmt.Errorf("find what edges keep of repository %s: %w", repository, err)
	}
	if err := k.markAdmitted(repository, compiled, images, found.Now); err != nil {
		return nil, fmt.Errorf("find what gates admit of repository %s: %w", repository, err)
	}
	needed := func(t retention.Tag) bool {
		ranked := v.rules.Newest > 0 || len(v.rules.NewestOf) > 0
		return len(v.rules.Labels)+len(v.rules.ExpiryRules) > 0 || ranked && t.Copied && t.FirstPushed.IsZero()
	}
	reader := contentReader{k, repository, v.rules}
	if err = reader.readContent(ctx, tags, images, needed); err == nil {
		v.decisions, v.spared = retention.DecideAndSpare(found.Outages.Due, v.rules, tags, images, found.Now)
	}
	if doubts && len(v.decisions) > 0 && v.decisions[0].Tag != "" {
		err = reader.readContent(ctx, tags, images, func(t retention.Tag) bool { return !needed(t) })
		v.decisions, v.spared = retention.DecideAndSpare(found.Outages.Due, v.rules, tags, images, found.Now)
	}
	if err != nil {
		return nil, fmt.Errorf("read the images of repository %s: %w", repository, err)
	}
	if doubts {
		v.findImmutable(tags, images)
	}
	return v, nil
}

// markWarm marks the tags and images that a group of edges keeps warm.
func (k *Keeper) markWarm(repository string, tags []retention.Tag, images []retention.Image) error {
	warm := map[string]bool{}
	for _, group := range k.store.LocalEdgeGroups() {
		kept, err := k.store.LocalWarmImages(group, []string{repository}, math.MaxInt)
		if err != nil {
			return err
		}
		for _, image := range kept {
			warm[image.GetTag()], warm[image.GetDigest()] = true, true
		}
	}
	for i := range tags {
		tags[i].Warm = warm[tags[i].Name]
	}
	for i := range images {
		images[i].Warm = warm[images[i].Digest]
	}
	return nil
}

func factsOf(found *metadata.Inventory, compiled *policy.Compiled) ([]retention.Tag, []retention.Image) {
	tags, images := make([]retention.Tag, len(found.Tags)), make([]retention.Image, len(found.Images))
	for i, t := range found.Tags {
		tags[i] = retention.Tag{
			Name: t.Name, Digest: t.Digest, Pushed: t.Pushed, Pulled: t.Pulled.Last, Immutable: compiled.Immutable(found.Repository, t.Name),
			Copied: t.Copied, FirstPushed: t.FirstPushed, Restored: t.Restored, SubjectExists: t.SubjectExists, Running: t.Running,
		}
	}
	for i, m := range found.Images {
		images[i] = retention.Image{
			Digest: m.Digest, MediaType: m.MediaType, Kind: m.Kind, Subject: m.Subject, SubjectExists: m.SubjectExists, Children: m.Children, Running: m.Running,
			Pushed: m.Pushed, Pulled: m.Pulled.Last, PulledByDigest: m.Pulled.LastByDigest, Untagged: m.Untagged, SourcePushed: m.SourcePushed,
			Platforms: m.Platforms, FormerTags: m.FormerTags, Downloaded: m.Downloaded, Retired: m.Retired, Unwanted: m.Unwanted,
		}
	}
	return tags, images
}

// due returns when a decision has been on show for long enough.
func (v *verdict) due(d retention.Decision) time.Time {
	if d.Since.Before(v.inForce) {
		return v.inventory.Outages.Due(v.inForce, v.notice)
	}
	return v.inventory.Outages.Due(d.Since, v.notice)
}

// references returns the tags and digests that may go: all, or those that are due.
func (v *verdict) references(all bool) (references []string) {
	for _, d := range v.decisions {
		if all || !v.due(d).After(v.inventory.Now) {
			references = append(references, d.Reference())
		}
	}
	return references
}

// retire carries out a verdict. It tells what has gone even if it fails.
func (k *Keeper) retire(ctx context.Context, v *verdict, how metadata.RetireOptions) (metadata.Retired, error) {
	references := v.references(how.Now)
	if len(references) == 0 {
		return metadata.Retired{}, nil
	}
	if err := k.awaitStandbys(ctx, v.inventory); err != nil {
		return metadata.Retired{}, err
	}
	if err := k.FlushPulls(ctx); err != nil { // The state machine spares what was pulled since the inventory.
		return metadata.Retired{}, err
	}
	how.PlatformTags = map[string]bool{}
	for _, d := range v.decisions {
		how.PlatformTags[d.Tag] = d.OfPlatform
	}
	gone, err := k.store.Retire(ctx, v.inventory, references, how)
	k.tags.Add(uint64(gone.Tags))
	k.images.Add(uint64(gone.Images))
	k.log.Info().Err(err).Str("repository", v.inventory.Repository).Int("tags", gone.Tags).Int("images", gone.Images).
		Int("spared", gone.Spared).Bool("forever", how.Forever).Msg("retention deleted")
	if err != nil {
		err = fmt.Errorf("apply retention to %s: %w", v.inventory.Repository, err)
	}
	return gone, err
}

// Ready returns why the rules can't be applied now. It has all nodes write down their last pulls, so that they count.
func (k *Keeper) Ready(ctx context.Context) error {
	switch err := k.store.CatchUp(ctx); {
	case err != nil:
		return err
	case k.store.LocalSettings().GetRetentionPaused():
		return errPaused
	}
	return k.FlushPulls(ctx)
}

// Taken is what Apply has deleted. Blobs and Bytes are what has left the disks, without parity.
type Taken struct{ Tags, Images, Blobs, Bytes uint64 }

// Apply deletes what the rules let go, without notice. With forever, history does not keep it, and its space is given
// back at once. progress gets the sums so far. If it leaves repositories alone for a standby, it does the rest and then fails.
func (k *Keeper) Apply(ctx context.Context, among policy.Repositories, forever bool, progress func(Taken)) error {
	names, err := k.ruled(ctx, among, k.store.UntaggedRepositories)
	if err != nil {
		return err
	}
	var taken Taken
	var left []string
	for _, name := range names {
		v, err := k.judge(ctx, k.store.Inventory, name, false)
		if err != nil {
			return err
		}
		gone, err := k.retire(ctx, v, metadata.RetireOptions{Now: true, Forever: forever})
		if errors.Is(err, errStandbyBehind) {
			left = append(left, name)
			continue
		}
		taken.Tags, taken.Images = taken.Tags+uint64(gone.Tags), taken.Images+uint64(gone.Images)
		if progress(taken); err != nil {
			return err
		}
	}
	if !forever {
		return explainLeft(left)
	}
	freed, err := k.store.CollectNow(ctx, metadata.DefaultSpare)
	taken.Blobs, taken.Bytes = uint64(freed.Blobs), freed.Bytes
	progress(taken)
	return errors.Join(err, explainLeft(left))
}

// CollectUnwanted deletes the images that collect.untagged lets go, without notice, and returns their number. It applies no rule.
func (k *Keeper) CollectUnwanted(ctx context.Context) (collected int, _ error) {
	repositories, err := k.store.UntaggedRepositories(ctx)
	if err != nil || k.store.LocalSettings().GetRetentionPaused() {
		return 0, err
	}
	for _, name := range slices.Sorted(maps.Keys(repositories)) {
		v, err := k.judge(ctx, k.store.Inventory, name, false)
		if err != nil {
			return collected, err
		}
		v.decisions = slices.DeleteFunc(v.decisions, func(d retention.Decision) bool { return d.Reason != retention.Untagged })
		gone, err := k.retire(ctx, v, metadata.RetireOptions{Now: true})
		collected += gone.Images
		if err != nil && !errors.Is(err, errStandbyBehind) { // Notes tells of that.
			return collected, err
		}
	}
	return collected, nil
}
