package telemetry

import (
	"context"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// These differ from the SDK's defaults; OTEL_BSP_MAX_QUEUE_SIZE and OTEL_BSP_SCHEDULE_DELAY override them.
const (
	exportQueue = 8192 // spans
	exportDelay = 1000 // milliseconds
)

// Exporter is a destination for spans.
type Exporter struct {
	name string
	open func(context.Context) (sdktrace.SpanExporter, error)
}

// OverGRPC exports by OTLP/gRPC to a URL, or to host:port without TLS. The OTEL_EXPORTER_OTLP_* variables
// supply the default endpoint and all other settings.
func OverGRPC(endpoint string) Exporter {
	return Exporter{"otlp_grpc", func(ctx context.Context) (sdktrace.SpanExporter, error) {
		if endpoint == "" {
			return otlptracegrpc.New(ctx)
		}
		return otlptracegrpc.New(ctx, otlptracegrpc.WithEndpointURL(withScheme(endpoint)))
	}}
}

// OverHTTP is OverGRPC for OTLP/HTTP. The default path is /v1/traces.
func OverHTTP(endpoint string) Exporter {
	return Exporter{"otlp_http", func(ctx context.Context) (sdktrace.SpanExporter, error) {
		if endpoint == "" {
			return otlptracehttp.New(ctx)
		}
		u, err := url.Parse(withScheme(endpoint))
		if err != nil {
			return nil, err
		}
		if u.Path == "" || u.Path == "/" {
			u.Path = "/v1/traces"
		}
		return otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(u.String()))
	}}
}

func withScheme(endpoint string) string {
	if strings.Contains(endpoint, "://") {
		return endpoint
	}
	return "http://" + endpoint
}

// ToLog writes a line "trace info" for each span to {node}-trace.log.
func ToLog(logs *Logs) Exporter {
	return Exporter{"log", func(context.Context) (sdktrace.SpanExporter, error) { return logExporter{logs}, nil }}
}

type logExporter struct{ logs *Logs }

// ExportSpans implements sdktrace.SpanExporter.
func (e logExporter) ExportSpans(_ context.Context, spans []sdktrace.ReadOnlySpan) error {
	var lines strings.Builder
	log := zerolog.New(&lines)
	for _, s := range spans {
		attributes, parent := zerolog.Dict(), ""
		for _, a := range s.Attributes() {
			attributes.Str(string(a.Key), a.Value.String())
		}
		if s.Parent().HasSpanID() {
			parent = s.Parent().SpanID().String()
		}
		service, _ := s.Resource().Set().Value(serviceKey)
		log.Log().Stringer("trace", s.SpanContext().TraceID()).Stringer("span", s.SpanContext().SpanID()).Str("parent", parent).
			Str("name", s.Name()).Str("service", service.AsString()).
			Str("start", s.StartTime().UTC().Format(time.RFC3339Nano)).Int64("duration_ns", int64(s.EndTime().Sub(s.StartTime()))).
			Str("error", failureOf(s.Status())).Dict("attributes", attributes).Msg("trace info")
	}
	_, err := e.logs.file("trace").Write([]byte(lines.String()))
	return err
}

// Shutdown implements sdktrace.SpanExporter.
func (logExporter) Shutdown(context.Context) error { return nil }

// export is an exporter behind the SDK's batch processor. The processor drops spans silently, so its queue is
// never allowed to fill: spans are dropped and counted here.
type export struct {
	sdktrace.SpanExporter
	name     string
	log      zerolog.Logger
	batcher  sdktrace.SpanProcessor
	capacity int64
	ctx      context.Context
	abort    context.CancelFunc

	queued                       atomic.Int64
	exported, overflowed, failed atomic.Uint64
}

func openExport(ctx context.Context, to Exporter, log zerolog.Logger) (*export, error) {
	exporter, err := to.open(ctx)
	if err != nil {
		return nil, err
	}
	capacity := positiveVariable("OTEL_BSP_MAX_QUEUE_SIZE", exportQueue)
	delay := time.Duration(positiveVariable("OTEL_BSP_SCHEDULE_DELAY", exportDelay)) * time.Millisecond
	e := &export{SpanExporter: exporter, name: to.name, log: log, capacity: int64(capacity)}
	e.ctx, e.abort = context.WithCancel(context.Background())
	e.batcher = sdktrace.NewBatchSpanProcessor(e, sdktrace.WithMaxQueueSize(capacity), sdktrace.WithBatchTimeout(delay))
	return e, nil
}

func positiveVariable(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return otherwise
}

func (e *export) add(s sdktrace.ReadOnlySpan) {
	if e.queued.Add(1) > e.capacity {
		e.queued.Add(-1)
		e.overflowed.Add(1)
		return
	}
	e.batcher.OnEnd(s)
}

// ExportSpans implements sdktrace.SpanExporter. It logs failures itself, where the SDK would print them.
func (e *export) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	e.queued.Add(-int64(len(spans)))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.ctx, cancel)()
	for len(spans) > 0 {
		count := spansPerRequest(spans)
		if err := e.SpanExporter.ExportSpans(ctx, spans[:count]); err != nil {
			e.failed.Add(uint64(count)) //nolint:gosec // positive
			e.log.Warn().Err(err).Str("exporter", e.name).Int("spans", count).Msg("spans could not be exported and are dropped; check the collector")
		} else {
			e.exported.Add(uint64(count)) //nolint:gosec // positive
		}
		spans = spans[count:]
	}
	return nil
}

// requestBytes bounds the estimated size of one request. gRPC servers take 4 MiB by default.
const requestBytes = 2 << 20

// spansPerRequest returns how many of the first spans go into one request; at least one.
func spansPerRequest(spans []sdktrace.ReadOnlySpan) int {
	const overhead = 16 // of encoding one field
	size := 0
	addAll := func(attributes []attribute.KeyValue) {
		for _, a := range attributes {
			size += overhead + len(a.Key) + len(a.Value.String())
		}
	}
	for i, s := range spans {
		size += 8*overhead + len(s.Name()) + len(s.Status().Description)
		addAll(s.Attributes())
		for _, event := range s.Events() {
			size += overhead + len(event.Name)
			addAll(event.Attributes)
		}
		for _, link := range s.Links() {
			size += 4 * overhead
			addAll(link.Attributes)
		}
		if size > requestBytes {
			return max(i, 1)
		}
	}
	return len(spans)
}

// close exports the queued spans until ctx ends, and then drops the rest.
func (e *export) close(ctx context.Context) {
	defer e.abort()
	if err := e.batcher.Shutdown(ctx); err != nil {
		e.log.Warn().Err(err).Str("exporter", e.name).Msg("the node stops before its last spans are exported")
	}
}
