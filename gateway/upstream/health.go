package upstream

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	pb "google.golang.org/protobuf/proto"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// reportTimeout bounds asking the other nodes what they have seen.
	reportTimeout = 2 * time.Second
	// problemLife is how long a failure is a problem. Only clients' requests count.
	problemLife = 15 * time.Minute
)

// observe notes how a request to an upstream has ended, and turns its error into a failure.
func (u *Upstreams) observe(s *source, kind string, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	result, now := judge(err), time.Now().UnixMilli()
	u.metrics.requests.WithLabelValues(s.GetName(), kind, result).Inc()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.health.DeliveredUnixMs = max(now, s.health.GetRefusedUnixMs()+1)
	}
	switch result {
	case "ok", "missing":
		s.health.AnsweredUnixMs = max(now, s.health.GetFailedUnixMs()+1)
	case "failed", "limited":
		if !isFailing(&s.health) {
			u.Log.Warn().Str("upstream", s.GetName()).Str("error", outbound.Explain(err)).Msg("upstream fails")
		}
		s.health.FailedUnixMs = max(now, s.health.GetAnsweredUnixMs()+1)
		fallthrough
	default:
		s.health.Error, s.health.ErrorUnixMs = s.explain(err), now
	}
	if err == nil {
		return nil
	}
	f := fail(outbound.Status(err), s.explain(err))
	f.RetryAfterSeconds = failureIn(s.checkLimit()).GetRetryAfterSeconds()
	return f
}

// explain names the upstream's host, and adds what may be wrong with the URL of one that has never sent anything. The caller
// holds s.mu.
func (s *source) explain(err error) string {
	text := outbound.Explain(err)
	if host := hostOf(s.Upstream); !outbound.IsElsewhere(err) && !strings.Contains(text, host) {
		text += " (at " + host + ")"
	}
	switch status := outbound.Status(err); {
	case s.health.GetDeliveredUnixMs() > 0:
	case status == http.StatusBadRequest && strings.HasPrefix(s.GetUrl(), "http:"):
		return text + ": if it uses TLS, begin its URL with https://"
	case status == http.StatusNotFound && !strings.HasSuffix(s.client.URL(), hostOf(s.Upstream)):
		return text + ": if the path in its URL is a project, leave that out, and name it in the image"
	}
	return text
}

// noteRefusal notes a 4xx other than 429 for a tag that the upstream has served before. Each is about one image, but all may get one.
func (s *source) noteRefusal(err error) {
	if status := outbound.Status(err); status/100 != 4 || status == http.StatusTooManyRequests {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.RefusedUnixMs = max(time.Now().UnixMilli(), s.health.GetDeliveredUnixMs()+1)
	s.health.Refusal = s.explain(err)
}

// errLoginEnded marks the refusal of a tag that the upstream has served before, which can't be a client's typo.
var errLoginEnded = errors.New("the login is no longer accepted")

// isLoginRefused reports whether an error may be about the upstream's password. Where a token service has accepted that, a refusal
// is about the repository: Docker Hub answers 401 for one that was deleted.
func (s *source) isLoginRefused(err error) bool {
	status := outbound.Status(err)
	return s.client.SendsPassword() && !errors.Is(err, outbound.ErrNotPublic) && (status == http.StatusUnauthorized || status == http.StatusForbidden)
}

// judge names the result of a request. A repository that is denied may be a client's typo; a token that is denied is not.
func judge(err error) string {
	answer, _ := errors.AsType[*errcode.ErrorResponse](err)
	switch status := outbound.Status(err); {
	case err == nil:
		return "ok"
	case status == http.StatusNotFound:
		return "missing"
	case status == http.StatusTooManyRequests:
		return "limited"
	case errors.Is(err, errLoginEnded):
		return "failed"
	case status == http.StatusForbidden,
		status == http.StatusUnauthorized && answer != nil && strings.Contains(answer.URL.Path, "/v2/") && !answer.URL.Query().Has("scope"):
		return "denied"
	case status/100 == 4 && status != http.StatusUnauthorized, errors.Is(err, errTooLarge), errors.Is(err, refusal.ErrManifestInvalid):
		return "unusable" // That is about one image.
	case errors.Is(err, outbound.ErrNoRanges):
		return "unusable"
	}
	return "failed"
}

func isFailing(h *proto.UpstreamHealth) bool { return h.GetFailedUnixMs() > h.GetAnsweredUnixMs() }

func (u *Upstreams) ownReport() *proto.UpstreamReport {
	report := &proto.UpstreamReport{Health: map[uint64]*proto.UpstreamHealth{}}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.sources {
		s.mu.Lock()
		h := pb.CloneOf(&s.health)
		s.mu.Unlock()
		if limits := s.client.Limits(); !limits.Seen.IsZero() {
			h.Limit, h.Remaining, h.WindowSeconds, h.LimitUnixMs = limits.Limit, limits.Remaining, int64(limits.Window.Seconds()), limits.Seen.UnixMilli()
		}
		report.Health[s.GetRevision()] = h
	}
	return report
}

// Report is an upstream with the latest that any node has seen of it, since its last change and that node's start.
type Report struct {
	*proto.Upstream
	Health *proto.UpstreamHealth
}

// State is removing, failing, denied, ok or unused.
func (r Report) State() string {
	switch {
	case r.GetRemoving():
		return "removing"
	case isFailing(r.Health):
		return "failing"
	case r.Health.GetAnsweredUnixMs() > 0:
		return "ok"
	case r.Health.GetError() != "":
		return "denied"
	}
	return "unused"
}

// Reports returns all upstreams by name. u may be nil.
func (u *Upstreams) Reports(ctx context.Context) (reports []Report) {
	upstreams := u.Names()
	if len(upstreams) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	peers := u.clients(u.others())
	seen := make([]*proto.UpstreamReport, len(peers), len(peers)+1)
	var asking sync.WaitGroup
	for i, peer := range peers {
		asking.Go(func() { seen[i], _ = peer.Report(ctx, &proto.UpstreamReportRequest{}) }) // The others' reports will do.
	}
	asking.Wait()
	seen = append(seen, u.ownReport())
	for _, upstream := range upstreams {
		latest := &proto.UpstreamHealth{}
		for _, report := range seen {
			merge(latest, report.GetHealth()[upstream.GetRevision()])
		}
		reports = append(reports, Report{upstream, latest})
	}
	return reports
}

func merge(into, h *proto.UpstreamHealth) {
	if h.GetUncheckedUnixMs() > 0 {
		into.UncheckedUnixMs, into.WatchError = h.GetUncheckedUnixMs(), h.GetWatchError()
	}
	into.AnsweredUnixMs, into.FailedUnixMs = max(into.GetAnsweredUnixMs(), h.GetAnsweredUnixMs()), max(into.GetFailedUnixMs(), h.GetFailedUnixMs())
	into.DeliveredUnixMs = max(into.GetDeliveredUnixMs(), h.GetDeliveredUnixMs())
	if h.GetRefusedUnixMs() > into.GetRefusedUnixMs() {
		into.Refusal, into.RefusedUnixMs = h.GetRefusal(), h.GetRefusedUnixMs()
	}
	if h.GetErrorUnixMs() > into.GetErrorUnixMs() {
		into.Error, into.ErrorUnixMs = h.GetError(), h.GetErrorUnixMs()
	}
	if h.GetLimitUnixMs() > into.GetLimitUnixMs() {
		into.Limit, into.Remaining, into.WindowSeconds, into.LimitUnixMs = h.GetLimit(), h.GetRemaining(), h.GetWindowSeconds(), h.GetLimitUnixMs()
	}
}

// Problems returns what the cluster's status says about upstreams. u may be nil.
func (u *Upstreams) Problems(ctx context.Context) (problems, notes []string) {
	lately := time.Now().Add(-problemLife).UnixMilli()
	for _, r := range u.Reports(ctx) {
		switch h := r.Health; {
		case r.GetRemoving():
			notes = append(notes, fmt.Sprintf("upstream %s is partly removed: 'atoll upstream remove %[1]s' finishes that", r.GetName()))
		case checkPassword(r.Upstream) != nil:
			problems = append(problems, fmt.Sprintf("upstream %s fetches nothing, since %v", r.GetName(), checkPassword(r.Upstream)))
		case isFailing(h) && h.GetFailedUnixMs() > lately:
			problems = append(problems, fmt.Sprintf("upstream %s fails, so only what is cached can be pulled: %s", r.GetName(), h.GetError()))
		case r.State() == "denied" && h.GetErrorUnixMs() > lately:
			notes = append(notes, fmt.Sprintf("upstream %s has denied every request: %s", r.GetName(), h.GetError()))
		case h.GetRefusedUnixMs() > max(h.GetDeliveredUnixMs(), lately):
			notes = append(notes, fmt.Sprintf("upstream %s has refused a tag that is cached, and has sent nothing since: %s; 'atoll upstream check' tries each step",
				r.GetName(), h.GetRefusal()))
		case h.GetLimit() > 0 && h.GetRemaining() <= h.GetLimit()/2 && h.GetLimitUnixMs() > lately:
			notes = append(notes, fmt.Sprintf("upstream %s allows %d more of %d pulls, which are kept for clients: "+
				"mirrors and other work in the background wait, and a login there may raise the limit",
				r.GetName(), h.GetRemaining(), h.GetLimit()))
		}
		notes = append(notes, r.watchNotes()...)
		if r.hasUndecidedLogin() && u.Store.Level() >= metadata.PrivacyLevel {
			notes = append(notes, fmt.Sprintf("upstream %s serves all private images of its login to whoever may pull %[1]s/**: "+
				"'atoll upstream change %[1]s --public-only' stops that, and --public-only=false keeps it", r.GetName()))
		}
	}
	if u == nil {
		return nil, nil
	}
	return problems, append(notes, NameNotes(u.Store)...)
}

// hasUndecidedLogin reports whether an earlier release has stored a login for all repositories.
func (r Report) hasUndecidedLogin() bool {
	return r.GetUser() != "" && r.PublicOnly == nil && slices.Contains(r.GetRepositories(), "**")
}
