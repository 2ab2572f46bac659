package portable

// Slices of numbers, without reflection for each element. The bytes are those of any other list.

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
	write func(e *encoder, slice reflect.Value)
	// read fills the slice up to the first unusual element, and returns its index. The general decoder goes on there.
	read func(d *decoder, slice reflect.Value) int
}

// numberCodecs are found by the element's type. Named types are left out, because they may have a text form.
var numberCodecs = map[reflect.Type]numberCodec{
	reflect.TypeFor[float64](): {writeFloats[float64], readFloats[float64]},
	reflect.TypeFor[float32](): {writeFloats[float32], readFloats[float32]},
	reflect.TypeFor[int]():     {writeIntegers[int], readIntegers[int]},
	reflect.TypeFor[int8]():    {writeIntegers[int8], readIntegers[int8]},
	reflect.TypeFor[int16]():   {writeIntegers[int16], readIntegers[int16]},
	reflect.TypeFor[int32]():   {writeIntegers[int32], readIntegers[int32]},
	reflect.TypeFor[int64]():   {writeIntegers[int64], readIntegers[int64]},
	reflect.TypeFor[uint]():    {writeIntegers[uint], readIntegers[uint]},
	reflect.TypeFor[uint16]():  {writeIntegers[uint16], readIntegers[uint16]},
	reflect.TypeFor[uint32]():  {writeIntegers[uint32], readIntegers[uint32]},
	reflect.TypeFor[uint64]():  {writeIntegers[uint64], readIntegers[uint64]},
}

func numberCodecOf(list reflect.Value) (numberCodec, bool) {
	codec, found := numberCodecs[list.Type().Elem()]
	return codec, found && list.Kind() == reflect.Slice
}

func elements[T any](slice reflect.Value) []T {
	return unsafe.Slice((*T)(slice.UnsafePointer()), slice.Len())
}

func writeFloats[T float32 | float64](e *encoder, slice reflect.Value) {
	start, size := len(e.dst), slice.Len()*float64Len
	e.dst = slices.Grow(e.dst, size)[:start+size]
	rest := e.dst[start:]
	for _, x := range elements[T](slice) {
		be.PutUint64(rest[1:float64Len], math.Float64bits(float64(x)))
		rest[0], rest = float64_, rest[float64Len:]
	}
}

func readFloats[T float32 | float64](d *decoder, slice reflect.Value) int {
	numbers, rest := elements[T](slice), d.b
	for i := range numbers {
		switch {
		case len(rest) >= float64Len && rest[0] == float64_:
			numbers[i], rest = T(math.Float64frombits(be.Uint64(rest[1:]))), rest[float64Len:]
		case len(rest) >= float32Len && rest[0] == float32_:
			numbers[i], rest = T(math.Float32frombits(be.Uint32(rest[1:]))), rest[float32Len:]
		default:
			d.b = rest
			return i
		}
	}
	d.b = rest
	return len(numbers)
}

func writeIntegers[T integer](e *encoder, slice reflect.Value) {
	e.dst = slices.Grow(e.dst, slice.Len()*(1+int(unsafe.Sizeof(T(0)))))
	for _, n := range elements[T](slice) {
		if n < 0 {
			e.int(int64(n))
		} else {
			e.uint(uint64(n))
		}
	}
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
