package actors

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
)

// WithTrace returns the message with the span of ctx, unless the message already has a span.
func (m Message) WithTrace(ctx context.Context) Message {
	if m.Trace.IsZero() {
		m.Trace = tracectx.From(ctx)
	}
	return m
}

// serveTraced is serve with a span, if the request is part of a trace or begins one. The span covers loading the
// state, the action and the commit.
//
// hot: once per message.
func (act *activation) serveTraced(r *request) (reply, error) {
	tracer, caller := act.a.opt.Tracer, r.Trace
	var parent tracectx.Span
	if r.Verb == verbInvoke {
		parent = tracer.Parent(caller)
	}
	if !parent.Sampled {
		return act.serve(r)
	}
	s := &telemetry.Span{
		ID: parent.Child(), Parent: parent, Service: telemetry.ServiceProxy,
		Kind: trace.SpanKindServer, Start: time.Now(), Attributes: []attribute.KeyValue{attribute.String("yr.actor", r.To.String())},
	}
	r.Trace = s.ID
	resp, err := act.serve(r)
	r.Trace = caller // the request may be retried
	if errors.Is(err, errMoved) || errors.Is(err, errDelivered) || r.Ack != nil && isTransient(err) {
		return resp, err
	}
	s.Name = "actor " + r.To.System + "." + r.Action
	if t := act.a.catalog.Load().typeOf(act.Actor, act.typeName, r.Spawn); t != nil {
		s.Name, s.Tenant = "actor "+t.Name+"."+r.Action, t.tenant
	}
	if r.Ack != nil || r.OneWay {
		s.Kind = trace.SpanKindConsumer
	}
	s.End = time.Now()
	if err != nil {
		s.Error = err.Error()
	}
	tracer.Record(s)
	return resp, err
}

// continueTrace adds an action's outgoing messages to its trace. Delayed messages are excluded, because an actor that keeps scheduling
// itself would have one endless trace.
func (out *Outcome) continueTrace(of tracectx.Span) {
	if out.Next != nil {
		out.Next.Trace = of
	}
	for i := range out.Effects {
		if m := &out.Effects[i]; m.Due.IsZero() {
			m.Trace = of
		}
	}
}
