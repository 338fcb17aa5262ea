package edge

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/node/edge/swarm"
)

const (
	// cutOffAfter is how many reports in a row must fail. One fails whenever a node dies.
	cutOffAfter = 3
	// doubtTimeout bounds the one report that decides this after a client's request got no answer.
	doubtTimeout = 4 * time.Second
	// newsEvery is how often an edge that waits for orders looks whether it has something new to report.
	newsEvery = time.Second
	// farewellTimeout bounds its last report.
	farewellTimeout = time.Second
)

// busyReports are the pauses between reports while each has news.
var busyReports = loop.Backoff{First: 200 * time.Millisecond, Max: 4 * time.Second}

var (
	errNews     = errors.New("the edge has something new to report")
	errRemoved  = errors.New("the edge was removed")
	errNoOrders = errors.New("the answer to a report has no orders: check that --join leads to the registry")
)

// session is an edge with one identity, and all that it has got under that.
type session struct {
	*process
	identity  atomic.Pointer[identity]
	recorder  *recorder
	blobs     *swarm.Store
	manifests *manifestStore
	lease     *lease
	warmer    *warmer
	grants    *lru.Cache[grantKey, recentGrant]
	logins    loginWatch
	// upstreams are those of the last orders.
	upstreams atomic.Pointer[[]string]
	// connected says that the cluster takes its reports, and cutOff that the cluster does not answer. At first neither is known.
	connected, cutOff atomic.Bool
	// inDoubt says that the cluster has not answered a client's request. That may be the request's fault, so a report decides.
	inDoubt atomic.Bool
	// reviewDue has a value while a review is wanted, and renewalDue while new credentials are.
	reviewDue, renewalDue chan struct{}
	// doomed and wanted have the blobs that the last review has named, until they begin to be deleted or sent.
	doomed, wanted chan []string

	// These belong to the goroutine that reports.
	orders        edgewire.Orders
	stopWarming   func()
	enrollProblem string
}

// runSession serves until ctx ends, the edge is removed, or it has had to enrol again. Only then it returns an identity.
func (p *process) runSession(ctx context.Context, who *identity) (next *identity, err error) {
	if err := p.client.Use(who.Key, who.Credentials); err != nil {
		return nil, err
	}
	s := &session{process: p, reviewDue: make(chan struct{}, 1), doomed: make(chan []string, 1), stopWarming: func() {}}
	s.renewalDue, s.wanted = make(chan struct{}, 1), make(chan []string, 1)
	s.grants = bounded.Cache[grantKey, recentGrant](maxRecentGrants)
	if s.recorder, err = openRecorder(p.folder, p.cfg.Log); err != nil {
		return nil, err
	}
	s.identity.Store(who)
	s.upstreams.Store(new(s.recorder.stored.upstreams))
	s.lease, s.manifests = newLease(s.recorder), newManifestStore(s.recorder)
	defer loop.Start(context.WithoutCancel(ctx), func(ctx context.Context) { s.recorder.run(ctx, s.record, s.adopt) })()
	s.recorder.flush()
	var closeBlobs func()
	if s.blobs, closeBlobs, err = p.openBlobs(ctx); err != nil {
		return nil, err
	}
	defer closeBlobs()
	s.warmer = &warmer{session: s}
	p.session.Store(s)
	p.cfg.Log.Info().Str("group", who.Edge.Group).Str("name", who.Edge.Name).Str("listen", p.cfg.Listen).Msg("the edge serves")

	background, cancel := context.WithCancel(ctx)
	var workers sync.WaitGroup
	workers.Go(func() { s.keepRenewed(background) })
	workers.Go(func() { s.keepDropping(background) })
	workers.Go(func() { s.keepSending(background) })
	workers.Go(func() { s.keepReviewed(background) })
	next, err = s.stayInTouch(ctx)
	p.session.Store(nil) // What follows may hang in the disk.
	cancel()
	s.stopWarming()
	workers.Wait()
	if ctx.Err() != nil {
		last := s.report()
		last.Stopping, last.Prompt = true, true
		_ = s.call(context.WithoutCancel(ctx), farewellTimeout, edgewire.PathReport, last, nil) // Otherwise it is listed as away.
	}
	return next, err
}

func (s *session) record() record {
	return record{
		identity: s.identity.Load(), upstreams: *s.upstreams.Load(),
		until: *s.lease.recorded.Load(), manifests: s.manifests.snapshot(),
	}
}

// adopt takes into use what the recorder could not read at first.
func (s *session) adopt(found record) {
	s.manifests.adopt(found.manifests)
	s.lease.adopt(found.until)
}

func (s *session) report() edgewire.Report {
	stats := s.blobs.Stats()
	report := edgewire.Report{
		Orders: s.orders.Version, Zone: s.cfg.Zone, Platform: s.cfg.Platform, Release: upgrade.Release(),
		Usage: edgewire.Usage{
			Blobs: stats.Blobs, Bytes: stats.Bytes, Limit: s.cfg.MaxBytes,
			Served: s.metrics.served.Load(), FromCluster: stats.FromCluster, FromNeighbours: stats.FromNeighbours,
		},
	}
	report.Warm, report.Warming = s.warmer.progress()
	report.Unreachable = s.blobs.Unreachable()
	report.NoLogin = s.logins.isMissing()
	return report
}

// stayInTouch reports and takes orders for as long as the session lasts.
func (s *session) stayInTouch(ctx context.Context) (next *identity, err error) {
	var last edgewire.Report
	for failures, busy := 0, 0; ctx.Err() == nil; {
		if next, err := s.followName(ctx); next != nil || err != nil {
			return next, err
		}
		report, doubted := s.report(), s.inDoubt.Swap(false)
		if busy++; failures == 0 && !doubted && reflect.DeepEqual(report, last) {
			busy = 0
		}
		began, timeout := time.Now(), callTimeout
		if doubted && !s.cutOff.Load() {
			timeout = doubtTimeout
		}
		orders, err := s.send(ctx, report, busy > 0, timeout)
		if err == nil && orders.Version == "" {
			err = errNoOrders
		}
		switch {
		case ctx.Err() != nil, errors.Is(err, errNews):
		case err == nil:
			rest := busyReports.After(busy)
			if last, failures = report, 0; orders.Version != s.orders.Version {
				busy, rest = 0, busyReports.First
			} else if busy == 0 && time.Since(began) < edgewire.Hold/2 {
				rest = busyReports.Max // The node is stopping, and waits for its requests to cease.
			}
			s.follow(ctx, orders)
			_ = pause(ctx, rest)
		case hasCode(err, edgewire.CodeRemoved):
			s.cfg.Log.Warn().Err(err).Msg("the edge deletes its cache")
			return nil, errRemoved
		default:
			disowned := hasCode(err, edgewire.CodeUnknown)
			if disowned {
				s.lease.renew(0)
				s.grants.Purge()
			}
			if failures++; failures >= cutOffAfter || doubted {
				s.loseTouch(err)
			}
			if disowned || errors.Is(err, edgewire.ErrOtherCluster) && failures >= cutOffAfter {
				if next, err := s.enrollAgain(ctx, "the cluster does not know this edge: put a new token into its file"); err == nil {
					return next, nil
				}
			}
			_ = pause(ctx, retries.After(failures))
		}
	}
	return nil, nil
}

// send sends a report. Unless it is prompt, the cluster answers only when there are new orders, and news end the wait with errNews.
func (s *session) send(ctx context.Context, report edgewire.Report, prompt bool, timeout time.Duration) (orders edgewire.Orders, err error) {
	if report.Prompt = prompt; prompt {
		err = s.call(ctx, timeout, edgewire.PathReport, report, &orders)
		return orders, err
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer loop.Start(waiting, func(ctx context.Context) {
		for loop.Sleep(ctx, newsEvery) == nil {
			if s.inDoubt.Load() || !reflect.DeepEqual(s.report(), report) {
				cancel()
			}
		}
	})()
	if err = s.call(waiting, edgewire.Hold+timeout, edgewire.PathReport, report, &orders); err != nil && waiting.Err() != nil {
		err = errNews
	}
	return orders, err
}

// follow acts on the answer to a report.
func (s *session) follow(ctx context.Context, orders edgewire.Orders) {
	old := s.orders
	if orders.Version != old.Version {
		s.orders = orders
	}
	s.blobs.SetEpoch(s.orders.Epoch)
	if known := s.upstreams.Swap(new(s.orders.Upstreams)); !slices.Equal(*known, s.orders.Upstreams) {
		s.recorder.changed()
	}
	if orders.Issuer != "" && orders.Issuer != s.identity.Load().Issuer {
		loop.Nudge(s.renewalDue)
	}
	s.lease.renew(time.Duration(s.orders.OfflineSeconds) * time.Second)
	s.cutOff.Store(false)
	returned := !s.connected.Swap(true)
	if returned {
		s.cfg.Log.Info().Msg("the edge is in touch with its cluster")
	}
	if returned || s.orders.Review != old.Review {
		s.wantReview()
	}
	if s.orders.Open != old.Open || !slices.Equal(s.orders.Warm, old.Warm) {
		s.stopWarming()
		s.warmer.order(s.orders.Warm, s.orders.Open != old.Open)
		s.stopWarming = loop.Start(ctx, s.warmer.run)
	}
}

func (s *session) loseTouch(err error) {
	if s.connected.Store(false); !s.cutOff.Swap(true) {
		s.cfg.Log.Warn().Err(err).Bool("serves_offline", s.lease.holds()).Msg("the edge has lost touch with its cluster, and keeps trying")
	}
}
