package calls

import (
	"cmp"
	"crypto/sha256"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/wire"
)

// The spans of calls and constructors are made on the caller's node, which sees the arrival, every delivery and the
// end, whatever the language and wherever the worker is.

// span is the position of a call in a trace. It is nil for most calls.
type span struct {
	id     tracectx.Span // the context that the worker gets
	parent tracectx.Span // zero if this node records nothing and id is the caller's
	sent   time.Time     // the last delivery
}

// SpanDescriber is a Target that adds to the spans of its calls.
type SpanDescriber interface {
	DescribeSpan(c *Call, s *telemetry.Span)
}

func (s *span) context() tracectx.Span {
	if s == nil {
		return tracectx.Span{}
	}
	return s.id
}

func (s *span) recorded() bool { return s != nil && !s.parent.IsZero() }

// beginSpan returns the span of a call that carries its caller's context. Only a driver starts traces, and peers and
// the daemon's workloads have made the span already. IDs derive from the call's ID, so a resent call keeps them.
//
// hot: once per call.
func (t *Table) beginSpan(s *Caller, c *Call) *span {
	if t.tracer == nil {
		return nil
	}
	parent, passThrough := c.span.context(), s.Peer != nil || s.Internal
	if parent.IsZero() && c.trace != "" && !passThrough {
		parent = t.tracer.Caller(c.trace, c.trace)
	}
	if parent.IsZero() {
		if passThrough || s.Worker != nil || !t.tracer.Sample() {
			return nil
		}
		sum := sha256.Sum256(c.ID[:])
		parent = tracectx.Span{TraceID: trace.TraceID(sum[:16]), Sampled: true}
	}
	switch {
	case parent.Sampled && !passThrough:
		return &span{id: parent.Named(c.ID.String()), parent: parent}
	case parent.SpanID.IsValid():
		return &span{id: parent}
	}
	return nil
}

func (t *Table) recordSpan(c *Call, values []wire.Value) {
	s := t.spanOf(c, "invoke "+c.Name(), c.worker)
	s.Attributes = append(s.Attributes, attribute.String("yr.call", c.ID.String()), attribute.Int("yr.attempt", int(c.attempt)+1))
	if target, ok := c.Target.(SpanDescriber); ok {
		target.DescribeSpan(c, s)
	}
	if !c.span.sent.IsZero() {
		s.Attributes = append(s.Attributes, attribute.Int64("yr.wait_us", c.span.sent.Sub(c.since).Microseconds()))
	}
	if IsFailure(values) {
		s.Error, s.Attributes = ErrorText(&values[0]), append(s.Attributes, attribute.Int("yr.code", int(values[0].Code)))
	}
	t.tracer.Record(s)
}

// Creation is the outcome of creating an instance.
type Creation struct {
	Class, Error     string
	Worker           Worker // nil if it never had one
	Placed, Launched time.Time
}

// RecordCreation ends the span of a constructor, once, with a child for each stage that the instance has passed.
func (c *Call) RecordCreation(result Creation) {
	defer func() { c.span = nil }()
	if !c.span.recorded() {
		return
	}
	s := c.table.spanOf(c, "yr.create", result.Worker)
	s.Error = result.Error
	s.Attributes = append(s.Attributes, attribute.String("yr.class", result.Class), attribute.String("yr.instance", c.ID.String()))
	c.table.tracer.Record(s)
	if result.Worker == nil {
		return
	}
	start := c.since
	stage := func(name string, end time.Time) {
		if !end.Before(start) {
			c.table.tracer.Record(&telemetry.Span{
				ID: c.span.id.Child(), Parent: c.span.id, Name: name, Service: s.Service, Kind: s.Kind, Tenant: s.Tenant, Start: start, End: end,
			})
			start = end
		}
	}
	stage("yr.schedule.local", result.Placed)
	if result.Launched.IsZero() { // it runs on another node, or it connected before the launcher reported it
		stage("yr.instance.deploy", c.span.sent)
		return
	}
	stage("yr.instance.deploy", result.Launched)
	stage("yr.instance.wait_connection", c.span.sent)
}

func (t *Table) spanOf(c *Call, name string, w Worker) *telemetry.Span {
	attributes := append(make([]attribute.KeyValue, 0, 8), attribute.String("yr.job", string(c.Job.ID)))
	if w != nil {
		id, node := t.locate(w)
		attributes = append(attributes, attribute.String("yr.worker", id), attribute.String("yr.worker.node", string(node)))
	}
	return &telemetry.Span{
		ID: c.span.id, Parent: c.span.parent, Name: name, Service: telemetry.ServiceProxy, Kind: trace.SpanKindInternal,
		Tenant: c.Job.Tenant, Start: c.since, End: t.loop.Now(), Attributes: attributes,
	}
}

// ErrorText summarizes an error value.
func ErrorText(v *wire.Value) string {
	if v.Serialized {
		return cmp.Or(wire.ExceptionSummary(v.Data), "it raised an exception")
	}
	return string(v.Data)
}
