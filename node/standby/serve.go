package standby

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// stallTimeout is how long a partner may take for its request, or for each piece of an answer.
	stallTimeout = 2 * time.Minute
	pieceBytes   = 64 << 10
)

// startOver is the advice for a standby that has more than its primary.
const startOver = "the standby keeps serving what it has: promote it with 'atoll standby promote --force', " +
	"or run 'atoll standby follow URL --force' and then 'atoll standby rescue'"

var errToken = refused("it does not know the standby token: check the token, or follow by force with a new one from 'atoll standby token'; " +
	"if the primary was wiped or restored, a standby that has more can take over with 'atoll standby promote --force'")

// Serve answers partners, and passes all other requests on.
func (s *Site) Serve(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathAsk, s.withToken(s.serveRequest))
	mux.Handle("GET "+pathBlobs+"{digest}/{offset}", s.withToken(s.serveBlob))
	mux.Handle("PUT "+pathRescued+"{digest}/{repository...}", s.withToken(s.receiveBlob))
	mux.Handle("GET "+pathWanted+"{$}", s.withToken(s.serveWanted))
	mux.Handle("PUT "+pathWanted+"{digest}", s.withToken(s.receiveWanted))
	mux.Handle("/", next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, pathPrefix) {
			mux.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

func (s *Site) withToken(serve func(w http.ResponseWriter, r *http.Request, token string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
		}
		w.Header().Set("Cache-Control", "no-store")
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		err := s.Store.CatchUp(r.Context())
		if err == nil {
			err = s.Store.CheckServed(r.Context())
		}
		switch {
		case err != nil:
		case !s.accepts(token):
			err = errToken
		default:
			err = serve(w, r, token)
		}
		if err == nil {
			return
		}
		answer := api.ErrorOf(err)
		if answer == nil {
			s.Log.Warn().Err(err).Msg("cannot answer another site")
			answer = &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "it can't answer: see its nodes' logs"}
		}
		answer.Write(w)
	}
}

// send writes an answer for as long as the partner reads it and its token is valid. Otherwise the answer stays short of its length.
func (s *Site) send(w http.ResponseWriter, token string, content io.Reader, size uint64) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatUint(size, 10))
	connection := http.NewResponseController(w)
	piece := make([]byte, min(size, pieceBytes))
	for size > 0 && s.accepts(token) {
		n, err := io.ReadFull(content, piece[:min(size, pieceBytes)])
		if err != nil {
			return
		}
		_ = connection.SetWriteDeadline(time.Now().Add(stallTimeout)) // Every connection of a node has deadlines.
		if _, err := w.Write(piece[:n]); err != nil {
			return
		}
		size -= uint64(n)
	}
}

func (s *Site) serveBlob(w http.ResponseWriter, r *http.Request, token string) error {
	if !s.Store.IsPrimary() && !s.Store.LocalSite().GetYielded() { // A standby may not know that the token was revoked.
		return refused("it is no longer the primary")
	}
	blob, err := s.Store.StoredBlob(r.Context(), r.PathValue("digest"))
	if err != nil {
		return err
	}
	offset, err := strconv.ParseUint(r.PathValue("offset"), 10, 64)
	if err != nil || offset > blob.GetSize() {
		return api.Invalid("the offset is outside the blob")
	}
	content, err := s.Blobs.Read(r.Context(), blob.GetExtents(), offset, blob.GetSize()-offset)
	if err != nil {
		return err
	}
	defer content.Close()
	s.send(w, token, content, blob.GetSize()-offset)
	return nil
}

func (s *Site) serveRequest(w http.ResponseWriter, r *http.Request, token string) error {
	request := &proto.SiteRequest{}
	if err := readMessage(r.Body, request); err != nil {
		return api.Invalid("the request is broken: %v", err)
	}
	ctx := api.WithCaller(r.Context(), login.Identity{}, api.Client{Address: r.RemoteAddr})
	answer, err := s.answer(ctx, request, token)
	if err != nil {
		return err
	}
	var encoded bytes.Buffer
	if _, err := protodelim.MarshalTo(&encoded, answer); err != nil {
		return err
	}
	s.send(w, token, &encoded, uint64(encoded.Len()))
	return nil
}

func (s *Site) answer(ctx context.Context, request *proto.SiteRequest, token string) (*proto.SiteAnswer, error) {
	if err := s.heedEpoch(ctx, request.GetFrom(), token, request.GetCa()); err != nil {
		return nil, err
	}
	site, err := s.currentSite(ctx)
	if err != nil {
		return nil, err
	}
	answer := &proto.SiteAnswer{From: s.greeting(site)}
	switch {
	case request.GetFrom().GetCluster() == s.Store.ClusterID():
		err = refused("that URL leads to this cluster itself: give a name of the other site alone")
	case request.GetTo() != "" && request.GetTo() != s.Store.ClusterID():
		err = refused("it is another cluster now, or was recovered and may have lost writes; %s", startOver)
	case request.GetOnlyCompares() || len(request.GetStranded()) > 0 || request.GetRescue() != nil:
		return s.answerStranded(ctx, request, nameOfToken(token))
	case request.GetRecords() != nil:
		err = s.answerRecords(ctx, site, request, nameOfToken(token), answer)
	case request.GetYieldTo() != nil:
		err = s.yield(ctx, site, request)
	case request.GetUse() != nil:
		err = s.Store.RecordUse(ctx, request.GetUse())
	}
	return answer, err
}

func hasYieldedTo(site *proto.Site, caller *proto.SiteGreeting) bool {
	return site.GetYielded() && site.GetPartner().GetCluster() == caller.GetCluster() && site.GetEpoch() > caller.GetEpoch()
}

// requirePrimary refuses a standby that asks the wrong cluster.
func requirePrimary(site *proto.Site, caller *proto.SiteGreeting) error {
	switch {
	case site.GetRole() == rolePrimary || hasYieldedTo(site, caller):
		return nil
	case site.GetRole() == roleStandby && site.GetPartner().GetCluster() == caller.GetCluster():
		return &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "it is still fetching the last writes before it takes over"}
	}
	return refused("it is no longer the primary: run 'atoll standby follow %s'", cmp.Or(site.GetPartner().GetUrl(), "URL"))
}

// checkFit refuses a standby that would misread the primary's records, or open its images.
func checkFit(primary, standby *proto.SiteGreeting) error {
	if primary.GetLevel() > standby.GetLevel() {
		return refused("the primary has level %d, and the standby only %d: upgrade the standby, and finish its upgrade", primary.GetLevel(), standby.GetLevel())
	}
	if primary.GetLogins() && !standby.GetLogins() {
		return refused("the primary requires logins, and the standby would serve its images to everybody: set auth.enabled at both")
	}
	return nil
}

func (s *Site) answerRecords(ctx context.Context, site *proto.Site, request *proto.SiteRequest, token string, answer *proto.SiteAnswer) (err error) {
	caller, progress := request.GetFrom(), request.GetReport().GetProgress()
	if err := cmp.Or(requirePrimary(site, caller), checkFit(answer.GetFrom(), caller)); err != nil {
		return err
	}
	if s.NoteLevel != nil {
		s.NoteLevel(caller.GetLevel())
	}
	known := s.reportOf(caller.GetCluster())
	if known == nil && progress.GetSeenIndex() > 0 {
		return refused("it has no record of this standby: if the standby was removed or recovered, run 'atoll standby follow URL --force'; "+
			"otherwise the primary was rolled back, and %s", startOver)
	}
	if progress.GetSeenIndex() > known.GetServedIndex() {
		return refused("it does not remember what it has sent, so it was rolled back; %s", startOver)
	}
	if answer.Records, err = s.Store.Records(ctx, request.GetRecords()); err != nil {
		return err
	}
	if hasYieldedTo(site, caller) {
		answer.YieldedIndex = site.GetRevision()
	}
	own, err := s.Store.RegistryCertificate()
	if err != nil {
		return err
	}
	answer.RegistryCa = &proto.RegistryCertificate{Ca: own.GetCa(), CaKey: own.GetCaKey(), CaCrossCertificate: own.GetCaCrossCertificate()}
	if known == nil || time.Since(time.UnixMilli(known.GetSeenUnixMs())) > metadata.StandbyAwayAfter {
		s.record(ctx, "standby connect", token, "cluster "+caller.GetCluster())
	}
	report := &proto.StandbyReport{
		Name: caller.GetCluster(), Token: token, Url: caller.GetUrl(),
		ServedIndex: answer.GetRecords().GetLogIndex(), Progress: progress, LagMs: request.GetReport().GetLagMs(),
	}
	if site.GetRole() == rolePrimary {
		report.AwaitsRescue = request.GetReport().GetAwaitsRescue()
		report.Primary = &proto.KnownSite{Cluster: s.Store.ClusterID(), Url: caller.GetPartnerUrl()}
	}
	return s.Store.PutStandbyReport(ctx, report)
}

func (s *Site) reportOf(cluster string) *proto.StandbyReport {
	for _, report := range s.Store.LocalStandbyReports() {
		if report.GetName() == cluster {
			return report
		}
	}
	return nil
}
