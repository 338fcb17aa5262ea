// Package transfers has a node import from another registry, as a task.
package transfers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/task"
	atoll "github.com/atollregistry/atoll/proto"
)

// selectTimeout bounds reading the other registry's catalog, for which the request waits.
const selectTimeout = 90 * time.Second

type importer struct {
	operations *operator.Operations
	registry   http.Handler
	guard      *outbound.Guard
}

// Register adds the route to the API. registry is the node's handler.
func Register(a *api.API, operations *operator.Operations, registry http.Handler, guard *outbound.Guard) {
	g := api.Group{API: a}
	tasks.StartImport.HandlePointer(g, importer{operations, registry, guard}.start)
}

func (i importer) start(ctx context.Context, in *struct{ Body tasks.Import }) (*tasks.Task, error) {
	asked := in.Body
	platforms, err := transfer.ParsePlatforms(asked.Platforms)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	client, err := outbound.New(outbound.Config{URL: strings.TrimSpace(asked.From), User: asked.User, Password: asked.Password, CA: asked.CA, Guard: i.guard, Role: outbound.Source})
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	defer client.Close()
	source, sourceErr := live.New(client.URL(), client)
	target, targetErr := copies.AsCaller(ctx, i.registry)
	if err := errors.Join(sourceErr, targetErr, i.operations.CheckAudit()); err != nil {
		return nil, err
	}
	selecting, cancel := context.WithTimeout(ctx, selectTimeout)
	defer cancel()
	selections, err := transfer.Select(selecting, source, asked.Repositories, asked.Prefix)
	if err == nil && len(selections) == 0 {
		err = fmt.Errorf("no repository of %s matches: check the patterns, and what the login may pull", client.URL())
	}
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	accountEnded := i.watchAccount(api.CallerOf(ctx).Subject.Name)
	return i.operations.StartTask(ctx, tasks.TaskImport, "import from "+client.URL(), func(
		ctx context.Context, t *task.Task,
	) error {
		defer client.Close()
		ctx, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		options := transfer.Options{Import: true, Overwrite: asked.Overwrite, Platforms: platforms, Progress: func(n transfer.Counts) {
			if count(t, n); accountEnded() {
				stop(errors.New("the account that started the import was disabled or removed"))
			}
		}}
		options.PublishPrivate = asked.PublishPrivate
		report, err := transfer.Copy(ctx, source, target, selections, options)
		if caveat := client.Caveat(); caveat != "" {
			t.Found(&atoll.TaskFault{Kind: string(transfer.Partial), Error: caveat})
		}
		faults := conclude(t, report) // The task also shows what a failed import has done.
		return cmp.Or(err, faults)
	})
}

// watchAccount returns a function that reports whether an account has ended. A task outlasts a session, but not that. Callers
// without an account have only the policy, which each request asks.
func (i importer) watchAccount(name string) (ended func() bool) {
	_, none := i.operations.Store.LocalAccount(name)
	return func() bool {
		account, err := i.operations.Store.LocalAccount(name)
		return none == nil && (err != nil || account.GetDisabled())
	}
}

func count(t *task.Task, n transfer.Counts) {
	t.Progress(uint64(n.Blobs), uint64(n.Manifests), uint64(n.Bytes))
	t.ProgressTags(uint64(n.Tags))
}

// conclude gives the task all that was left out, and fails if any of it is a fault.
func conclude(t *task.Task, report *transfer.Report) error {
	count(t, report.Counts)
	for _, finding := range report.Findings {
		if finding.Kind != transfer.Moved {
			t.Found(&atoll.TaskFault{Kind: string(finding.Kind), Repositories: []string{finding.Name}, Error: finding.Message})
		}
	}
	if report.Faults > 0 {
		return errors.New("not everything was copied: fix the errors, and import again")
	}
	return nil
}
