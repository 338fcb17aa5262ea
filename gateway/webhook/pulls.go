package webhook

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"uuid"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// How many pulls wait for one webhook on one node. Further ones are lost. Projects can have many more webhooks, so each gets less.
const (
	maxWaitingPulls        = 1000
	maxWaitingProjectPulls = 100
)

// pullQueues has a queue for each webhook that wants pulls.
type pullQueues struct {
	mu sync.RWMutex
	// byProject has those of no project under the empty name. So a pull never looks at the webhooks of other projects.
	byProject map[string][]*pullQueue
}

type pullQueue struct {
	name            string
	filter          filter
	waiting         chan event
	delivered, lost atomic.Uint64
}

func (p *pullQueues) list(project string) []*pullQueue {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.byProject[project]
}

// add adds a queue until remove is called. What list has returned stays as it is.
func (p *pullQueues) add(project string, q *pullQueue) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byProject == nil {
		p.byProject = map[string][]*pullQueue{}
	}
	p.byProject[project] = append(slices.Clip(p.byProject[project]), q)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.byProject[project] = slices.DeleteFunc(slices.Clone(p.byProject[project]), func(other *pullQueue) bool { return other == q })
		if len(p.byProject[project]) == 0 {
			delete(p.byProject, project)
		}
	}
}

// wanting returns the queues for pulls from a repository.
func (p *pullQueues) wanting(repository string) (queues []*pullQueue) {
	for _, project := range []string{"", policy.ProjectName(repository)} {
		for _, q := range p.list(project) {
			if q.filter.has(repository) {
				queues = append(queues, q)
			}
		}
	}
	return queues
}

// WantsPulls reports whether any webhook wants to hear of pulls from a repository.
func (w *Webhooks) WantsPulls(repository string) bool {
	return len(w.pulls.wanting(repository)) > 0 && w.Store.IsPrimary()
}

// Pulled reports the pull of a manifest, described like its push. It never waits.
func (w *Webhooks) Pulled(pull *proto.Change) {
	e := w.newEvent(uuid.New().String(), actionPull, pull)
	for _, q := range w.pulls.wanting(pull.GetRepository()) {
		select {
		case q.waiting <- e:
		default:
			q.lost.Add(1)
		}
	}
}

// SendPulls sends what Pulled reports until ctx ends. It runs on every node, and tries each pull once.
func (w *Webhooks) SendPulls(ctx context.Context) error {
	w.forEach(ctx, func(ctx context.Context, hook *proto.Webhook) {
		if !slices.Contains(hook.GetActions(), actionPull) {
			return
		}
		room := maxWaitingPulls
		if hook.GetProject() != "" {
			room = maxWaitingProjectPulls
		}
		q := &pullQueue{name: hook.GetName(), filter: w.filterOf(hook), waiting: make(chan event, room)}
		defer w.pulls.add(hook.GetProject(), q)()
		c := w.newClient(hook)
		defer c.close()
		q.run(ctx, c)
	})
	return nil
}

func (q *pullQueue) run(ctx context.Context, c client) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case e := <-q.waiting:
			if a := c.send(ctx, e); a.verdict == delivered {
				q.delivered.Add(1)
			} else {
				q.lost.Add(1)
				_ = loop.Sleep(ctx, max(a.wait, firstPause)) // the loop sees the end
			}
		}
	}
}
