package portable

// Python's puts, and its results for Python callers, are pickles. This file turns those of plain data, references and
// NumPy arrays into MessagePack. It never runs what a pickle names.

import (
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"strings"
)

// maxGrowth bounds the bytes that are added when the shared parts of a pickle are repeated.
const maxGrowth = 1 << 30

var errPythonOnly = unreadable("it is no plain data but an object of Python, which only Python reads, or one of Java; " +
	"use None, bool, int, float, str, bytes, lists, dicts or contiguous NumPy arrays of numbers")

// pickled is a list, a dict with alternating keys and values, or with isExtension a call: a function and its arguments.
type pickled struct {
	kind  kind
	items []any
}

// global is the qualified name of a function or a class.
type global string

// unpickler runs the opcodes of protocol 5. Wrong input makes it fail an index or a type assertion.
type unpickler struct {
	rest        []byte
	buffers     [][]byte
	stack, memo []any
	marks       []int
}

// unpickle returns a serialized value of kind 2 as MessagePack.
func unpickle(serialized []byte) (_ []byte, err error) {
	defer func() {
		if recover() != nil {
			err = errPythonOnly
		}
	}()
	serialized = slices.Clip(serialized)
	u := unpickler{rest: serialized[headLen:]}
	for range le.Uint32(serialized[4:]) {
		offset, length := u.number(8), u.number(8)
		u.buffers = append(u.buffers, serialized[offset:][:length])
	}
	for opcode := u.take(1)[0]; opcode != '.'; opcode = u.take(1)[0] {
		if value, ok := u.value(opcode); ok {
			u.stack = append(u.stack, value)
		} else if !u.rearrange(opcode) {
			return nil, errPythonOnly
		}
	}
	var e encoder
	err = e.pickled(u.pop(1)[0], 0, len(serialized)+maxGrowth)
	return e.dst, err
}

func (u *unpickler) take(n uint64) (taken []byte) {
	taken, u.rest = u.rest[:n], u.rest[n:]
	return taken
}

func (u *unpickler) number(size uint64) uint64 {
	var word [8]byte
	copy(word[:], u.take(size))
	return le.Uint64(word[:])
}

func (u *unpickler) signed(size uint64) int64 {
	return int64(u.number(size)<<(64-8*size)) >> (64 - 8*size) //nolint:gosec // two's complement on purpose
}

func (u *unpickler) pop(n int) (top []any) {
	below := len(u.stack) - n
	top, u.stack = slices.Clone(u.stack[below:]), u.stack[:below]
	return top
}

func (u *unpickler) popToMark() []any {
	mark := u.marks[len(u.marks)-1]
	u.marks = u.marks[:len(u.marks)-1]
	return u.pop(len(u.stack) - mark)
}

// value runs an opcode that pushes a value. The comments have the names of Python's pickletools.
func (u *unpickler) value(opcode byte) (value any, ok bool) {
	switch opcode {
	case 'N': // NONE
	case 0x88, 0x89: // NEWTRUE, NEWFALSE
		value = opcode == 0x88
	case 'K': // BININT1
		value = int64(u.take(1)[0])
	case 'M': // BININT2
		value = int64(le.Uint16(u.take(2)))
	case 'J': // BININT
		value = u.signed(4)
	case 0x8a: // LONG1
		size := u.number(1)
		if size > 8 {
			return u.number(8), size == 9 && u.number(1) == 0
		}
		value = u.signed(size)
	case 'G': // BINFLOAT
		value = math.Float64frombits(be.Uint64(u.take(8)))
	case 0x8c: // SHORT_BINUNICODE
		value = string(u.take(u.number(1)))
	case 'X': // BINUNICODE
		value = string(u.take(u.number(4)))
	case 'C': // SHORT_BINBYTES
		value = u.take(u.number(1))
	case 'B': // BINBYTES
		value = u.take(u.number(4))
	case 0x96: // BYTEARRAY8
		value = u.take(u.number(8))
	case 0x97: // NEXT_BUFFER
		value, u.buffers = u.buffers[0], u.buffers[1:]
	case 'h': // BINGET
		value = u.memo[u.number(1)]
	case 'j': // LONG_BINGET
		value = u.memo[u.number(4)]
	case ']', ')', 0x8f: // EMPTY_LIST, EMPTY_TUPLE, EMPTY_SET
		value = &pickled{kind: isArray}
	case '}': // EMPTY_DICT
		value = &pickled{kind: isMap}
	case 0x85, 0x86, 0x87: // TUPLE1 to TUPLE3
		value = &pickled{isArray, u.pop(int(opcode - 0x84))}
	case 't', 0x91: // TUPLE, FROZENSET
		value = &pickled{isArray, u.popToMark()}
	case 0x93: // STACK_GLOBAL
		names := u.pop(2)
		value = global(names[0].(string) + "." + names[1].(string))
	case 'R': // REDUCE
		value = &pickled{isExtension, u.pop(2)}
	default:
		return nil, false
	}
	return value, true
}

// rearrange runs one of the other opcodes, and reports whether it is known.
func (u *unpickler) rearrange(opcode byte) bool {
	switch opcode {
	case 0x98: // READONLY_BUFFER
	case 0x80: // PROTO
		u.take(1)
	case 0x95: // FRAME
		u.take(8)
	case '(': // MARK
		u.marks = append(u.marks, len(u.stack))
	case 0x94: // MEMOIZE
		u.memo = append(u.memo, u.stack[len(u.stack)-1])
	case 'a', 'b': // APPEND, BUILD
		u.extend(u.pop(1))
	case 's': // SETITEM
		u.extend(u.pop(2))
	case 'e', 'u', 0x90: // APPENDS, SETITEMS, ADDITEMS
		u.extend(u.popToMark())
	default:
		return false
	}
	return true
}

func (u *unpickler) extend(items []any) {
	top := u.stack[len(u.stack)-1].(*pickled)
	top.items = append(top.items, items...)
}

func itemsOf(value any) []any { return value.(*pickled).items }

func (e *encoder) pickled(value any, depth, limit int) error {
	p, hasItems := value.(*pickled)
	switch _, isGlobal := value.(global); {
	case depth > MaxDepth || len(e.dst) > limit:
		return unreadable("it contains itself, or grows by more than 1 GiB when its shared parts are repeated")
	case isGlobal:
		return errPythonOnly
	case !hasItems:
		return e.value(value, depth)
	case p.kind == isExtension:
		return e.call(string(p.items[0].(global)), itemsOf(p.items[1]), depth)
	case p.kind == isMap:
		e.head(len(p.items)/2, fixMap, 15, 0, map16, map32)
	default:
		e.head(len(p.items), fixArray, 15, 0, array16, array32)
	}
	for _, item := range p.items {
		if err := e.pickled(item, depth+1, limit); err != nil {
			return err
		}
	}
	return nil
}

// call writes the value that a known function would return.
func (e *encoder) call(function string, args []any, depth int) error {
	isNumPy := strings.HasPrefix(function, "numpy.") // its modules differ between versions
	switch {
	case function == "yr.object_ref._restore":
		id := args[0].([]byte)
		e.head(len(id), 0, -1, ext8, ext16, ext32)
		e.dst = append(append(e.dst, reference), id...)
		return nil
	case isNumPy && strings.HasSuffix(function, "._frombuffer") && args[3].(string) == "C":
		return e.array(args[0].([]byte), itemsOf(args[1]), itemsOf(args[2]), depth)
	case isNumPy && strings.HasSuffix(function, ".scalar"):
		return e.array(args[1].([]byte), itemsOf(args[0]), nil, depth)
	}
	return errPythonOnly
}

var numpyTypes = map[string]any{
	"b1": []bool{}, "f4": []float32{}, "f8": []float64{}, "i1": []int8{}, "i2": []int16{}, "i4": []int32{}, "i8": []int64{},
	"u1": []uint8{}, "u2": []uint16{}, "u4": []uint32{}, "u8": []uint64{},
}

// array writes a NumPy array as nested lists. dtype has a class, its arguments and its state.
func (e *encoder) array(data []byte, dtype, shape []any, depth int) error {
	slice := reflect.TypeOf(numpyTypes[itemsOf(dtype[1])[0].(string)])
	if slice == nil || itemsOf(dtype[2])[1].(string) == ">" || depth > MaxDepth {
		return errPythonOnly
	}
	if len(shape) <= 1 {
		n := len(data) / int(slice.Elem().Size())
		numbers := reflect.MakeSlice(slice, n, n)
		_, _ = binary.Decode(data, le, numbers.Interface()) // data is long enough
		if len(shape) == 0 {
			return e.value(numbers.Index(0).Interface(), depth)
		}
		return e.reflected(numbers, depth)
	}
	rows := int(shape[0].(int64))
	if rows > len(data) { // empty rows could expand without bound
		return errPythonOnly
	}
	e.head(rows, fixArray, 15, 0, array16, array32)
	for i := range rows {
		if err := e.array(data[i*(len(data)/rows):][:len(data)/rows], dtype, shape[1:], depth+1); err != nil {
			return err
		}
	}
	return nil
}
