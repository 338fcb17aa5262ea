// Package traces carries a request's trace through the layers and to other nodes, as a W3C traceparent, which nodes that
// don't trace ignore. Only package node/health/tracing begins traces. Outside of one, nothing here allocates.
package traces

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

const (
	// Header names the caller's span in HTTP and gRPC.
	Header = "traceparent"
	// Scope is the name of the tracer.
	Scope = "atoll"
)

// Span is a step of a request. The zero value records nothing.
type Span struct{ span trace.Span }

// Start begins a step on this node, if ctx is traced.
func Start(ctx context.Context, name string) (context.Context, Span) {
	return start(ctx, name, trace.SpanKindInternal)
}

// Call begins a call to another node, if ctx is traced. peer is its id.
func Call(ctx context.Context, name, peer string) Span {
	_, s := start(ctx, name, trace.SpanKindClient)
	if s.span != nil {
		s.span.SetAttributes(attribute.String("atoll.peer", peer))
	}
	return s
}

func start(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Span) {
	parent := trace.SpanFromContext(ctx)
	if !parent.IsRecording() {
		return ctx, Span{}
	}
	ctx, span := parent.TracerProvider().Tracer(Scope).Start(ctx, name, trace.WithSpanKind(kind))
	return ctx, Span{span}
}

// Answer begins the answer to a call that has brought a parent along. tracer is nil on a node that does not trace.
func Answer(ctx context.Context, tracer trace.Tracer, name, parent string) (context.Context, Span) {
	if tracer == nil || parent == "" {
		return ctx, Span{}
	}
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{Header: parent})
	ctx, span := tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
	return ctx, Span{span}
}

// For has work with a life of its own appear in the trace of the request that caused it, while that lasts.
func For(work, request context.Context) context.Context {
	if span := trace.SpanFromContext(request); span.IsRecording() {
		return trace.ContextWithSpan(work, span)
	}
	return work
}

// Parent returns what a call brings along for Answer; empty if it is not traced.
func (s Span) Parent() string {
	if s.span == nil {
		return ""
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpan(context.Background(), s.span), carrier)
	return carrier[Header]
}

// End ends the step, which has failed unless err is nil. Only the first call counts.
func (s Span) End(err error) {
	if s.span == nil {
		return
	}
	if err != nil {
		s.span.SetStatus(codes.Error, err.Error())
	}
	s.span.End()
}
