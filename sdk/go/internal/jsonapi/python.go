package jsonapi

// The rule go-durations: where Python's tasks and actors need another JSON than encoding/json has. A timedelta is the
// text of its seconds, a float has a fraction, and a list or a dict is never null.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

var durationType = reflect.TypeFor[time.Duration]()

// parse reads JSON and keeps its numbers exact. It returns nil for invalid JSON.
func parse(text []byte) (tree any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&tree)
	return tree
}

// adapter changes the parsed JSON of a Go value into Python's form.
type adapter struct {
	hasChanged  bool
	hasDuration bool
}

func marshalsItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func (a *adapter) adapt(tree any, v reflect.Value) (_ any, err error) {
	if !v.IsValid() || marshalsItself(v) {
		return tree, nil
	}
	if _, isNumber := tree.(json.Number); isNumber && v.Type() == durationType {
		a.hasChanged, a.hasDuration = true, true
		return big.NewRat(v.Int(), int64(time.Second)).FloatString(9), nil
	}
	if number, _ := tree.(json.Number); v.CanFloat() && number != "" && !strings.ContainsAny(string(number), ".e") {
		a.hasChanged = true
		return number + ".0", nil
	}
	if tree == nil && (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) {
		a.hasChanged = true
		return emptyOf(v.Type()), nil
	}
	list, _ := tree.([]any)
	object, _ := tree.(map[string]any)
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			err = fmt.Errorf("the text %.40q is not UTF-8; pass []byte", v.String())
		}
	case reflect.Pointer, reflect.Interface:
		return a.adapt(tree, v.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = a.adapt(list[i], v.Index(i))
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next() && err == nil; {
			err = a.adaptMember(object, keyText(entries.Key()), entries.Value())
		}
	case reflect.Struct:
		for key := range object {
			if f, found := fieldOfKey(v.Type(), key); found && err == nil {
				value, _ := v.FieldByIndexErr(f.Index)
				err = a.adaptMember(object, key, value)
			}
		}
	}
	return tree, err
}

func (a *adapter) adaptMember(object map[string]any, key string, v reflect.Value) (err error) {
	member, found := object[key]
	if !found { // encoding/json has replaced a byte of the key
		return fmt.Errorf("the key %.40q is not UTF-8", key)
	}
	if object[key], err = a.adapt(member, v); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

func emptyOf(t reflect.Type) any {
	switch {
	case t.Kind() == reflect.Map:
		return struct{}{}
	case t.Elem().Kind() == reflect.Uint8:
		return ""
	}
	return []any{}
}

// keyText returns the key of a map as encoding/json writes it.
func keyText(key reflect.Value) string {
	if key.Kind() == reflect.String {
		return key.String()
	}
	if marshaler, ok := key.Interface().(encoding.TextMarshaler); ok {
		if key.Kind() == reflect.Pointer && key.IsNil() {
			return ""
		}
		text, _ := marshaler.MarshalText()
		return string(text)
	}
	if key.CanInt() {
		return strconv.FormatInt(key.Int(), 10)
	}
	return strconv.FormatUint(key.Uint(), 10)
}

// readDurations turns each timedelta in parsed JSON into nanoseconds, if the Go type has a time.Duration there.
func (a *adapter) readDurations(tree any, t reflect.Type) (_ any, err error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if tree == nil || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return tree, nil
	}
	if t == durationType {
		seconds, _ := tree.(string)
		if number, _, err := big.ParseFloat(seconds, 10, 128, big.ToNearestEven); err == nil && !number.IsInf() && number.MantExp(nil) < 64 {
			a.hasChanged = true
			return json.Number(number.Mul(number, big.NewFloat(1e9)).Text('f', 0)), nil
		}
		return tree, fmt.Errorf("%.40v is no timedelta, so its unit is not known", tree)
	}
	switch tree := tree.(type) {
	case []any:
		for i := 0; i < len(tree) && err == nil && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array); i++ {
			tree[i], err = a.readDurations(tree[i], t.Elem())
		}
	case map[string]any:
		if t.Kind() != reflect.Map && t.Kind() != reflect.Struct {
			break
		}
		for key, member := range tree {
			if tree[key], err = a.readDurations(member, typeOfKey(t, key)); err != nil {
				return tree, fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	return tree, err
}
