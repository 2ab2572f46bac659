package portable

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"math"
	"net/netip"
	"os"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

type ref yr.ID

func (r ref) ObjectID() yr.ID { return yr.ID(r) }

func refer(id yr.ID) any { return ref(id) }

func ignore(Reference) {}

// The vectors of every SDK.
func TestTheVectors(t *testing.T) {
	text, err := os.ReadFile("../../testdata/values/portable.json")
	require.NoError(t, err)
	var vectors []struct {
		Name     string
		Value    json.RawMessage
		Hex      string
		ReadOnly bool `json:"read_only"`
	}
	require.NoError(t, json.Unmarshal(text, &vectors))
	require.NotEmpty(t, vectors)
	for _, v := range vectors {
		t.Run(v.Name, func(t *testing.T) {
			b, err := hex.DecodeString(v.Hex)
			require.NoError(t, err)
			var plain any
			require.NoError(t, json.Unmarshal(v.Value, &plain))
			want, ordered := described(t, plain)
			var got any
			require.NoError(t, DecodeSerialized(b, &got, refer))
			require.Equal(t, want, got)
			if v.ReadOnly || !ordered {
				return
			}
			again, err := AppendSerialized(nil, want, ignore)
			require.NoError(t, err)
			require.Equal(t, b, again)
		})
	}
}

// described is the value of a vector, and whether it has one form only: maps of Go have no order.
func described(t *testing.T, plain any) (value any, ordered bool) {
	list, ok := plain.([]any)
	if ok {
		ordered = true
		all := make([]any, len(list))
		for i := range list {
			var one bool
			all[i], one = described(t, list[i])
			ordered = ordered && one
		}
		return all, ordered
	}
	form, ok := plain.(map[string]any)
	if !ok {
		return plain, true
	}
	for kind, what := range form {
		switch kind {
		case "int":
			if n, err := strconv.ParseInt(what.(string), 10, 64); err == nil {
				return n, true
			}
			n, err := strconv.ParseUint(what.(string), 10, 64)
			require.NoError(t, err)
			return n, true
		case "float":
			f, err := strconv.ParseFloat(what.(string), 64)
			require.NoError(t, err)
			return f, true
		case "bytes":
			b, err := hex.DecodeString(what.(string))
			require.NoError(t, err)
			return b, true
		case "time":
			at, err := time.Parse(time.RFC3339Nano, what.(string))
			require.NoError(t, err)
			return at.UTC(), true
		case "reference":
			return ref([]byte(what.(string))), true
		case "map":
			return describedMap(t, what.([]any))
		}
	}
	t.Fatalf("a vector says %v", plain)
	return nil, false
}

func describedMap(t *testing.T, pairs []any) (any, bool) {
	named, mixed, text := map[string]any{}, map[any]any{}, true
	for _, pair := range pairs {
		key, _ := described(t, pair.([]any)[0])
		value, _ := described(t, pair.([]any)[1])
		if b, ok := key.([]byte); ok {
			key = string(b)
			text = false
		}
		mixed[key] = value
		if name, ok := key.(string); ok {
			named[name] = value
		} else {
			text = false
		}
	}
	if text {
		return named, len(pairs) < 2
	}
	return mixed, false
}

type address struct {
	Street string `json:"street"`
	No     int
}

type person struct {
	address
	Name   string            `yr:"name" json:"ignored"`
	Age    uint8             `json:"age,omitempty"`
	Home   *address          `yr:"home"`
	Tags   []string          `yr:"tags"`
	Extra  map[string]any    `yr:"extra,omitempty"`
	Since  time.Time         `yr:"since"`
	IP     netip.Addr        `yr:"ip"`
	Secret string            `yr:"-"`
	Scores map[int16]float32 `yr:"scores"`
	Key    [3]byte           `yr:"key"`
	hidden int
}

func TestStructsAreDicts(t *testing.T) {
	p := person{
		address: address{"High Street", 7}, Name: "Ada", Home: &address{"Low Street", 0}, Since: time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC),
		IP: netip.MustParseAddr("10.0.0.1"), Secret: "s", Scores: map[int16]float32{-3: 0.5}, Key: [3]byte{1, 2, 3}, hidden: 1,
	}
	b, err := Append(nil, p, nil)
	require.NoError(t, err)
	var plain any
	require.NoError(t, Decode(b, &plain, nil))
	require.Equal(t, map[string]any{
		"street": "High Street", "No": int64(7), "name": "Ada", "home": map[string]any{"street": "Low Street", "No": int64(0)},
		"tags": []any{}, "since": p.Since, "ip": "10.0.0.1", "scores": map[any]any{int64(-3): 0.5}, "key": []byte{1, 2, 3},
	}, plain, "an empty slice is an empty list, not None")
	var back person
	require.NoError(t, Decode(b, &back, nil))
	p.Secret, p.hidden, p.Tags = "", 0, []string{}
	require.Equal(t, p, back)

	b, err = Append(nil, map[string]any{"NAME": "Bob", "unknown": []int{1}}, nil)
	require.NoError(t, err)
	require.NoError(t, Decode(b, &back, nil))
	require.Equal(t, "Bob", back.Name)
	require.Equal(t, p.Since, back.Since, "what is not said stays")
}

func TestWhatDoesNotFit(t *testing.T) {
	for _, row := range []struct {
		name string
		from any
		into any
		says string
	}{
		{"a text into an int", "1", new(int), "a str does not fit into a Go int"},
		{"a float into an int", 1.5, new(int), "a float does not fit into a Go int"},
		{"a large int", 300, new(uint8), "300 does not fit into a Go uint8"},
		{"a negative int", -1, new(uint), "an int does not fit into a Go uint"},
		{"a list into a struct", []int{1}, new(address), "a list of 1 does not fit"},
		{"a field", map[string]any{"No": "x"}, new(address), "No: "},
		{"a time into a text", time.Unix(0, 0), new(string), "a datetime does not fit into a Go string"},
		{"four bytes into three", []byte("1234"), new([3]byte), "4 bytes do not fit"},
		{"no text of an address", "x", new(netip.Addr), "is no netip.Addr"},
	} {
		t.Run(row.name, func(t *testing.T) {
			b, err := Append(nil, row.from, nil)
			require.NoError(t, err)
			err = Decode(b, row.into, nil)
			require.ErrorContains(t, err, row.says)
			require.Equal(t, yr.Deserialization, yr.CodeOf(err))
		})
	}
	var whole float64
	b, err := Append(nil, -3, nil)
	require.NoError(t, err)
	require.NoError(t, Decode(b, &whole, nil))
	require.InDelta(t, -3, whole, 0)
}

func TestWhatHasNoForm(t *testing.T) {
	type loop struct{ Next *loop }
	around := &loop{}
	around.Next = around
	for name, v := range map[string]any{
		"func": func() {}, "chan in a list": []any{make(chan int)}, "complex": 1i, "no UTF-8": "\xff", "a circle": around,
		"hidden fields only": struct{ a int }{1}, "a reference": ref{},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Append(nil, v, nil)
			require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
		})
	}
}

func TestArgumentsInAnObject(t *testing.T) {
	args, err := AppendSerialized(nil, []any{int64(1), "two"}, nil)
	require.NoError(t, err)
	id := yr.NewID()
	named := bytes.Join(Named(args, id), nil)
	require.Equal(t, uint32(1), le.Uint32(named[4:]))
	at := le.Uint64(named[16:])
	require.Zero(t, at%alignment)
	require.Equal(t, id[:], named[at:at+le.Uint64(named[24:])])
	var back any
	require.NoError(t, DecodeSerialized(named, &back, nil))
	require.Equal(t, []any{int64(1), "two"}, back)
}

func TestBytesAreFoundInPlace(t *testing.T) {
	for _, n := range []int{0, 1, alignedFrom - 1, alignedFrom, 10_000} {
		raw := bytes.Repeat([]byte{7}, n)
		b, err := AppendSerialized(nil, raw, nil)
		require.NoError(t, err)
		got, err := Bytes(b)
		require.NoError(t, err)
		require.Equal(t, raw, got)
		var copied []byte
		require.NoError(t, DecodeSerialized(b, &copied, nil))
		require.Equal(t, raw, copied)
		var loose any
		require.NoError(t, DecodeSerialized(b, &loose, nil))
		require.Equal(t, raw, loose)
	}
	_, err := Bytes([]byte{kindPickle, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0})
	require.ErrorContains(t, err, "only Python reads")
}

// Whatever bytes come, reading ends, and what was read is written and read again the same.
func FuzzDecode(f *testing.F) {
	for _, v := range []any{nil, 1, -40, "text", []any{1.5, []byte("b")}, map[string]any{"a": time.Unix(1, 2)}, map[int]bool{1: true}} {
		b, err := Append(nil, v, nil)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second any
		var typed person
		_ = Decode(b, &typed, refer)
		if Decode(b, &first, refer) != nil {
			return
		}
		again, err := Append(nil, first, ignore)
		if err != nil {
			return // text that is not UTF-8
		}
		require.NoError(t, Decode(again, &second, refer))
		if !hasNaN(first) {
			require.Equal(t, first, second)
		}
	})
}

func hasNaN(v any) bool {
	switch v := v.(type) {
	case float64:
		return math.IsNaN(v)
	case []any:
		for _, item := range v {
			if hasNaN(item) {
				return true
			}
		}
	default:
		if m := reflect.ValueOf(v); m.Kind() == reflect.Map {
			for all := m.MapRange(); all.Next(); {
				if hasNaN(all.Key().Interface()) || hasNaN(all.Value().Interface()) {
					return true
				}
			}
		}
	}
	return false
}

func BenchmarkArguments(b *testing.B) {
	dst := make([]byte, 0, 256)
	args := []any{12, "name", map[string]any{"a": 1.5}}
	b.ReportAllocs()
	for b.Loop() {
		dst, _ = AppendSerialized(dst[:0], args, nil)
	}
}
