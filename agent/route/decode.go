package route

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Frames are decoded, and calls are copied, before the lock is taken.

// frame is a decoded frame. Its type determines which fields are set. Only call and message outlive the read buffer.
type frame struct {
	wire.Header
	body    []byte // of a frame that is passed on, or the IDs of a list
	call    *calls.Call
	message proto.Message
	values  []wire.Value
	number  uint64 // the index of an item, a count of items, or a delivery
	id      yr.ID
	reason  uint8

	objections *objections // nil unless it has IDs that are not known to be its tenant's

	relay         direction // if set, the other fields describe the frame inside a RELAY
	worker, depth uint32
}

type direction uint8

const (
	toWorker direction = iota + 1
	fromWorker
)

// messages has a prototype for each type of frame whose body is a message, except for responses.
var messages = map[wire.Type]proto.Message{
	wire.Define: &wirepb.Function{}, wire.Create: &wirepb.Create{}, wire.Bind: &wirepb.Bind{}, wire.Lookup: &wirepb.Lookup{},
	wire.Kill: &wirepb.Kill{}, wire.Cancel: &wirepb.Cancel{}, wire.Lease: &wirepb.LeaseRequest{}, wire.Measure: &wirepb.Measures{},
	wire.GroupAsk: &wirepb.GroupAsk{}, wire.RecordAsk: &wirepb.RecordAsk{}, wire.Locate: &wirepb.Locate{},

	wire.Greet: &wirepb.Greet{}, wire.Instance: &wirepb.InstanceEvent{}, wire.HandOver: &wirepb.HandOver{}, wire.Heirs: &wirepb.Heirs{},
	wire.Hire: &wirepb.Hire{}, wire.Hired: &wirepb.Hired{}, wire.Dismiss: &wirepb.Dismiss{}, wire.Gone: &wirepb.Gone{},
	wire.Kept: &wirepb.KeptWorker{}, wire.Wanted: &wirepb.WantedWorker{}, wire.Resumed: &wirepb.ResumedWorker{},
	wire.JobEnd: &wirepb.JobEnd{}, wire.JobEnded: &wirepb.JobEnd{}, wire.JobKept: &wirepb.JobInfo{},
	wire.Reserve: &wirepb.Reserve{}, wire.Reserved: &wirepb.Reserved{}, wire.Unreserve: &wirepb.Unreserve{}, wire.Demand: &wirepb.Demand{},
}

// batch is the frames that one critical section handles.
type batch struct {
	frames []frame
	values []wire.Value
	err    error // of the malformed frame that follows frames
}

var batches = sync.Pool{New: func() any { return &batch{} }}

// decodeBatch decodes frames up to the first that is not wanted. The caller releases the batch.
//
// hot: once per read.
func decodeBatch(encoded []byte, wanted func(wire.Type) bool) (b *batch, rest []byte) {
	b = batches.Get().(*batch)
	rest, b.err = wire.While(encoded, wanted, func(h wire.Header, body []byte) error {
		b.frames = append(b.frames, frame{Header: h, body: body})
		last := len(b.frames) - 1
		err := b.decode(&b.frames[last])
		if err != nil {
			b.frames = b.frames[:last]
		}
		return err
	})
	return b, rest
}

func (b *batch) release() {
	clear(b.frames)
	clear(b.values)
	b.frames, b.values = b.frames[:0], b.values[:0]
	batches.Put(b)
}

// hot: once per frame.
func (b *batch) decode(f *frame) (err error) {
	first := len(b.values)
	switch f.Type {
	case wire.CallType:
		f.call, err = calls.Decode(f.Flags, f.body)
	case wire.ResultType:
		if f.isItem() {
			b.values = append(b.values, wire.Value{})
			f.id, f.number, err = wire.DecodeItem(f.body, &b.values[first])
		} else {
			f.id, b.values, _, err = wire.DecodeResult(f.body, b.values)
		}
	case wire.PutType, wire.ObjectType:
		b.values = append(b.values, wire.Value{})
		f.id, _, err = wire.DecodeObject(f.body, &b.values[first])
	case wire.Retain, wire.Release, wire.Get, wire.Evicted, wire.Borrow, wire.Forget:
		f.body, err = wire.DecodeIDs(f.body)
	case wire.AwaitFree:
		f.id, err = wire.DecodeID(f.body)
	case wire.Taken:
		f.id, f.number, err = wire.DecodeTaken(f.body)
	case wire.Blocked:
		f.number, err = wire.DecodeBlocked(f.body)
	case wire.Yield:
		f.number, f.reason, err = wire.DecodeYield(f.body)
	case wire.Relay:
		return b.decodeRelay(f)
	default:
		if prototype := messages[f.Type]; prototype != nil {
			f.message = prototype.ProtoReflect().New().Interface()
			err = wire.DecodeMessage(f.Type, f.body, f.message)
		}
	}
	if err == nil {
		f.values = slices.Clip(b.values[first:])
	}
	return err
}

func (b *batch) decodeRelay(f *frame) (err error) {
	f.relay = toWorker
	if f.Flags&wire.FromWorker != 0 {
		f.relay = fromWorker
	}
	f.worker, f.depth, f.body, err = wire.DecodeRelay(f.body)
	if err == nil {
		f.Header, f.body, _, err = wire.Next(f.body)
	}
	if err == nil && f.relay == fromWorker && f.Type != wire.Relay {
		err = b.decode(f)
	}
	return err
}

func (f *frame) isItem() bool   { return f.Type == wire.ResultType && f.Flags&wire.Item != 0 }
func (f *frame) isResult() bool { return f.Type == wire.ResultType && f.Flags&wire.Item == 0 }

func (f *frame) isAnnouncement() bool { return f.Type == wire.PutType && f.Flags&wire.Announce != 0 }
