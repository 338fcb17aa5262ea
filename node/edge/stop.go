package edge

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// DefaultShutdownTimeout is that of nodes.
const DefaultShutdownTimeout = 30 * time.Second

const (
	// A pull counts as finished when its client has asked for nothing for quietTime. An edge that stops looks every quietPoll.
	quietTime = time.Second
	quietPoll = 50 * time.Millisecond
)

// activity tells whether pulls are running. A pull has many requests, with short pauses between them.
type activity struct {
	requests  atomic.Int64
	lastEnded atomic.Pointer[time.Time]
	stopping  atomic.Bool
}

func (a *activity) watch(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		a.requests.Add(1)
		defer func() {
			a.lastEnded.Store(new(time.Now()))
			a.requests.Add(-1)
		}()
		next(w, r)
	}
}

func (a *activity) isQuiet() bool {
	if a.requests.Load() > 0 {
		return false
	}
	last := a.lastEnded.Load()
	return last == nil || time.Since(*last) >= quietTime
}

// shutDown ends servers. They take further requests while pulls are running, but leave the last quarter of the time for the answers.
func (p *process) shutDown(servers []*http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
	defer cancel()
	accepting, stopAccepting := context.WithTimeout(ctx, p.cfg.ShutdownTimeout/4*3)
	defer stopAccepting()
	p.activity.stopping.Store(true)
	for !p.activity.isQuiet() {
		if loop.Sleep(accepting, quietPoll) != nil {
			break
		}
	}
	for _, server := range servers {
		if server.Shutdown(ctx) != nil {
			p.cfg.Log.Warn().Int64("requests", p.activity.requests.Load()).Msg("the edge stops, and cuts off running pulls: raise --shutdown-timeout")
			server.Close()
		}
	}
}
