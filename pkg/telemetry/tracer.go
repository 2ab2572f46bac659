package telemetry

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

const (
	maxIntake      = 8192     // spans that wait for the tracer's goroutine
	maxIntakeBytes = 16 << 20 // total size of the waiting spans that programs have sent
	maxSpanText    = 4 << 10  // bytes of a name, an error or an attribute in the daemon's own spans

	// flushTimeout is how long Close waits for collectors.
	flushTimeout = time.Second
)

// The service.name of the daemon's spans, as openYuanrong calls its components.
const (
	ServiceFrontend = "faas-frontend"
	ServiceProxy    = "function_proxy"
	ServiceMaster   = "function_master"
)

// Attributes of every span. The node and the service are resource attributes.
const (
	nodeKey    = attribute.Key("yr.node")
	tenantKey  = attribute.Key("yr.tenant")
	serviceKey = attribute.Key("service.name")
)

// otelSpan is a span in OpenTelemetry's terms. The SDK has no other public way to hand its processors a span
// whose ids and times were chosen elsewhere.
type otelSpan = tracetest.SpanStub

// Span is a piece of work that has ended.
type Span struct {
	ID, Parent    tracectx.Span
	Name, Service string
	Kind          trace.SpanKind
	Tenant        yr.Tenant
	Start, End    time.Time
	Error         string // empty on success
	Attributes    []attribute.KeyValue
}

// TracerOptions configure a Tracer.
type TracerOptions struct {
	Node      yr.Node
	Version   string
	Ratio     float64 // the share of new traces that is recorded
	Exporters []Exporter
	Log       zerolog.Logger
}

// Tracer records the spans of a node: it keeps recent spans in memory and exports all spans. Recording never waits for
// a collector or a disk; spans that do not fit into a queue are dropped and counted. A nil Tracer records nothing.
type Tracer struct {
	opt       TracerOptions
	resources map[string]*resource.Resource // by service; like exports, set by Open
	exports   []*export
	recent    recent

	intake      chan submitted
	intakeBytes atomic.Int64
	closing     chan struct{}
	working     sync.WaitGroup

	recorded, overflowed, malformed atomic.Uint64
}

// submitted is a span of the daemon, or one that a program has encoded.
type submitted struct {
	span   *Span
	otlp   []byte
	tenant yr.Tenant
}

// NewTracer makes a closed Tracer.
func NewTracer(o TracerOptions) *Tracer {
	return &Tracer{opt: o, resources: map[string]*resource.Resource{}, intake: make(chan submitted, maxIntake), closing: make(chan struct{})}
}

// Open starts the exporters. It connects to nothing.
func (t *Tracer) Open(ctx context.Context) error {
	for _, service := range []string{ServiceFrontend, ServiceProxy, ServiceMaster} {
		own := []attribute.KeyValue{serviceKey.String(service), attribute.String("service.version", t.opt.Version)}
		own = append(own, resource.Environment().Attributes()...) // the last value of a key counts
		t.resources[service] = resource.NewSchemaless(append(own, nodeKey.String(string(t.opt.Node)))...)
	}
	for _, e := range t.opt.Exporters {
		opened, err := openExport(ctx, e, t.opt.Log)
		if err != nil {
			return yr.Wrap("open the trace exporter "+e.name, yr.ParamInvalid, err)
		}
		t.exports = append(t.exports, opened)
	}
	t.working.Go(t.run)
	return nil
}

// Close exports what is queued, for at most flushTimeout.
func (t *Tracer) Close(ctx context.Context) error {
	close(t.closing)
	t.working.Wait()
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	for _, e := range t.exports {
		t.working.Go(func() { e.close(ctx) })
	}
	t.working.Wait()
	return nil
}

// Ratio is the share of new traces that is recorded.
func (t *Tracer) Ratio() float64 {
	if t == nil {
		return 0
	}
	return t.opt.Ratio
}

// Sample decides whether a new trace is recorded. It does not look at the id, which may be a UUID with fixed bits.
//
// hot: once per call or request that begins a trace.
func (t *Tracer) Sample() bool { return t != nil && rand.Float64() < t.opt.Ratio } //nolint:gosec // no secret

// Parent returns the parent for a piece of work: its caller's span if there is one, else the start of a new trace
// if that is sampled, else zero.
func (t *Tracer) Parent(caller tracectx.Span) tracectx.Span {
	switch {
	case t == nil:
		return tracectx.Span{}
	case caller.IsZero() && t.Sample():
		return tracectx.Span{TraceID: tracectx.NewTraceID(), Sampled: true}
	}
	return caller
}

// Caller is tracectx.OfCaller, and samples a trace of which only the id is given.
func (t *Tracer) Caller(traceparent, id string) tracectx.Span {
	caller := tracectx.OfCaller(traceparent, id)
	if !caller.IsZero() && !caller.SpanID.IsValid() {
		caller.Sampled = t.Sample()
	}
	return caller
}

// Record takes a span, which the caller does not change afterwards. It may be called under any lock.
func (t *Tracer) Record(s *Span) {
	if t != nil && s.ID.Sampled {
		t.submit(submitted{span: s})
	}
}

// RecordEncoded is Record for a program's span in OTLP. The bytes are copied.
func (t *Tracer) RecordEncoded(tenant yr.Tenant, otlp []byte) {
	switch {
	case t == nil:
	case t.intakeBytes.Load()+int64(len(otlp)) > maxIntakeBytes:
		t.overflowed.Add(1)
	case t.submit(submitted{otlp: bytes.Clone(otlp), tenant: tenant}):
		t.intakeBytes.Add(int64(len(otlp)))
	}
}

func (t *Tracer) submit(s submitted) bool {
	select {
	case t.intake <- s:
		return true
	default:
		t.overflowed.Add(1)
		return false
	}
}

func (t *Tracer) run() {
	for {
		select {
		case s := <-t.intake:
			t.recordSubmitted(s)
		case <-t.closing:
			for range len(t.intake) {
				t.recordSubmitted(<-t.intake)
			}
			return
		}
	}
}

func (t *Tracer) recordSubmitted(s submitted) {
	if s.span != nil {
		t.store(s.span.Tenant, t.convert(s.span))
		return
	}
	t.intakeBytes.Add(-int64(len(s.otlp)))
	if _, err := t.Receive(s.tenant, s.otlp); err != nil {
		t.malformed.Add(1)
	}
}

// convert sanitizes every string, because invalid UTF-8 would fail the export of the whole batch.
func (t *Tracer) convert(s *Span) *otelSpan {
	f := &otelSpan{
		Name: truncateUTF8(s.Name, maxSpanText), SpanContext: s.ID.OTel(), Parent: s.Parent.OTel(), SpanKind: s.Kind, StartTime: s.Start, EndTime: s.End,
		Resource: t.resources[s.Service], InstrumentationScope: instrumentation.Scope{Name: "yr", Version: t.opt.Version},
	}
	for _, a := range s.Attributes {
		if a.Value.Type() == attribute.STRING {
			a = a.Key.String(truncateUTF8(a.Value.AsString(), maxSpanText))
			if a.Value.AsString() == "" {
				continue
			}
		}
		f.Attributes = append(f.Attributes, a)
	}
	if s.Error != "" {
		f.Status = sdktrace.Status{Code: codes.Error, Description: truncateUTF8(s.Error, maxSpanText)}
	}
	return f
}

// truncateUTF8 returns valid UTF-8 from the first bytes of a text, and keeps no reference to the rest.
func truncateUTF8(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

func (t *Tracer) store(tenant yr.Tenant, f *otelSpan) {
	if tenant == "" {
		tenant = yr.DefaultTenant
	}
	t.recorded.Add(1)
	t.recent.add(t.opt.Node, tenant, f)
	if len(t.exports) == 0 {
		return
	}
	f.Attributes = append(f.Attributes, tenantKey.String(truncateUTF8(string(tenant), maxSpanText)))
	snapshot := f.Snapshot()
	for _, e := range t.exports {
		e.add(snapshot)
	}
}

var (
	spansRecorded = prometheus.NewDesc("yr_trace_spans_total", "Spans that this node has recorded.", nil, nil)
	spansExported = prometheus.NewDesc("yr_trace_spans_exported_total", "Spans that an exporter has delivered.", []string{"exporter"}, nil)
	spansDropped  = prometheus.NewDesc("yr_trace_spans_dropped_total", "Spans that were lost, by exporter (none: before any) and reason.", []string{"exporter", "reason"}, nil)
)

// Describe implements prometheus.Collector.
func (*Tracer) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. A nil Tracer shows zeros.
func (t *Tracer) Collect(to chan<- prometheus.Metric) {
	if t == nil {
		t = new(Tracer)
	}
	count := func(d *prometheus.Desc, n *atomic.Uint64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n.Load()), labels...)
	}
	count(spansRecorded, &t.recorded)
	count(spansDropped, &t.overflowed, "none", "queue_full")
	count(spansDropped, &t.malformed, "none", "malformed")
	for _, e := range t.exports {
		count(spansExported, &e.exported, e.name)
		count(spansDropped, &e.overflowed, e.name, "queue_full")
		count(spansDropped, &e.failed, e.name, "export_failed")
	}
}
