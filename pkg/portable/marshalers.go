package portable

// Types that marshal themselves. A marshaler may mask or round, so the writer checks that the value comes back.
// If the text that other languages get is not enough, a noteExact has a method's number and what that method wrote.

import (
	"encoding"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"
)

type method uint8

// These numbers are stored in saved state.
const (
	byStructure method = 1 // the type's reflect.Kind, and a nested value as if the type had no methods
	byCodec     method = 2 // a nested value
	byProto     method = 3 // the length and text of the message's full name, and the message
	byText      method = 4
	byBinary    method = 5
	byGob       method = 6
	byJSON      method = 7
)

// marshaler is a pair of methods. Its functions take a pointer to the value.
type marshaler struct {
	method    method
	has       func(pointer reflect.Type) bool
	marshal   func(pointer any) ([]byte, error)
	unmarshal func(pointer any, data []byte) error
}

// allMarshalers are in the order of preference.
var allMarshalers = []marshaler{
	{byProto, isMessage, marshalMessage, unmarshalMessage},
	pair(byText, encoding.TextMarshaler.MarshalText, encoding.TextUnmarshaler.UnmarshalText),
	pair(byBinary, encoding.BinaryMarshaler.MarshalBinary, encoding.BinaryUnmarshaler.UnmarshalBinary),
	pair(byGob, gob.GobEncoder.GobEncode, gob.GobDecoder.GobDecode),
	pair(byJSON, json.Marshaler.MarshalJSON, json.Unmarshaler.UnmarshalJSON),
}

func pair[M, U any](m method, marshal func(M) ([]byte, error), unmarshal func(U, []byte) error) marshaler {
	return marshaler{
		method: m,
		has: func(t reflect.Type) bool {
			return t.Implements(reflect.TypeFor[M]()) && t.Implements(reflect.TypeFor[U]())
		},
		marshal:   func(pointer any) ([]byte, error) { return marshal(pointer.(M)) },
		unmarshal: func(pointer any, data []byte) error { return unmarshal(pointer.(U), data) },
	}
}

func marshalersOf(t reflect.Type) []marshaler {
	return slices.DeleteFunc(slices.Clone(allMarshalers), func(m marshaler) bool { return !m.has(reflect.PointerTo(t)) })
}

// isMessage is false for a struct that only embeds a protobuf message.
func isMessage(pointer reflect.Type) bool {
	if !pointer.Implements(reflect.TypeFor[proto.Message]()) || pointer.Elem().Kind() != reflect.Struct {
		return false
	}
	state, found := pointer.Elem().FieldByName("state")
	return found && len(state.Index) == 1
}

func marshalMessage(pointer any) ([]byte, error) {
	message := pointer.(proto.Message)
	name := proto.MessageName(message)
	return proto.MarshalOptions{AllowPartial: true}.MarshalAppend(append(appendLength(nil, len(name)), name...), message)
}

func unmarshalMessage(pointer any, data []byte) error {
	message := pointer.(proto.Message)
	name, data := cutSized(data)
	if string(name) != string(proto.MessageName(message)) {
		return fmt.Errorf("it is the message %.200s", name)
	}
	return proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(data, message)
}

func addressOf(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	pointer := reflect.New(v.Type())
	pointer.Elem().Set(v)
	return pointer
}

// restores reports whether unmarshaling gives an equal value.
func (m *marshaler) restores(pointer reflect.Value, data []byte) bool {
	if m.method == byProto {
		return true
	}
	again := reflect.New(pointer.Type().Elem())
	if m.unmarshal(again.Interface(), data) != nil {
		return false
	}
	if reflect.DeepEqual(pointer.Interface(), again.Interface()) {
		return true
	}
	return formOf(again.Type().Elem()).isOpaque && callsItEqual(pointer, again)
}

// callsItEqual asks a type's Equal or Cmp. Two equal values can differ in their unexported fields.
func callsItEqual(a, b reflect.Value) bool {
	if isEqual, found := ask(a.MethodByName("Equal"), b); found {
		return isEqual == true
	}
	order, _ := ask(a.MethodByName("Cmp"), b)
	return order == 0
}

// ask calls a method that takes a pointer or its value, and has one result.
func ask(bound, pointer reflect.Value) (result any, found bool) {
	if !bound.IsValid() || bound.Type().NumIn() != 1 || bound.Type().NumOut() != 1 {
		return nil, false
	}
	for _, argument := range []reflect.Value{pointer, pointer.Elem()} {
		if bound.Type().In(0) == argument.Type() {
			return bound.Call([]reflect.Value{argument})[0].Interface(), true
		}
	}
	return nil, false
}

// asText writes the text of the value that a pointer leads to.
func (e *encoder) asText(pointer reflect.Value, depth int) error {
	text, err := pointer.Interface().(encoding.TextMarshaler).MarshalText()
	if err != nil {
		return refused("a %s has no text: %v", pointer.Type().Elem(), err)
	}
	if e.writesNotes() && !textRestores(pointer, text) {
		if _, err := e.markMarshaled(pointer, depth); err != nil {
			return err
		}
	}
	return e.text(string(text))
}

func textRestores(pointer reflect.Value, text []byte) bool {
	t := pointer.Type().Elem()
	marshalers := formOf(t).marshalers
	i := slices.IndexFunc(marshalers, func(m marshaler) bool { return m.method == byText })
	return i >= 0 && t != timeType && marshalers[i].restores(pointer, text) // a time's text lacks its location
}

// opaque writes a struct with unexported fields and marshalers. Other languages get its exported fields if it has any,
// and otherwise its text or its bytes.
func (e *encoder) opaque(v reflect.Value, depth int) error {
	pointer, hasFields := addressOf(v), len(fieldsOf(v.Type()).list) > 0
	if !hasFields && pointer.Type().Implements(textType) {
		return e.asText(pointer, depth)
	}
	var data []byte
	if e.writesNotes() || !hasFields {
		var err error
		if data, err = e.markMarshaled(pointer, depth); err != nil {
			return err
		}
	}
	switch {
	case hasFields || data == nil:
		return e.quietly(func() error { return e.fields(v, depth+1) })
	case isMessage(pointer.Type()):
		_, data = cutSized(data)
	}
	e.bytes(data)
	return nil
}

// quietly writes a part of a value without notes.
func (e *encoder) quietly(write func() error) error {
	wasQuiet := e.quiet
	e.quiet = true
	err := write()
	e.quiet = wasQuiet
	return err
}

// markMarshaled adds the note that restores a value, and returns the bytes of the marshaler that it has used, if any.
func (e *encoder) markMarshaled(pointer reflect.Value, depth int) ([]byte, error) {
	t := pointer.Type().Elem()
	if f := formOf(t); f.isOpaque && t != timeType {
		for _, m := range f.marshalers {
			data, err := m.marshal(pointer.Interface())
			if err != nil && m.method == byProto {
				return nil, refused("a %s cannot be marshaled: %v", t, err)
			}
			if err == nil && m.restores(pointer, data) {
				e.markExact(m.method, string(data))
				return append([]byte{}, data...), nil
			}
		}
	}
	nested := e.nested()
	if err := nested.structure(structureOf(pointer.Elem()), depth+1); err != nil {
		return nil, e.lose(noteLost, fmt.Sprintf("a Go %s does not come back equal from its marshalers; give it a codec", t))
	}
	e.markExact(byStructure, string(rune(t.Kind()))+nested.content()) //nolint:gosec // below 128
	return nil, nil
}

// structureOf returns the only field of a struct that wraps a time.Time, and any other value itself.
func structureOf(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Struct && v.NumField() == 1 && v.Type().Field(0).Anonymous && v.Field(0).Type() == timeType {
		return v.Field(0)
	}
	return v
}

func (e *encoder) markExact(m method, content string) { e.mark(noteExact, string(rune(m))+content) }

// setExact reads the content of a noteExact, unless the reader's type is of another sort and needs the plain form.
func (d *decoder) setExact(v reflect.Value, content []byte, depth int) (done bool, _ error) {
	if len(content) == 0 || depth >= MaxDepth {
		return true, errShort
	}
	f := formOf(v.Type())
	switch m, data := method(content[0]), content[1:]; {
	case m == byCodec && f.codec != nil:
		nested := d.nested(data)
		return true, nested.into(v, depth+1)
	case m == byStructure && len(data) > 0 && reflect.Kind(data[0]) == v.Kind() && f.codec == nil:
		if d.Mode != Exact && !reflect.PointerTo(v.Type()).Implements(textType) {
			return false, nil // a released program may read the text as a string
		}
		nested := d.nested(data[1:])
		nested.ignoresText = true
		return true, nested.into(structureOf(v), depth+1)
	default:
		i := slices.IndexFunc(f.marshalers, func(other marshaler) bool { return other.method == m })
		if i < 0 {
			return false, nil
		}
		v.SetZero()
		if err := f.marshalers[i].unmarshal(v.Addr().Interface(), slices.Clone(data)); err != nil {
			return true, unreadable("the value is no Go %s: %v", v.Type(), err)
		}
		return true, nil
	}
}
