package home

import (
	"cmp"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/workloads/tasks"
)

// The spans of tasks. An invocation stores only its parent; the ids of its own spans follow from its state,
// so a later home continues the trace.

// taskSpan is that of an invocation since it was started, or last retried by hand.
func taskSpan(v *tasks.Invocation) tracectx.Span {
	return v.Caller.Named(fmt.Sprint(v.ID, " ", v.Forgiven))
}

// attemptSpan is that of the last attempt since it began or woke; the parent of what its code does.
func attemptSpan(v *tasks.Invocation) tracectx.Span {
	if !v.Caller.Sampled {
		return tracectx.Span{}
	}
	return v.Caller.Named(fmt.Sprint(v.ID, " ", len(v.Attempts), " ", v.Last().Wakes))
}

// callerOf returns the parent span of a new invocation; zero if it is not traced.
func (h *Home) callerOf(v *tasks.Invocation) tracectx.Span {
	caller := v.Caller
	if caller.IsZero() && v.Parent != "" {
		if parent := h.runs(v.Parent); parent != nil {
			caller = attemptSpan(parent)
		}
	} else {
		caller = h.opt.Tracer.Parent(caller)
	}
	if !caller.Sampled {
		return tracectx.Span{}
	}
	return caller
}

// recordSpans records what has ended with a change, once that is on disk.
func (h *Home) recordSpans(f *tasks.Function, old, v *tasks.Invocation) {
	record := func(s *telemetry.Span) {
		s.Service, s.Tenant = telemetry.ServiceMaster, f.Environment.Tenant
		s.Attributes = append(s.Attributes, attribute.String("yr.task", string(v.ID)), attribute.String("yr.project", f.Project))
		h.then(func() { h.opt.Tracer.Record(s) })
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
		if v.Forgiven > 0 { // the time of the retry is not stored
			s.Start = s.End
			if len(v.Attempts) > v.Forgiven {
				s.Start = v.Attempts[v.Forgiven].Created.Time()
			}
		}
		if v.State != tasks.Succeeded {
			s.Error = cmp.Or(v.LastRun().Error, string(v.State))
		}
		record(s)
	}
}
