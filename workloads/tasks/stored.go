package tasks

import (
	"google.golang.org/protobuf/proto"

	"yr/pkg/telemetry/tracectx"
	pb "yr/workloads/tasks/taskspb"
)

// epoch is the origin of stored times. A stored 0 means "not set", so offsets from 0 up are stored plus one.
type epoch Time

func (e epoch) pack(t Time) int64 {
	switch d := int64(t) - int64(e); {
	case t == 0:
		return 0
	case d >= 0:
		return d + 1
	default:
		return d
	}
}

func (e epoch) unpack(d int64) Time {
	switch {
	case d == 0:
		return 0
	case d > 0:
		d--
	}
	return Time(e) + Time(d)
}

// Pack appends the encoding that invocation.proto defines.
//
// hot: with every change.
func (v *Invocation) Pack(dst []byte) ([]byte, error) {
	t := epoch(v.ID.Sequence()).pack
	m := &pb.Invocation{
		State: string(v.State), Input: v.Input, Key: v.Key, Priority: int64(v.Priority), Parent: string(v.Parent),
		Created: t(v.Created), NotBefore: t(v.NotBefore), Deadline: t(v.Deadline), Cancelled: t(v.Cancelled), Ended: t(v.Ended),
		Forgiven: int64(v.RetryBase), Outputs: int64(v.Outputs), Children: v.Children, Extras: v.Extras,
		Group: v.Group, Turn: string(v.Admission), Events: v.Events, Missing: int64(v.Missing), Awaited: v.Awaited, Caller: v.Caller.Append(nil),
		Call: v.Call, Result: v.Result, Strict: v.Strict, Warnings: v.Warnings, Paused: v.Paused, Moved: uint32(v.Moved),
		Round: int64(v.Round), CanUndo: v.CanUndo, Undoing: string(v.Undoing), UndoInterrupted: v.UndoInterrupted,
		RetainedFrom: t(v.RetainedFrom),
	}
	for _, a := range v.Attempts {
		m.Attempts = append(m.Attempts, &pb.Attempt{
			Worker: a.Worker, Created: t(a.Created), Started: t(a.Started), Updated: t(a.Updated), Told: t(a.StopRequested), ToldWhy: string(a.StopReason),
			Finished: t(a.Finished), Ended: t(a.Ended), Outcome: string(a.Outcome), Output: a.Output, Error: a.Error,
			Wakes: int64(a.Wakes), Logged: a.Logged, Undo: a.Undo,
		})
	}
	return proto.MarshalOptions{}.MarshalAppend(dst, m)
}

// Unpack decodes the output of Pack.
func Unpack(id ID, packed []byte) (*Invocation, error) {
	var m pb.Invocation
	if err := proto.Unmarshal(packed, &m); err != nil {
		return nil, About(id, err)
	}
	t := epoch(id.Sequence()).unpack
	v := &Invocation{
		ID: id, State: State(m.State), Input: m.Input, Key: m.Key, Priority: int(m.Priority), Parent: ID(m.Parent),
		Created: t(m.Created), NotBefore: t(m.NotBefore), Deadline: t(m.Deadline), Cancelled: t(m.Cancelled), Ended: t(m.Ended),
		RetryBase: int(m.Forgiven), Outputs: int(m.Outputs), Children: m.Children, Extras: m.Extras,
		Group: m.Group, Admission: Admission(m.Turn), Events: m.Events, Missing: int(m.Missing), Awaited: m.Awaited, Caller: tracectx.Decode(m.Caller),
		Call: m.Call, Result: m.Result, Strict: m.Strict, Warnings: m.Warnings, Paused: m.Paused, Moved: Queue(m.Moved),
		Round: int(m.Round), CanUndo: m.CanUndo, Undoing: State(m.Undoing), UndoInterrupted: m.UndoInterrupted,
		RetainedFrom: t(m.RetainedFrom),
	}
	for _, a := range m.Attempts {
		v.Attempts = append(v.Attempts, Attempt{
			Worker: a.Worker, Created: t(a.Created), Started: t(a.Started), Updated: t(a.Updated), StopRequested: t(a.Told), StopReason: State(a.ToldWhy),
			Finished: t(a.Finished), Ended: t(a.Ended), Outcome: State(a.Outcome), Output: a.Output, Error: a.Error,
			Wakes: int(a.Wakes), Logged: a.Logged, Undo: a.Undo,
		})
	}
	return v, nil
}
