package portable

// How a decoder applies the notes of a value.

import (
	"encoding/json"
	"reflect"
	"time"
)

var rawMessageType = reflect.TypeFor[json.RawMessage]()

// restore reads a value that has notes.
func (d *decoder) restore(v reflect.Value, t token, depth int) error {
	switch {
	case v.Kind() == reflect.Interface:
		return d.restoreInterface(v, t, depth)
	case v.Kind() == reflect.Pointer && !d.hasCodec(v.Type()):
		return d.restorePointer(v, t, depth)
	}
	if content, found := d.take(noteExact); found {
		if done, err := d.setExact(v, content, depth); done {
			return d.skipAfter(err, t, depth)
		}
	}
	if v.Kind() == reflect.Struct {
		if err := d.reportLosses(); err != nil {
			return err
		}
	}
	return d.setAndAdjust(v, t, depth)
}

func (d *decoder) restorePointer(v reflect.Value, t token, depth int) error {
	d.take(noteOuterType) // it does not describe an interface behind the pointer
	isReference := t.kind == isExtension && t.code == reference
	if isReference || t.kind == isNil && !d.restores(notePointer) {
		return d.setPlain(v, t, depth)
	}
	v.Set(reflect.New(v.Type().Elem()))
	return d.set(v.Elem(), t, depth)
}

func (d *decoder) restoreInterface(v reflect.Value, t token, depth int) error {
	name, found := d.take(noteOuterType)
	hasCodec := d.hasCodec(v.Type())
	if !found && !hasCodec {
		name, found = d.take(noteType)
	}
	if found && (d.Mode == Exact || v.NumMethod() > 0) {
		return d.setAsType(v, string(name), t, depth)
	}
	if found {
		d.converted()
	}
	if hasCodec {
		if content, found := d.take(noteExact); found {
			if done, err := d.setExact(v, content, depth); done {
				return d.skipAfter(err, t, depth)
			}
		}
	} else if reason, found := d.take(noteUnexported); found {
		return unreadable("%s", reason)
	}
	if t.kind == isMap && !hasCodec { // an any gets none of the hidden fields
		if _, found := d.take(noteHidden); found {
			d.converted()
		}
	}
	return d.setAndAdjust(v, t, depth)
}

// setAsType reads a value of a named type into an interface.
func (d *decoder) setAsType(v reflect.Value, name string, t token, depth int) error {
	dynamic := typeNamed(name)
	if dynamic == nil {
		return unreadable("%s", unregistered(name))
	}
	if !dynamic.AssignableTo(v.Type()) {
		return unreadable("a Go %s is no %s", dynamic, v.Type())
	}
	value := reflect.New(dynamic).Elem()
	if err := d.set(value, t, depth); err != nil {
		return err
	}
	v.Set(value)
	return nil
}

func (d *decoder) reportLosses() error {
	for _, kind := range [...]noteKind{noteUnexported, noteLost} {
		for reason, found := d.take(kind); found; reason, found = d.take(kind) {
			if err := d.lose(Loss{Reason: string(reason)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// setAndAdjust reads the plain form of a value, and then makes it nil or gives it a zone.
func (d *decoder) setAndAdjust(v reflect.Value, t token, depth int) error {
	if d.hasCodec(v.Type()) { // the remaining notes describe the codec's value
		return d.setPlain(v, t, depth)
	}
	if v.Type() == rawMessageType { // an empty one is no JSON, so no program relies on it
		if _, wasNil := d.take(noteNil); wasNil {
			v.SetZero()
			return nil
		}
	}
	wasNil := d.restores(noteNil)
	zone, hasZone := d.take(noteZone)
	if err := d.setPlain(v, t, depth); err != nil {
		return err
	}
	value := v
	if v.Kind() == reflect.Interface && !v.IsNil() {
		value = v.Elem()
	}
	switch {
	case wasNil && (value.Kind() == reflect.Slice || value.Kind() == reflect.Map):
		v.Set(reflect.Zero(value.Type()))
	case hasZone && d.Mode != Exact:
		d.converted()
	case hasZone && value.Type() == timeType:
		v.Set(reflect.ValueOf(inZone(value.Interface().(time.Time), zone)))
	}
	return nil
}

// restores reports whether the last token has a note, and the mode applies it.
func (d *decoder) restores(kind noteKind) bool {
	_, found := d.take(kind)
	if found && d.Mode != Exact {
		d.converted()
	}
	return found && d.Mode == Exact
}

func (d *decoder) converted() {
	if d.OnConversion != nil {
		d.OnConversion()
	}
}

// setHidden reads the content of a noteHidden into a struct.
func (d *decoder) setHidden(v reflect.Value, content []byte, depth int) error {
	nested := d.nested(content)
	for len(nested.b) > 0 {
		name, err := nested.next()
		if err != nil {
			return err
		}
		if f := fieldsOf(v.Type()).findHidden(string(name.data)); f != nil {
			err = nested.setField(v, f, depth)
		} else if err = d.lose(Loss{Struct: v.Type(), Field: string(name.data)}); err == nil {
			err = nested.skip(depth)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skip passes over the next value.
func (d *decoder) skip(depth int) error {
	t, err := d.next()
	return d.skipAfter(err, t, depth)
}

// skipAfter passes over the parts of a value, unless there is an error.
func (d *decoder) skipAfter(err error, t token, depth int) error {
	parts := t.n
	if t.kind == isMap {
		parts *= 2
	}
	if parts > 0 && depth >= MaxDepth {
		return unreadable("a value is nested more than %d deep", MaxDepth)
	}
	for ; parts > 0 && err == nil; parts-- {
		err = d.skip(depth + 1)
	}
	return err
}
