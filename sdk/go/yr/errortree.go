package yr

// How an error and all that it wraps reach a caller, so that errors.Is and errors.As answer as they do in the worker.

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"yr/pkg/portable"
	core "yr/pkg/yr"
)

const (
	maxErrorNodes = 256
	maxErrorText  = 1 << 10  // bytes of a wrapped error's text
	maxErrorValue = 64 << 10 // bytes of a registered error's fields
)

// errorNode describes one error of a tree. A caller ignores the fields of later versions.
type errorNode struct {
	Text     string   `json:"text,omitempty"`
	Identity string   `json:"identity,omitempty"` // see identityOf
	Names    []string `json:"names,omitempty"`    // the registered variables that it is, or that its Is method accepts

	Type   string                `json:"type,omitempty"`   // if that is registered
	Value  []byte                `json:"value,omitempty"`  // with Type: the error without its fields of the type error
	Fields map[string]*errorNode `json:"fields,omitempty"` // with Type: those fields

	Wrapped []*errorNode `json:"wrapped,omitempty"` // without Type
}

// errorTreeOf describes an error. Errors beyond maxErrorNodes are left out.
func errorTreeOf(err error) *errorNode { return (&errorDescriber{left: maxErrorNodes}).describe(err) }

type errorDescriber struct{ left int }

func (d *errorDescriber) describe(err error) *errorNode {
	d.left--
	if arrived, ok := err.(*arrivedNode); ok { //nolint:errorlint // it walks the tree itself
		return arrived.node
	}
	n := &errorNode{Identity: identityOf(err), Names: namesOf(err)}
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() {
		return n
	}
	text := err.Error()
	n.Text = strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "?")
	if name := errorTypeName(reflect.TypeOf(err)); errorTypes[name] != nil && d.describeValue(n, err) {
		n.Type = name
		return n
	}
	for _, inner := range unwrapAll(err) {
		if inner != nil && d.left > 0 {
			n.Wrapped = append(n.Wrapped, d.describe(inner))
		}
	}
	return n
}

// describeValue reports whether the error's fields could be serialized.
func (d *errorDescriber) describeValue(n *errorNode, err error) bool {
	original := reflect.Indirect(reflect.ValueOf(err))
	value := reflect.New(original.Type())
	value.Elem().Set(original)
	for _, field := range errorFields(value.Elem()) {
		field.SetZero()
	}
	data, failure := portable.AppendSerialized(nil, portablePointer(value), nil)
	if failure != nil || len(data) > maxErrorValue {
		return false
	}
	n.Value, n.Fields = data, map[string]*errorNode{}
	for name, field := range errorFields(original) {
		if !field.IsNil() && d.left > 0 {
			n.Fields[name] = d.describe(field.Interface().(error))
		}
	}
	return true
}

// portablePointer gives a uintptr, such as a syscall.Errno, a type that travels.
func portablePointer(pointer reflect.Value) any {
	if pointer.Elem().Kind() == reflect.Uintptr {
		return (*uint)(pointer.UnsafePointer())
	}
	return pointer.Interface()
}

// errorFields returns the exported fields of the type error, if v is a struct.
func errorFields(v reflect.Value) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	if v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			if field.IsExported() && field.Type == errorType {
				fields[field.Name] = value
			}
		}
	}
	return fields
}

func unwrapAll(err error) []error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		return several.Unwrap()
	}
	return []error{errors.Unwrap(err)}
}

// rebuild returns a registered variable itself, a value of a registered type, or else a stand-in.
func (n *errorNode) rebuild() error {
	if n == nil {
		return nil
	}
	if len(n.Names) == 1 && n.Identity == namedIdentity+n.Names[0] && errorVariables[n.Names[0]] != nil {
		return errorVariables[n.Names[0]]
	}
	arrived := &arrivedNode{node: n}
	if value := n.rebuildValue(); value != nil {
		if !isStaticIdentity(n.Identity) {
			return value
		}
		arrived.wrapped = append(arrived.wrapped, value) // a copy is not equal to the variable
		return arrived
	}
	for _, inner := range n.Wrapped {
		arrived.wrapped = append(arrived.wrapped, inner.rebuild())
	}
	for _, field := range n.Fields {
		arrived.wrapped = append(arrived.wrapped, field.rebuild())
	}
	return arrived
}

// rebuildValue returns nil if this program has not registered the type, or if its type cannot hold the value.
func (n *errorNode) rebuildValue() error {
	t := errorTypes[n.Type]
	if t == nil {
		return nil
	}
	value := reflect.New(t)
	if t.Kind() == reflect.Pointer {
		value = reflect.New(t.Elem())
	}
	reader := portable.Reader{OnLoss: refuseLoss}
	if reader.Serialized(n.Value, portablePointer(value)) != nil {
		return nil //nolint:nilerr // a stand-in takes its place
	}
	for name, field := range errorFields(value.Elem()) {
		if inner := n.Fields[name].rebuild(); inner != nil {
			field.Set(reflect.ValueOf(inner))
		}
	}
	if t.Kind() != reflect.Pointer {
		value = value.Elem()
	}
	return value.Interface().(error)
}

func refuseLoss(loss portable.Loss) error { return core.E("value", core.Deserialization, "%s", loss) }

// arrivedNode stands for an error that this program cannot make.
type arrivedNode struct {
	node    *errorNode
	wrapped []error
}

func (e *arrivedNode) Error() string { return e.node.Text }

func (e *arrivedNode) Unwrap() []error { return e.wrapped }

func (e *arrivedNode) Is(target error) bool {
	identity := identityOf(target)
	name, isNamed := strings.CutPrefix(identity, namedIdentity)
	return identity != "" && identity == e.node.Identity || isNamed && slices.Contains(e.node.Names, name)
}
