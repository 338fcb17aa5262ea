package standby

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const repeatIt = "repeat it at the primary if you need it"

// movesTag reports whether only this site has moved a tag, so that the primary's follows.
func movesTag(record *proto.StrandedRecord, fate *proto.RecordFate) bool {
	return record.GetKey().GetKind() == kindTags && fate.GetExists() && fate.GetUnchanged()
}

func (r *rescuer) sendRemoval(ctx context.Context, record *proto.StrandedRecord) (outcome, reason string, err error) {
	if _, err = r.offer(ctx, &proto.RescueOffer{Record: record, KeepsBans: r.leftImages}); isRefused(err) {
		return standbys.Manual, err.Error() + "; " + repeatIt, nil
	}
	return standbys.Rescued, "", err
}

// sendRevocations leaves a record to the operator if the primary may have changed it too, or if it differs in more.
func (r *rescuer) sendRevocations(ctx context.Context, record *proto.StrandedRecord, fate *proto.RecordFate) (outcome, reason string, _ error) {
	offer := &proto.RescueOffer{Record: record, DryRun: r.DryRun || !fate.GetUnchanged()}
	answer, err := r.primary.ask(ctx, &proto.SiteRequest{From: r.greeting(nil), Rescue: offer})
	grants := strings.Join(answer.GetRevoked(), ", ")
	switch {
	case isRefused(err):
		return standbys.Manual, err.Error() + "; " + repeatIt, nil
	case err != nil || grants == "":
		return standbys.Manual, repeatIt, err
	case !fate.GetUnchanged():
		return standbys.Manual, "NOT revoked, since the primary may have changed it too: revoke there what it should not grant of " + grants, nil
	case answer.GetEqual():
		return standbys.Rescued, "revokes " + grants, nil
	}
	return standbys.Manual, "revokes " + grants + "; repeat its other changes at the primary", nil
}

// offer completes an offer, and sends it.
func (r *rescuer) offer(ctx context.Context, offer *proto.RescueOffer) (lacking []string, _ error) {
	repository, _ := namesOf(offer.GetRecord())
	wouldHaveProject := r.DryRun && r.created[policy.ProjectName(repository)]
	offer.Force, offer.DryRun = r.insists() || wouldHaveProject, r.DryRun
	answer, err := r.primary.ask(ctx, &proto.SiteRequest{From: r.greeting(nil), Rescue: offer})
	return answer.GetLackingBlobs(), err
}

func (r *rescuer) sendImage(ctx context.Context, record *proto.StrandedRecord, fate *proto.RecordFate) error {
	repository, _ := namesOf(record)
	ban, banErr := r.Store.LocalBanAmong(r.refusedBans, repository, record.GetDigest())
	switch missing := cmp.Or(r.missing[""], r.missing[policy.ProjectName(repository)]); {
	case banErr != nil:
		return banErr
	case r.insists():
	case fate.GetDeletedPart() != "":
		return refused("the primary has deleted %s since; %s", fate.GetDeletedPart(), insist(repository))
	case ban != nil:
		return refused("the primary has not taken its ban; %s", insist(repository))
	case missing != "" && !r.Force:
		return refused("the primary lacks what may restrict it (%s): repeat that there, and then add --force", missing)
	}
	replaces := ""
	if movesTag(record, fate) {
		replaces = fate.GetDigest()
	} else if fate.GetExists() || fate.GetTagDeleted() { // The image goes without its tag.
		record = pb.CloneOf(record)
		record.Key.Kind = kindManifests
	}
	if _, err := r.Store.LocalKeptManifest(repository, record.GetDigest()); err != nil {
		return err
	}
	for _, digest := range record.GetKeeps() {
		manifest, err := r.readManifest(ctx, repository, digest)
		if err != nil {
			return unreadable(digest, err)
		}
		if err := r.sendManifest(ctx, &proto.RescueOffer{Record: record, Manifest: manifest, Replaces: replaces}); err != nil {
			return err
		}
	}
	return nil
}

func unreadable(digest string, err error) error {
	return refused("this site can't read %s: %v; run 'atoll cluster verify', or give the image up with --discard", digest, err)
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

func (r *rescuer) sendManifest(ctx context.Context, offer *proto.RescueOffer) error {
	repository, _ := namesOf(offer.GetRecord())
	lacking, err := r.offer(ctx, offer)
	if err != nil || len(lacking) == 0 {
		return err
	}
	for _, layer := range offer.GetManifest().GetOptionalBlobs() {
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
	if lacking, err = r.offer(ctx, offer); len(lacking) > 0 {
		return refused("the primary has not kept blob %s: try again", lacking[0])
	}
	return err
}
