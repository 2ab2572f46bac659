package portable

// How each Go type is written, and the codecs with which a program changes that.

import (
	"encoding"
	"errors"
	"net/url"
	"reflect"
	"sync"
)

// form is what has been found out about a type.
type form struct {
	name  string // see typeName
	codec *codec

	isReference bool
	isValuer    bool
	isText      bool // the type itself has MarshalText, so other languages get text
	isOpaque    bool // a struct with unexported fields, which travels through its marshalers
	marshalers  []marshaler
}

type codec struct {
	as     reflect.Type
	encode func(reflect.Value) (reflect.Value, error)
	decode func(reflect.Value) (reflect.Value, error)
}

var (
	forms  sync.Map // reflect.Type: *form
	codecs sync.Map // reflect.Type: *codec

	referenceType = reflect.TypeFor[Reference]()
	valuerType    = reflect.TypeFor[Valuer]()
	textType      = reflect.TypeFor[encoding.TextMarshaler]()
)

// hot: once per value whose type is not predeclared.
func formOf(t reflect.Type) *form {
	if found, ok := forms.Load(t); ok {
		return found.(*form)
	}
	f := &form{name: typeName(t)}
	if c, ok := codecs.Load(t); ok {
		f.codec = c.(*codec)
	}
	if t.Kind() == reflect.Pointer {
		if _, ok := codecs.Load(t.Elem()); ok {
			forms.Store(t, f)
			return f
		}
	}
	if t.Kind() != reflect.Interface {
		f.isReference, f.isValuer, f.isText = t.Implements(referenceType), t.Implements(valuerType), t.Implements(textType)
		f.marshalers = marshalersOf(t)
		f.isOpaque = len(f.marshalers) > 0 && t.Kind() == reflect.Struct && fieldsOf(t).hasUnexported()
	}
	forms.Store(t, f)
	return f
}

// RegisterCodec makes every T travel as a W, and registers T. It must be called before the first T is written or read.
func RegisterCodec[T, W any](encode func(T) (W, error), decode func(W) (T, error)) {
	t := reflect.TypeFor[T]()
	if t == reflect.TypeFor[W]() || t.Name() == "" && t.Kind() != reflect.Pointer || t == predeclared[t.Kind()] {
		panic("yr: a codec is for a named type or a pointer, and converts it to another type, not " + t.String())
	}
	codecs.Store(t, &codec{reflect.TypeFor[W](), reflectedFunc(encode), reflectedFunc(decode)})
	forms.Clear()
	RegisterType(t)
}

func reflectedFunc[A, R any](convert func(A) (R, error)) func(reflect.Value) (reflect.Value, error) {
	return func(v reflect.Value) (reflect.Value, error) {
		argument, _ := reflect.TypeAssert[A](v) // a nil interface stays nil
		result, err := convert(argument)
		return reflect.ValueOf(&result).Elem(), err
	}
}

// coded writes a value through its codec.
func (e *encoder) coded(c *codec, v reflect.Value, depth int) error {
	if isNilReference(v) {
		e.dst = append(e.dst, nothing)
		return nil
	}
	converted, err := c.encode(v)
	if err != nil {
		return refused("the codec of %s has failed: %v", v.Type(), err)
	}
	if e.Mode == Compatible && v.Kind() == reflect.Interface { // other languages got the fields of an error from yr 0.5
		if fields, err := Append(nil, v.Interface(), nil); err == nil {
			nested := e.nested()
			if err := nested.reflected(converted, depth+1); err != nil {
				return err
			}
			e.markExact(byCodec, nested.content())
			e.dst = append(e.dst, fields...)
			return nil
		}
	}
	return e.reflected(converted, depth+1)
}

func isNilReference(v reflect.Value) bool {
	return (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && v.IsNil()
}

func (d *decoder) hasCodec(t reflect.Type) bool {
	return d.Mode != Plain && t != predeclared[t.Kind()] && formOf(t).codec != nil
}

// setCoded reads a value through its codec.
func (d *decoder) setCoded(v reflect.Value, t token, depth int) error {
	if t.kind == isNil && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) {
		v.SetZero()
		return nil
	}
	if depth >= MaxDepth {
		return unreadable("a value is nested more than %d deep", MaxDepth)
	}
	c := formOf(v.Type()).codec
	converted := reflect.New(c.as).Elem()
	if err := d.set(converted, t, depth+1); err != nil {
		return err
	}
	value, err := c.decode(converted)
	if err != nil {
		return unreadable("the codec of %s has failed: %v", v.Type(), err)
	}
	v.Set(value)
	return nil
}

// The user is the only part of a url.URL that has unexported fields.
func init() {
	RegisterCodec(func(user url.Userinfo) ([]string, error) {
		if password, isSet := user.Password(); isSet {
			return []string{user.Username(), password}, nil
		}
		return []string{user.Username()}, nil
	}, func(parts []string) (url.Userinfo, error) {
		switch len(parts) {
		case 1:
			return *url.User(parts[0]), nil
		case 2:
			return *url.UserPassword(parts[0], parts[1]), nil
		}
		return url.Userinfo{}, errors.New("expected a name, or a name and a password")
	})
}
