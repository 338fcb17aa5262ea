// Package apply writes what is configured in a cluster as a file, and makes a cluster match such files. A run reads the state once
// (state.go), works out what it is to be and checks all of that (plan.go, and a file for each kind of object), and only then changes
// it, stage by stage (run.go). It uses the checks and the audit events of the routes that change single objects.
package apply

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/retention"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxMistakesBytes bounds the mistakes that one answer lists, so that clients read it whole.
	maxMistakesBytes = 24 << 10
	// maxMistakeRunes bounds each of them.
	maxMistakeRunes = 1000
)

// Config is what an Engine needs.
type Config struct {
	// Access has the store and the audit log, too.
	*access.Access
	Space     *retention.Keeper
	Issuers   issuers.Keeper
	Passwords outbound.PasswordFolder
	// These say what is wrong with a record, and connect to nothing.
	CheckWebhook  func(*proto.Webhook) error
	CheckUpstream func(*proto.Upstream) error
	CheckMirror   func(*proto.Mirror) error
}

// Engine dumps and applies.
type Engine struct {
	Config
	// Runs counts the runs that were not dry.
	Runs *prometheus.CounterVec
	// api is set by Register.
	api *api.API
}

// Results of runs.
const (
	resultUnchanged = "unchanged"
	resultChanged   = "changed"
	resultRefused   = "refused"
	resultFailed    = "failed"
)

// New returns an Engine.
func New(cfg Config) *Engine {
	runs := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "atoll_apply_runs_total", Help: "Runs of apply on this node, without dry runs."}, []string{"result"})
	for _, result := range []string{resultUnchanged, resultChanged, resultRefused, resultFailed} {
		runs.WithLabelValues(result)
	}
	return &Engine{Config: cfg, Runs: runs}
}

// Register adds the routes to the API.
func (e *Engine) Register(a *api.API) {
	e.api = a
	g := api.Group{API: a}
	configfile.DumpConfiguration.HandlePointer(g, e.dump)
	configfile.ApplyConfiguration.HandlePointer(g, func(ctx context.Context, in *api.Body[configfile.ApplyRequest]) (*configfile.ApplyResult, error) {
		answer, result, err := e.apply(ctx, in.Body)
		if !in.Body.DryRun {
			e.Runs.WithLabelValues(result).Inc()
		}
		return answer, err
	})
	configfile.ListSources.HandlePointer(g, e.listSources)
	configfile.GetConfigurationSchema.Handle(g, func(context.Context, *struct{}) (map[string]any, error) { return configfile.Schema(), nil })
}

func (e *Engine) apply(ctx context.Context, request configfile.ApplyRequest) (answer *configfile.ApplyResult, result string, err error) {
	p, err := e.planFor(ctx, request, false)
	if err == nil && p.logins.unattended && len(p.in.Mistakes()) == 0 {
		all := p
		if p, err = e.planFor(ctx, request, true); err == nil {
			p.warnOfSkipped(all)
		}
	}
	if err != nil {
		return nil, resultFailed, err
	}
	if mistakes := p.in.Mistakes(); len(mistakes) > 0 {
		return nil, resultRefused, refusal(mistakes)
	}
	effects, needsConfirmation, err := p.preview(ctx)
	if err != nil {
		return nil, resultFailed, err
	}
	answer = p.describe()
	answer.Warnings = append(answer.Warnings, effects.Warnings()...)
	if e.api != nil {
		answer.Warnings = append(answer.Warnings, p.doubtPatterns(ctx)...)
	}
	answer.StopsImages = needsConfirmation
	removal := p.largeRemoval()
	answer.RemovesMany = request.Sync && removal != ""
	if answer.RemovesMany {
		answer.Warnings = append(answer.Warnings, "this removes a large part of what the source has given: "+removal)
	}
	switch {
	case request.DryRun:
		unrecorded, err := p.changedNames(p.old)
		answer.Unrecorded = len(unrecorded) > 0
		return answer, "", err
	case len(answer.Changes) == 0:
		if err := p.recordNames(ctx); err != nil {
			return nil, resultFailed, interrupted(err, 0)
		}
		answer.Applied = true
		return answer, resultUnchanged, nil
	case answer.StopsImages && !request.StopImages:
		return nil, resultRefused, gates.WouldStop(effects.Stopped)
	case answer.RemovesMany && !request.RemoveMany:
		return nil, resultRefused, &api.Error{Status: http.StatusConflict, Code: "would_remove_many",
			Message: "nothing was changed, since this would remove " + removal + ": check that the source is whole, and confirm this with --remove-many"}
	case request.Plan != "" && request.Plan != answer.Plan:
		return nil, resultRefused, &api.Error{Status: http.StatusConflict, Code: "changed",
			Message: "the difference is no longer the one that was shown, so nothing was changed: look at it again"}
	}
	if err := p.run(ctx); err != nil {
		return nil, resultFailed, err
	}
	if e.api != nil {
		answer.Warnings = append(answer.Warnings, e.api.Unconfirmed(ctx)...)
	}
	answer.Applied = true
	return answer, resultChanged, nil
}

// planFor works out the changes for a request, or its mistakes. With onlyChanged, it skips what is as the last unattended run had it.
func (e *Engine) planFor(ctx context.Context, request configfile.ApplyRequest, onlyChanged bool) (p *plan, err error) {
	p = &plan{Engine: e, in: configfile.Read(request.Files...), prune: request.Prune, sync: request.Sync, force: request.Force, caller: api.CallerOf(ctx)}
	if p.in.Unparsed {
		return p, nil
	}
	if p.logins, err = e.readLogins(ctx, request.Unattended); err != nil {
		return nil, err
	}
	if p.old, err = e.read(ctx); err != nil {
		return nil, err
	}
	p.next, p.onlyChanged = p.old.clone(), onlyChanged
	return p, p.make(ctx)
}

// doubtPatterns warns of the patterns in the files that match nothing.
func (p *plan) doubtPatterns(ctx context.Context) (warnings []string) {
	if p.next.policy != p.old.policy {
		warnings = p.api.DoubtHosts(ctx, p.Store, p.next.policy)
	}
	var patterns []string
	for _, account := range p.next.accounts {
		if account != p.old.accounts[account.GetName()] {
			patterns = append(patterns, api.PatternsOf(account.GetRules())...)
		}
	}
	for _, name := range names(p.next.projects) {
		if project := p.next.projects[name]; project != p.old.projects[name] {
			warnings = append(warnings, p.api.DoubtHosts(ctx, p.Store, project.GetRules())...)
		}
	}
	for _, hook := range p.in.Webhooks {
		patterns = append(patterns, hook.Repositories...)
	}
	return append(warnings, p.api.DoubtPatterns(ctx, p.Store, append(patterns, api.PatternsOf(p.signers)...)...)...)
}

// preview returns what the plan does to pulls. As with single commands, stricter gates need a confirmation and other signers don't.
func (p *plan) preview(ctx context.Context) (effects gates.Effects, needsConfirmation bool, err error) {
	if p.Previewer == nil {
		return effects, false, nil
	}
	ofGates := gates.Change{Policy: p.next.policy, Rulings: p.rulings, RemovedRulings: p.removedRulings}
	for name, next := range p.next.projects {
		if !pb.Equal(next.GetRules(), p.old.projects[name].GetRules()) {
			ofGates.Projects = append(ofGates.Projects, next)
		}
	}
	ofAll := ofGates
	ofAll.Signers, ofAll.RemovedSigners = p.signers, p.removedSigners
	ofAll.RemovedProjects = slices.DeleteFunc(names(p.old.projects), func(name string) bool { return !p.losesProject(name) })
	effects, err = p.Previewer.Preview(ctx, ofAll)
	if err != nil || len(effects.Stopped) == 0 || len(p.signers)+len(p.removedSigners) == 0 {
		return effects, len(effects.Stopped) > 0, err
	}
	byGates, err := p.Previewer.Preview(ctx, ofGates)
	return effects, len(byGates.Stopped) > 0, err
}

// refusal lists mistakes, a line each.
func refusal(mistakes []configfile.Mistake) error {
	var text strings.Builder
	for i, mistake := range mistakes {
		if text.Len() > maxMistakesBytes {
			fmt.Fprintf(&text, "and %d more\n", len(mistakes)-i)
			break
		}
		fmt.Fprintf(&text, "%.*s\n", maxMistakeRunes, mistake)
	}
	return &api.Error{Status: http.StatusBadRequest, Code: configfile.CodeMistakes, Message: text.String() + "nothing was changed"}
}
