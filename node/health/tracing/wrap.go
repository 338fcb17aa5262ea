package tracing

import (
	"context"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	grpcmetadata "google.golang.org/grpc/metadata"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto/traces"
)

// Handler gives each request a span, in its client's trace if it has one. The gateway names and describes the span.
func (t *Tracing) Handler(next http.Handler) http.Handler {
	if t == nil {
		return next
	}
	tracer := t.Tracer()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		ctx, span := tracer.Start(ctx, "HTTP", trace.WithSpanKind(trace.SpanKindServer))
		defer span.End()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Calls has a gRPC server continue the traces of other nodes. Regular heartbeats and repairs belong to none.
func (t *Tracing) Calls() grpc.ServerOption {
	if t == nil {
		return grpc.EmptyServerOption{}
	}
	tracer := t.Tracer()
	return grpc.ChainUnaryInterceptor(func(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		parent := strings.Join(grpcmetadata.ValueFromIncomingContext(ctx, traces.Header), "")
		ctx, span := traces.Answer(ctx, tracer, strings.TrimPrefix(info.FullMethod, "/"), parent)
		answer, err := next(ctx, request)
		span.End(err)
		return answer, err
	})
}

// Log shows how long requests wait for Raft. Its messages serve many requests at once, and so belong to no trace.
func (t *Tracing) Log(log metadata.Log) metadata.Log {
	if t == nil {
		return log
	}
	return tracedLog{log}
}

type tracedLog struct{ log metadata.Log }

// Propose implements metadata.Log.
func (l tracedLog) Propose(ctx context.Context, command []byte) ([]byte, uint64, error) {
	ctx, span := traces.Start(ctx, "propose")
	result, logIndex, err := l.log.Propose(ctx, command)
	span.End(err)
	return result, logIndex, err
}

// ReadIndex implements metadata.Log.
func (l tracedLog) ReadIndex(ctx context.Context) error {
	ctx, span := traces.Start(ctx, "read index")
	err := l.log.ReadIndex(ctx)
	span.End(err)
	return err
}
