package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/atollregistry/atoll/metadata"
)

// Op declares one route. A server gives it a handler, and commands and pages call it. The fields of In are the request's parameters and
// its Body, with the tags of huma. Out is the body of the answer.
type Op[In, Out any] struct {
	// ID and Summary are its name and its description in the OpenAPI document. Path comes after Prefix, as in /accounts/{name}.
	ID, Method, Path, Summary string
	// Needs is checked before the request is read.
	Needs Need
	// On says what is required on each repository or project that In names.
	On Requirements
	// Audit is the event in the audit log, or NoAudit. Every method but GET requires it. The route is refused while the log can't be
	// written, and its success is recorded even if the handler does not call Record.
	Audit string
	// OwnAudit says that the code below the handler writes the records, because it has other callers too, or outlasts the request.
	OwnAudit bool
	// MaxBodyBytes bounds what a request can send, if it may be more than for other routes.
	MaxBodyBytes int64
}

// None is the input or the answer of a route that has none.
type None = struct{}

// Body is the input of a route that takes only a body.
type Body[T any] = struct{ Body T }

// WithBody returns such an input.
func WithBody[T any](body T) Body[T] { return Body[T]{body} }

// Group is what the routes of one capability share.
type Group struct {
	API *API
	// Trail is for routes with an audit event, and Store for requirements that read records, such as those on projects.
	Trail Trail
	Store *metadata.Store
	// Explain translates the errors of handlers that ErrorOf does not know. It may be nil.
	Explain func(error) error
}

// Handle adds the route to the API. It panics if the declaration is incomplete.
func (op Op[In, Out]) Handle(g Group, handle func(context.Context, *In) (Out, error)) {
	g.API.addAnswer(op.route(), op.precheck(g), op.enforce(g, handle))
}

// HandlePointer is Handle for a handler that returns a pointer to its answer.
func (op Op[In, Out]) HandlePointer(g Group, handle func(context.Context, *In) (*Out, error)) {
	g.API.addAnswer(op.route(), op.precheck(g), op.enforce(g, handle))
}

// HandleResponse is Handle for a handler that returns a whole response of huma, with headers or as a stream.
func (op Op[In, Out]) HandleResponse[Response any](g Group, handle func(context.Context, *In) (*Response, error)) {
	g.API.add(op.route(), op.precheck(g), op.enforce(g, handle))
}

func (op Op[In, Out]) route() Route {
	if err := op.checkDeclaration(); err != nil {
		panic(fmt.Sprintf("route %s %s: %v", op.Method, op.Path, err))
	}
	return Route{ID: op.ID, Method: op.Method, Path: op.Path, Summary: op.Summary, Needs: op.Needs, MaxBodyBytes: op.MaxBodyBytes}
}

func (op Op[In, Out]) checkDeclaration() error {
	switch {
	case op.Needs == "", op.Needs == NeedsRights && len(op.On) == 0:
		return errors.New("it declares no permission: set Needs, and with NeedsRights also On")
	case op.Method != http.MethodGet && op.Audit == "":
		return errors.New("it declares no audit event: set Audit, or opt out with NoAudit")
	}
	all := parametersOf(new(In))
	for _, p := range all {
		declared := slices.ContainsFunc(op.On, func(r Requirement) bool { return r.Parameter == p.name })
		if !declared && p.namesContent(op.Path) {
			return fmt.Errorf("%q names a repository or a project: declare in On what is required there", p.name)
		}
		if p.losesZero() {
			return fmt.Errorf("callers can't send the zero value of %q, since it has a default: give it a minimum, or no default", p.name)
		}
	}
	for _, r := range op.On {
		if r.Check != nil && r.Parameter != "" && all.find(r.Parameter).value.Kind() != reflect.String {
			return fmt.Errorf("it has a requirement on %q, but no such string in its input", r.Parameter)
		}
	}
	return nil
}

func (op Op[In, Out]) audited() bool { return op.Audit != "" && op.Audit != NoAudit && !op.OwnAudit }

// precheck returns a check of the requirements that don't depend on the body. enforce repeats them, since a body can take long to arrive.
func (op Op[In, Out]) precheck(g Group) func(huma.Context) error {
	declared := parametersOf(new(In))
	early := slices.DeleteFunc(slices.Clone(op.On), func(r Requirement) bool { return declared.find(r.Parameter).place == "json" })
	return func(request huma.Context) error {
		all := parametersOf(new(In))
		all.read(request)
		ctx := context.WithValue(request.Context(), recordKey{}, &pendingRecord{trail: g.Trail, event: op.Audit})
		return early.check(ctx, g, all, op.audited())
	}
}

// enforce wraps a handler in what its route declares.
func (op Op[In, Out]) enforce[R any](g Group, handle func(context.Context, *In) (R, error)) func(context.Context, *In) (R, error) {
	audited := op.audited()
	return func(ctx context.Context, in *In) (result R, err error) {
		record := &pendingRecord{trail: g.Trail, event: op.Audit}
		ctx = context.WithValue(ctx, recordKey{}, record)
		if input, ok := any(in).(interface{ Validate() error }); ok {
			if err := input.Validate(); err != nil {
				return result, err
			}
		}
		if err := op.On.check(ctx, g, parametersOf(in), audited); err != nil {
			return result, err
		}
		if audited {
			if err := g.Trail.CheckAudit(); err != nil {
				return result, err
			}
		}
		result, err = handle(ctx, in)
		if audited && err == nil && !record.settled {
			Record(ctx, parametersOf(in).fill(op.Path), "", nil)
		}
		if g.Explain != nil {
			err = g.Explain(err)
		}
		return result, err
	}
}
