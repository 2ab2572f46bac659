package route

import (
	"cmp"
	"crypto/sha256"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The spans of calls and of new instances. They are made at the caller's node, which sees the arrival, every
// delivery and the end, whatever the language and wherever the worker is.

// span is the place of a call or a constructor in a trace. It is nil for most.
type span struct {
	id       tracectx.Span // what the worker is told
	parent   tracectx.Span // zero: nothing is recorded here, and id is the caller's
	start    time.Time
	launched time.Time // of an instance: its process exists
	sent     time.Time // to a worker, the last time
}

// context is what goes with the work.
func (s *span) context() tracectx.Span {
	if s == nil {
		return tracectx.Span{}
	}
	return s.id
}

// send is context for work that goes to a worker now.
func (s *span) send(now time.Time) tracectx.Span {
	if s != nil {
		s.sent = now
	}
	return s.context()
}

func (s *span) recorded() bool { return s != nil && !s.parent.IsZero() }

// beginSpan places what a session asks for in a trace. Only a driver begins traces: a worker's call without a
// context is part of one that was not sampled. Other nodes and the daemon's own workloads have made a span
// already. label is the caller's trace_id. Ids come from the call's, so they are the same when it is sent again.
//
// hot: once per call while tracing is on.
func (s *Session) beginSpan(id yr.ID, parent tracectx.Span, label string) *span {
	tracer := s.r.opt.Tracer
	passes := s.node != nil || s.sock != nil && s.sock.IsWithin()
	if parent.IsZero() && label != "" && !passes {
		parent = tracer.Caller(label, label)
	}
	if parent.IsZero() {
		if passes || s.role == yr.RoleWorker || !tracer.Sample() {
			return nil
		}
		sum := sha256.Sum256(id[:])
		parent = tracectx.Span{TraceID: trace.TraceID(sum[:16]), Sampled: true}
	}
	switch {
	case parent.Sampled && !passes:
		return &span{id: parent.Named(id.String()), parent: parent, start: s.r.now}
	case parent.SpanID.IsValid():
		return &span{id: parent}
	}
	return nil
}

// recordCall ends the span of a call.
func (r *Router) recordCall(c *call, values []wire.Value, failed bool) {
	name := c.name()
	if in := c.in; in != nil && in.remote != nil {
		name = cmp.Or(in.remote.class, in.class) + "." + string(c.method)
	}
	s := r.spanOf(c.span, "invoke "+name, c.job, c.worker)
	s.Attributes = append(s.Attributes, attribute.String("yr.call", c.id.String()), attribute.Int("yr.attempt", int(c.attempt)+1))
	if c.in != nil {
		s.Attributes = append(s.Attributes, attribute.String("yr.instance", c.in.id.String()))
		if f := c.in.remote; f != nil && f.home != nil {
			s.Attributes = append(s.Attributes, attribute.String("yr.instance.node", string(f.home.node)))
		}
	}
	if !c.span.sent.IsZero() {
		s.Attributes = append(s.Attributes, attribute.Int64("yr.wait_us", c.span.sent.Sub(c.span.start).Microseconds()))
	}
	if failed {
		s.Error, s.Attributes = errorText(&values[0]), append(s.Attributes, attribute.Int("yr.code", int(values[0].Code)))
	}
	r.opt.Tracer.Record(s)
}

// recordCreation ends the span of an instance that has come to run or never will, with a child for each stage that it has passed.
func (r *Router) recordCreation(in *instance) {
	created, w := in.span, in.worker
	in.span = nil
	if !created.recorded() {
		return
	}
	s := r.spanOf(created, "yr.create", in.job, w)
	s.Attributes = append(s.Attributes, attribute.String("yr.class", in.class), attribute.String("yr.instance", in.id.String()))
	if in.state != yr.StateRunning {
		s.Error = cmp.Or(errorText(&in.failure), in.reason, in.state.String())
	}
	r.opt.Tracer.Record(s)
	if w == nil {
		return
	}
	from := created.start
	stage := func(name string, until time.Time) {
		if !until.Before(from) {
			r.opt.Tracer.Record(&telemetry.Span{
				ID: created.id.Child(), Parent: created.id, Name: name, Service: s.Service, Kind: s.Kind, Tenant: s.Tenant, Start: from, End: until,
			})
			from = until
		}
	}
	stage("yr.schedule.local", w.born)
	if created.launched.IsZero() { // on another node, or it has connected before the launcher reported it
		stage("yr.instance.deploy", created.sent)
		return
	}
	stage("yr.instance.deploy", created.launched)
	stage("yr.instance.wait_connection", created.sent)
}

func (r *Router) spanOf(s *span, name string, j *job, w *worker) *telemetry.Span {
	attributes := append(make([]attribute.KeyValue, 0, 8), attribute.String("yr.job", string(j.id)))
	if w != nil {
		node := r.opt.Node
		if w.host != nil {
			node = w.host.node
		}
		attributes = append(attributes, attribute.String("yr.worker", w.id.String()), attribute.String("yr.worker.node", string(node)))
	}
	return &telemetry.Span{
		ID: s.id, Parent: s.parent, Name: name, Service: telemetry.ServiceProxy, Kind: trace.SpanKindInternal,
		Tenant: j.tenant, Start: s.start, End: r.now, Attributes: attributes,
	}
}

func errorText(v *wire.Value) string {
	if v.Serialized {
		return cmp.Or(wire.ExceptionSummary(v.Data), "it raised an exception")
	}
	return string(v.Data)
}
