package portable

import (
	"reflect"
	"strings"
	"sync"
)

// fields are those of a struct that travel.
type fields struct {
	list []field
	by   map[string]*field

	isScanner bool // a pointer to the struct is a Scanner
}

type field struct {
	name      string
	index     []int
	omitEmpty bool

	owner    reflect.Type // the struct
	position int          // in its list
}

// in is the field of v, if it travels: no nil pointer is on the way and it is not to be left out.
func (f *field) in(v reflect.Value) (reflect.Value, bool) {
	found, err := v.FieldByIndexErr(f.index)
	return found, err == nil && !(f.omitEmpty && found.IsZero())
}

// find is the field of a name, whatever its case if there is none that is written so.
func (fs *fields) find(name string) *field {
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

var known sync.Map // reflect.Type: *fields

func fieldsOf(t reflect.Type) *fields {
	if found, ok := known.Load(t); ok {
		return found.(*fields)
	}
	fs := &fields{by: make(map[string]*field), isScanner: reflect.PointerTo(t).Implements(scannerType)}
	for _, f := range reflect.VisibleFields(t) {
		name, options, tagged := tagOf(f)
		if !f.IsExported() || name == "-" || f.Anonymous && !tagged && isStruct(f.Type) {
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
	found, _ := known.LoadOrStore(t, fs)
	return found.(*fields)
}

func tagOf(f reflect.StructField) (name, options string, tagged bool) {
	tag, ok := f.Tag.Lookup("yr")
	if !ok {
		tag, ok = f.Tag.Lookup("json")
	}
	name, options, _ = strings.Cut(tag, ",")
	return name, options, ok && name != ""
}

func isStruct(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct
}
