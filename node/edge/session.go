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

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/node/internal/edgewire"
	"github.com/atollregistry/atoll/node/internal/swarm"
	"github.com/atollregistry/atoll/node/upgrade"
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

var errNews = errors.New("the edge has something new to report")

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
	// connected says that the cluster takes its reports, and cutOff that the cluster does not answer. At first neither is known.
	connected, cutOff atomic.Bool
	// inDoubt says that the cluster has not answered a client's request. That may be the request's fault, so a report decides.
	inDoubt atomic.Bool
	// reviewDue has a value while a review is wanted.
	reviewDue chan struct{}
	// doomed has the blobs that the last review has named, until their deletion begins.
	doomed chan []string

	// These belong to the goroutine that reports.
	orders       edgewire.Orders
	stopWarming  func()
	refusedToken string
}

// runSession serves until ctx ends, the edge is removed, or it has had to enrol again. Only then it returns an identity.
func (p *process) runSession(ctx context.Context, who *identity) (next *identity, err error) {
	s := &session{process: p, reviewDue: make(chan struct{}, 1), doomed: make(chan []string, 1), stopWarming: func() {}}
	s.grants, _ = lru.New[grantKey, recentGrant](maxRecentGrants) // The size is positive.
	if s.recorder, err = openRecorder(p.folder, p.cfg.Log); err != nil {
		return nil, err
	}
	s.identity.Store(who)
	s.lease, s.manifests = newLease(s.recorder), newManifestStore(s.recorder)
	defer loop.Start(context.WithoutCancel(ctx), func(ctx context.Context) { s.recorder.run(ctx, s.record) })()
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
	workers.Go(func() { s.keepReviewed(background) })
	next = s.stayInTouch(ctx)
	p.session.Store(nil) // What follows may hang in the disk.
	cancel()
	s.stopWarming()
	workers.Wait()
	if ctx.Err() != nil {
		last := s.report()
		last.Stopping, last.Prompt = true, true
		_ = s.call(context.WithoutCancel(ctx), farewellTimeout, edgewire.PathReport, last, nil) // Otherwise it is listed as away.
	}
	return next, nil
}

func (s *session) record() record {
	return record{identity: s.identity.Load(), until: *s.lease.recorded.Load(), manifests: s.manifests.snapshot()}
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
func (s *session) stayInTouch(ctx context.Context) (next *identity) {
	var last edgewire.Report
	for failures, busy := 0, 0; ctx.Err() == nil; {
		report, doubted := s.report(), s.inDoubt.Swap(false)
		if busy++; failures == 0 && !doubted && reflect.DeepEqual(report, last) {
			busy = 0
		}
		began, timeout := time.Now(), callTimeout
		if doubted && !s.cutOff.Load() {
			timeout = doubtTimeout
		}
		orders, err := s.send(ctx, report, busy > 0, timeout)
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
			return nil
		default:
			if hasCode(err, edgewire.CodeUnknown) {
				if next = s.enrollAgain(ctx); next != nil {
					return next
				}
			}
			if failures++; failures >= cutOffAfter || doubted {
				s.loseTouch(err)
			}
			_ = pause(ctx, retries.After(failures))
		}
	}
	return nil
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

// enrollAgain tries each new token once, for an edge whose credentials the cluster does not know. Until that works, the edge serves
// nothing but keeps its cache: a wrong address in a balancer must not end a whole fleet.
func (s *session) enrollAgain(ctx context.Context) (next *identity) {
	s.lease.renew(0)
	s.grants.Purge()
	token, err := s.token()
	if err == nil && token != s.refusedToken {
		if next, err = s.enroll(ctx, token); errors.Is(err, ErrRefused) {
			s.refusedToken = token
		}
	}
	if err != nil {
		s.cfg.Log.Error().Err(err).Msg("the cluster does not know this edge any more: put a new token into its file")
	}
	return next
}
