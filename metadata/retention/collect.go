package retention

import (
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
)

// collectUnwanted lets the images go that no rule is about, and that nobody has ever tagged or pulled. An index takes along those of its
// members of which the same is true. Its signatures stay for a time of their own, since they may serve a copy in another repository.
func (g *graph) collectUnwanted(rules *policy.Retention) {
	if rules.UntaggedAfter > 0 || rules.CollectAfter == 0 {
		return
	}
	keepers := map[*node]int{}
	for i := range g.nodes {
		for _, kept := range g.nodes[i].keeps {
			keepers[kept]++
		}
	}
	isCollected := func(n *node) bool {
		return n.Tag == "" && n.image.Unwanted && !n.attached && !n.keptElsewhere && !n.image.Warm && !n.image.Running
	}
	var going []*node
	for _, n := range g.imageNodes {
		if n.Reason == Untagged && !n.needed && isCollected(n) {
			n.Since = g.due(latest(n.image.Pushed, latest(n.image.Pulled, n.image.Untagged)), rules.CollectAfter)
			going = append(going, n)
		}
	}
	neededUntil := map[*node]time.Time{}
	for ; len(going) > 0; going = going[1:] {
		for _, member := range going[0].keeps {
			neededUntil[member] = latest(neededUntil[member], going[0].Since)
			if keepers[member]--; keepers[member] == 0 && isCollected(member) {
				member.Since = latest(neededUntil[member], g.due(member.image.Pushed, rules.CollectAfter))
				going = append(going, member)
			}
		}
	}
}
