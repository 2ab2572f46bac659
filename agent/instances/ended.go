package instances

// What remains of an ended instance while a session still has a number for it.

import (
	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// End is all that is needed to fail a late call as the instance would have.
type End struct {
	id                  yr.ID
	class, name, reason string
	failure             wire.Value // as in Instance
	exitCode            yr.Code    // likewise
	wasProxy            bool       // calls fail without waiting for their arguments
	rehomed             bool       // see Redirects
}

// End returns nil while the calls of a session may still reach a live instance.
func (in *Instance) End(s *calls.Caller) *End {
	last := in.resolve()
	if in.table.loop.Recovering() || !last.state.Ended() && !in.Redirects(s) { // a resent CREATE may replace it
		return nil
	}
	return &End{
		id: last.id, class: last.class, name: last.options.GetName(), reason: last.reason,
		failure: last.failure, exitCode: last.exitCode, wasProxy: last.proxy != nil, rehomed: in.rehomed,
	}
}

// IsOrdinary reports whether the error of a late call is a plain InstanceExited.
func (e *End) IsOrdinary() bool {
	code := e.exitCode
	if len(e.failure.Data) > 0 {
		code = e.failure.Code
	}
	return code == yr.InstanceExited && e.failure.Detail == 0 && !e.failure.Serialized && !e.rehomed
}

// Size estimates the bytes that an End takes, with its entry in a table.
func (e *End) Size() int {
	return 300 + len(e.class) + len(e.name) + len(e.reason) + len(e.failure.Data)
}

// Ended returns an unlisted instance that fails a late call.
func (t *Table) Ended(j *jobs.Job, e *End) *Instance {
	in := t.newInstance(e.id, j)
	in.class, in.options, in.rehomed = e.class, &wirepb.Options{Name: e.name}, e.rehomed
	in.state, in.reason, in.failure, in.exitCode = yr.StateExited, e.reason, e.failure, e.exitCode
	if e.wasProxy {
		in.proxy = &proxy{}
	}
	return in
}

// reportEnd lets a session drop its references to the instances that have ended or moved.
func reportEnd(s *calls.Caller) {
	if s.InstanceEnded != nil {
		s.InstanceEnded()
	}
}
