package portable

import (
	"encoding/binary"
	"reflect"

	"yr/pkg/yr"
)

// The kinds of serialised values, and where their bodies begin.
const (
	kindPortable = 1
	kindPickle   = 2
	kindBytes    = 3
	kindLast     = 5 // 3 to 5 are bytes of one kind or another
	headLen      = 16
	bufferEntry  = 16
	alignment    = 64
	alignedFrom  = 2048 // bytes of this length begin at 64
)

var le = binary.LittleEndian

// AppendSerialized appends a value as objects, arguments and results hold it.
//
// hot: once per call.
func AppendSerialized(dst []byte, v any, note func(Reference)) ([]byte, error) {
	return Writer{}.AppendSerialized(dst, v, note)
}

// AppendSerialized is for a reader that declares the value's type.
func (w Writer) AppendSerialized(dst []byte, v any, note func(Reference)) ([]byte, error) {
	if raw, ok := v.([]byte); ok {
		return append(AppendBytesHead(dst, len(raw)), raw...), nil
	}
	e := encoder{Writer: w, note: note}
	e.begin(dst)
	var err error
	if w.Mode == Plain || v == nil {
		err = e.value(v, 0)
	} else {
		err = e.reflected(reflect.ValueOf(v), 0)
	}
	e.end()
	return e.dst, err
}

// begin appends the head of a value of kind 1, and end completes it.
func (e *encoder) begin(dst []byte) {
	e.dst = le.AppendUint64(le.AppendUint64(dst, kindPortable), 0)
	e.start = len(e.dst)
}

func (e *encoder) end() {
	le.PutUint64(e.dst[e.start-8:], uint64(e.offset())) //nolint:gosec // a length
	e.appendNotes()
}

// AppendBytesHead appends what stands before n raw bytes.
func AppendBytesHead(dst []byte, n int) []byte {
	dst = le.AppendUint64(append(dst, kindBytes, 0, 0, 0, 0, 0, 0, 0), uint64(n)) //nolint:gosec // a length
	if n >= alignedFrom {
		dst = append(dst, make([]byte, alignment-headLen)...)
	}
	return dst
}

// Named returns the parts of serialised arguments that are kept in an object, which have its
// name behind them: that is how a worker learns it.
func Named(serialized []byte, id yr.ID) [][]byte { return named(serialized, 0, id) }

func named(serialized []byte, gapBytes int, id yr.ID) [][]byte {
	body := serialized[headLen:]
	head := append(make([]byte, 0, headLen+bufferEntry), serialized[:headLen]...)
	le.PutUint32(head[4:], 1)
	end := bufferEntry + len(serialized) + gapBytes
	at := (end + alignment - 1) / alignment * alignment
	head = le.AppendUint64(head, uint64(at)) //nolint:gosec // a length
	head = le.AppendUint64(head, yr.IDLen)
	return [][]byte{head, body, append(make([]byte, at-end, at-end+yr.IDLen), id[:]...)}
}

// DecodeSerialized is Decode of a serialised value. What only Python reads has the code
// [yr.Deserialization].
//
// hot: once per result.
func DecodeSerialized(b []byte, into any, refer func(yr.ID) any) error {
	return Reader{Refer: refer}.Serialized(b, into)
}

// Serialized is DecodeSerialized for the reader's session.
func (r Reader) Serialized(b []byte, into any) error {
	if r.ReadsPickles && len(b) > 0 && b[0] == kindPickle {
		plain, err := unpickle(b)
		if err != nil {
			return err
		}
		return r.decode(plain, nil, into)
	}
	kind, body, notes, err := split(b)
	switch {
	case err != nil:
		return err
	case kind == kindPortable:
		return r.decode(body, notes, into)
	}
	if p, ok := into.(*[]byte); ok && notes == nil {
		*p = append([]byte{}, body...)
		return nil
	}
	return r.decode(appendBin(body), notes, into)
}

func appendBin(body []byte) []byte {
	e := encoder{dst: make([]byte, 0, len(body)+5)}
	e.bytes(body)
	return e.dst
}

// Bytes returns what a serialised value of raw bytes holds, in place.
func Bytes(b []byte) ([]byte, error) {
	kind, body, _, err := split(b)
	if err == nil && kind == kindPortable {
		var d decoder
		d.b = body
		t, terr := d.next()
		if terr == nil && t.kind == isBytes {
			return t.data, nil
		}
		return nil, unreadable("it is %s, not bytes", t)
	}
	return body, err
}

func split(b []byte) (kind byte, body, notes []byte, err error) {
	if len(b) < headLen {
		return 0, nil, nil, unreadable("a value of %d bytes has no head", len(b))
	}
	kind, buffers, n := b[0], uint64(le.Uint32(b[4:])), le.Uint64(b[8:])
	start := headLen + buffers*bufferEntry
	switch {
	case kind == kindPickle:
		return 0, nil, nil, unreadable("it is no plain data but an object of Python, which only Python reads, or one of Java; return None, bool, int, float, str, bytes, lists, dicts or datetimes")
	case kind == 0 || kind > kindLast:
		return 0, nil, nil, unreadable("a value of kind %d is not known", kind)
	case kind >= kindBytes && n >= alignedFrom:
		start = alignment
	}
	if uint64(len(b)) < start || uint64(len(b))-start < n {
		return 0, nil, nil, unreadable("a value of %d bytes is cut short", len(b))
	}
	notes, err = notesIn(b[start+n:])
	return kind, b[start : start+n : start+n], notes, err
}
