package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// After a forced promotion, the old primary may have images, rules and removals that the new one never got. These
// records are stranded. Following the new primary would erase them, and copying them blindly would undo what has been
// done there since. So a site that fails back first lists them, and a rescue then offers each one to the primary.
//
// The invariant is that a record leaves the list only once the primary has it or has deleted it, or it is given up at
// this site. Until then the list pins the manifests that it needs. Unless an operator forces it, no image arrives
// without the ban, policy or project that restricts it, and none returns that the primary has deleted.
//
//  1. listStranded stores in this site's log what survey finds by comparing the two sites. The leader does that at a
//     fenced site, and at a standby before it adopts anything. comparedSite makes sure that the list is whole.
//  2. rescueKinds goes through the rules, the manifests and the tags, and then through the removals of lastKinds.
//  3. rescueAll asks the primary for the fates of a batch of records: whether it has each one, has deleted it, or has
//     written it since the sites parted. It asks again when the answer is older than fateLife.
//  4. rescueOne decides by the fate. A tag is moved, and a removal or revocation repeated, only if the primary has not
//     written that record since. sendImage holds an image back if its restriction has not arrived (noteMissing).
//  5. The primary takes an offer by the commands of clients (receive.go). Those that move a tag or remove a record have
//     a precondition, since the fate may be out of date by then.
//  6. rescueAll releases the records that are done. Conflicts, and changes that an operator must repeat by hand, stay
//     on the list as reported, and no longer keep the site from following. Refused records stay as they are.
//
// A site that has become the primary again keeps its list, and is its own receiver (receiverOf).
//
// A rescue runs on the node that got the request, and the list is its only progress. After a crash at either site, or
// an error during a change of the leader, the operator repeats it, and what has arrived already shows in its fate. A
// change of this site's role ends it, since each change of the list names the role's revision.

const (
	// maxReported bounds the records of each outcome that a rescue names.
	maxReported   = 10_000
	rescuedAtOnce = 32
	// fateLife is how long the primary's answer counts, since somebody may delete an image while others are sent.
	fateLife = 2 * time.Second
)

// rescuedKinds has restrictions before images, and signatures before the tags that need them.
var rescuedKinds = slices.Concat(ruleKinds, []string{kindManifests, kindTags})

// lastKinds are those whose removals follow all else. An image must have no tag, and a project no image. A ban may have been lifted only
// because its image was gone. An account's removal changes its projects, and the rescue may be using a token.
var lastKinds = []string{kindManifests, kindHistory, kindProjects, kindRulings, kindAccounts, kindTokens}

// rescuer is one run of a rescue.
type rescuer struct {
	*Site
	standbys.RescueOptions
	site         *proto.Site
	primary      receiver
	repositories policy.Repositories
	// missing has a restriction that has not reached the primary, by its project or for all by an empty name.
	missing map[string]string
	// refusedBans have not reached the primary.
	refusedBans []*proto.Ruling
	// leftImages is set once the primary has not taken the removal of an image or a project.
	leftImages bool
	// matched is set once an image was among the repositories.
	matched bool
	// created has the projects that it has brought.
	created map[string]bool
	report  standbys.RescueReport
}

func (s *Site) rescue(ctx context.Context, options standbys.RescueOptions) (report standbys.RescueReport, err error) {
	r := &rescuer{Site: s, RescueOptions: options, missing: map[string]string{}, created: map[string]bool{}}
	r.report = standbys.RescueReport{Records: []standbys.RescuedRecord{}, Counts: map[string]uint64{}}
	if r.repositories, err = policy.ParseRepositories(options.Repositories); err != nil {
		return report, api.Invalid("%v", err)
	}
	if r.site, err = s.comparedSite(ctx); err != nil {
		return report, err
	}
	if options.Discard && r.site.GetRole() == roleFenced {
		return report, refused("a fenced site still serves what only it has: run 'atoll standby follow URL --force' first")
	}
	if r.primary, err = s.receiverOf(r.site); err != nil {
		return report, err
	}
	defer r.primary.close()
	err = r.rescueKinds(ctx, rescuedKinds, false)
	if err == nil {
		err = r.rescueKinds(ctx, lastKinds, true)
	}
	if err == nil {
		err = r.conclude(ctx)
	}
	return r.report, err
}

func (r *rescuer) rescueKinds(ctx context.Context, kinds []string, last bool) error {
	waits := func(record *proto.StrandedRecord) bool {
		belongsInLastPass := record.GetRemoved() && slices.Contains(lastKinds, record.GetKey().GetKind())
		return r.leavesOut(record) || belongsInLastPass != last
	}
	for _, kind := range kinds {
		if err := r.rescueKind(ctx, kind, waits); err != nil {
			return err
		}
	}
	return nil
}

// rescueKind sends manifests in the order of their pushes, by which the primary knows the indexes of a build's jobs from later ones.
// Within one millisecond, the shorter list goes first.
func (r *rescuer) rescueKind(ctx context.Context, kind string, waits func(*proto.StrandedRecord) bool) error {
	var records []*proto.StrandedRecord
	err := r.eachStranded([]string{kind}, func(page []*proto.StrandedRecord) error {
		records = append(records, slices.DeleteFunc(page, waits)...)
		return nil
	})
	if err != nil {
		return err
	}
	if kind == kindManifests {
		slices.SortStableFunc(records, func(a, b *proto.StrandedRecord) int {
			return cmp.Or(cmp.Compare(a.GetImageUnixMs(), b.GetImageUnixMs()), cmp.Compare(len(a.GetKeeps()), len(b.GetKeeps())))
		})
	}
	for some := range slices.Chunk(records, rescuedAtOnce) {
		if err := r.rescueAll(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

func (r *rescuer) conclude(ctx context.Context) error {
	switch {
	case r.Repositories != "" && !r.matched:
		return refused("no image in %s waits for a rescue: 'atoll standby status' lists them, and a whole project is written like team/**", r.Repositories)
	case r.Discard && !r.DryRun && r.Repositories == "" && r.site.GetOnlyHereCount() > 0: // This list is from level 4.
		r.site.OnlyHere, r.site.OnlyHereCount = nil, 0
		return r.Store.PutSite(ctx, &proto.PutSite{Site: r.site})
	}
	return nil
}

// comparedSite returns once the list of stranded records is whole.
func (s *Site) comparedSite(ctx context.Context) (*proto.Site, error) {
	switch site, err := s.currentSite(ctx); {
	case err != nil:
		return nil, err
	case s.isBeingRestored():
		return nil, refused("the restore of this cluster is unfinished: see 'atoll status'")
	case site.GetRole() == roleFenced:
		if err := s.listStranded(ctx, site); err != nil {
			return nil, refused("this site can't compare itself with the primary: %v; "+
				"for another URL or token, first run 'atoll standby follow URL --force', which keeps its images", err)
		}
	case !await.Condition(ctx, switchTimeout, switchPoll, func() bool { return !s.Store.LocalSite().GetUncompared() }):
		return nil, refused("this site is still comparing itself with the primary: try again after 'atoll standby status --wait 1h'")
	}
	return s.currentSite(ctx)
}

// leavesOut is false for the restrictions that may concern the repositories, unless they would be discarded.
func (r *rescuer) leavesOut(record *proto.StrandedRecord) bool {
	switch name, _ := namesOf(record); {
	case r.Repositories == "":
		return false
	case record.GetDigest() != "":
		r.matched = r.matched || r.repositories.Has(name)
		return !r.repositories.Has(name)
	case record.GetKey().GetKind() == kindProjects:
		project := policy.ProjectName(r.Repositories)
		return r.Discard || project != name && !strings.Contains(project, "*")
	}
	return r.Discard || record.GetBan() == nil && record.GetKey().GetKind() != kindPolicy
}

// insists is for what could open an image or undo a deletion, which force allows only in named repositories.
func (r *rescuer) insists() bool { return r.Force && r.Repositories != "" }

func insist(repositories string) string {
	return fmt.Sprintf("to bring it all the same, run 'atoll standby rescue %q --force'", repositories)
}

func (r *rescuer) rescueAll(ctx context.Context, records []*proto.StrandedRecord) (err error) {
	fates := make([]*proto.RecordFate, len(records))
	var asked time.Time
	done := &proto.PutStranded{SiteRevision: r.site.GetRevision(), Release: true}
	reported := &proto.PutStranded{SiteRevision: r.site.GetRevision()}
	for i, record := range records {
		if !r.Discard && time.Since(asked) > fateLife {
			if fates, err = r.askFates(ctx, r.primary, records); err != nil {
				return err
			}
			asked = time.Now()
		}
		outcome, reason, err := r.rescueOne(ctx, record, fates[i])
		if err != nil {
			return fmt.Errorf("rescue %s: %w", describe(record), err)
		}
		if r.report.Counts[outcome]++; r.report.Counts[outcome] <= maxReported {
			r.report.Records = append(r.report.Records, standbys.RescuedRecord{What: describe(record), Outcome: outcome, Reason: reason, By: record.GetAccount()})
		}
		switch {
		case outcome == standbys.Rescued && record.GetProject() != nil:
			members := &proto.StrandedRecord{Key: record.GetKey(), UnixMs: record.GetUnixMs(), Reported: true, OnlyMembers: true}
			reported.Records = append(reported.Records, members)
		case outcome == standbys.Conflict, outcome == standbys.Manual:
			record.Reported = true
			reported.Records = append(reported.Records, record)
			r.noteMissing(record)
		case outcome == standbys.Refused:
			r.noteMissing(record)
		default:
			done.Records = append(done.Records, record)
		}
	}
	if r.DryRun {
		return nil
	}
	return errors.Join(r.Store.PutStranded(ctx, done), r.Store.PutStranded(ctx, reported))
}

func (r *rescuer) noteMissing(record *proto.StrandedRecord) {
	if kind := record.GetKey().GetKind(); record.GetRemoved() && slices.Contains([]string{kindManifests, kindHistory, kindProjects}, kind) {
		r.leftImages = true
	}
	switch name, _ := namesOf(record); {
	case record.GetBan() != nil:
		r.refusedBans = append(r.refusedBans, record.GetBan())
	case record.GetKey().GetKind() == kindPolicy:
		r.missing[""] = describe(record)
	case record.GetKey().GetKind() == kindProjects && !record.GetOnlyMembers():
		r.missing[name] = describe(record)
	}
}

// rescueOne fails only if the other records would fail too.
func (r *rescuer) rescueOne(ctx context.Context, record *proto.StrandedRecord, fate *proto.RecordFate) (outcome, reason string, err error) {
	switch {
	case r.Discard:
		return standbys.Discarded, "", nil
	case fate.GetSame() && record.GetProject() != nil:
	case fate.GetSame():
		return standbys.Rescued, "", nil
	case isSettled(fate):
		return standbys.Discarded, "the primary has deleted it", nil
	case record.GetRemoved() && fate.GetUnchanged():
		return r.sendRemoval(ctx, record)
	case record.GetRemoved():
		return standbys.Manual, "not removed, since the primary may have changed or used it since: check that, and remove it there", nil
	case record.GetGrants() != nil:
		return r.sendRevocations(ctx, record, fate)
	case isImage(record):
		err = r.sendImage(ctx, record, fate)
	case record.GetBan() != nil || record.GetProject() != nil && !fate.GetExists():
		_, err = r.offer(ctx, &proto.RescueOffer{Record: record})
	default:
		return standbys.Manual, repeatIt, nil
	}
	switch name, _ := namesOf(record); {
	case errors.Is(err, metadata.ErrManifestUnknown):
		return standbys.Discarded, "it was deleted for good at this site", nil
	case isRefused(err):
		now, unanswered := r.askFates(ctx, r.primary, []*proto.StrandedRecord{record})
		if unanswered == nil && now[0].GetImageDeleted() { // Without an answer, it stays.
			return standbys.Discarded, "the primary has deleted it", nil
		}
		return standbys.Refused, err.Error(), nil
	case record.GetProject() != nil:
		r.created[name] = true
		return standbys.Rescued, "without its members: add them at the primary", err
	case fate.GetTagDeleted():
		return standbys.Conflict, "the primary has deleted the tag", err
	case isImage(record) && fate.GetExists() && !movesTag(record, fate):
		return standbys.Conflict, "the primary's tag stays at " + fate.GetDigest(), err
	}
	return standbys.Rescued, "", err
}
