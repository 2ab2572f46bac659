package portable

// The names of the types in interfaces. Go cannot find a type by its name, so a reader knows only registered types, and
// the pointers, slices, arrays and maps of them.

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxArray bounds the bytes of an array type that a reader makes from a name.
const maxArray = 1 << 30

var (
	anyType   = reflect.TypeFor[any]()
	errorType = reflect.TypeFor[error]()

	typesByName sync.Map // string: reflect.Type

	// predeclared has the types without a name of their own, by their kind.
	predeclared = func() (byKind [reflect.UnsafePointer + 1]reflect.Type) {
		for _, value := range []any{
			false, "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
			uintptr(0), float32(0), 0.0,
		} {
			byKind[reflect.TypeOf(value).Kind()] = reflect.TypeOf(value)
		}
		return byKind
	}()
)

func init() {
	for _, t := range append(predeclared[:], anyType, errorType, timeType, rawMessageType, reflect.TypeFor[struct{}](),
		reflect.TypeFor[time.Duration](), reflect.TypeFor[json.Number](), reflect.TypeFor[big.Int](),
		reflect.TypeFor[url.URL](),
	) {
		if t != nil {
			RegisterType(t)
		}
	}
}

// RegisterType lets values of a type, and pointers to them, arrive in interfaces.
func RegisterType(t reflect.Type) {
	for t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	typesByName.Store(typeName(t), t)
}

func unregistered(name string) string {
	return fmt.Sprintf("a Go %.200s cannot arrive in an interface; pass its type to yr.RegisterType, or declare it", name)
}

// hasRegisteredType reports whether a registered type implements an interface.
func hasRegisteredType(wanted reflect.Type) bool {
	for _, value := range typesByName.Range {
		if reflect.PointerTo(value.(reflect.Type)).Implements(wanted) {
			return true
		}
	}
	return false
}

// typeName is like Type.String, with whole import paths.
func typeName(t reflect.Type) string {
	switch {
	case t.PkgPath() != "":
		return t.PkgPath() + "." + t.Name()
	case t.Kind() == reflect.Pointer:
		return "*" + typeName(t.Elem())
	case t.Kind() == reflect.Slice:
		return "[]" + typeName(t.Elem())
	case t.Kind() == reflect.Array:
		return "[" + strconv.Itoa(t.Len()) + "]" + typeName(t.Elem())
	case t.Kind() == reflect.Map:
		return "map[" + typeName(t.Key()) + "]" + typeName(t.Elem())
	}
	return t.String()
}

// typeNamed is the inverse of typeName. It returns nil if a part of the type is not registered.
func typeNamed(name string) reflect.Type {
	if found, ok := typesByName.Load(name); ok {
		return found.(reflect.Type)
	}
	if len(name) > 8*MaxDepth {
		return nil
	}
	prefix, inside, rest := cutTypeName(name)
	if prefix == "" {
		return nil
	}
	elem := typeNamed(rest)
	switch {
	case elem == nil:
		return nil
	case prefix == "*":
		return reflect.PointerTo(elem)
	case prefix == "map[":
		if key := typeNamed(inside); key != nil && key.Comparable() {
			return reflect.MapOf(key, elem)
		}
		return nil
	case inside == "":
		return reflect.SliceOf(elem)
	}
	n, err := strconv.ParseUint(inside, 10, 31)
	if err != nil || n*uint64(elem.Size()) > maxArray {
		return nil
	}
	return reflect.ArrayOf(int(n), elem)
}

// cutTypeName splits a name into "*", "[" or "map[", the text up to the matching bracket, and the element's name.
func cutTypeName(name string) (prefix, inside, rest string) {
	if rest, found := strings.CutPrefix(name, "*"); found {
		return "*", "", rest
	}
	prefix = name[:strings.IndexByte(name, '[')+1]
	if prefix != "[" && prefix != "map[" {
		return "", "", ""
	}
	open := 1
	for i := len(prefix); i < len(name); i++ {
		switch name[i] {
		case '[':
			open++
		case ']':
			open--
		}
		if open == 0 {
			return prefix, name[len(prefix):i], name[i+1:]
		}
	}
	return "", "", ""
}
