package telemetry

import (
	"encoding/json"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

// Limits on the spans that users' programs send. maxSpanBytes keeps queues and batches small.
const (
	MaxReceived  = 4 << 20 // bytes of one request, uncompressed
	maxSpanBytes = 64 << 10
)

// Receive records spans of a user's program, given as an OTLP TracesData or ExportTraceServiceRequest.
// It returns how many of them were malformed or too large.
func (t *Tracer) Receive(tenant yr.Tenant, otlp []byte) (rejected int, err error) {
	const op = "receive spans"
	var data tracepb.TracesData
	if len(otlp) > MaxReceived {
		return 0, yr.E(op, yr.ParamInvalid, "the request has more than %d bytes; send smaller batches", MaxReceived)
	}
	if err := proto.Unmarshal(otlp, &data); err != nil {
		return 0, yr.E(op, yr.ParamInvalid, "the body is not OTLP in protobuf: %v", err)
	}
	for _, ofResource := range data.GetResourceSpans() {
		origin := attributesOf(ofResource.GetResource().GetAttributes())
		if slices.ContainsFunc(origin, func(a attribute.KeyValue) bool { return a.Key == nodeKey }) { // prevents an export loop
			return rejected, yr.E(op, yr.ParamInvalid, "these spans were exported by a node (their resource has %s); point its exporter at a collector", nodeKey)
		}
		from := resource.NewWithAttributes(ofResource.GetSchemaUrl(), append(origin, nodeKey.String(string(t.opt.Node)))...)
		for _, ofScope := range ofResource.GetScopeSpans() {
			scope := instrumentation.Scope{Name: ofScope.GetScope().GetName(), Version: ofScope.GetScope().GetVersion(), SchemaURL: ofScope.GetSchemaUrl()}
			shared := proto.Size(ofResource.GetResource()) + proto.Size(ofScope.GetScope())
			for _, s := range ofScope.GetSpans() {
				f := spanOf(s)
				if !f.SpanContext.IsValid() || shared+proto.Size(s) > maxSpanBytes {
					t.malformed.Add(1)
					rejected++
					continue
				}
				f.Resource, f.InstrumentationScope = from, scope
				t.store(tenant, f)
			}
		}
	}
	return rejected, nil
}

func spanOf(s *tracepb.Span) *otelSpan {
	f := &otelSpan{
		Name: s.GetName(), SpanContext: contextOf(s.GetTraceId(), s.GetSpanId()), Parent: contextOf(s.GetTraceId(), s.GetParentSpanId()),
		SpanKind: trace.SpanKind(s.GetKind()), StartTime: timeOf(s.GetStartTimeUnixNano()), EndTime: timeOf(s.GetEndTimeUnixNano()),
		Attributes:        slices.DeleteFunc(attributesOf(s.GetAttributes()), func(a attribute.KeyValue) bool { return a.Key == tenantKey }),
		DroppedAttributes: int(s.GetDroppedAttributesCount()), DroppedEvents: int(s.GetDroppedEventsCount()), DroppedLinks: int(s.GetDroppedLinksCount()),
	}
	switch s.GetStatus().GetCode() {
	case tracepb.Status_STATUS_CODE_ERROR:
		f.Status = sdktrace.Status{Code: codes.Error, Description: s.GetStatus().GetMessage()}
	case tracepb.Status_STATUS_CODE_OK:
		f.Status.Code = codes.Ok
	}
	for _, e := range s.GetEvents() {
		f.Events = append(f.Events, sdktrace.Event{Name: e.GetName(), Time: timeOf(e.GetTimeUnixNano()), Attributes: attributesOf(e.GetAttributes())})
	}
	for _, l := range s.GetLinks() {
		f.Links = append(f.Links, sdktrace.Link{SpanContext: contextOf(l.GetTraceId(), l.GetSpanId()), Attributes: attributesOf(l.GetAttributes())})
	}
	return f
}

func contextOf(traceID, spanID []byte) trace.SpanContext {
	if len(traceID) != len(trace.TraceID{}) || len(spanID) != len(trace.SpanID{}) {
		return trace.SpanContext{}
	}
	return tracectx.Span{TraceID: trace.TraceID(traceID), SpanID: trace.SpanID(spanID), Sampled: true}.OTel()
}

func timeOf(nanoseconds uint64) time.Time {
	return time.Unix(0, int64(min(nanoseconds, math.MaxInt64)))
}

// attributesOf keeps the types of scalars. Arrays, maps and bytes become JSON text.
func attributesOf(list []*commonpb.KeyValue) (out []attribute.KeyValue) {
	for _, a := range list {
		key := attribute.Key(a.GetKey())
		switch v := plain(a.GetValue()).(type) {
		case string:
			out = append(out, key.String(v))
		case bool:
			out = append(out, key.Bool(v))
		case int64:
			out = append(out, key.Int64(v))
		case float64:
			out = append(out, key.Float64(v))
		default:
			text, err := json.Marshal(v)
			if err != nil { // a NaN
				text = []byte(a.GetValue().String())
			}
			out = append(out, key.String(string(text)))
		}
	}
	return out
}

func plain(value *commonpb.AnyValue) any {
	switch v := value.GetValue().(type) {
	case *commonpb.AnyValue_StringValue:
		return v.StringValue
	case *commonpb.AnyValue_BoolValue:
		return v.BoolValue
	case *commonpb.AnyValue_IntValue:
		return v.IntValue
	case *commonpb.AnyValue_DoubleValue:
		return v.DoubleValue
	case *commonpb.AnyValue_BytesValue:
		return v.BytesValue
	case *commonpb.AnyValue_ArrayValue:
		items := []any{}
		for _, item := range v.ArrayValue.GetValues() {
			items = append(items, plain(item))
		}
		return items
	case *commonpb.AnyValue_KvlistValue:
		fields := map[string]any{}
		for _, field := range v.KvlistValue.GetValues() {
			fields[field.GetKey()] = plain(field.GetValue())
		}
		return fields
	}
	return nil
}
