package telemetry

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"yr/pkg/telemetry/tracectx"
)

func openTracer(t *testing.T, ratio float64) *Tracer {
	tracer := NewTracer(TracerOptions{Node: "n", Ratio: ratio})
	require.NoError(t, tracer.Open(t.Context()))
	t.Cleanup(func() { _ = tracer.Close(t.Context()) })
	return tracer
}

func rootSpan(name string) *Span {
	parent := tracectx.Span{TraceID: tracectx.NewTraceID(), Sampled: true}
	return &Span{ID: parent.Child(), Parent: parent, Name: name, Service: ServiceProxy, Start: time.Now(), End: time.Now()}
}

func TestTheRatioCountsAlsoForUUIDs(t *testing.T) {
	tracer, sampled := openTracer(t, 0.1), 0
	for range 100_000 {
		if tracer.Caller("", "123e4567-e89b-42d3-a456-426614174000").Sampled {
			sampled++
		}
	}
	require.InDelta(t, 10_000, sampled, 1000)
}

func TestRecentSpansAreBounded(t *testing.T) {
	tracer, first := openTracer(t, 1), rootSpan("first")
	tracer.recordSubmitted(submitted{span: first})
	for range maxRecentSpans {
		tracer.recordSubmitted(submitted{span: rootSpan("small")})
	}
	require.Len(t, tracer.Traces(TraceFilter{}), maxRecentSpans)
	require.Empty(t, tracer.Spans(first.ID.TraceID, ""))

	large := rootSpan("large \xff")
	large.Error, large.Attributes = strings.Repeat("é", 1<<20), []attribute.KeyValue{attribute.String("a", strings.Repeat("a", 1<<20))}
	for range 2000 {
		tracer.recordSubmitted(submitted{span: large})
	}
	spans := tracer.Spans(large.ID.TraceID, "default")
	require.InDelta(t, maxRecentBytes/(maxSpanText+maxShownValue), len(spans), 30)
	require.Equal(t, "large ?", spans[0].Name)
}

func TestAFullQueueDropsAndCounts(t *testing.T) {
	tracer := NewTracer(TracerOptions{}) // not opened, so nothing leaves its queue
	for range 5 {
		tracer.RecordEncoded("t", make([]byte, maxIntakeBytes/4))
	}
	require.EqualValues(t, 1, tracer.overflowed.Load())
	for range maxIntake {
		tracer.Record(rootSpan("s"))
	}
	require.EqualValues(t, 5, tracer.overflowed.Load())
}

func TestReceiveTakesWhatIsWellFormed(t *testing.T) {
	tracer, id := openTracer(t, 1), rootSpan("").ID
	text := func(key, value string) []*commonpb.KeyValue {
		return []*commonpb.KeyValue{{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}}}
	}
	encoded := func(resource []*commonpb.KeyValue, spans ...*tracepb.Span) []byte {
		b, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{
			{Resource: &resourcepb.Resource{Attributes: resource}, ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}},
		}})
		require.NoError(t, err)
		return b
	}
	good := &tracepb.Span{TraceId: id.TraceID[:], SpanId: id.SpanID[:], Attributes: text("yr.tenant", "other"), Status: &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}}
	huge := &tracepb.Span{TraceId: id.TraceID[:], SpanId: id.SpanID[:], Name: strings.Repeat("x", maxSpanBytes)}
	rejected, err := tracer.Receive("mine", encoded(text("service.name", "app"), &tracepb.Span{TraceId: []byte{1}}, huge, good))
	require.NoError(t, err)
	require.Equal(t, 2, rejected)
	spans := tracer.Spans(id.TraceID, "mine")
	require.Len(t, spans, 1)
	require.Equal(t, []any{"app", "it failed", 0}, []any{spans[0].Service, spans[0].Error, len(spans[0].Attributes)})

	for says, body := range map[string][]byte{
		"exported by a node": encoded(text("yr.node", "n"), good), "not OTLP": []byte("{}"), "smaller batches": make([]byte, MaxReceived+1),
	} {
		_, err := tracer.Receive("mine", body)
		require.ErrorContains(t, err, says)
	}
}

func TestATraceIsNamedAfterItsRootWhateverTheClocksSay(t *testing.T) {
	now := time.Now()
	sum := TracePart{TraceView{Name: "child", Start: now, Duration: 10, Spans: 2, Failed: true}, false}
	sum.Merge(TracePart{TraceView{Name: "root", Start: now.Add(5), Duration: 20, Spans: 1}, true})
	require.Equal(t, TraceView{Name: "root", Start: now, Duration: 25, Spans: 3, Failed: true}, sum.TraceView)
}
