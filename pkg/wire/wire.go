// Package wire is the byte layout of the SDK connection: frames in, frames out.
//
// pkg/wire/PROTOCOL.md is the layout written down; testdata/wire holds vectors that this
// package and every SDK encode and decode to the byte. The package does no I/O
// and keeps no state. Decoded structs alias the buffer they were decoded from:
// whoever keeps a part longer than the buffer copies it.
package wire

import (
	"encoding/binary"
	"errors"

	"yr/pkg/yr"
)

// Version is the protocol that this build speaks best. A peer one version up or
// down is welcome.
const Version = 1

// OldestVersion is the oldest protocol that this build still speaks.
const OldestVersion = 1

// Magic opens every HELLO: "YRW1" read as a little-endian u32.
const Magic = 0x31575259

// The stated limits of the layout. pkg/wire/PROTOCOL.md lists them for SDK writers.
const (
	HeaderLen       = 16
	MaxBody         = 16 << 20
	MaxInlineResult = 64 << 10
	MaxInlinePut    = 4 << 10
	MaxMethod       = 1024
	MaxReturns      = 10_000
	MaxBasicReturns = 100 // for nodes up to 0.2.0, and workers in other languages than Python
	MaxRefs         = 65535
	MaxItems        = 1 << 26 // of a call: its caller leaves room for them in its sequence
)

// Type is the kind of a frame.
type Type uint8

// The frame types. 80-95 are for streams; 103-111 and 112-143 are spoken between
// nodes only.
const (
	Hello      Type = 1
	Welcome    Type = 2
	Reject     Type = 3
	Goodbye    Type = 4
	Ping       Type = 5
	Pong       Type = 6
	CallType   Type = 16
	TaskType   Type = 17
	ResultType Type = 18
	PutType    Type = 19
	Retain     Type = 20
	Release    Type = 21
	Get        Type = 22
	ObjectType Type = 23
	Freed      Type = 24
	Blocked    Type = 32
	Unblocked  Type = 33
	Recall     Type = 34
	Yield      Type = 35
	Yielded    Type = 36
	Credit     Type = 37
	Taken      Type = 38 // how many items of a call its caller has taken
	Define     Type = 48
	Create     Type = 49
	Bind       Type = 50
	Lookup     Type = 51
	Found      Type = 52
	Kill       Type = 53
	Done       Type = 54
	Cancel     Type = 55
	Instance   Type = 56
	Shutdown   Type = 57
	Locate     Type = 58
	Located    Type = 59
	AwaitFree  Type = 60 // DONE follows when the object is freed
	Lease      Type = 64
	Leased     Type = 65
	Return     Type = 66
	Reclaim    Type = 67
	Map        Type = 68
	Mapped     Type = 69
	Announced  Type = 70
	Evict      Type = 71
	Evicted    Type = 72
	Read       Type = 73 // a session without shared memory asks for a piece of it
	ReadDone   Type = 74 // the piece
	Write      Type = 75
	Devices    Type = 76 // opens a connection for device objects, and answers that

	GroupAsk    Type = 40 // about resource groups
	GroupAnswer Type = 41
	Measure     Type = 42 // what user code measures

	RecordAsk    Type = 43 // about records
	RecordAnswer Type = 44

	Spans Type = 45 // of user code, in OTLP

	ActorCall  Type = 46
	ActorReply Type = 47

	// Of keys.
	KeySetType    Type = 96
	KeyGetType    Type = 97
	KeyValuesType Type = 98
	KeyNamesType  Type = 99
	KeyDoneType   Type = 100
	KeyAskType    Type = 101
	KeyAnswerType Type = 102

	// Of keys, between nodes.
	KeyHomeAsk    Type = 103 // a question for the home of keys
	KeyHomeAnswer Type = 104
	KeyCopy       Type = 105 // from the home of slots to their replica: what has changed
	KeyCopied     Type = 106
	KeyStopped    Type = 107 // the sender does not decide about these slots any more
	KeyStale      Type = 108 // forget what these keys were bound to
	KeyForgotten  Type = 109
	KeyKept       Type = 110 // no longer used
	KeyDrop       Type = 111 // objects that no key is bound to any more

	// Between nodes.
	Greet     Type = 112
	Hire      Type = 113
	Hired     Type = 114
	Dismiss   Type = 115
	Gone      Type = 116
	Relay     Type = 117
	Borrow    Type = 118
	Lent      Type = 119
	Forget    Type = 120
	JobEnd    Type = 121
	JobEnded  Type = 122
	Kept      Type = 123
	Wanted    Type = 124
	Resumed   Type = 125
	Reunited  Type = 126
	JobKept   Type = 127
	Reserve   Type = 128 // a bundle of a resource group
	Reserved  Type = 129
	Unreserve Type = 130

	// Of a drain, between nodes whose GREET says that they know them.
	HandOver   Type = 131
	HandedOver Type = 132
	Heirs      Type = 133
	StreamMove Type = 134

	// Between nodes whose GREET says that they know it.
	Demand Type = 135

	KeyLease   Type = 136 // a home without a leader asks its replica not to take over, or the replica agrees
	KeyRestore Type = 137 // a restarted home asks its replica for the state of slots

	KeyHolder Type = 155 // a request to keep the second copy of a large value, or its response
)

// GiveUp is a flag of PONG: the SDK no longer waits for the request with that corr. It is no frame type of its own,
// because released daemons ignore a PONG, and end the session at an unknown type.
const GiveUp = 1 << 0

// Flags of CALL, TASK, RESULT and PUT.
const (
	ArgsBlob  = 1 << 0 // CALL, TASK: the arguments are the value of the last value dependency
	Resent    = 1 << 1 // CALL: the session resumes and may have sent it before
	Construct = 1 << 1 // TASK: build the instance
	Direct    = 1 << 3 // CALL, TASK: the results may have DirectMax bytes in all
	Announce  = 1 << 0 // PUT: a resuming session says what it holds
	Items     = 1 << 2 // CALL, TASK: the call gives items one after the other, its result is their number
	Item      = 1 << 0 // RESULT: the next item; the call goes on
)

// What TAKEN says besides a number of items.
const (
	TakesAll   = 1 << 62       // the producer need not wait for its caller
	TakesAgain = TakesNone - 1 // from a node: end this run with an error, because the generator will start again
	TakesNone  = ^uint64(0)    // nobody wants another item
)

// Reasons of YIELD.
const (
	YieldRecalled = 1
	YieldRetiring = 2
)

// NoYield is the `after` of a BLOCKED frame by a worker that cannot give tasks back.
const NoYield = ^uint64(0)

// ErrShort says that the buffer does not hold a whole frame yet.
var ErrShort = errors.New("wire: incomplete frame")

// Header is what stands before every body.
type Header struct {
	Length uint32
	Type   Type
	Flags  uint8
	Corr   uint64
}

var le = binary.LittleEndian

func malformed(format string, args ...any) error {
	return yr.E("wire", yr.FrameMalformed, format, args...)
}

// Next splits the first frame off buf. It returns ErrShort until the frame is
// whole, and a typed error as soon as the header shows that it never will be.
//
// hot: once per frame.
func Next(buf []byte) (h Header, body, rest []byte, err error) {
	if len(buf) < HeaderLen {
		return h, nil, buf, ErrShort
	}
	h = Header{Length: le.Uint32(buf), Type: Type(buf[4]), Flags: buf[5], Corr: le.Uint64(buf[8:])}
	if h.Length > MaxBody && (h.Type != Relay || h.Length > MaxBody+relayHead+HeaderLen) {
		return h, nil, buf, malformed("a frame of %d bytes is over the limit of %d; send large values through shared memory", h.Length, MaxBody)
	}
	end := HeaderLen + int(h.Length)
	if len(buf) < end {
		return h, nil, buf, ErrShort
	}
	return h, buf[HeaderLen:end:end], buf[end:], nil
}

// TypeOf is the type of the first of some whole frames.
func TypeOf(frames []byte) Type { return Type(frames[4]) }

// While calls f with whole frames, up to the first whose type is not wanted, and returns what is left.
func While(frames []byte, wanted func(Type) bool, f func(h Header, body []byte) error) (rest []byte, err error) {
	for len(frames) > 0 {
		h, body, next, err := Next(frames)
		if err != nil || !wanted(h.Type) {
			return frames, err
		}
		if err := f(h, body); err != nil {
			return nil, err
		}
		frames = next
	}
	return nil, nil
}

// begin appends a header whose length finish fills in.
func begin(dst []byte, t Type, flags uint8, corr uint64) ([]byte, int) {
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(t), flags, 0, 0)
	return le.AppendUint64(dst, corr), at
}

func finish(dst []byte, at int) []byte {
	le.PutUint32(dst[at:], uint32(len(dst)-at-HeaderLen)) //nolint:gosec // bounded by MaxBody at the sender's limits
	return dst
}

// AppendEmpty appends a frame without a body.
func AppendEmpty(dst []byte, t Type, corr uint64) []byte {
	dst, at := begin(dst, t, 0, corr)
	return finish(dst, at)
}

// AppendBytes appends a frame with a ready-made body.
func AppendBytes(dst []byte, t Type, flags uint8, corr uint64, body []byte) []byte {
	dst, at := begin(dst, t, flags, corr)
	return finish(append(dst, body...), at)
}
