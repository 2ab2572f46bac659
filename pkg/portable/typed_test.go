package portable_test

import (
	"io"
	"math"
	"math/big"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/portable"
)

// checkNumbers compares a []T with a []*T, which does not take the fast path.
func checkNumbers[T any](t *rapid.T, encoded []byte) {
	var fast []T
	var general []*T
	err := portable.Decode(encoded, &general, nil)
	require.Equal(t, err, portable.Decode(encoded, &fast, nil))
	if err == nil {
		want, _ := portable.Append(nil, general, nil)
		got, _ := portable.Append(nil, fast, nil)
		require.Equal(t, want, got)
	}
}

func TestSlicesOfNumbersAreLikeOtherLists(t *testing.T) {
	edges := rapid.SampledFrom([]any{-1, 128, -129, 1 << 32, math.MinInt64, uint64(math.MaxUint64), 0.1, "1"})
	numbers := rapid.SliceOfN(rapid.OneOf(edges, rapid.Int64().AsAny(), rapid.Uint64().AsAny(), rapid.Float64().AsAny()), 1, 2)
	rapid.Check(t, func(t *rapid.T) {
		encoded, err := portable.Append(nil, append(numbers.Draw(t, "numbers"), slices.Repeat([]any{1}, 10)...), nil)
		require.NoError(t, err)
		for _, check := range []func(*rapid.T, []byte){
			checkNumbers[int8], checkNumbers[int32], checkNumbers[int64], checkNumbers[uint16], checkNumbers[uint64],
			checkNumbers[float32], checkNumbers[float64],
		} {
			check(t, encoded)
			check(t, encoded[:len(encoded)-11])
		}
	})
}

type Tree struct {
	Name     string
	Cache    chan int `yr:"-"`
	Children []Tree
}

func TestAListFillsAStructByPosition(t *testing.T) {
	var tree Tree
	encoded, _ := portable.Append(nil, []any{"root", []any{[]any{"leaf", nil}}}, nil)
	require.NoError(t, portable.Decode(encoded, &tree, nil))
	require.Equal(t, Tree{Name: "root", Children: []Tree{{Name: "leaf"}}}, tree)
	encoded, _ = portable.Append(nil, []any{"root"}, nil)
	require.ErrorContains(t, portable.Decode(encoded, &tree, nil), "which has 2 fields")
}

func TestTypesThatWouldLoseSomethingAreRefused(t *testing.T) {
	type dated struct {
		time.Time
		N int
	}
	type shadowing struct {
		Tree
		Name string
	}
	for text, value := range map[string]any{
		"the field n":       map[string][]*struct{ M, n int }{},
		"its methods":       []io.Reader{},
		"only the embedded": dated{},
		"the same name":     shadowing{},
		"plain data":        1i,
	} {
		require.ErrorContains(t, portable.CheckType(reflect.TypeOf(value)), text)
	}
	for _, value := range []any{struct{ *Tree }{}, big.NewInt(1), map[time.Time]any{}} {
		require.NoError(t, portable.CheckType(reflect.TypeOf(value)))
	}
}

func TestADraftWritesItsLargeSlicesInParts(t *testing.T) {
	type large struct {
		Bytes    []byte
		Floats   []float32
		Text     string
		Small    []int8
		Signed   []int
		Unsigned []uint32
	}
	const n = 30_001
	value := large{
		slices.Repeat([]byte{1, 2, 3}, n), slices.Repeat([]float32{0.1, -2, 3}, n), "between",
		slices.Repeat([]int8{-128, 0, 127}, n), slices.Repeat([]int{math.MinInt64, -1, math.MaxInt64}, n),
		slices.Repeat([]uint32{0, 1, math.MaxUint32}, n),
	}
	var draft portable.Draft
	require.NoError(t, draft.Set(portable.Exact, value, nil))
	require.Less(t, len(draft.Bytes), 200)
	for _, d := range []*portable.Draft{&draft, draft.Named([20]byte{})} {
		var whole []byte
		require.NoError(t, d.Write(1000, func(part []byte) error { whole = append(whole, part...); return nil }))
		require.EqualValues(t, len(whole), d.Size())
		inPlace := make([]byte, len(whole)+1)
		d.CopyTo(inPlace)
		require.True(t, slices.Equal(append(whole, 0), inPlace))
		var got large
		require.NoError(t, portable.DecodeSerialized(whole, &got, nil))
		require.True(t, reflect.DeepEqual(value, got))
	}
}

func BenchmarkDecodeStruct(b *testing.B) {
	var tree Tree
	serialized, _ := portable.AppendSerialized(nil, Tree{Name: "root", Children: []Tree{{Name: "a"}, {Name: "b"}}}, nil)
	b.ReportAllocs()
	for b.Loop() {
		_ = portable.DecodeSerialized(serialized, &tree, nil)
	}
}

// BenchmarkLargeSlice has the steps of passing 80 MiB, beside one copy.
func BenchmarkLargeSlice(b *testing.B) {
	from, to := slices.Repeat([]float64{0.1}, 10<<20), slices.Repeat([]float64{0.2}, 10<<20)
	var draft portable.Draft
	require.NoError(b, draft.Set(portable.Exact, from, nil))
	shared := make([]byte, draft.Size())
	draft.CopyTo(shared)
	for name, step := range map[string]func(){
		"copy":  func() { copy(to, from) },
		"write": func() { draft.CopyTo(shared) },
		"read":  func() { _ = portable.DecodeSerialized(shared, &to, nil) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				step()
			}
		})
	}
}
