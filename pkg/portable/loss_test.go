package portable_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/portable"
)

// lossyValue draws a Go type and a value for it, and notes each part of the value that the type cannot hold.
// at is the innermost field around the value.
func lossyValue(t *rapid.T, depth int, at portable.Loss, losses *[]portable.Loss) (reflect.Type, any) {
	if depth == 0 {
		value := rapid.SampledFrom([]any{7, "text", true, 0.5, time.Unix(1, 0), [2]int{1, 2}}).Draw(t, "scalar")
		if at.NoneIn = reflect.TypeOf(value); rapid.Bool().Draw(t, "none") {
			*losses = append(*losses, at)
			return at.NoneIn, nil
		}
		return at.NoneIn, value
	}
	shape := rapid.SampledFrom([]string{"struct", "unknown", "repeated", "position", "slice", "map", "nil"}).Draw(t, "shape")
	switch shape {
	case "nil":
		return rapid.SampledFrom([]reflect.Type{
			reflect.TypeFor[*int](), reflect.TypeFor[[]int](), reflect.TypeFor[any](), reflect.TypeFor[struct{}](),
		}).Draw(t, "type"), nil
	case "slice":
		inner, value := lossyValue(t, depth-1, at, losses)
		return reflect.SliceOf(inner), []any{value}
	case "map":
		inner, value := lossyValue(t, depth-1, at, losses)
		return reflect.MapOf(reflect.TypeFor[string](), inner), map[string]any{"key": value}
	}
	name := fmt.Sprint("Field", depth)
	inner, value := lossyValue(t, depth-1, portable.Loss{Field: name}, losses)
	outer := reflect.StructOf([]reflect.StructField{{Name: name, Type: inner}, {Name: "ID", Type: reflect.TypeFor[int]()}})
	for i := range *losses {
		if (*losses)[i].Field == name {
			(*losses)[i].Struct = outer
		}
	}
	fields := map[string]any{strings.ToLower(name): value}
	switch shape {
	case "position":
		return outer, []any{value, 1}
	case "unknown":
		fields["Idd"], *losses = 1, append(*losses, portable.Loss{Struct: outer, Field: "Idd"})
	case "repeated":
		fields["id"], fields["ID"], *losses = 1, 2, append(*losses, portable.Loss{Struct: outer, Field: "ID", Repeated: true})
	}
	return reflect.PointerTo(outer), fields
}

func TestEveryLossIsReportedAndNothingElse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var want, got []portable.Loss
		typ, value := lossyValue(t, rapid.IntRange(0, 4).Draw(t, "depth"), portable.Loss{}, &want)
		serialized, err := portable.AppendSerialized(nil, value, nil)
		require.NoError(t, err)
		read := func(onLoss func(portable.Loss) error) error {
			return portable.Reader{OnLoss: onLoss}.Serialized(serialized, reflect.New(typ).Interface())
		}
		require.NoError(t, read(nil))
		require.NoError(t, read(func(loss portable.Loss) error { got = append(got, loss); return nil }))
		require.ElementsMatch(t, want, got)
		require.Equal(t, len(want) > 0, read(func(portable.Loss) error { return errors.ErrUnsupported }) != nil)
	})
}

func TestAFloatThatWouldBecomeInfiniteIsALoss(t *testing.T) {
	for _, row := range []struct{ value, into any }{{1e300, new(float32)}, {[]float64{1, -1e300}, new([]float32)}} {
		serialized, _ := portable.AppendSerialized(nil, row.value, nil)
		require.ErrorContains(t, exact.Serialized(serialized, row.into), "too large for a Go float32")
	}
}

func TestNoneAmongManyNumbersIsALoss(t *testing.T) {
	numbers := make([]*int, 100)
	for i := range 99 {
		numbers[i] = &i
	}
	serialized, _ := portable.AppendSerialized(nil, numbers, nil)
	reader := portable.Reader{OnLoss: func(loss portable.Loss) error { return errors.New(loss.String()) }}
	require.ErrorContains(t, reader.Serialized(serialized, new([]int)), "None does not fit into a Go int")
}
