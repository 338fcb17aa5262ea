// Package diagnosis tries the steps of a pull from another registry, or of a push to it, and says which one fails. It uses the
// client that caches and mirrors use, so it fails where they do. 'atoll check' tries the same steps from a client's machine.
package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// Timeout is what callers allow for a whole diagnosis.
	Timeout = 50 * time.Second
	// stepTimeout bounds one step.
	stepTimeout = 20 * time.Second
)

// Diagnosis says which steps work between a node and another registry.
type Diagnosis struct {
	Node  string          `json:"node" doc:"The node that has tried them. Others may have another network, or other password files."`
	URL   string          `json:"url"`
	OK    bool            `json:"ok"`
	Steps []DiagnosisStep `json:"steps" doc:"In their order. None follows one that has failed."`
}

// DiagnosisStep is one step, and how it went.
type DiagnosisStep struct {
	Name   string `json:"name" doc:"DNS, connection, TLS, registry, login, repositories, tags, manifest, blob, referrers, platforms, events or push."`
	OK     bool   `json:"ok"`
	Detail string `json:"detail" doc:"What was found, or what went wrong."`

	err error
}

// Err returns why the step has failed or was not checked. JSON does not carry it.
func (s DiagnosisStep) Err() error { return s.err }

// NotChecked is the error of a step that had nothing to try, with the reason. It is no failure, so the trial goes on.
type NotChecked string

func (n NotChecked) Error() string { return string(n) }

// Trial is a diagnosis under way. After a step has failed, it tries no more.
type Trial struct {
	// Registry is the one on trial.
	Registry *live.Registry

	client *outbound.Client
	result Diagnosis
	// pulled is the manifest that Pull was asked for.
	pulled []byte
}

// Begin tries the steps up to the login. The client must be new, so that it has no connection or token yet. user names its login;
// empty for none.
func Begin(ctx context.Context, client *outbound.Client, user, node string) *Trial {
	t := &Trial{client: client, result: Diagnosis{Node: node, URL: client.URL()}}
	var err error
	if t.Registry, err = live.New(client.URL(), client); err != nil {
		t.Note("registry", "", err)
		return t
	}
	t.connect(ctx, user)
	return t
}

// Step tries a step, whose work returns what it has found.
func (t *Trial) Step(ctx context.Context, name string, work func(context.Context) (detail string, err error)) {
	if t.HasFailed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	detail, err := work(ctx)
	if until := t.client.PausedUntil(); err != nil && !until.IsZero() {
		err = fmt.Errorf("its rate limit is used up, and it asks for a pause of %s", time.Until(until).Round(time.Second))
	}
	t.Note(name, detail, err)
}

// Note adds a step that the caller has tried by itself, also after a failure.
func (t *Trial) Note(name, detail string, err error) {
	if err != nil {
		detail = outbound.Explain(errors.New(err.Error())) // It is worded already, but may quote the other server.
	}
	_, skipped := errors.AsType[NotChecked](err)
	t.result.Steps = append(t.result.Steps, DiagnosisStep{Name: name, OK: err == nil || skipped, Detail: detail, err: err})
}

// HasFailed reports whether a step has failed.
func (t *Trial) HasFailed() bool {
	return slices.ContainsFunc(t.result.Steps, func(s DiagnosisStep) bool { return !s.OK })
}

// End returns the diagnosis.
func (t *Trial) End() *Diagnosis {
	t.result.OK = !t.HasFailed()
	return &t.result
}
