package webhook

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"
	"uuid"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// problemInterval is the time between two looks at the status. A problem begins or ends once two looks in a row agree.
const problemInterval = 30 * time.Second

// changingFigure is a count or a time in a problem. It is not a number within a name, like that of n2 or node-2.
var changingFigure = regexp.MustCompile(`(^|[ (])\d[\w.:-]*`)

// ProblemSource is a node's view of the cluster's problems. It needs no quorum, since the lack of one is the worst of them.
type ProblemSource interface {
	// AnnouncesProblems reports whether it is this node's turn, among those that it reaches.
	AnnouncesProblems() bool
	CurrentProblems(ctx context.Context) ([]string, error)
}

// SendProblems tells webhooks of the problems whenever one begins or ends, until ctx ends. It runs on every node.
func (w *Webhooks) SendProblems(ctx context.Context, source ProblemSource) {
	w.forEach(ctx, func(ctx context.Context, hook *proto.Webhook) {
		if !slices.Contains(hook.GetActions(), metadata.TopicProblem) {
			return
		}
		c := w.newClient(hook)
		defer c.close()
		var news problemNews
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
			if !isNews || !announces && len(lasting) > 0 {
				continue
			}
			e := w.newEvent(uuid.New().String(), metadata.TopicProblem, &proto.Change{TimeUnixMs: time.Now().UnixMilli()})
			e.problems = slices.SortedFunc(maps.Values(lasting), func(a, b string) int { // as in the status, which has the worst first
				return slices.Index(problems, a) - slices.Index(problems, b)
			})
			if a := c.send(ctx, e); a.verdict == delivered {
				news.told = lasting
			} else if ctx.Err() == nil {
				w.Log.Warn().Str("webhook", hook.GetName()).Str("answer", a.GetError()).Msg("cannot send the problems of the status, will try again")
			}
		}
	})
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
