package portable

// The notes that an encoder adds to interfaces and structs.

import (
	"fmt"
	"reflect"
	"slices"
)

// Writer encodes the values of one session.
type Writer struct {
	Mode Mode

	// OnLoss is for values that must not fail when they are read, such as saved state. It returns the error of a Loss, or
	// nil to go on without that part. Without OnLoss a note describes the loss, and the reader decides.
	OnLoss func(Loss) error
}

// dynamic writes the value of an interface, with a note of its type. needsType says that no mode can read it without.
func (e *encoder) dynamic(v reflect.Value, note noteKind, needsType bool, depth int) error {
	t := v.Type()
	if t == predeclared[t.Kind()] {
		e.mark(note, t.Kind().String())
		return e.structure(v, depth)
	}
	f := formOf(t)
	if e.Mode != Plain && f.codec == nil && t.Implements(errorType) && formOf(errorType).codec != nil && CheckType(t) != nil {
		e.mark(note, errorType.Name())
		return e.reflected(v.Convert(errorType), depth)
	}
	isOneWay := f.isReference || f.isValuer && !reflect.PointerTo(pointedTo(t)).Implements(scannerType)
	if !isOneWay && e.writesNotes() {
		if e.OnLoss != nil && (e.Mode == Exact || needsType) && typeNamed(f.name) != t {
			return refused("%s", unregistered(f.name))
		}
		e.mark(note, f.name)
	}
	return e.reflected(v, depth)
}

// lose reports a part of the next value that is not written.
func (e *encoder) lose(note noteKind, reason string) error {
	switch {
	case !e.writesNotes():
		return nil
	case e.OnLoss == nil:
		e.mark(note, reason)
		return nil
	case note == noteUnexported:
		return refused("%s", reason)
	}
	return e.OnLoss(Loss{Reason: reason})
}

// markOthers adds the notes of a struct's lost and hidden fields.
func (e *encoder) markOthers(v reflect.Value, all *fields, depth int) error {
	for _, f := range all.lost {
		if value, err := v.FieldByIndexErr(f.index); err == nil && !value.IsZero() {
			if err := e.lose(f.note, f.reason); err != nil {
				return err
			}
		}
	}
	nested := e.nested()
	for i := range all.hidden {
		f := &all.hidden[i]
		value, present := f.in(v)
		if !present || e.hide(&nested, f, value, depth) || value.IsZero() {
			continue
		}
		reason := fmt.Sprintf("the field %s of %s cannot travel; give it a codec, or leave it out with the tag `yr:\"-\"`", f.name, f.owner)
		if err := e.lose(noteLost, reason); err != nil {
			return err
		}
	}
	if len(nested.dst) > 0 {
		e.mark(noteHidden, nested.content())
	}
	return nil
}

// hide adds a hidden field to a nested encoder, and reports whether it can travel. A field that has failed is not tried
// again in the same value: a pointer to a parent would fail for each child, and only at the greatest depth.
func (e *encoder) hide(nested *encoder, f *field, value reflect.Value, depth int) bool {
	if f.travels() != nil || slices.Contains(e.failed, f) {
		return false
	}
	before := *nested
	if nested.field(f, value, depth) != nil {
		*nested, e.failed = before, append(e.failed, f)
		return false
	}
	return true
}
