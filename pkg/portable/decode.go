package portable

import (
	"bytes"
	"encoding"
	"math"
	"reflect"
	"time"

	"yr/pkg/yr"
)

// Decode reads one value into what `into` points to. In an `any` arrive nil, bool, int64 (uint64
// where it does not fit), float64, string, []byte, []any, map[string]any (map[any]any if some key
// is no text; one of bytes is a string), time.Time, and for a reference what refer makes of it. Nothing of b is kept.
//
// hot: once per result.
func Decode(b []byte, into any, refer func(yr.ID) any) error {
	return Reader{Refer: refer}.decode(b, nil, into)
}

func (r Reader) decode(b, notes []byte, into any) error {
	d := r.decoder(b, notes)
	var err error
	switch p := into.(type) {
	case *any:
		*p, err = d.any(0)
	default:
		v := reflect.ValueOf(into)
		if v.Kind() != reflect.Pointer || v.IsNil() {
			return refused("a value cannot be read into a %T; pass a pointer", into)
		}
		err = d.into(v.Elem(), 0)
	}
	if err == nil && len(d.b) > 0 {
		err = unreadable("%d bytes follow a value", len(d.b))
	}
	return err
}

type decoder struct {
	Reader
	noteReader
	b     []byte
	field *field // the innermost one that is being read

	ignoresText bool // the next value is a structure, so its type's UnmarshalText is not used
}

// kind says what a value is; its parts, or bytes, follow.
type kind uint8

const (
	isNil kind = iota
	isBool
	isInt  // token.number, negative
	isUint // token.number
	isFloat
	isText
	isBytes
	isArray
	isMap
	isExtension
)

var kindNames = [...]string{"None", "a bool", "an int", "an int", "a float", "a str", "bytes", "a list", "a dict", "an extension"}

// token is the head of a value.
type token struct {
	kind   kind
	number uint64 // an integer, a bool, or the bits of a float
	n      int    // parts
	data   []byte // of text, bytes and extensions
	code   int8   // of an extension
}

func (t token) String() string {
	if t.kind == isExtension {
		switch t.code {
		case reference:
			return "a reference"
		case timestamp:
			return "a datetime"
		}
	}
	return kindNames[t.kind]
}

var errShort = unreadable("a value is cut short")

func (d *decoder) next() (t token, err error) {
	if len(d.b) == 0 {
		return t, errShort
	}
	if d.here = nil; len(d.ahead) > 0 {
		if err := d.findNotes(len(d.b)); err != nil {
			return t, err
		}
	}
	c := d.b[0]
	d.b = d.b[1:]
	switch {
	case c < fixMap:
		return token{kind: isUint, number: uint64(c)}, nil
	case c < fixArray:
		return token{kind: isMap, n: int(c & 15)}, nil
	case c < fixStr:
		return token{kind: isArray, n: int(c & 15)}, nil
	case c < nothing:
		return d.sized(isText, uint64(c&31))
	case c >= negative:
		return token{kind: isInt, number: uint64(int8(c))}, nil //nolint:gosec // two's complement on purpose
	}
	switch c {
	case nothing:
		return token{}, nil
	case no, yes:
		return token{kind: isBool, number: uint64(c & 1)}, nil
	case float32_:
		n, err := d.number(4)
		return token{kind: isFloat, number: math.Float64bits(float64(math.Float32frombits(uint32(n))))}, err //nolint:gosec // 4 bytes
	case float64_:
		n, err := d.number(8)
		return token{kind: isFloat, number: n}, err
	case uint8_, uint16_, uint32_, uint64_:
		n, err := d.number(1 << (c - uint8_))
		return token{kind: isUint, number: n}, err
	case int8_, int16_, int32_, int64_:
		size := 1 << (c - int8_)
		n, err := d.number(size)
		shift := 64 - 8*size
		if signed := int64(n<<shift) >> shift; signed < 0 { //nolint:gosec // two's complement on purpose
			return token{kind: isInt, number: uint64(signed)}, err
		}
		return token{kind: isUint, number: n}, err
	case bin8, bin16, bin32:
		return d.long(isBytes, 1<<(c-bin8))
	case str8, str16, str32:
		return d.long(isText, 1<<(c-str8))
	case array16, array32:
		return d.parts(isArray, 2<<(c-array16))
	case map16, map32:
		return d.parts(isMap, 2<<(c-map16))
	case ext8, ext16, ext32:
		n, err := d.number(1 << (c - ext8))
		if err != nil {
			return t, err
		}
		return d.extension(n)
	}
	if c >= fixExt1 && c <= fixExt16 {
		return d.extension(1 << (c - fixExt1))
	}
	return t, unreadable("%#x begins no value", c)
}

func (d *decoder) number(size int) (n uint64, err error) {
	if len(d.b) < size {
		return 0, errShort
	}
	for _, c := range d.b[:size] {
		n = n<<8 | uint64(c)
	}
	d.b = d.b[size:]
	return n, nil
}

func (d *decoder) long(k kind, size int) (token, error) {
	n, err := d.number(size)
	if err != nil {
		return token{}, err
	}
	return d.sized(k, n)
}

func (d *decoder) sized(k kind, n uint64) (token, error) {
	if uint64(len(d.b)) < n {
		return token{}, errShort
	}
	t := token{kind: k, data: d.b[:n]}
	d.b = d.b[n:]
	return t, nil
}

// parts reads how many there are. Each has a byte at least, so that a wrong number costs no memory.
func (d *decoder) parts(k kind, size int) (token, error) {
	n, err := d.number(size)
	if err == nil && n > uint64(len(d.b)) {
		err = errShort
	}
	return token{kind: k, n: int(n)}, err //nolint:gosec // checked
}

func (d *decoder) extension(n uint64) (token, error) {
	code, err := d.number(1)
	if err != nil {
		return token{}, err
	}
	t, err := d.sized(isExtension, n)
	t.code = int8(code) //nolint:gosec // two's complement on purpose
	return t, err
}

// ---- into any

func (d *decoder) any(depth int) (any, error) {
	t, err := d.next()
	if err != nil {
		return nil, err
	}
	if d.here != nil {
		restored := new(any)
		err := d.restore(reflect.ValueOf(restored).Elem(), t, depth)
		return *restored, err
	}
	return d.anyOf(t, depth)
}

func (d *decoder) anyOf(t token, depth int) (any, error) {
	switch t.kind {
	case isNil:
		return nil, nil
	case isBool:
		return t.number != 0, nil
	case isUint:
		if t.number > math.MaxInt64 {
			return t.number, nil
		}
		return int64(t.number), nil
	case isInt:
		return int64(t.number), nil //nolint:gosec // two's complement on purpose
	case isFloat:
		return math.Float64frombits(t.number), nil
	case isText:
		return string(t.data), nil
	case isBytes:
		return bytes.Clone(t.data), nil
	case isExtension:
		return d.special(t)
	}
	if depth >= MaxDepth {
		return nil, unreadable("a value is nested more than %d deep", MaxDepth)
	}
	if t.kind == isArray {
		list := make([]any, t.n)
		for i := range list {
			var err error
			if list[i], err = d.any(depth + 1); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	return d.mapping(t.n, depth+1)
}

// mapping has keys that are text unless one is not.
func (d *decoder) mapping(n, depth int) (any, error) {
	named := make(map[string]any, n)
	for i := range n {
		key, err := d.next()
		if err != nil {
			return nil, err
		}
		if key.kind != isText {
			return d.mixed(named, key, n-i, depth)
		}
		if named[string(key.data)], err = d.any(depth); err != nil {
			return nil, err
		}
	}
	return named, nil
}

func (d *decoder) mixed(named map[string]any, first token, left, depth int) (any, error) {
	all := make(map[any]any, len(named)+left)
	for key, value := range named {
		all[key] = value
	}
	for i := range left {
		t := first
		if i > 0 {
			var err error
			if t, err = d.next(); err != nil {
				return nil, err
			}
		}
		key, err := d.anyOf(t, depth)
		if err != nil {
			return nil, err
		}
		if b, ok := key.([]byte); ok {
			key = string(b)
		}
		if key != nil && !reflect.TypeOf(key).Comparable() {
			return nil, unreadable("%s is a key, which no map of Go can have", t)
		}
		if all[key], err = d.any(depth); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// special is a reference or a point in time.
func (d *decoder) special(t token) (any, error) {
	switch {
	case t.code == timestamp:
		return timeOf(t.data)
	case t.code == reference && len(t.data) == yr.IDLen && d.Refer != nil:
		return d.Refer(yr.ID(t.data)), nil
	}
	return nil, unreadable("an extension of type %d with %d bytes is not known", t.code, len(t.data))
}

func timeOf(b []byte) (time.Time, error) {
	var seconds, ns uint64
	switch len(b) {
	case 4:
		seconds = uint64(be.Uint32(b))
	case 8:
		both := be.Uint64(b)
		seconds, ns = both&(1<<34-1), both>>34
	case 12:
		ns, seconds = uint64(be.Uint32(b)), be.Uint64(b[4:])
	default:
		return time.Time{}, unreadable("a point in time has %d bytes", len(b))
	}
	if ns >= 1e9 {
		return time.Time{}, unreadable("a point in time has %d nanoseconds", ns)
	}
	return time.Unix(int64(seconds), int64(ns)).UTC(), nil
}

// ---- into a type

func (d *decoder) into(v reflect.Value, depth int) error {
	t, err := d.next()
	if err != nil {
		return err
	}
	return d.set(v, t, depth)
}

var unmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()

func (d *decoder) set(v reflect.Value, t token, depth int) error {
	if d.here != nil {
		return d.restore(v, t, depth)
	}
	return d.setPlain(v, t, depth)
}

// setPlain does not apply the notes of t itself.
func (d *decoder) setPlain(v reflect.Value, t token, depth int) error {
	readsText := !d.ignoresText
	d.ignoresText = false
	if t.kind > isNil && t.kind <= isText && v.Kind() != reflect.Float32 && v.Type() == predeclared[v.Kind()] {
		return setScalar(v, t)
	}
	if d.hasCodec(v.Type()) {
		return d.setCoded(v, t, depth)
	}
	if t.kind == isNil {
		return d.setNone(v)
	}
	if v.Kind() == reflect.Struct && fieldsOf(v.Type()).isScanner {
		return d.scan(v, t, depth)
	}
	isReference := t.kind == isExtension && t.code == reference
	if v.Kind() == reflect.Pointer && !isReference {
		v.Set(reflect.New(v.Type().Elem()))
		return d.set(v.Elem(), t, depth)
	}
	if t.kind == isExtension || v.Kind() == reflect.Interface {
		found, err := d.anyOf(t, depth)
		if err != nil {
			return err
		}
		for v.Kind() == reflect.Pointer && !reflect.TypeOf(found).AssignableTo(v.Type()) {
			v.Set(reflect.New(v.Type().Elem()))
			v = v.Elem()
		}
		if !reflect.TypeOf(found).AssignableTo(v.Type()) {
			if scanner, ok := v.Addr().Interface().(Scanner); ok {
				return scanner.ScanPortable(found, d.Owner)
			}
			return mismatch(t, v)
		}
		v.Set(reflect.ValueOf(found))
		return nil
	}
	if t.kind == isText && readsText && v.CanAddr() && v.Addr().Type().Implements(unmarshalerType) {
		if err := v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText(t.data); err != nil {
			return unreadable("%.40q is no %s: %v", t.data, v.Type(), err)
		}
		return nil
	}
	switch t.kind {
	case isArray, isMap:
		if depth >= MaxDepth {
			return unreadable("a value is nested more than %d deep", MaxDepth)
		}
		if t.kind == isArray {
			return d.setList(v, t, depth+1)
		}
		return d.setMap(v, t, depth+1)
	}
	if number := math.Float64frombits(t.number); t.kind == isFloat && v.Kind() == reflect.Float32 && v.OverflowFloat(number) {
		if err := d.lose(Loss{Reason: "a float is too large for a Go float32; use a float64"}); err != nil {
			return err
		}
	}
	return setScalar(v, t)
}

func mismatch(t token, v reflect.Value) error {
	return unreadable("%s does not fit into a Go %s", t, v.Type())
}

func setScalar(v reflect.Value, t token) error {
	switch v.Kind() {
	case reflect.Bool:
		if t.kind == isBool {
			v.SetBool(t.number != 0)
			return nil
		}
	case reflect.String:
		if t.kind == isText {
			v.SetString(string(t.data))
			return nil
		}
	case reflect.Float32, reflect.Float64:
		switch t.kind {
		case isFloat:
			v.SetFloat(math.Float64frombits(t.number))
			return nil
		case isInt:
			v.SetFloat(float64(int64(t.number))) //nolint:gosec // two's complement on purpose
			return nil
		case isUint:
			v.SetFloat(float64(t.number))
			return nil
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		if n := int64(t.number); t.kind == isInt || t.kind == isUint && n >= 0 { //nolint:gosec // the sign is looked at
			if v.OverflowInt(n) {
				return unreadable("%d does not fit into a Go %s", n, v.Type())
			}
			v.SetInt(n)
			return nil
		}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		if t.kind == isUint {
			if v.OverflowUint(t.number) {
				return unreadable("%d does not fit into a Go %s", t.number, v.Type())
			}
			v.SetUint(t.number)
			return nil
		}
	case reflect.Slice, reflect.Array:
		if t.kind == isBytes && v.Type().Elem().Kind() == reflect.Uint8 {
			return setBytes(v, t.data)
		}
	}
	return mismatch(t, v)
}

func setBytes(v reflect.Value, data []byte) error {
	if v.Kind() == reflect.Slice {
		v.SetBytes(append([]byte{}, data...)) // unlike make, this does not clear the memory first
		return nil
	}
	if v.Len() != len(data) {
		return unreadable("%d bytes do not fit into a Go %s", len(data), v.Type())
	}
	copy(v.Bytes(), data)
	return nil
}

func (d *decoder) setList(v reflect.Value, t token, depth int) error {
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), t.n, t.n))
	case reflect.Array:
		if v.Len() != t.n {
			return unreadable("a list of %d does not fit into a Go %s", t.n, v.Type())
		}
	case reflect.Struct:
		return d.setByPosition(v, t, depth)
	default:
		return mismatch(t, v)
	}
	first := 0
	if codec, ok := numberCodecOf(v); ok {
		escaping := decoder{b: d.b} // so that d stays on the stack
		first = codec.read(&escaping, v)
		d.b = escaping.b
	}
	for i := first; i < t.n; i++ {
		if err := d.into(v.Index(i), depth); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) setMap(v reflect.Value, t token, depth int) error {
	switch v.Kind() {
	case reflect.Struct:
		return d.setStruct(v, t, depth)
	case reflect.Map:
	default:
		return mismatch(t, v)
	}
	made := reflect.MakeMapWithSize(v.Type(), t.n)
	for range t.n {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if err := d.into(key, depth); err != nil {
			return err
		}
		if !key.Comparable() {
			return unreadable("a list or a dict is a key, which no map of Go can have")
		}
		if err := d.into(value, depth); err != nil {
			return err
		}
		made.SetMapIndex(key, value)
	}
	v.Set(made)
	return nil
}

// setStruct leaves fields alone of which nothing was said. A key without a field of its own is a Loss.
func (d *decoder) setStruct(v reflect.Value, t token, depth int) error {
	if hidden, found := d.take(noteHidden); found {
		if err := d.setHidden(v, hidden, depth); err != nil {
			return err
		}
	}
	fs := fieldsOf(v.Type())
	isSet := make([]bool, 128) // on the stack
	if len(fs.list) > len(isSet) {
		isSet = make([]bool, len(fs.list))
	}
	for i := range t.n {
		key, err := d.next()
		if err != nil {
			return err
		}
		if key.kind != isText {
			return unreadable("%s is a key, and a Go %s has names only", key, v.Type())
		}
		f := fs.find(key.data, i)
		if f == nil {
			if err := d.lose(Loss{Struct: v.Type(), Field: string(key.data)}); err != nil {
				return err
			}
			if err := d.skip(depth); err != nil {
				return err
			}
			continue
		}
		if isSet[f.position] {
			if err := d.lose(Loss{Struct: v.Type(), Field: f.name, Repeated: true}); err != nil {
				return err
			}
		}
		isSet[f.position] = true
		if err := d.setField(v, f, depth); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) setField(v reflect.Value, f *field, depth int) error {
	outer := d.field
	d.field = f
	if d.ReplacesFields && outer == nil {
		reach(v, f.index).SetZero()
	}
	if err := d.into(reach(v, f.index), depth); err != nil {
		return yr.E(f.name, yr.Deserialization, "%v", err)
	}
	d.field = outer
	return nil
}

// reach finds a field, making what embedded pointers lead to.
func reach(v reflect.Value, index []int) reflect.Value {
	for i, at := range index {
		if i > 0 && v.Kind() == reflect.Pointer {
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(at)
	}
	return v
}
