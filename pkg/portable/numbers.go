package portable

// Slices of numbers, without reflection for each element. They are written as ordinary lists.

import (
	"math"
	"reflect"
	"slices"
	"unsafe"
)

const float64Len, float32Len = 9, 5 // with the first byte

type integer interface {
	int | int8 | int16 | int32 | int64 | uint | uint16 | uint32 | uint64
}

// numberCodec handles the elements of slices of one type.
type numberCodec struct {
	write      func(dst []byte, slice reflect.Value) []byte // in the shortest form
	writeFixed func(dst []byte, slice reflect.Value) []byte // with width bytes for each
	width      int
	// read fills the slice up to the first unusual element, and returns its index. The general decoder goes on there.
	read func(d *decoder, slice reflect.Value) int
}

// numberCodecs are found by the element's type. Named types are left out, because they may have a text form.
var numberCodecs = map[reflect.Type]numberCodec{
	reflect.TypeFor[float64](): floatCodec[float64](),
	reflect.TypeFor[float32](): floatCodec[float32](),
	reflect.TypeFor[int]():     integerCodec[int](),
	reflect.TypeFor[int8]():    integerCodec[int8](),
	reflect.TypeFor[int16]():   integerCodec[int16](),
	reflect.TypeFor[int32]():   integerCodec[int32](),
	reflect.TypeFor[int64]():   integerCodec[int64](),
	reflect.TypeFor[uint]():    integerCodec[uint](),
	reflect.TypeFor[uint16]():  integerCodec[uint16](),
	reflect.TypeFor[uint32]():  integerCodec[uint32](),
	reflect.TypeFor[uint64]():  integerCodec[uint64](),
}

func floatCodec[T float32 | float64]() numberCodec {
	return numberCodec{writeFloats[T], writeFloats[T], float64Len, readFloats[T]}
}

func integerCodec[T integer]() numberCodec {
	return numberCodec{writeIntegers[T], writeFixedIntegers[T], 1 + int(unsafe.Sizeof(T(0))), readIntegers[T]}
}

func numberCodecOf(list reflect.Value) (numberCodec, bool) {
	codec, found := numberCodecs[list.Type().Elem()]
	return codec, found && list.Kind() == reflect.Slice
}

func elements[T any](slice reflect.Value) []T {
	return unsafe.Slice((*T)(slice.UnsafePointer()), slice.Len())
}

func writeFloats[T float32 | float64](dst []byte, slice reflect.Value) []byte {
	start, size := len(dst), slice.Len()*float64Len
	dst = slices.Grow(dst, size)[:start+size]
	if size == 0 {
		return dst
	}
	out := unsafe.Slice((*[float64Len]byte)(unsafe.Pointer(unsafe.SliceData(dst[start:]))), slice.Len())
	for i, x := range elements[T](slice) {
		out[i][0] = float64_
		be.PutUint64(out[i][1:], math.Float64bits(float64(x)))
	}
	return dst
}

func readFloats[T float32 | float64](d *decoder, slice reflect.Value) int {
	numbers := elements[T](slice)
	first := readDoubles(numbers, d.b)
	rest := d.b[first*float64Len:]
	for i := first; i < len(numbers); i++ {
		if len(rest) < float32Len || rest[0] != float32_ {
			d.b = rest
			return i
		}
		numbers[i], rest = T(math.Float32frombits(be.Uint32(rest[1:]))), rest[float32Len:]
	}
	d.b = rest
	return len(numbers)
}

// readDoubles reads floats of 64 bits until another value comes, or one that is too large for a T.
//
// hot: once per element, so the loop has no checks of bounds.
func readDoubles[T float32 | float64](numbers []T, b []byte) int {
	if len(b) < float64Len {
		return 0
	}
	in := unsafe.Slice((*[float64Len]byte)(unsafe.Pointer(unsafe.SliceData(b))), min(len(numbers), len(b)/float64Len))
	numbers = numbers[:len(in)]
	for i := range in {
		x := math.Float64frombits(be.Uint64(in[i][1:]))
		if in[i][0] != float64_ || unsafe.Sizeof(T(0)) == 4 && math.Abs(x) > math.MaxFloat32 {
			return i
		}
		numbers[i] = T(x)
	}
	return len(in)
}

func writeIntegers[T integer](dst []byte, slice reflect.Value) []byte {
	e := encoder{dst: dst}
	for _, n := range elements[T](slice) {
		if n < 0 {
			e.int(int64(n))
		} else {
			e.uint(uint64(n))
		}
	}
	return e.dst
}

func writeFixedIntegers[T integer](dst []byte, slice reflect.Value) []byte {
	size := int(unsafe.Sizeof(T(0)))
	first := [...]byte{1: uint8_, 2: uint16_, 4: uint32_, 8: uint64_}[size]
	if isSigned := ^T(0) < 0; isSigned {
		first += int8_ - uint8_
	}
	dst = slices.Grow(dst, slice.Len()*(1+size)+8)
	for _, n := range elements[T](slice) {
		dst = be.AppendUint64(append(dst, first), uint64(n)<<(64-8*size))[:len(dst)+1+size]
	}
	return dst
}

func readIntegers[T integer](d *decoder, slice reflect.Value) (i int) {
	numbers, rest := elements[T](slice), d.b
	for ; i < len(numbers) && len(rest) > 8; i++ {
		n, length := leadingInteger(rest)
		numbers[i] = T(n)
		fits := int64(numbers[i]) == n && (numbers[i] < 0) == (n < 0 && rest[0] != uint64_)
		if length == 0 || !fits {
			break
		}
		rest = rest[length:]
	}
	d.b = rest
	return i
}

// leadingInteger returns the bits and the length of the integer with which at least 9 bytes begin, or else zeros.
//
//nolint:gosec // two's complement on purpose
func leadingInteger(b []byte) (n int64, length int) {
	switch first, word := b[0], be.Uint64(b[1:]); {
	case first < fixMap || first >= negative:
		return int64(int8(first)), 1
	case first >= uint8_ && first <= uint64_:
		size := 1 << (first - uint8_)
		return int64(word >> (64 - 8*size)), 1 + size
	case first >= int8_ && first <= int64_:
		size := 1 << (first - int8_)
		return int64(word) >> (64 - 8*size), 1 + size
	}
	return 0, 0
}
