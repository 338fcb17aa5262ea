package harbor

import (
	"context"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	collectUntagged = "collect.untagged"
	// newRepository stands for those that a project gets later.
	newRepository = "any-new-repository"
)

// compareRetention holds the rules of the cluster and of each project against the translated ones, which keep all that Harbor keeps.
func (k *comparer) compareRetention(ctx context.Context) error {
	settings, err := k.cluster.settings(ctx)
	if err != nil {
		return err
	}
	if !isZeroTime(settings[collectUntagged]) {
		k.differ(kindRetention, "setting "+collectUntagged, applyAgain, "atoll deletes untagged images after %s", settings[collectUntagged])
	}
	repositories, err := k.images.Repositories(ctx)
	if err != nil {
		return err
	}
	byProject := map[string][]string{}
	for _, name := range repositories {
		byProject[policy.ProjectName(name)] = append(byProject[policy.ProjectName(name)], name)
	}
	for _, project := range sortedKeys(k.wanted.file.Projects) {
		if err := k.compareRetentionIn(project, append(byProject[project], project+"/"+newRepository)); err != nil {
			return err
		}
	}
	return nil
}

func (k *comparer) compareRetentionIn(project string, repositories []string) error {
	wanted, actual, err := k.rulesOf(project)
	if err != nil {
		return err
	}
	pb.Merge(actual, k.actual.policy)
	var deleting, keeping []string
	for _, name := range repositories {
		if deletesMore(name, wanted, actual) {
			deleting = append(deleting, name)
		} else if deletesMore(name, actual, wanted) {
			keeping = append(keeping, name)
		}
	}
	if len(deleting) > 0 {
		k.differ(kindRetention, "project "+project, applyAgain+"; if the rule was made in atoll, take it out until the name has moved",
			"retention may delete what Harbor keeps, in %s", brief.Join(deleting, maxNamed, ", "))
	}
	if len(keeping) > 0 {
		k.note("project "+project, "retention keeps more than Harbor's, in %s", brief.Join(keeping, maxNamed, ", "))
	}
	return nil
}

// maxPlanEntries is as many as the API lists of one repository.
const maxPlanEntries = 250_000

// compareTimes finds the images that retention would delete by an outdated time. Pulls of other images don't matter, and never stop.
func (k *comparer) compareTimes(ctx context.Context, name string, p *pair) error {
	outdated := map[string]bool{}
	for _, m := range p.stored {
		use := p.listing.uses[m.Digest]
		if isLater(use.Pulled, m.Pulled) || m.SourcePushed != nil && m.Subject == "" && isLater(use.Pushed, m.SourcePushed) {
			outdated[m.Digest] = true
		}
	}
	if len(outdated) == 0 {
		return nil
	}
	plan, err := cli.Do(ctx, k.cluster.Data, retention.PlanRetention,
		retention.PlanRetentionInput{Repository: name, Entries: maxPlanEntries})
	if err != nil {
		return err
	}
	for _, repository := range plan.Items {
		for _, entry := range repository.Entries {
			if outdated[entry.Digest] {
				delete(outdated, entry.Digest)
				k.differ(kindRetention, item{entry.Tag, entry.Digest}.in(name), importAgain, "retention would delete it, and does not know of its last use in Harbor")
			}
		}
	}
	return nil
}

// isLater takes nil for never.
func isLater(there time.Time, here *time.Time) bool {
	return !there.IsZero() && (here == nil || there.Unix() > here.Unix())
}
