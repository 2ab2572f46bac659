package portable

// Values whose Go types are declared: the parameters and results of functions, and saved state.

import (
	"reflect"
	"strings"

	"yr/pkg/yr"
)

// Scanner is the inverse of Reference and Valuer: a type that sets itself from a value as an `any` would get it.
type Scanner interface {
	ScanPortable(value, owner any) error
}

var scannerType = reflect.TypeFor[Scanner]()

// Reader decodes the values of one session.
type Reader struct {
	Refer func(yr.ID) any // as for Decode
	Owner any             // is passed to every Scanner

	Mode Mode
	// OnConversion, if set, is told when the mode Compatible gives another value than Exact would.
	OnConversion func()

	// ReplacesFields sets each field of the outermost struct to zero before it is read, so that a map keeps no old entry.
	ReplacesFields bool

	ReadsPickles bool // of plain data; a daemon does not, because a small pickle can take much memory

	// OnLoss returns the error of a Loss, or nil to go on without that part. A daemon has none, so that it can read what
	// later versions have written.
	OnLoss func(Loss) error
}

// Arguments reads the serialized arguments of a call into settable values. Each argument that is a reference has its
// serialized value in values, in order. Only a parameter that is a Reference gets the reference itself.
//
// hot: once per call.
func (r Reader) Arguments(serialized []byte, values [][]byte, into []reflect.Value) error {
	d, list := decoder{Reader: r}, token{kind: isArray}
	if len(serialized) > 0 {
		_, body, notes, err := split(serialized)
		if err != nil {
			return err
		}
		d = r.decoder(body, notes)
		if list, err = d.next(); err != nil {
			return err
		}
	}
	if list.kind != isArray || list.n != len(into) {
		return yr.E("arguments", yr.Deserialization, "expected %d, got %d", len(into), list.n)
	}
	for i, parameter := range into {
		var err error
		if values, err = d.argument(parameter, values); err != nil {
			return yr.E("arguments", yr.Deserialization, "argument %d: %v", i+1, err)
		}
	}
	return nil
}

func (d *decoder) argument(parameter reflect.Value, values [][]byte) (unused [][]byte, _ error) {
	t, err := d.next()
	isDependency := t.kind == isExtension && t.code == reference && len(values) > 0
	isScalar := parameter.Kind() <= reflect.Float64 || parameter.Kind() == reflect.String
	switch {
	case err != nil:
		return nil, err
	case t.kind == isNil && isScalar:
		return nil, mismatch(t, parameter)
	case !isDependency:
		return values, d.set(parameter, t, 1)
	case parameter.Type().Implements(referenceType):
		return values[1:], d.set(parameter, t, 1)
	}
	return values[1:], d.Serialized(values[0], parameter.Addr().Interface())
}

// scan reads a value into a Scanner.
func (d *decoder) scan(v reflect.Value, t token, depth int) error {
	value, err := d.anyOf(t, depth)
	if err != nil {
		return err
	}
	return v.Addr().Interface().(Scanner).ScanPortable(value, d.Owner)
}

// setByPosition reads a list into a struct, which is how C++ and Java write their objects.
func (d *decoder) setByPosition(v reflect.Value, t token, depth int) error {
	fields := fieldsOf(v.Type()).list
	if len(fields) != t.n {
		names := make([]string, len(fields))
		for i := range fields {
			names[i] = fields[i].name
		}
		return unreadable("a list of %d does not fit into a Go %s, which has %d fields: %s",
			t.n, v.Type(), len(fields), strings.Join(names, ", "))
	}
	for i := range fields {
		if err := d.setField(v, &fields[i], depth); err != nil {
			return err
		}
	}
	return nil
}

// ClearOmitted sets the fields to zero that are left out when they are zero, if v is a struct.
func ClearOmitted(v reflect.Value) {
	if v.Kind() != reflect.Struct {
		return
	}
	for _, f := range fieldsOf(v.Type()).list {
		if value, present := f.in(v); present && f.omitEmpty {
			value.SetZero()
		}
	}
}

// CheckType fails if values of a type cannot travel, or would lose a field that is not marked with "-".
func CheckType(t reflect.Type) error { return checkType(t, map[reflect.Type]bool{}) }

func hasOwnForm(t reflect.Type) bool {
	f := formOf(t)
	return f.isReference || f.isValuer || f.isText || f.isOpaque
}

func checkType(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] {
		return nil
	}
	seen[t] = true
	if c := formOf(t).codec; c != nil {
		return checkType(c.as, seen)
	}
	if hasOwnForm(t) {
		return checkEmbeddedForm(t)
	}
	switch t.Kind() {
	case reflect.Struct:
		return checkFields(t, seen)
	case reflect.Map:
		if err := checkType(t.Key(), seen); err != nil {
			return err
		}
		return checkType(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return checkType(t.Elem(), seen)
	case reflect.Interface:
		if t.NumMethod() > 0 && !hasRegisteredType(t) {
			return refused("a %s would arrive without its methods; use a concrete type, or call yr.RegisterType first", t)
		}
	case reflect.Chan, reflect.Func, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
		return refused("a %s cannot be passed to another process; pass plain data", t)
	}
	return nil
}

// checkEmbeddedForm refuses a struct that would be written as one of its fields, such as an embedded time.Time.
func checkEmbeddedForm(t reflect.Type) error {
	if t = pointedTo(t); t.Kind() != reflect.Struct || t.NumField() == 1 {
		return nil
	}
	for f := range t.Fields() {
		if f.Anonymous && hasOwnForm(f.Type) {
			return refused("only the embedded %s of a %s would arrive; give that field a name", f.Type, t)
		}
	}
	return nil
}

func checkFields(t reflect.Type, seen map[reflect.Type]bool) error {
	travel, leaves := fieldsOf(t), 0
	for f := range t.Fields() {
		name, _, _ := tagOf(f)
		isFlattened := isFlattened(f)
		switch {
		case name == "-" || f.Name == "_":
			continue
		case !f.IsExported() && !(isFlattened && f.Type.Kind() == reflect.Struct):
			return refused("the field %s of %s would be lost; export it, leave it out with the tag `yr:\"-\"`, or register a codec", f.Name, t)
		case isFlattened && (formOf(pointedTo(f.Type)).isOpaque || formOf(pointedTo(f.Type)).codec != nil):
			return refused("a part of the embedded %s of a %s would be lost; give that field a name", f.Type, t)
		case !isFlattened:
			leaves++
		case f.Type.Kind() == reflect.Pointer:
			leaves += len(fieldsOf(f.Type.Elem()).list)
		default:
			leaves += len(fieldsOf(f.Type).list)
		}
		if err := checkType(f.Type, seen); err != nil {
			return err
		}
	}
	if len(travel.by) < leaves {
		return refused("two fields of %s have the same name, so one would be lost; rename it", t)
	}
	return nil
}
