package portable

import (
	"encoding/binary"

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
	if raw, ok := v.([]byte); ok {
		return append(AppendBytesHead(dst, len(raw)), raw...), nil
	}
	at := len(dst)
	dst, err := Append(append(dst, kindPortable, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0), v, note)
	le.PutUint64(dst[at+8:], uint64(len(dst)-at-headLen)) //nolint:gosec // a length
	return dst, err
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
func Named(serialized []byte, id yr.ID) [][]byte {
	body := serialized[headLen:]
	head := append(make([]byte, 0, headLen+bufferEntry), serialized[:headLen]...)
	le.PutUint32(head[4:], 1)
	end := headLen + bufferEntry + int(le.Uint64(head[8:])) //nolint:gosec // the length of the body, also with a Draft's gaps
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
		return r.decode(plain, into)
	}
	kind, body, err := split(b)
	switch {
	case err != nil:
		return err
	case kind == kindPortable:
		return r.decode(body, into)
	}
	if p, ok := into.(*[]byte); ok {
		*p = append(make([]byte, 0, len(body)), body...)
		return nil
	}
	return r.decode(appendBin(body), into)
}

func appendBin(body []byte) []byte {
	e := encoder{dst: make([]byte, 0, len(body)+5)}
	e.bytes(body)
	return e.dst
}

// Bytes returns what a serialised value of raw bytes holds, in place.
func Bytes(b []byte) ([]byte, error) {
	kind, body, err := split(b)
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

func split(b []byte) (kind byte, body []byte, err error) {
	if len(b) < headLen {
		return 0, nil, unreadable("a value of %d bytes has no head", len(b))
	}
	kind, buffers, n := b[0], uint64(le.Uint32(b[4:])), le.Uint64(b[8:])
	start := headLen + buffers*bufferEntry
	switch {
	case kind == kindPickle:
		return 0, nil, unreadable("it is no plain data but an object of Python, which only Python reads, or one of Java; return None, bool, int, float, str, bytes, lists, dicts or datetimes")
	case kind == 0 || kind > kindLast:
		return 0, nil, unreadable("a value of kind %d is not known", kind)
	case kind >= kindBytes && n >= alignedFrom:
		start = alignment
	}
	if uint64(len(b)) < start || uint64(len(b))-start < n {
		return 0, nil, unreadable("a value of %d bytes is cut short", len(b))
	}
	return kind, b[start : start+n : start+n], nil
}
