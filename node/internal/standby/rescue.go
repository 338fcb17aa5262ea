package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxReported bounds the records of each outcome that a rescue names.
	maxReported = 10_000
	// rescuedAtOnce is few, since the primary may delete an image between the question about it and its turn.
	rescuedAtOnce = 32
)

// rescuedKinds has restrictions before images, and signatures before the tags that need them.
var rescuedKinds = slices.Concat(ruleKinds, []string{kindManifests, kindTags})

// rescuer takes a record off the list only once the primary has it, so a rescue can be cut off and repeated.
type rescuer struct {
	*Site
	standbys.RescueOptions
	site         *proto.Site
	primary      receiver
	repositories policy.Repositories
	// missing has a restriction that has not reached the primary, by its project or for all by an empty name.
	missing map[string]string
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
	err = s.eachStranded(rescuedKinds, func(records []*proto.StrandedRecord) error {
		for some := range slices.Chunk(slices.DeleteFunc(records, r.leavesOut), rescuedAtOnce) {
			if err := r.rescueAll(ctx, some); err != nil {
				return err
			}
		}
		return nil
	})
	return r.report, err
}

// comparedSite returns once the list of stranded records is whole.
func (s *Site) comparedSite(ctx context.Context) (*proto.Site, error) {
	switch site, err := s.currentSite(ctx); {
	case err != nil:
		return nil, err
	case !s.canRescue():
		return nil, fmt.Errorf("%w: a rescue requires level %d", metadata.ErrLevel, metadata.RescueLevel)
	case site.GetRole() == roleFenced:
		if err := s.listStranded(ctx, site); err != nil {
			return nil, refused("this site can't compare itself with the primary: %v; "+
				"for another URL or token, first run 'atoll standby follow URL --force', which keeps its images", err)
		}
	case !await(ctx, func() bool { return !s.Store.LocalSite().GetUncompared() }):
		return nil, refused("this site is still comparing itself with the primary: try again after 'atoll standby status --wait 1h'")
	}
	return s.currentSite(ctx)
}

// leavesOut is false for the restrictions of all repositories, unless they would be discarded.
func (r *rescuer) leavesOut(record *proto.StrandedRecord) bool {
	if repository, _ := namesOf(record); record.GetDigest() != "" {
		return !r.repositories.Has(repository)
	}
	return r.Discard && r.Repositories != ""
}

func (r *rescuer) rescueAll(ctx context.Context, records []*proto.StrandedRecord) (err error) {
	fates := make([]*proto.RecordFate, len(records))
	if !r.Discard {
		if fates, err = r.askFates(ctx, r.primary, records); err != nil {
			return err
		}
	}
	done := &proto.PutStranded{SiteRevision: r.site.GetRevision(), Release: true}
	reported := &proto.PutStranded{SiteRevision: r.site.GetRevision()}
	for i, record := range records {
		outcome, reason, err := r.rescueOne(ctx, record, fates[i])
		if err != nil {
			return fmt.Errorf("rescue %s: %w", describe(record), err)
		}
		switch outcome {
		case standbys.Conflict, standbys.Manual:
			record.Reported = true
			reported.Records = append(reported.Records, record)
			r.noteMissing(record)
		case standbys.Refused:
			r.noteMissing(record)
		default:
			done.Records = append(done.Records, record)
		}
		if r.report.Counts[outcome]++; r.report.Counts[outcome] <= maxReported {
			r.report.Records = append(r.report.Records, standbys.RescuedRecord{What: describe(record), Outcome: outcome, Reason: reason})
		}
	}
	if r.DryRun {
		return nil
	}
	return errors.Join(r.Store.PutStranded(ctx, done), r.Store.PutStranded(ctx, reported))
}

func (r *rescuer) noteMissing(record *proto.StrandedRecord) {
	switch name, _ := namesOf(record); {
	case record.GetBan() != nil || record.GetKey().GetKind() == kindPolicy:
		r.missing[""] = describe(record)
	case record.GetKey().GetKind() == kindProjects:
		r.missing[name] = describe(record)
	}
}

// rescueOne fails only if the other records would fail too.
func (r *rescuer) rescueOne(ctx context.Context, record *proto.StrandedRecord, fate *proto.RecordFate) (outcome, reason string, err error) {
	switch {
	case r.Discard:
		return standbys.Discarded, "", nil
	case fate == nil:
		return "", "", refused("the primary runs a release without rescues: upgrade it")
	case fate.GetSame():
		return standbys.Rescued, "", nil
	case fate.GetDeleted():
		return standbys.Discarded, "the primary has deleted it", nil
	case isImage(record):
		err = r.sendImage(ctx, record, fate)
	case record.GetBan() != nil || record.GetProject() != nil && !fate.GetExists():
		_, err = r.offer(ctx, record, nil)
	default:
		return standbys.Manual, "repeat it at the primary if you need it", nil
	}
	switch name, _ := namesOf(record); {
	case isRefused(err):
		return standbys.Refused, err.Error(), nil
	case record.GetProject() != nil:
		r.created[name] = true
		return standbys.Rescued, "without its members: add them at the primary", err
	case isImage(record) && fate.GetExists():
		return standbys.Conflict, "the primary's tag stays at " + fate.GetDigest(), err
	}
	return standbys.Rescued, "", err
}

func (r *rescuer) offer(ctx context.Context, record *proto.StrandedRecord, manifest *proto.Manifest) (lacking []string, _ error) {
	repository, _ := namesOf(record)
	wouldHaveProject := r.DryRun && r.created[policy.ProjectName(repository)]
	offer := &proto.RescueOffer{Record: record, Manifest: manifest, Force: r.Force || wouldHaveProject, DryRun: r.DryRun}
	answer, err := r.primary.ask(ctx, &proto.SiteRequest{From: r.greeting(nil), Rescue: offer})
	return answer.GetLackingBlobs(), err
}

func (r *rescuer) sendImage(ctx context.Context, record *proto.StrandedRecord, fate *proto.RecordFate) error {
	repository, _ := namesOf(record)
	if missing := cmp.Or(r.missing[""], r.missing[policy.ProjectName(repository)]); missing != "" && !r.Force {
		return refused("the primary lacks what may restrict it (%s): repeat that there, and then add --force", missing)
	}
	if fate.GetExists() { // The image goes without its tag.
		record = pb.CloneOf(record)
		record.Key.Kind = kindManifests
	}
	for _, digest := range record.GetKeeps() {
		manifest, err := r.readManifest(ctx, repository, digest)
		if err != nil {
			return unreadable(digest, err)
		}
		if err := r.sendManifest(ctx, record, manifest); err != nil {
			return err
		}
	}
	return nil
}

func unreadable(digest string, err error) error {
	return refused("this site can't read %s: %v; see 'atoll verify', or give the image up with --discard", digest, err)
}

func (r *rescuer) readManifest(ctx context.Context, repository, digest string) (*proto.Manifest, error) {
	manifest, err := r.Store.LocalKeptManifest(repository, digest)
	if err != nil || !manifest.GetStoredAsBlob() {
		return manifest, err
	}
	content, err := r.openBlob(ctx, digest)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	manifest.Content, err = io.ReadAll(content)
	return manifest, err
}

func (r *rescuer) openBlob(ctx context.Context, digest string) (io.ReadCloser, error) {
	blob, err := r.Store.StoredBlob(ctx, digest)
	if err != nil || !r.Store.LocalHasSoundBlob(digest) {
		return nil, cmp.Or(err, errors.New("it has lost too many shards"))
	}
	return r.Blobs.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
}

func (r *rescuer) sendManifest(ctx context.Context, record *proto.StrandedRecord, manifest *proto.Manifest) error {
	repository, _ := namesOf(record)
	lacking, err := r.offer(ctx, record, manifest)
	if err != nil || len(lacking) == 0 {
		return err
	}
	for _, layer := range manifest.GetOptionalBlobs() {
		if r.Store.LocalHasSoundBlob(layer.GetDigest()) {
			lacking = append(lacking, layer.GetDigest())
		}
	}
	for _, digest := range lacking {
		content, err := r.openBlob(ctx, digest)
		if err != nil {
			return unreadable(digest, err)
		}
		if err := r.primary.push(ctx, repository, digest, content); err != nil {
			return err
		}
	}
	if lacking, err = r.offer(ctx, record, manifest); len(lacking) > 0 {
		return refused("the primary has not kept blob %s: try again", lacking[0])
	}
	return err
}
