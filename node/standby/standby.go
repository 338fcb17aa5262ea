// Package standby makes one cluster follow another, and hands the role of the primary over. DESIGN.md explains how.
package standby

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/refill"
	"github.com/atollregistry/atoll/proto"
)

// Blobs reads and writes the bytes of this cluster.
type Blobs interface {
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
	// Write stores a blob and commits it to records, if the content has that digest.
	Write(ctx context.Context, records *metadata.Store, repository, digest string, content io.Reader) error
	// WriteManifest stores the bytes of a manifest that is too large for the log.
	WriteManifest(ctx context.Context, content []byte) ([]*proto.Extent, error)
}

// Site is one node's part of a primary or a standby.
type Site struct {
	Store *metadata.Store
	Blobs Blobs
	// Refills takes the blobs that standbys send after a loss.
	Refills *refill.Refiller
	// Logins says that clients have to log in.
	Logins bool
	// NodeURL is where other sites reach this one, unless an operator names another URL.
	NodeURL string
	// Connect returns a client for a partner.
	Connect func(url, ca string) (*http.Client, error)
	// AdoptCA takes over the CA that the primary's clients trust, or says why it can't.
	AdoptCA func(context.Context, *proto.RegistryCertificate) error
	// Audit is nil without an audit log.
	Audit *audit.AuditLog
	Log   zerolog.Logger
	// NoteLevel is told the level of each standby that asks for records; nil for nobody.
	NoteLevel func(level uint32)
}

const (
	rolePrimary = proto.SiteRole_SITE_ROLE_PRIMARY
	roleStandby = proto.SiteRole_SITE_ROLE_STANDBY
	roleFenced  = proto.SiteRole_SITE_ROLE_FENCED
)

// Register adds the routes for operators.
func (s *Site) Register(g api.Group) {
	standbys.GetStatus.Handle(g, func(context.Context, *api.None) (standbys.SiteStatus, error) { return s.status() })
	standbys.GetMark.Handle(g, func(ctx context.Context, _ *api.None) (standbys.StandbyMark, error) { return s.mark(ctx) })
	standbys.AddToken.Handle(g, func(ctx context.Context, in *struct{ Body standbys.NewStandbyToken }) (standbys.StandbyToken, error) {
		token, err := s.addToken(ctx, in.Body.Name)
		api.Record(ctx, token.Name, "", err)
		return token, err
	})
	standbys.Remove.Handle(g, func(ctx context.Context, in *standbys.NamedStandby) (standbys.SiteStatus, error) {
		return s.conclude(ctx, in.Name, false, s.removeToken(ctx, in.Name))
	})
	standbys.Follow.Handle(g, func(ctx context.Context, in *struct{ Body standbys.PrimaryToFollow }) (standbys.SiteStatus, error) {
		if err := checkURL(in.Body.URL); err != nil { // It may have a password, which no log may get.
			return standbys.SiteStatus{}, err
		}
		found, err := s.follow(ctx, in.Body)
		if in.Body.DryRun {
			return s.preview(ctx, in.Body.URL, found, err)
		}
		status, err := s.conclude(ctx, in.Body.URL, in.Body.Force, err)
		return withListing(status, found), err
	})
	standbys.WarnOfFollowing.Handle(g, func(ctx context.Context, in *struct{ Body standbys.PrimaryToFollow }) (api.List[string], error) {
		warnings, err := s.warnOfFollowing(ctx, in.Body)
		return api.List[string]{Items: append([]string{}, warnings...)}, err
	})
	standbys.Promote.Handle(g, func(ctx context.Context, in *struct{ Body standbys.Promotion }) (standbys.SiteStatus, error) {
		warnings, err := s.warnOfPromotion(ctx, in.Body)
		var status standbys.SiteStatus
		if in.Body.DryRun {
			status, err = s.preview(ctx, s.Store.ClusterID(), nil, err)
		} else if err == nil {
			status, err = s.conclude(ctx, s.Store.ClusterID(), in.Body.Force, s.promote(ctx, in.Body.Force))
		}
		status.Warnings = warnings
		return status, err
	})
	standbys.Rescue.Handle(g, func(ctx context.Context, in *struct{ Body standbys.RescueOptions }) (standbys.RescueReport, error) {
		report, err := s.rescue(ctx, in.Body)
		change := report.Summary()
		if in.Body.DryRun {
			change = dryRun
		}
		api.Record(ctx, cmp.Or(in.Body.Repositories, "**"), change, err)
		return report, err
	})
}

// dryRun is its change in the audit log.
const dryRun = "dry run"

// preview answers a dry run. A refusal that follows from a comparison is a part of the answer.
func (s *Site) preview(ctx context.Context, object string, found *listing, refusal error) (standbys.SiteStatus, error) {
	api.Record(ctx, object, dryRun, refusal)
	if found == nil && refusal != nil {
		return standbys.SiteStatus{}, refusal
	}
	status, err := s.status()
	if refusal != nil {
		status.Warnings = []string{refusal.Error()}
	}
	return withListing(status, found), err
}

// conclude records an operator's change, and returns the status after it.
func (s *Site) conclude(ctx context.Context, object string, forced bool, err error) (standbys.SiteStatus, error) {
	change := ""
	if forced {
		change = "forced"
	}
	api.Record(ctx, object, change, err)
	if err != nil {
		return standbys.SiteStatus{}, err
	}
	return s.status()
}

// record logs what a partner has done here.
func (s *Site) record(ctx context.Context, event, token, change string) {
	client := api.ClientOf(ctx).Address
	s.Log.Info().Str("event", event).Str("token", token).Str("change", change).Str("client", client).Msg("action of another site")
	if s.Audit != nil { // It logs its own failure, which must not keep a primary from being fenced.
		_ = s.Audit.Write(audit.AuditRecord{Time: time.Now(), Event: event, Result: audit.ResultOK, Subject: "standby:" + token, Change: change, Client: client})
	}
}

// Lead follows the primary, or tells the other sites of a promotion, until ctx ends. It begins anew when the role changes.
func (s *Site) Lead(ctx context.Context) {
	current := func() map[uint64]*proto.Site {
		site := s.Store.LocalSite()
		return map[uint64]*proto.Site{site.GetRevision(): site}
	}
	loop.ForEach(ctx, s.Store.SiteChanged, current, func(ctx context.Context, site *proto.Site) {
		defer loop.Start(ctx, func(ctx context.Context) { s.keepReviewing(ctx, site) })()
		switch {
		case site.GetRole() == roleStandby:
			defer loop.Start(ctx, func(ctx context.Context) { s.keepSendingWanted(ctx, site) })()
			s.keepFollowing(ctx, site)
		case site.GetRole() == rolePrimary && site.GetPredecessor() != nil:
			defer loop.Start(ctx, func(ctx context.Context) { s.remindOthers(ctx, site) })()
			s.fenceOldPrimary(ctx, site)
		}
		<-ctx.Done()
	})
}

// currentSite returns a copy of the cluster's role.
func (s *Site) currentSite(ctx context.Context) (*proto.Site, error) {
	if err := s.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return pb.CloneOf(cmp.Or(s.Store.LocalSite(), &proto.Site{Family: s.Store.Family()})), nil
}

func (s *Site) greeting(site *proto.Site) *proto.SiteGreeting {
	return &proto.SiteGreeting{
		Cluster: s.Store.ClusterID(), Level: s.Store.FollowedLevel(), LogIndex: s.Store.LocalLogIndex(),
		Logins: s.Logins, Family: site.GetFamily(), Epoch: site.GetEpoch(), Role: site.GetRole(),
		Url: site.GetUrl(), Promotion: site.GetPromotion(),
		Compares:       true, // A site of 0.7.0 compares its records only with one that says so.
		PartnerCluster: site.GetPartner().GetCluster(), PartnerUrl: site.GetPartner().GetUrl(), BytesPerSecond: site.GetBytesPerSecond(),
		Seals: s.Store.LocalSealing() != nil,
	}
}

// codeRefused marks errors that only an operator can end.
const codeRefused = "standby_refused"

func refused(format string, args ...any) error {
	return &api.Error{Status: http.StatusConflict, Code: codeRefused, Message: fmt.Sprintf(format, args...)}
}

func isRefused(err error) bool {
	answer := api.ErrorOf(err)
	return answer != nil && answer.Code == codeRefused
}
