package standby

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/recovery/refill"
	"github.com/atollregistry/atoll/proto"
)

// The primary takes what is rescued by the commands of clients, so its quotas, gates and events apply.

// receiver is the primary: a partner or, after failing back, this site itself.
type receiver interface {
	ask(context.Context, *proto.SiteRequest) (*proto.SiteAnswer, error)
	// push closes the content.
	push(ctx context.Context, repository, digest string, content io.ReadCloser) error
	close()
}

func (s *Site) receiverOf(site *proto.Site) (receiver, error) {
	if site.GetRole() == rolePrimary {
		return ownReceiver{s}, nil
	}
	return s.connect(site.GetPartner())
}

type ownReceiver struct{ *Site }

func (ownReceiver) close() {}

func (r ownReceiver) ask(ctx context.Context, request *proto.SiteRequest) (answer *proto.SiteAnswer, err error) {
	answer = &proto.SiteAnswer{}
	switch offer := pb.CloneOf(request.GetRescue()); {
	case !r.Store.IsPrimary():
		err = errNotPrimary
	case request.GetOnlyCompares():
		answer.Records, err = r.Store.Records(ctx, &proto.RecordsQuery{Compare: request.GetRecords().GetCompare()})
	case offer == nil:
		answer.Fates, err = r.Store.Fates(ctx, request.GetStranded())
	case offer.GetRecord().GetRemoved():
		err = r.takeRemoval(ctx, offer)
	case offer.GetRecord().GetGrants() != nil:
		answer.Revoked, answer.Equal, err = r.Store.RepeatRevocations(ctx, offer.GetRecord(), offer.GetDryRun())
	case offer.GetManifest() != nil:
		answer.LackingBlobs, err = r.takeManifest(ctx, offer)
	case offer.GetRecord().GetProject() != nil:
		err = r.takeProject(ctx, offer)
	case !offer.GetDryRun() && offer.GetRecord().GetBan().GetBan():
		err = r.takeBan(ctx, offer.GetRecord().GetBan())
	}
	return answer, asRefusal(err)
}

var errNotPrimary = &api.Error{
	Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "it is not the primary now: 'atoll standby status' there names the cluster to follow",
}

// asRefusal marks the errors that concern only one record.
func asRefusal(err error) error {
	if answer := api.ErrorOf(err); answer != nil && answer.Status < http.StatusInternalServerError {
		return refused("%s", answer.Message)
	}
	if errors.Is(err, layout.ErrNoSpace) {
		return refused("the primary's disks are full: make room there")
	}
	return err
}

func (r ownReceiver) push(ctx context.Context, repository, digest string, content io.ReadCloser) error {
	defer content.Close()
	return asRefusal(r.Blobs.Write(ctx, r.Store, repository, digest, content))
}

func (r ownReceiver) takeBan(ctx context.Context, ban *proto.Ruling) error {
	if r.Store.LocalPolicy().Project(ban.GetProject()) == nil {
		ban.Project = ""
	}
	return r.Store.PutRuling(ctx, ban)
}

func (r ownReceiver) takeRemoval(ctx context.Context, offer *proto.RescueOffer) error {
	if key := offer.GetRecord().GetKey(); offer.GetKeepsBans() && key.GetKind() == kindRulings {
		if own, err := r.Store.DescribeOwn(ctx, []*proto.FollowedKey{key}); err != nil || len(own) > 0 && own[0].GetBan() != nil {
			return cmp.Or(err, refused("the ban stays, since the primary still has an image or a project that this site has removed"))
		}
	}
	if offer.GetDryRun() {
		return nil
	}
	return r.Store.RepeatRemoval(ctx, offer.GetRecord())
}

func (r ownReceiver) takeProject(ctx context.Context, offer *proto.RescueOffer) error {
	project := offer.GetRecord().GetProject()
	switch used, err := r.Store.LocalHasImagesIn(project.GetName()); {
	case err != nil:
		return err
	case used && !offer.GetForce():
		return refused("the primary has images under this name, and the project would change who may pull them; %s", insist(project.GetName()+"/**"))
	case project.GetVisibility() == proto.Visibility_VISIBILITY_PUBLIC && r.Store.LocalSettings().GetPublicProjectsForbidden():
		project.Visibility = proto.Visibility_VISIBILITY_INTERNAL
	}
	if offer.GetDryRun() {
		return nil
	}
	return errors.Join(r.Store.RestoreProject(ctx, project), r.Store.CatchUp(ctx))
}

// takeManifest stores a manifest, or returns the blobs that it lacks. It moves a tag only from the digest that the offer names.
func (r ownReceiver) takeManifest(ctx context.Context, offer *proto.RescueOffer) (lacking []string, err error) {
	record, manifest := offer.GetRecord(), offer.GetManifest()
	repository, tag := namesOf(record)
	switch project, err := r.Store.LocalProject(policy.ProjectName(repository)); {
	case err != nil:
		return nil, err
	case !offer.GetForce() && !metadata.KeepsProject(record, project):
		return nil, refused("the primary has removed, opened or replaced its project: check who could pull it there; %s", insist(repository))
	case offer.GetDryRun():
		return nil, nil
	}
	if lacking, err = r.lackingBlobs(ctx, repository, manifest); err != nil || len(lacking) > 0 {
		return lacking, err
	}
	known, err := r.checkNotDeleted(ctx, offer)
	if err != nil {
		return nil, err
	}
	put := &proto.PutManifest{Repository: repository, Manifest: manifest, MustBeKnown: known}
	if tag != "" && manifest.GetDigest() == record.GetDigest() {
		put.Tags = []string{tag}
		put.Precondition = &proto.Precondition{Missing: true}
		if offer.GetReplaces() != "" {
			put.Precondition = &proto.Precondition{Digests: []string{offer.GetReplaces()}}
		}
		put.Origin = &proto.TagOrigin{PushedUnixMs: record.GetUnixMs()} // Retention must not take it for the newest.
	}
	if manifest.GetStoredAsBlob() {
		if put.Extents, err = r.Blobs.WriteManifest(ctx, manifest.GetContent()); err != nil {
			return nil, err
		}
		manifest.Content = nil
	}
	return nil, r.Store.PutManifest(ctx, put)
}

// checkNotDeleted refuses a manifest that somebody has deleted since the other site has asked. One that is known may still be deleted
// next, which only the command can tell.
func (r ownReceiver) checkNotDeleted(ctx context.Context, offer *proto.RescueOffer) (known bool, _ error) {
	repository, _ := namesOf(offer.GetRecord())
	if _, err := r.Store.Manifest(ctx, repository, offer.GetManifest().GetDigest()); !metadata.IsAbsent(err) {
		return err == nil, err
	}
	fates, err := r.Store.Fates(ctx, []*proto.StrandedRecord{offer.GetRecord()})
	if err == nil && (fates[0].GetImageDeleted() || fates[0].GetDeletedPart() != "" && !offer.GetForce()) {
		err = refused("the primary has just deleted it, or a part of it")
	}
	return false, err
}

func (r ownReceiver) lackingBlobs(ctx context.Context, repository string, manifest *proto.Manifest) (lacking []string, _ error) {
	for _, blob := range manifest.GetBlobs() {
		if _, err := r.Store.RetainBlob(ctx, repository, blob.GetDigest()); metadata.IsAbsent(err) {
			lacking = append(lacking, blob.GetDigest())
		} else if err != nil {
			return nil, err
		}
	}
	slices.Sort(lacking)
	return slices.Compact(lacking), nil
}

// answerStranded answers a site that compares itself with this one, or rescues a record.
func (s *Site) answerStranded(ctx context.Context, request *proto.SiteRequest, token string) (*proto.SiteAnswer, error) {
	answer, err := ownReceiver{s}.ask(metadata.WithAccount(ctx, "standby:"+token), request)
	if offer := request.GetRescue(); offer != nil && !offer.GetDryRun() && err == nil && len(answer.GetLackingBlobs()) == 0 {
		s.record(ctx, "standby rescue", token, describe(offer.GetRecord()))
	}
	return answer, err
}

func (s *Site) receiveBlob(w http.ResponseWriter, r *http.Request, token string) error {
	repository, digest := r.PathValue("repository"), r.PathValue("digest")
	if _, _, valid := reference.SplitDigest(digest); !valid || !reference.ValidRepository(repository) {
		return api.Invalid("%.300s@%.200s is not the name of a blob", repository, digest)
	}
	if !s.Store.IsPrimary() {
		return errNotPrimary
	}
	connection := http.NewResponseController(w)
	body := refill.PatientBody(r.Body, connection, time.Time{})
	err := ownReceiver{s}.push(metadata.WithAccount(r.Context(), "standby:"+nameOfToken(token)), repository, digest, body)
	_ = connection.SetWriteDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
	return err
}
