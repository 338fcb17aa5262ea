// Package tracing sends OpenTelemetry traces of clients' requests to a collector, by OTLP over HTTP. It wraps the parts of a
// node from outside (wrap.go). A collector that is slow or away costs spans, and never holds up a request.
package tracing

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

const (
	// maxQueued bounds the spans that wait to be sent; further ones are dropped.
	maxQueued = 8192
	// batchTime is how long spans wait for others.
	batchTime = time.Second
	// sendTimeout bounds sending a batch, with its retries.
	sendTimeout = 10 * time.Second
	// closeTimeout bounds sending what is left when the node stops.
	closeTimeout = 2 * time.Second
)

// Tracing traces one node. A nil one is off: it wraps nothing.
type Tracing struct {
	provider *sdk.TracerProvider
	exporter *exporter
}

// Open returns nil if no collector is set. It uses neither the network nor a file.
func Open(ctx context.Context, cfg settings.TracingConfig, self *atoll.Node, metrics prometheus.Registerer, log zerolog.Logger) (*Tracing, error) {
	endpoint, err := cfg.URL()
	if endpoint == nil {
		return nil, err
	}
	options := []otlptracehttp.Option{otlptracehttp.WithEndpointURL(endpoint.String())}
	if cfg.CA != "" {
		client := &http.Client{Transport: textfile.AuthoritiesIn(cfg.CA).Transport(nil, dial.Within(sendTimeout)), Timeout: sendTimeout}
		options = append(options, otlptracehttp.WithHTTPClient(client))
	}
	otlp, err := otlptracehttp.New(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("tracing.endpoint: %w", err)
	}
	spans := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "atoll_tracing_spans_total", Help: "Spans that were sent to the collector, or failed to be.",
	}, []string{"result"})
	metrics.MustRegister(spans)
	e := &exporter{SpanExporter: otlp, sent: spans.WithLabelValues("sent"), failed: spans.WithLabelValues("failed"), log: log}
	// The share goes by a trace's id, so all nodes decide alike. It holds for clients' own traces, too.
	share := sdk.TraceIDRatioBased(float64(cfg.Percent) / 100)
	return &Tracing{exporter: e, provider: sdk.NewTracerProvider(
		sdk.WithBatcher(e, sdk.WithMaxQueueSize(maxQueued), sdk.WithBatchTimeout(batchTime), sdk.WithExportTimeout(sendTimeout)),
		sdk.WithSampler(sdk.ParentBased(share, sdk.WithRemoteParentSampled(share))),
		sdk.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "atoll"), attribute.String("service.version", upgrade.Release()),
			attribute.String("service.instance.id", self.Id), attribute.String("atoll.node", self.Name),
		)),
	)}, nil
}

// Tracer is for traces.Answer.
func (t *Tracing) Tracer() trace.Tracer {
	if t == nil {
		return nil
	}
	return t.provider.Tracer(traces.Scope)
}

// Notes says why the last spans did not arrive, for the status.
func (t *Tracing) Notes() []string {
	if t == nil {
		return nil
	}
	if fault := t.exporter.fault.Load(); fault != nil {
		return []string{fmt.Sprintf("this node's traces are lost: check tracing.endpoint and its collector: %.300q", *fault)}
	}
	return nil
}

// Close sends what is left. It never fails: a node stops well without its last spans.
func (t *Tracing) Close() error {
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := t.provider.Shutdown(ctx); err != nil {
		t.exporter.log.Info().Err(err).Msg("the last traces were not sent")
	}
	return nil
}

// exporter counts spans, and logs when the collector goes and comes.
type exporter struct {
	sdk.SpanExporter
	sent, failed prometheus.Counter
	log          zerolog.Logger
	// fault is that of the last batch; nil for none.
	fault atomic.Pointer[error]
}

// ExportSpans implements sdk.SpanExporter. It returns no errors, which the library would print past the node's log.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.SpanExporter.ExportSpans(ctx, spans); err != nil {
		e.failed.Add(float64(len(spans)))
		if e.fault.Swap(&err) == nil {
			e.log.Warn().Err(err).Msg("traces are lost: check tracing.endpoint and its collector")
		}
		return nil
	}
	e.sent.Add(float64(len(spans)))
	if e.fault.Swap(nil) != nil {
		e.log.Info().Msg("traces arrive again")
	}
	return nil
}
