package webhook

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"
	"uuid"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// problemInterval is the time between two looks at the status. A problem begins or ends once two looks in a row agree.
const problemInterval = 30 * time.Second

// changingFigure is a count or a time in a problem. It is not a number within a name, like that of n2 or node-2.
var changingFigure = regexp.MustCompile(`(^|[ (])\d[\w.:-]*`)

// ProblemSource is a node's view of the cluster's problems. It needs no quorum, since the lack of one is the worst of them.
type ProblemSource interface {
	// AnnouncesProblems reports whether it is this node's turn: it leads, or stands in for a leader that is missing.
	AnnouncesProblems() bool
	CurrentProblems(ctx context.Context) ([]string, error)
}

// SendProblems tells webhooks of the problems whenever one begins or ends, until ctx ends. It runs on every node.
func (w *Webhooks) SendProblems(ctx context.Context, source ProblemSource) {
	w.forEach(ctx, func(ctx context.Context, hook *proto.Webhook) {
		if !slices.Contains(hook.GetActions(), metadata.TopicProblem) {
			return
		}
		var news problemNews
		hasFailed := false // Only a message that arrives ends the failure on record, even if its problem is over.
		for loop.Sleep(ctx, problemInterval) == nil {
			announces := source.AnnouncesProblems() && w.Store.IsPrimary()
			if !announces && len(news.told) == 0 { // A node that has told of problems also tells of their end.
				continue
			}
			problems, err := source.CurrentProblems(ctx)
			if err != nil {
				problems = []string{"the status can't be read: " + err.Error()}
			}
			lasting, isNews := news.notice(problems)
			isUnsettled := len(lasting) == 0 && len(problems) > 0 // All is well only if the status says so.
			if !isNews && !hasFailed || isUnsettled || !announces && len(lasting) > 0 {
				continue
			}
			e := w.newEvent(uuid.New().String(), metadata.TopicProblem, &proto.Change{TimeUnixMs: time.Now().UnixMilli()})
			e.problems = slices.SortedFunc(maps.Values(lasting), func(a, b string) int { // as in the status, which has the worst first
				return slices.Index(problems, a) - slices.Index(problems, b)
			})
			a := w.announce(ctx, hook, e)
			if hasFailed = a.verdict != delivered; !hasFailed {
				news.told = lasting
			} else if ctx.Err() == nil {
				w.Log.Warn().Str("webhook", hook.GetName()).Str("answer", a.GetError()).Msg("cannot send the problems of the status, will try again")
			}
		}
	})
}

// announcement is a message about problems on its way to a webhook's sender.
type announcement struct {
	event  event
	result chan attempt
}

// announce has the webhook's sender put a message before all events. A node that does not lead has no sender, and no record to keep.
func (w *Webhooks) announce(ctx context.Context, hook *proto.Webhook, e event) attempt {
	if running, found := w.senders.Load(hook.GetId()); found {
		message := announcement{e, make(chan attempt, 1)}
		select {
		case running.(*sender).announcements <- message:
			return <-message.result
		case <-ctx.Done():
		case <-time.After(2 * requestTimeout): // It waits for a quorum.
		}
	}
	c := w.newClient(hook)
	defer c.close()
	return c.insist(ctx, e, func(attempt) {})
}

// insist repeats a message that has failed, for a part of the time until the next look at the status.
func (c client) insist(ctx context.Context, e event, note func(attempt)) (last attempt) {
	giveUp := time.Now().Add(problemInterval / 2)
	for failures := 1; ; failures++ {
		last = c.send(ctx, e)
		note(last)
		pause := max(last.wait, pauseAfter(failures))
		if last.verdict != failed || pause > time.Until(giveUp) || loop.Sleep(ctx, pause) != nil {
			return last
		}
	}
}

// tell sends an announcement, and puts its answers on record.
func (s *sender) tell(ctx context.Context, message announcement) {
	last := attempt{verdict: failed}
	defer func() { message.result <- last }()
	last = s.client.insist(ctx, message.event, func(a attempt) { s.note(a, &s.untoldSince, a.verdict == delivered) })
}

// wait returns when an event may be sent after a pause, or when wake is ready if it is not nil. Announcements go first.
func (s *sender) wait(ctx context.Context, pause time.Duration, wake <-chan struct{}) error {
	var over <-chan time.Time
	if wake == nil {
		over = time.After(pause)
	}
	for {
		select {
		case message := <-s.announcements:
			s.tell(ctx, message)
			continue
		case <-ctx.Done():
		case <-over:
		case <-wake:
		}
		return context.Cause(ctx)
	}
}

// problemNews knows what a webhook has heard. It has problems by their text without figures.
type problemNews struct {
	// seen are those of the last look, and told those of the last message.
	seen, told map[string]string
}

// notice takes the problems of a look. It returns those that have begun and not ended, and whether they are others than were told.
func (n *problemNews) notice(problems []string) (lasting map[string]string, isNews bool) {
	before := n.seen
	n.seen, lasting = map[string]string{}, map[string]string{}
	for _, problem := range problems {
		n.seen[changingFigure.ReplaceAllString(problem, "$1")] = problem
	}
	maps.Copy(lasting, before)
	maps.Copy(lasting, n.seen)
	maps.DeleteFunc(lasting, func(key, _ string) bool { return n.told[key] == "" && (before[key] == "" || n.seen[key] == "") })
	return lasting, !maps.EqualFunc(lasting, n.told, func(_, _ string) bool { return true })
}
