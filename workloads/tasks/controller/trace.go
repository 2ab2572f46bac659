package controller

import (
	"cmp"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/workloads/tasks"
)

// Tracing. An invocation stores only its parent span. The IDs of its own spans are derived from its state, so a later controller can
// continue the trace.

// taskSpan covers an invocation from its start or its last manual retry.
func taskSpan(v *tasks.Invocation) tracectx.Span {
	return v.Caller.Named(fmt.Sprint(v.ID, " ", v.RetryBase))
}

// attemptSpan covers the last attempt since it began or woke. It is the parent of the spans of user code.
func attemptSpan(v *tasks.Invocation) tracectx.Span {
	if !v.Caller.Sampled {
		return tracectx.Span{}
	}
	return v.Caller.Named(fmt.Sprint(v.ID, " ", len(v.Attempts), " ", v.Last().Wakes))
}

// callerOf returns the parent span of a new invocation, or zero if the invocation is not traced.
func (c *Controller) callerOf(v *tasks.Invocation) tracectx.Span {
	caller := v.Caller
	if caller.IsZero() && v.Parent != "" {
		if parent := c.findRunning(v.Parent); parent != nil {
			caller = attemptSpan(parent)
		}
	} else {
		caller = c.opt.Tracer.Parent(caller)
	}
	if !caller.Sampled {
		return tracectx.Span{}
	}
	return caller
}

// recordSpans records the spans that a change ends, once the change is committed.
func (c *Controller) recordSpans(f *tasks.Function, old, v *tasks.Invocation) {
	record := func(s *telemetry.Span) {
		s.Service, s.Tenant = telemetry.ServiceMaster, f.Environment.Tenant
		s.Attributes = append(s.Attributes, attribute.String("yr.task", string(v.ID)), attribute.String("yr.project", f.Project))
		c.store.afterCommit(func() { c.opt.Tracer.Record(s) })
	}
	a, before := v.Last(), old.Last()
	same := len(v.Attempts) == len(old.Attempts) && a.Wakes == before.Wakes
	takenBack := len(v.Attempts) < len(old.Attempts) || a.Outcome == tasks.Asleep && a.Ended == a.Created
	if a.Ended != 0 && !takenBack && (!same || before.Ended == 0) {
		s := &telemetry.Span{
			ID: attemptSpan(v), Parent: taskSpan(v), Name: "attempt " + f.Name, Kind: trace.SpanKindInternal, Start: a.Created.Time(), End: a.Ended.Time(),
			Attributes: []attribute.KeyValue{
				attribute.Int("yr.attempt", len(v.Attempts)), attribute.String("yr.outcome", string(a.Outcome)), attribute.String("yr.instance", a.Worker),
			},
		}
		if a.Outcome != tasks.Succeeded && a.Outcome != tasks.Asleep {
			s.Error = cmp.Or(a.Error, string(a.Outcome))
		}
		record(s)
	}
	if v.Ended != 0 && v.State != old.State {
		s := &telemetry.Span{
			ID: taskSpan(v), Parent: v.Caller, Name: "task " + f.Name, Kind: trace.SpanKindConsumer, Start: v.Created.Time(), End: v.Ended.Time(),
			Attributes: []attribute.KeyValue{attribute.String("yr.outcome", string(v.State))},
		}
		if v.RetryBase > 0 { // the time of the retry is not stored
			s.Start = s.End
			if len(v.Attempts) > v.RetryBase {
				s.Start = v.Attempts[v.RetryBase].Created.Time()
			}
		}
		if v.State != tasks.Succeeded {
			s.Error = cmp.Or(v.LastRun().Error, string(v.State))
		}
		record(s)
	}
}
