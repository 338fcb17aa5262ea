package node

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/gateway/web/cite"
	"github.com/atollregistry/atoll/metadata/policy"
)

func scrubCapability(c *core) capability {
	return capability{problems: func(context.Context) (problems, notes []string, err error) { return c.scrubProblems(), nil, nil }}
}

// scrubProblems are also in the heartbeat.
func (c *core) scrubProblems() []string {
	if c.cfg.Witness || !c.blobs.ScrubStatus().Overdue {
		return nil
	}
	problem := fmt.Sprintf("this node has not read all its shards within scrub.period (%s), so rot may go unnoticed: "+
		"run 'atoll cluster scrub --now', and raise the scrub's rate or period if it can't keep up", policy.FormatAge(c.cfg.Scrub.Period))
	return []string{cite.Manual(problem, "docs/operations.md#rot")}
}
