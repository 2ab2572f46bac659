package portable

import (
	"errors"
	"math"
	"reflect"
	"time"
	"unicode/utf8"

	"yr/pkg/yr"
)

// Append appends a value. note is told of every reference inside; nil: there may be none.
// An error says what has no form that other languages read.
//
// hot: once per call.
func Append(dst []byte, v any, note func(Reference)) ([]byte, error) {
	e := encoder{dst: dst, note: note}
	err := e.value(v, 0)
	return e.dst, err
}

type encoder struct {
	Writer
	dst   []byte
	start int // of the body in dst
	note  func(Reference)

	leavesGaps bool // it writes a Draft
	gaps       []gap
	gapBytes   int

	notes  []byte   // their entries
	quiet  bool     // see writesNotes
	failed []*field // hidden fields that could not be written
}

func (e *encoder) value(v any, depth int) error { return e.valueWith(noteType, v, depth) }

// valueWith is for what is known by its type alone; reflection does the rest. A type that an any gets from plain data
// needs no note.
func (e *encoder) valueWith(note noteKind, v any, depth int) error {
	switch v := v.(type) {
	case nil:
		e.dst = append(e.dst, nothing)
	case bool:
		e.boolean(v)
	case int:
		e.mark(note, "int")
		e.int(int64(v))
	case int64:
		e.int(v)
	case float64:
		e.float(v)
	case string:
		return e.text(v)
	case []byte:
		e.markNil(v == nil)
		e.bytes(v)
	case []any:
		e.markNil(v == nil)
		return e.list(noteType, v, depth)
	case map[string]any:
		if depth >= MaxDepth {
			return errTooDeep
		}
		e.markNil(v == nil)
		e.head(len(v), fixMap, 15, 0, map16, map32)
		for key, item := range v {
			if err := e.text(key); err != nil {
				return err
			}
			if err := e.value(item, depth+1); err != nil {
				return err
			}
		}
	default:
		return e.dynamic(reflect.ValueOf(v), note, false, depth)
	}
	return nil
}

func (e *encoder) list(note noteKind, items []any, depth int) error {
	if depth >= MaxDepth {
		return errTooDeep
	}
	e.head(len(items), fixArray, 15, 0, array16, array32)
	for _, item := range items {
		if err := e.valueWith(note, item, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (e *encoder) markNil(isNil bool) {
	if isNil {
		e.mark(noteNil, "")
	}
}

// maxPath is the depth up to which errTooDeep names the fields on its way.
const maxPath = 8

var errTooDeep = refused("a value is nested more than %d deep", MaxDepth)

var timeType, timePointerType = reflect.TypeFor[time.Time](), reflect.TypeFor[*time.Time]()

// reflected writes a value in the form that its type has.
func (e *encoder) reflected(v reflect.Value, depth int) error {
	t := v.Type()
	isTime := t == timeType || t == timePointerType && e.Mode == Exact // yr 0.5 wrote such a pointer as text
	if t == predeclared[t.Kind()] || isTime {
		return e.structure(v, depth)
	}
	if depth > MaxDepth {
		return errTooDeep
	}
	switch f := formOf(t); {
	case f.codec != nil && e.Mode != Plain:
		return e.coded(f.codec, v, depth)
	case f.isReference:
		return e.reference(v)
	case isNilReference(v):
	case f.isValuer:
		return e.quietly(func() error { return e.value(v.Interface().(Valuer).PortableValue(), depth+1) })
	case f.isText && t.Kind() == reflect.Pointer:
		return e.asText(v, depth)
	case f.isText:
		return e.asText(addressOf(v), depth)
	case f.isOpaque && e.Mode != Plain:
		return e.opaque(v, depth)
	}
	return e.structure(v, depth)
}

// structure writes a value as if its type had no methods.
func (e *encoder) structure(v reflect.Value, depth int) error {
	switch v.Kind() {
	case reflect.Bool:
		e.boolean(v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		e.int(v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		e.uint(v.Uint())
	case reflect.Float32, reflect.Float64:
		e.float(v.Float())
	case reflect.String:
		return e.text(v.String())
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			e.dst = append(e.dst, nothing)
			return nil
		}
		if depth >= MaxDepth { // a pointer may lead back to where it lies
			return errTooDeep
		}
		if v.Kind() == reflect.Interface {
			return e.dynamic(v.Elem(), noteType, v.NumMethod() > 0, depth+1)
		}
		return e.pointee(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array, reflect.Map, reflect.Struct:
		if v.Type() == timeType {
			moment, _ := reflect.TypeAssert[time.Time](v)
			e.markZone(moment)
			e.time(moment)
			return nil
		}
		if depth >= MaxDepth {
			return errTooDeep
		}
		e.markNil((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil())
		return e.container(v, depth+1)
	default:
		return refused("a %s cannot be passed to another language; pass nil, bool, numbers, string, []byte, time.Time, slices, maps, structs or references", v.Type())
	}
	return nil
}

func (e *encoder) pointee(v reflect.Value, depth int) error {
	at := e.offset()
	err := e.reflected(v, depth)
	if e.offset() == at+1 && e.dst[len(e.dst)-1] == nothing {
		e.markAt(at, notePointer, "")
	}
	return err
}

func (e *encoder) container(v reflect.Value, depth int) error {
	switch v.Kind() {
	case reflect.Struct:
		return e.fields(v, depth)
	case reflect.Map:
		e.head(v.Len(), fixMap, 15, 0, map16, map32)
		for all := v.MapRange(); all.Next(); {
			if err := e.reflected(all.Key(), depth); err != nil {
				return err
			}
			if err := e.reflected(all.Value(), depth); err != nil {
				return err
			}
		}
		return nil
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		if v.Kind() == reflect.Array {
			v = addressOf(v).Elem()
		}
		e.bytes(v.Bytes())
		return nil
	}
	e.head(v.Len(), fixArray, 15, 0, array16, array32)
	if codec, ok := numberCodecOf(v); ok {
		e.numbers(codec, v)
		return nil
	}
	for i := range v.Len() {
		if err := e.reflected(v.Index(i), depth); err != nil {
			return err
		}
	}
	return nil
}

func (e *encoder) fields(v reflect.Value, depth int) error {
	all := fieldsOf(v.Type())
	n := 0
	for i := range all.list {
		if _, ok := all.list[i].in(v); ok {
			n++
		}
	}
	if len(all.list) == 0 && v.NumField() > 0 && (len(all.hidden) == 0 || !e.writesNotes()) {
		return refused("a %s has no exported fields, so nothing of it would arrive", v.Type())
	}
	if len(all.lost)+len(all.hidden) > 0 && e.writesNotes() {
		if err := e.markOthers(v, all, depth); err != nil {
			return err
		}
	}
	e.head(n, fixMap, 15, 0, map16, map32)
	for i := range all.list {
		if value, ok := all.list[i].in(v); ok {
			if err := e.field(&all.list[i], value, depth); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e *encoder) field(f *field, value reflect.Value, depth int) error {
	e.head(len(f.name), fixStr, 31, str8, str16, str32)
	e.dst = append(e.dst, f.name...)
	err := e.reflected(value, depth)
	if err == nil || errors.Is(err, errTooDeep) && depth > maxPath {
		return err
	}
	return yr.Wrap(f.name, yr.ParamInvalid, err)
}

func (e *encoder) reference(v reflect.Value) error {
	if (v.Kind() == reflect.Pointer || v.Kind() == reflect.Struct) && v.IsZero() { // a struct may embed the pointer
		e.dst = append(e.dst, nothing)
		return nil
	}
	ref := v.Interface().(Reference)
	if e.note == nil {
		return refused("a reference to an object has no meaning in this value")
	}
	id := ref.ObjectID()
	e.dst = append(e.dst, ext8, byte(len(id)), reference)
	e.dst = append(e.dst, id[:]...)
	e.note(ref)
	return nil
}

func (e *encoder) boolean(v bool) {
	if v {
		e.dst = append(e.dst, yes)
	} else {
		e.dst = append(e.dst, no)
	}
}

func (e *encoder) int(v int64) {
	switch {
	case v >= 0:
		e.uint(uint64(v))
	case v >= -32:
		e.dst = append(e.dst, byte(v)) //nolint:gosec // two's complement on purpose, also below
	case v >= math.MinInt8:
		e.dst = append(e.dst, int8_, byte(v)) //nolint:gosec // as above
	case v >= math.MinInt16:
		e.dst = be.AppendUint16(append(e.dst, int16_), uint16(v)) //nolint:gosec // as above
	case v >= math.MinInt32:
		e.dst = be.AppendUint32(append(e.dst, int32_), uint32(v)) //nolint:gosec // as above
	default:
		e.dst = be.AppendUint64(append(e.dst, int64_), uint64(v)) //nolint:gosec // as above
	}
}

func (e *encoder) uint(v uint64) {
	switch {
	case v <= math.MaxInt8:
		e.dst = append(e.dst, byte(v))
	case v <= math.MaxUint8:
		e.dst = append(e.dst, uint8_, byte(v))
	case v <= math.MaxUint16:
		e.dst = be.AppendUint16(append(e.dst, uint16_), uint16(v))
	case v <= math.MaxUint32:
		e.dst = be.AppendUint32(append(e.dst, uint32_), uint32(v))
	default:
		e.dst = be.AppendUint64(append(e.dst, uint64_), v)
	}
}

func (e *encoder) float(v float64) {
	e.dst = be.AppendUint64(append(e.dst, float64_), math.Float64bits(v))
}

func (e *encoder) text(v string) error {
	if !utf8.ValidString(v) {
		return refused("the text %.40q is not UTF-8; pass []byte", v)
	}
	e.head(len(v), fixStr, 31, str8, str16, str32)
	e.dst = append(e.dst, v...)
	return nil
}

func (e *encoder) bytes(v []byte) {
	e.head(len(v), 0, -1, bin8, bin16, bin32)
	e.raw(v)
}

// head appends a length in the shortest form: within fix up to most, then in 8 bits if there is
// such a form, 16 or 32.
func (e *encoder) head(n int, fix byte, most int, in8, in16, in32 byte) {
	switch {
	case n <= most:
		e.dst = append(e.dst, fix|byte(n)) //nolint:gosec // n <= 31
	case n <= math.MaxUint8 && in8 != 0:
		e.dst = append(e.dst, in8, byte(n)) //nolint:gosec // checked, also below
	case n <= math.MaxUint16:
		e.dst = be.AppendUint16(append(e.dst, in16), uint16(n)) //nolint:gosec // as above
	default:
		e.dst = be.AppendUint32(append(e.dst, in32), uint32(n)) //nolint:gosec // values have less than 4 GiB
	}
}

func (e *encoder) time(v time.Time) {
	seconds, ns := v.Unix(), uint64(v.Nanosecond()) //nolint:gosec // below 10^9
	switch {
	case seconds>>34 != 0:
		e.dst = be.AppendUint32(append(e.dst, ext8, 12, 0xff), uint32(ns)) //nolint:gosec // below 10^9
		e.dst = be.AppendUint64(e.dst, uint64(seconds))                    //nolint:gosec // two's complement on purpose
	case ns == 0 && seconds <= math.MaxUint32:
		e.dst = be.AppendUint32(append(e.dst, fixExt4, 0xff), uint32(seconds))
	default:
		e.dst = be.AppendUint64(append(e.dst, fixExt8, 0xff), ns<<34|uint64(seconds))
	}
}
