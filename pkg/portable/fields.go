package portable

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// fields are those of a struct, except the ones with the tag `yr:"-"`.
type fields struct {
	list []field // every language gets these
	by   map[string]*field

	hidden []field // have the tag `json:"-"`, so only Go gets them
	lost   []lostField

	isScanner bool // a pointer to the struct is a Scanner
}

type field struct {
	name      string
	index     []int
	omitEmpty bool

	owner    reflect.Type // the struct
	position int          // in its list

	travels func() error // of a hidden field: CheckType of its type
}

// lostField cannot travel, which matters only if it is not zero.
type lostField struct {
	index  []int
	note   noteKind
	reason string
}

// in is the field of v, if it travels: no nil pointer is on the way and it is not to be left out.
func (f *field) in(v reflect.Value) (reflect.Value, bool) {
	if len(f.index) == 1 && !f.omitEmpty {
		return v.Field(f.index[0]), true
	}
	found, err := v.FieldByIndexErr(f.index)
	return found, err == nil && !(f.omitEmpty && found.IsZero())
}

// find is the field of a key, whatever its case if there is none that is written so. A Go sender has the field at the
// key's position, unless it has left out an earlier one.
func (fs *fields) find(key []byte, position int) *field {
	if position < len(fs.list) && fs.list[position].name == string(key) && len(fs.by) == len(fs.list) {
		return &fs.list[position]
	}
	name := string(key)
	if f := fs.by[name]; f != nil {
		return f
	}
	for i := range fs.list {
		if strings.EqualFold(fs.list[i].name, name) {
			return &fs.list[i]
		}
	}
	return nil
}

// findHidden also finds a field that this build no longer hides.
func (fs *fields) findHidden(name string) *field {
	if i := slices.IndexFunc(fs.hidden, func(f field) bool { return f.name == name }); i >= 0 {
		return &fs.hidden[i]
	}
	return fs.by[name]
}

func (fs *fields) hasUnexported() bool {
	return slices.ContainsFunc(fs.lost, func(f lostField) bool { return f.note == noteUnexported })
}

var known sync.Map // reflect.Type: *fields

func fieldsOf(t reflect.Type) *fields {
	if found, ok := known.Load(t); ok {
		return found.(*fields)
	}
	fs := &fields{by: make(map[string]*field), isScanner: reflect.PointerTo(t).Implements(scannerType)}
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := tagOf(f)
		if !f.IsExported() || name == "-" || isFlattened(f) {
			continue // of an embedded struct the fields count, which VisibleFields lists as well
		}
		if name == "" {
			name = f.Name
		}
		fs.list = append(fs.list, field{name: name, index: f.Index, omitEmpty: strings.Contains(options, "omitempty")})
	}
	for i := range fs.list {
		fs.list[i].owner, fs.list[i].position = t, i
		fs.by[fs.list[i].name] = &fs.list[i]
	}
	fs.addOthers(t, []reflect.Type{t}, nil)
	found, _ := known.LoadOrStore(t, fs)
	return found.(*fields)
}

// addOthers finds the hidden and the lost fields in the last of a chain of embedded structs, which index leads to.
func (fs *fields) addOthers(owner reflect.Type, chain []reflect.Type, index []int) {
	for f := range chain[len(chain)-1].Fields() {
		at := slices.Concat(index, f.Index)
		name, _, _ := tagOf(f)
		_, hasOwnTag := f.Tag.Lookup("yr")
		lose := func(note noteKind, advice string) {
			reason := fmt.Sprintf("the field %s of %s would be lost; %s, or leave it out with the tag `yr:\"-\"`", f.Name, owner, advice)
			fs.lost = append(fs.lost, lostField{at, note, reason})
		}
		switch {
		case f.Name == "_" || name == "-" && hasOwnTag || f.Type.PkgPath() == "sync": // a lock is not data
		case isFlattened(f):
			if embedded := pointedTo(f.Type); !slices.Contains(chain, embedded) {
				fs.addOthers(owner, append(slices.Clip(chain), embedded), at)
			}
		case !f.IsExported() && name == "-":
			lose(noteLost, "export it")
		case !f.IsExported():
			lose(noteUnexported, "export it")
		case name == "-" && fs.findHidden(f.Name) == nil:
			travels := sync.OnceValue(func() error { return CheckType(f.Type) })
			fs.hidden = append(fs.hidden, field{name: f.Name, index: at, owner: owner, travels: travels})
		case !slices.ContainsFunc(fs.list, func(listed field) bool { return slices.Equal(listed.index, at) }):
			lose(noteLost, "rename it")
		}
	}
}

func tagOf(f reflect.StructField) (name, options string, tagged bool) {
	tag, ok := f.Tag.Lookup("yr")
	if !ok {
		tag, ok = f.Tag.Lookup("json")
	}
	name, options, _ = strings.Cut(tag, ",")
	return name, options, ok && name != ""
}

// isFlattened reports whether the fields of an embedded struct count as those of the outer struct.
func isFlattened(f reflect.StructField) bool {
	_, _, tagged := tagOf(f)
	return f.Anonymous && !tagged && pointedTo(f.Type).Kind() == reflect.Struct
}

func pointedTo(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
