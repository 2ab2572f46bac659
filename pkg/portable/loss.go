package portable

// What decoding would drop because the Go type has no place for it. Reader.OnLoss decides whether that is an error.

import (
	"fmt"
	"reflect"
)

// Loss is a part of a value that its Go type cannot hold. It is comparable.
type Loss struct {
	Struct reflect.Type // the innermost struct around it; nil if there is none
	Field  string       // of Struct, or the key that has no field

	Repeated bool         // two keys belong to Field
	NoneIn   reflect.Type // if set, a None has arrived for this type, which has no nil

	Reason string // instead of the above: any other part, such as one that the sender could not write
}

// String says what does not fit, and what to do.
func (l Loss) String() string {
	switch {
	case l.Reason != "":
		return l.Reason
	case l.Repeated:
		return fmt.Sprintf("two keys belong to the field %s of the Go type %s; send only one", l.Field, l.Struct)
	case l.NoneIn == nil:
		return fmt.Sprintf("the Go type %s has no field %.80q; add the field, or do not send it", l.Struct, l.Field)
	case l.Struct == nil:
		return fmt.Sprintf("None does not fit into a Go %s; use a pointer", l.NoneIn)
	}
	return fmt.Sprintf("None does not fit into a Go %s in the field %s of %s; use a pointer", l.NoneIn, l.Field, l.Struct)
}

// HoldsNone reports whether None loses nothing when it becomes the zero value of a type.
func HoldsNone(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
		return true
	}
	return t.Size() == 0
}

// setNone also accepts the types that may write themselves as None, such as a handle without an instance.
func (d *decoder) setNone(v reflect.Value) error {
	v.SetZero()
	t := v.Type()
	if d.OnLoss == nil || HoldsNone(t) || t.Implements(valuerType) || reflect.PointerTo(t).Implements(scannerType) {
		return nil
	}
	loss := Loss{NoneIn: t}
	if d.field != nil {
		loss.Struct, loss.Field = d.field.owner, d.field.name
	}
	return d.OnLoss(loss)
}

func (d *decoder) lose(loss Loss) error {
	if d.OnLoss == nil {
		return nil
	}
	return d.OnLoss(loss)
}
