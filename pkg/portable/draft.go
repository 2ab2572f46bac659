package portable

// Values whose large slices go to shared memory without a copy on the heap.

import (
	"reflect"
	"slices"

	"yr/pkg/yr"
)

// largeSlice is the number of elements above which a slice is left out of a Draft's bytes. A draft with such a slice
// is too large for any frame.
const largeSlice = 64 << 10

// Draft is a serialized value that still refers to its large slices of bytes and numbers.
type Draft struct {
	Bytes []byte // the whole value, if its Size is at most 64 KiB
	gaps  []gap
	notes []byte // memory for the next encoder
}

// gap stands for the elements of a slice.
type gap struct {
	at      int // in Bytes
	size    int
	raw     []byte
	numbers reflect.Value // instead of raw
}

// Set writes a result or an object. It reuses the memory of Bytes.
//
// hot: once per call.
func (d *Draft) Set(mode Mode, v any, note func(Reference)) (err error) {
	e := d.encoder(mode, note)
	if raw, ok := v.([]byte); ok {
		e.dst = AppendBytesHead(d.Bytes[:0], len(raw))
		e.start = len(e.dst)
		e.markNil(raw == nil)
		e.raw(raw)
		e.appendNotes()
	} else {
		e.begin(d.Bytes[:0])
		err = e.valueWith(noteOuterType, v, 0)
		e.end()
	}
	d.Bytes, d.gaps, d.notes = e.dst, e.gaps, e.notes
	return err
}

// SetArguments is Set for the arguments of a call. They have notes only for a callee in Go, because Python's workers
// accept nothing after the body of arguments.
//
// hot: once per call.
func (d *Draft) SetArguments(mode Mode, isForGo bool, arguments []any, note func(Reference)) error {
	e := d.encoder(mode, note)
	e.quiet = !isForGo
	e.begin(d.Bytes[:0])
	err := e.list(noteOuterType, arguments, 0)
	e.end()
	d.Bytes, d.gaps, d.notes = e.dst, e.gaps, e.notes
	return err
}

func (d *Draft) encoder(mode Mode, note func(Reference)) encoder {
	return encoder{Writer: Writer{Mode: mode}, note: note, leavesGaps: true, notes: d.notes[:0]}
}

// Size returns the length of the serialized value.
func (d *Draft) Size() uint64 {
	size := len(d.Bytes)
	for _, g := range d.gaps {
		size += g.size
	}
	return uint64(size)
}

// Named is the function Named for a draft.
func (d *Draft) Named(id yr.ID) *Draft {
	gapBytes := int(d.Size()) - len(d.Bytes) //nolint:gosec // a length
	result := &Draft{Bytes: slices.Concat(named(d.Bytes, gapBytes, id)...), gaps: slices.Clone(d.gaps)}
	for i := range result.gaps {
		result.gaps[i].at += bufferEntry
	}
	return result
}

// Flatten copies the whole value into Bytes.
func (d *Draft) Flatten() {
	whole := make([]byte, d.Size())
	d.CopyTo(whole)
	d.Bytes, d.gaps = whole, nil
}

// CopyTo writes the whole value into memory of its Size. Unlike Write, it converts numbers in place.
func (d *Draft) CopyTo(memory []byte) {
	const spare = 8 // elements that are converted apart, because a codec may write a few bytes beyond its output
	dst, written := memory[:0:d.Size()], 0
	for _, g := range d.gaps {
		dst, written = append(append(dst, d.Bytes[written:g.at]...), g.raw...), g.at
		if g.raw == nil {
			codec, _ := numberCodecOf(g.numbers)
			n := g.numbers.Len()
			dst = codec.writeFixed(dst, g.numbers.Slice(0, n-spare))
			dst = append(dst, codec.writeFixed(nil, g.numbers.Slice(n-spare, n))...)
		}
	}
	copy(memory[len(dst):], d.Bytes[written:])
}

// Write passes the value to write in consecutive parts. It converts numbers in a buffer of about bufferSize bytes.
func (d *Draft) Write(bufferSize int, write func(part []byte) error) error {
	var buffer []byte
	written := 0
	for _, g := range d.gaps {
		err := write(d.Bytes[written:g.at])
		if err == nil && g.raw != nil {
			err = write(g.raw)
		} else if err == nil {
			codec, _ := numberCodecOf(g.numbers)
			step := bufferSize / codec.width
			for i := 0; i < g.numbers.Len() && err == nil; i += step {
				buffer = codec.writeFixed(buffer[:0], g.numbers.Slice(i, min(i+step, g.numbers.Len())))
				err = write(buffer)
			}
		}
		if err != nil {
			return err
		}
		written = g.at
	}
	return write(d.Bytes[written:])
}

func (e *encoder) raw(v []byte) {
	if e.leavesGaps && len(v) > largeSlice {
		e.gaps = append(e.gaps, gap{at: len(e.dst), size: len(v), raw: v})
		e.gapBytes += len(v)
	} else {
		e.dst = append(e.dst, v...)
	}
}

func (e *encoder) numbers(codec numberCodec, v reflect.Value) {
	if e.leavesGaps && v.Len() > largeSlice {
		e.gaps = append(e.gaps, gap{at: len(e.dst), size: v.Len() * codec.width, numbers: v})
		e.gapBytes += v.Len() * codec.width
	} else {
		e.dst = codec.write(e.dst, v)
	}
}
