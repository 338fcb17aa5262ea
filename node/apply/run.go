package apply

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
)

// stage says when a change is made. What takes access away comes before what gives it, so wherever a run ends, nobody can read
// anything that they could read neither before it nor after a whole run.
type stage int

const (
	// stageRemember records what the file of a source gives.
	stageRemember stage = iota
	// stageRemove removes accounts, webhooks, upstreams and mirrors, which also makes room for others.
	stageRemove
	// stageNarrow changes accounts, but adds no group and enables none. It adds and changes signers, before gates name them.
	stageNarrow
	// stageProjects adds and changes projects, unless that opens them. A private one is private before the policy can reach into it.
	stageProjects
	stageSettings
	stagePolicy
	// stageOpen has the projects that become public, or are no longer private. The old policy may have reached into those.
	stageOpen
	// stageWiden adds accounts and their groups, whose rights are now the final ones.
	stageWiden
	// stageConnect has what brings images in or sends something out, once their projects protect them.
	stageConnect
	// stageDefault has the default upstream, when no other is the default any more.
	stageDefault
	// stageRetire removes projects, whose robots are gone by now. They are empty. It removes signers, which the gates no longer name.
	stageRetire
	// stageCaller changes the caller's own account, which may end their session.
	stageCaller
	// stageForget drops the records of what a source has withdrawn, which is gone by now.
	stageForget
	stages
)

// atOnce bounds the changes that are under way. Together they share writes to the log.
const atOnce = 32

// step is one write.
type step struct {
	change *configfile.ConfigChange
	do     func(context.Context) error
}

// at adds a step that goes to the audit log, under the event that the object's own route has.
func (p *plan) at(when stage, change *configfile.ConfigChange, do func(context.Context) error) {
	p.steps[when] = append(p.steps[when], step{change, func(ctx context.Context) error {
		if err := p.CheckAudit(); err != nil {
			return err
		}
		err := do(ctx)
		p.RecordChange(ctx, change.Kind+" "+change.Action, change.Name, strings.Join(change.Details, "; "), err)
		return err
	}})
}

// run makes the changes. It ends at the first that fails, and when the caller goes away.
func (p *plan) run(ctx context.Context) error {
	var done atomic.Int64
	for _, steps := range p.steps {
		group, going := errgroup.WithContext(ctx)
		group.SetLimit(atOnce)
		for _, s := range steps {
			group.Go(func() error {
				if err := going.Err(); err != nil {
					return err
				}
				if err := s.do(ctx); err != nil { // Another's failure must not leave this one's outcome unknown.
					return fmt.Errorf("%s: %w", s.change, err)
				}
				done.Add(1)
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			return interrupted(err, done.Load())
		}
	}
	if err := p.recordNames(ctx); err != nil {
		return interrupted(err, done.Load())
	}
	return nil
}

// interrupted says how far a run has come.
func interrupted(cause error, done int64) error {
	err := api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable"}
	if known := api.ErrorOf(cause); known != nil {
		err = *known
	}
	err.Message = fmt.Sprintf("the run has ended after %d of its writes, which stay (%v): apply the files again to make the rest", done, cause)
	return &err
}
