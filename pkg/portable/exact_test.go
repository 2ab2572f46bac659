package portable_test

// Generated Go types and values, from a Go writer to a Go reader.

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"yr/pkg/portable"
)

type (
	masked  string                   // its text hides it
	rounded float64                  // its text comes back as another number
	level   int                      // its text comes back equal
	date    struct{ time.Time }      // gets the methods of a time
	cents   struct{ amount int }     // has a codec
	stack   struct{ items []string } // has only JSON's methods
	secret  struct{ text string }    // cannot come back
	square  struct{ Side int }
	shape   interface{ Area() int }
)

func (masked) MarshalText() ([]byte, error)    { return []byte("***"), nil }
func (secret) MarshalText() ([]byte, error)    { return []byte("***"), nil }
func (s *secret) UnmarshalText(b []byte) error { s.text = string(b); return nil }
func (r rounded) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%.1f", float64(r)), nil }
func (l level) MarshalText() ([]byte, error)   { return fmt.Appendf(nil, "L%d", int(l)), nil }
func (s stack) MarshalJSON() ([]byte, error)   { return json.Marshal(s.items) }
func (s *stack) UnmarshalJSON(b []byte) error  { return json.Unmarshal(b, &s.items) }
func (s square) Area() int                     { return s.Side * s.Side }

func (r *rounded) UnmarshalText(b []byte) error {
	_, err := fmt.Sscan(string(b), (*float64)(r))
	return err
}

func (l *level) UnmarshalText(b []byte) error {
	_, err := fmt.Sscanf(string(b), "L%d", (*int)(l))
	return err
}

func init() {
	portable.RegisterCodec(
		func(c cents) (string, error) { return strconv.Itoa(c.amount), nil },
		func(text string) (c cents, err error) { c.amount, err = strconv.Atoi(text); return c, err })
	portable.RegisterCodec(
		func(err error) (string, error) { return err.Error(), nil },
		func(text string) (error, error) { return errors.New(text), nil })
	for _, values := range leaves {
		portable.RegisterType(values.Type().Elem())
	}
	portable.RegisterType(reflect.TypeFor[square]())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func of[T any](values ...T) reflect.Value { return reflect.ValueOf(values) }

var (
	berlin = must(time.LoadLocation("Europe/Berlin"))
	times  = []time.Time{
		{}, time.Now(), time.Date(2026, 3, 1, 0, 0, 0, 1, time.FixedZone("JST", 9*3600)), time.Unix(1<<33, 0).In(berlin),
		time.Date(1880, 1, 1, 0, 0, 0, 0, berlin), time.Unix(5, 0).In(time.FixedZone("CET", 3600)), time.Unix(5, 0).UTC(),
	}

	// leaves are slices of sample values. The keyTypes come first.
	leaves = []reflect.Value{
		of("", "é", strings.Repeat("x", 300)), of(0, -33, 192, math.MaxInt64), of[uint8](0, 0xc0), of(false, true),
		of[masked]("", "t0k3n", "other"), of[level](0, 3), of(netip.Addr{}, netip.MustParseAddr("fe80::1%lo")),
		of(cents{}, cents{499}), of[int64](0, math.MinInt64), of[uint64](1, math.MaxUint64), of[rounded](0, 0.25),
		of[float32](0, 0.1), of(0.1, math.Inf(-1)), of[uintptr](7), of(0, 90*time.Second), of(times...),
		of(date{}, date{times[1]}, date{times[3]}), of(nil, []byte{}, []byte{0xc0}, make([]byte, 70_000)),
		of(nil, []float64{}, make([]float64, 70_000)), of(nil, json.RawMessage(`{"a": 1}`)),
		of(nil, net.IP{10, 0, 0, 1}, net.ParseIP("10.0.0.1")), of(stack{}, stack{[]string{"a"}}),
		of(big.Int{}, *new(big.Int).Lsh(big.NewInt(-3), 100)), of(nil, big.NewInt(0)), of(big.NewFloat(0.1)),
		of(*big.NewRat(1, 3)), of(nil, regexp.MustCompile("a+")), of(struct{}{}),
		of(url.URL{}, *must(url.Parse("https://ada:@example.com/a%2Fb?")), *must(url.Parse("ssh://ada@host"))),
		of(nil, errors.New("sold out"), fmt.Errorf("read: %w", net.ErrClosed)), of[shape](nil, square{2}, &square{3}),
		of(nil, &timestamppb.Timestamp{}, timestamppb.Now()), of(&emptypb.Empty{}),
		of(structpb.NewNullValue(), must(structpb.NewValue(map[string]any{"list": []any{1, "a"}}))),
	}
)

const keyTypes = 8

// equality is reflect.DeepEqual, except for the types that have their own. A time must also keep its zone.
var equality = cmp.Options{
	cmp.Exporter(func(reflect.Type) bool { return true }),
	cmp.Comparer(func(a, b time.Time) bool {
		const later = 180 * 24 * time.Hour
		return a.Equal(b) && a.Location().String() == b.Location().String() &&
			a.Round(0).Add(later).String() == b.Round(0).Add(later).String()
	}),
	cmp.Comparer(func(a, b big.Int) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b big.Rat) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b big.Float) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b []float64) bool { return slices.Equal(a, b) && (a == nil) == (b == nil) }),
	cmp.Comparer(func(a, b []byte) bool { return slices.Equal(a, b) && (a == nil) == (b == nil) }),
	cmp.FilterValues(func(a, b any) bool { return isError(a) && isError(b) },
		cmp.Comparer(func(a, b any) bool { return fmt.Sprint(a) == fmt.Sprint(b) })),
	cmp.Comparer(func(a, b proto.Message) bool { return reflect.TypeOf(a) == reflect.TypeOf(b) && proto.Equal(a, b) }),
}

func isError(value any) bool {
	_, ok := value.(error)
	return ok
}

var anyType = reflect.TypeFor[any]()

// drawType registers the structs that it makes, so that an any can hold them.
func drawType(t *rapid.T, depth int) reflect.Type {
	if depth == 0 {
		return rapid.SampledFrom(leaves).Draw(t, "leaf").Type().Elem()
	}
	inner := drawType(t, rapid.IntRange(0, depth-1).Draw(t, "depth"))
	switch rapid.SampledFrom([]string{"struct", "pointer", "slice", "map", "any", "array"}).Draw(t, "kind") {
	case "pointer":
		return reflect.PointerTo(inner)
	case "slice":
		return reflect.SliceOf(inner)
	case "array":
		return reflect.ArrayOf(2, inner)
	case "map":
		return reflect.MapOf(rapid.SampledFrom(leaves[:keyTypes]).Draw(t, "key").Type().Elem(), inner)
	case "any":
		return anyType
	}
	return structOf(drawFields(t, depth-1))
}

func drawFields(t *rapid.T, depth int) (fields []reflect.StructField) {
	for i := range rapid.IntRange(1, 4).Draw(t, "fields") {
		tag := rapid.SampledFrom([]string{"", `json:"-"`, `json:",omitempty"`, `yr:"field%d"`}).Draw(t, "tag")
		fields = append(fields, reflect.StructField{
			Name: fmt.Sprint("Field", i), Type: drawType(t, depth),
			Tag: reflect.StructTag(strings.ReplaceAll(tag, "%d", strconv.Itoa(i))),
		})
	}
	return fields
}

// structOf adds a field, because a struct of which other languages would get nothing is refused.
func structOf(fields []reflect.StructField) reflect.Type {
	made := reflect.StructOf(append(slices.Clip(fields), reflect.StructField{Name: "ID", Type: reflect.TypeFor[int]()}))
	portable.RegisterType(made)
	return made
}

func drawValue(t *rapid.T, typ reflect.Type) reflect.Value {
	v := reflect.New(typ).Elem()
	if i := slices.IndexFunc(leaves, func(values reflect.Value) bool { return values.Type().Elem() == typ }); i >= 0 {
		v.Set(leaves[i].Index(rapid.IntRange(0, leaves[i].Len()-1).Draw(t, "sample")))
		return v
	}
	size := rapid.IntRange(-1, 2).Draw(t, "size")
	switch kind := typ.Kind(); {
	case kind == reflect.Struct && typ.Name() == "":
		for _, field := range v.Fields() {
			field.Set(drawValue(t, field.Type()))
		}
	case size < 0:
	case kind == reflect.Pointer:
		v.Set(drawValue(t, typ.Elem()).Addr())
	case kind == reflect.Interface:
		v.Set(drawValue(t, drawType(t, size)))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(typ))
		for range size {
			v.SetMapIndex(drawValue(t, typ.Key()), drawValue(t, typ.Elem()))
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(typ, size, size))
		fallthrough
	default:
		for i := range v.Len() {
			v.Index(i).Set(drawValue(t, typ.Elem()))
		}
	}
	return v
}

func refuse(loss portable.Loss) error { return errors.New(loss.String()) }

var exact = portable.Reader{Mode: portable.Exact, OnLoss: refuse}

// paths write a value as the SDK does, and read it into a settable value.
var paths = map[string]func(r portable.Reader, value any, into reflect.Value) error{
	"argument": func(r portable.Reader, value any, into reflect.Value) error {
		var draft portable.Draft
		if err := draft.SetArguments(r.Mode, true, []any{1, value}, nil); err != nil {
			return err
		}
		named := draft.Named([20]byte{})
		named.Flatten()
		return r.Arguments(named.Bytes, nil, []reflect.Value{reflect.New(anyType).Elem(), into})
	},
	"object": func(r portable.Reader, value any, into reflect.Value) error {
		var draft portable.Draft
		if err := draft.Set(r.Mode, value, nil); err != nil {
			return err
		}
		draft.Flatten()
		return r.Serialized(draft.Bytes, into.Addr().Interface())
	},
	"state": func(r portable.Reader, value any, into reflect.Value) error {
		holder := func(v reflect.Value) reflect.Value {
			pointer := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "State", Type: v.Type()}}))
			pointer.Elem().Field(0).Set(v)
			return pointer
		}
		saved := reflect.ValueOf(&value).Elem()
		if value != nil && into.Kind() != reflect.Interface {
			saved = saved.Elem()
		} else if value != nil {
			saved = saved.Elem().Convert(into.Type())
		}
		state, err := portable.Writer{Mode: r.Mode, OnLoss: r.OnLoss}.AppendSerialized(nil, holder(saved).Interface(), nil)
		if err != nil {
			return err
		}
		loaded := holder(into)
		err = r.Serialized(state, loaded.Interface())
		into.Set(loaded.Elem().Field(0))
		return err
	},
}

func TestGeneratedValuesArriveEqual(t *testing.T) {
	for name, path := range paths {
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			for range 5 {
				typ := drawType(t, rapid.IntRange(0, 4).Draw(t, "depth"))
				require.NoError(t, portable.CheckType(typ))
				sent, arrived := drawValue(t, typ), reflect.New(typ).Elem()
				require.NoError(t, path(exact, sent.Interface(), arrived), "%s", typ)
				require.Empty(t, cmp.Diff(sent.Interface(), arrived.Interface(), equality), "%s", typ)
			}
		}))
	}
}

func TestAChangedTypeKeepsItsFieldsOrNamesOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := drawFields(t, 1)
		after := rapid.Permutation(before).Draw(t, "order")
		change, changed := rapid.SampledFrom([]string{"add", "remove", "rename"}).Draw(t, "change"), after[0]
		if change != "add" {
			after = after[1:]
		}
		if change != "remove" {
			after = append(after, reflect.StructField{Name: "Other", Type: changed.Type})
		}
		sent, arrived := drawValue(t, structOf(before)), reflect.New(structOf(after)).Elem()
		err := paths["object"](exact, sent.Interface(), arrived)
		if err != nil {
			require.NotEqual(t, "add", change, err)
			require.Contains(t, strings.ToLower(err.Error()), strings.ToLower(changed.Name))
			return
		}
		for _, f := range before {
			want, got := sent.FieldByName(f.Name), arrived.FieldByName(f.Name)
			if got.IsValid() {
				require.Empty(t, cmp.Diff(want.Interface(), got.Interface(), equality))
			} else {
				require.True(t, want.IsZero(), "%s is lost", f.Name)
			}
		}
	})
}

// Readers of yr 0.5 and of other languages know no notes.
func TestNotesDoNotChangeWhatOthersRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := drawValue(t, drawType(t, rapid.IntRange(0, 3).Draw(t, "depth"))).Interface()
		var before, now any
		plain := portable.Reader{}
		if paths["object"](plain, value, reflect.ValueOf(&before).Elem()) != nil || strings.Contains(fmt.Sprint(before), "***") {
			return // yr 0.5 could not send it, or a map has equal keys
		}
		var draft portable.Draft
		require.NoError(t, draft.Set(portable.Compatible, value, nil))
		draft.Flatten()
		require.NoError(t, plain.Serialized(draft.Bytes, &now))
		require.Empty(t, cmp.Diff(before, now, equality))
	})
}

func TestDamagedNotesDoNotPanic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		typ := drawType(t, 3)
		var draft portable.Draft
		require.NoError(t, draft.Set(portable.Exact, drawValue(t, typ).Interface(), nil))
		draft.Flatten()
		for range 20 {
			damaged := slices.Clone(draft.Bytes)
			damaged[len(damaged)-1-rapid.IntRange(0, min(200, len(damaged)-1)).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
			_ = exact.Serialized(damaged, reflect.New(typ).Interface())
		}
	})
}

type node struct {
	Name     string
	Parent   *node `json:"-"`
	Children []*node
}

type unknown struct{ N int }

func TestWhatCannotArriveEqualIsRefusedWithItsField(t *testing.T) {
	type private struct{ Currency, cents string }
	type shadowing struct {
		unknown
		N int
	}
	portable.RegisterType(reflect.TypeFor[private]())
	portable.RegisterType(reflect.TypeFor[shadowing]())
	root := &node{Name: "root"}
	root.Children = []*node{{Name: "a", Parent: root}, {Name: "b", Parent: root}}
	for _, row := range []struct {
		value       any
		want        string
		worksBefore bool // in the mode Compatible, which reports the loss
	}{
		{struct{ Price any }{private{"EUR", "499"}}, "the field cents", false},
		{struct{ Note string }{"\xff"}, "Note: ", false},
		{struct{ Extra any }{unknown{1}}, "Extra: ", true},
		{struct{ Extra any }{shadowing{unknown{1}, 2}}, "the field N", true},
		{struct{ Key secret }{secret{"s3"}}, "Key: ", true},
		{root, "the field Parent", true},
		{struct {
			N    int
			Done chan int `json:"-"`
		}{1, make(chan int)}, "the field Done", true},
	} {
		for name, path := range paths {
			into := reflect.New(reflect.TypeOf(row.value)).Elem()
			require.ErrorContains(t, path(exact, row.value, into), row.want, name)
			err := path(portable.Reader{Mode: portable.Compatible, OnLoss: func(portable.Loss) error { return nil }}, row.value, into)
			require.Equal(t, row.worksBefore, err == nil, "%s %s: %v", name, row.want, err)
		}
	}
}

func BenchmarkArguments(b *testing.B) {
	type order struct {
		ID    int
		Name  string
		Tags  []string
		Lines []square
	}
	for name, value := range map[string]any{"int": 7, "struct": order{1, "ada", nil, make([]square, 10)}} {
		for _, mode := range []portable.Mode{portable.Plain, portable.Exact} {
			b.Run(fmt.Sprint(name, "/mode=", mode), func(b *testing.B) {
				var draft portable.Draft
				sent, into := []any{value}, []reflect.Value{reflect.New(reflect.TypeOf(value)).Elem()}
				b.ReportAllocs()
				for b.Loop() {
					_ = draft.SetArguments(mode, true, sent, nil)
					_ = portable.Reader{Mode: mode}.Arguments(draft.Bytes, nil, into)
				}
			})
		}
	}
}
