package jsonapi

// Finds the nulls inside a result that encoding/json turns into zero values without an error.

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"yr/pkg/portable"
)

// checkNulls passes to onLoss each null that a type has no nil for. value is the JSON as an any, and has been decoded
// into that type. at names the innermost field.
func checkNulls(value any, t reflect.Type, at portable.Loss, onLoss func(portable.Loss) error) error {
	for value != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t != reflect.TypeFor[time.Time]() && reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil // the type has decided for itself
	}
	switch value := value.(type) {
	case nil:
		if at.NoneIn = t; !portable.HoldsNone(t) {
			return onLoss(at)
		}
	case []any:
		if t.Kind() != reflect.Slice && t.Kind() != reflect.Array {
			return nil
		}
		for _, item := range value {
			if err := checkNulls(item, t.Elem(), at, onLoss); err != nil {
				return err
			}
		}
	case map[string]any:
		if t.Kind() != reflect.Map && t.Kind() != reflect.Struct {
			return nil
		}
		for key, item := range value {
			if t.Kind() == reflect.Struct {
				at = portable.Loss{Struct: t, Field: key}
			}
			if err := checkNulls(item, typeOfKey(t, key), at, onLoss); err != nil {
				return err
			}
		}
	}
	return nil
}

// typeOfKey returns the type that a map or a struct has for a key, or any if it has none.
func typeOfKey(t reflect.Type, key string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	if f, found := fieldOfKey(t, key); found {
		return f.Type
	}
	return reflect.TypeFor[any]()
}

// fieldOfKey finds a field only if no other one matches as well, so that it never disagrees with encoding/json.
func fieldOfKey(t reflect.Type, key string) (reflect.StructField, bool) {
	var exact, folded []reflect.StructField
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name = cmp.Or(name, f.Name); f.IsExported() && name == key {
			exact = append(exact, f)
		} else if f.IsExported() && strings.EqualFold(name, key) {
			folded = append(folded, f)
		}
	}
	if len(exact) == 0 {
		exact = folded
	}
	if len(exact) != 1 {
		return reflect.StructField{}, false
	}
	return exact[0], true
}
