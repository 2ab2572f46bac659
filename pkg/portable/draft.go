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
}

// gap stands for the elements of a slice.
type gap struct {
	at      int // in Bytes
	size    int
	raw     []byte
	numbers reflect.Value // instead of raw
}

// Set is like AppendSerialized. It reuses the memory of Bytes.
//
// hot: once per call.
func (d *Draft) Set(v any, note func(Reference)) error {
	e := encoder{note: note, leavesGaps: true}
	if raw, ok := v.([]byte); ok {
		e.dst = AppendBytesHead(d.Bytes[:0], len(raw))
		e.raw(raw)
		d.Bytes, d.gaps = e.dst, e.gaps
		return nil
	}
	e.dst = le.AppendUint64(le.AppendUint64(d.Bytes[:0], kindPortable), 0)
	err := e.value(v, 0)
	d.Bytes, d.gaps = e.dst, e.gaps
	le.PutUint64(d.Bytes[8:], d.Size()-headLen)
	return err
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
	named := &Draft{slices.Concat(Named(d.Bytes, id)...), slices.Clone(d.gaps)}
	for i := range named.gaps {
		named.gaps[i].at += bufferEntry
	}
	return named
}

// Flatten copies the whole value into Bytes.
func (d *Draft) Flatten() {
	whole := make([]byte, 0, d.Size())
	_ = d.Write(largeSlice, func(part []byte) error {
		whole = append(whole, part...)
		return nil
	})
	d.Bytes, d.gaps = whole, nil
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
	} else {
		e.dst = append(e.dst, v...)
	}
}

func (e *encoder) numbers(codec numberCodec, v reflect.Value) {
	if e.leavesGaps && v.Len() > largeSlice {
		e.gaps = append(e.gaps, gap{at: len(e.dst), size: v.Len() * codec.width, numbers: v})
	} else {
		e.dst = codec.write(e.dst, v)
	}
}
