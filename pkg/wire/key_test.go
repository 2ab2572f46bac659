package wire

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

var update = flag.Bool("update", false, "write testdata/wire/keys.json from what this package encodes")

const keyVectors = "../../testdata/wire/keys.json"

// keyVector is a vector with what its frame says, for who writes another codec.
type keyVector struct {
	Name   string         `json:"name"`
	Type   Type           `json:"type"`
	Flags  uint8          `json:"flags"`
	Corr   uint64         `json:"corr"`
	Fields map[string]any `json:"fields"`
	Hex    string         `json:"hex"`
}

var (
	vectorID    = yr.ID([]byte("01234567890000000001"))
	vectorPlace = Value{Kind: Placed, Place: yr.Place{Segment: 3, Generation: 9, Offset: 64, Length: 100_000_000}}
	vectorValue = Value{Data: []byte("abc")}
	vectorLost  = Value{Kind: Failed, Code: yr.ObjectNotFound, Data: []byte("not found")}
)

func valueFields(v *Value) map[string]any {
	switch v.Kind {
	case Placed:
		p := v.Place
		return map[string]any{"kind": "place", "segment": p.Segment, "generation": p.Generation, "offset": p.Offset, "length": p.Length}
	case Failed:
		return map[string]any{"kind": "error", "code": v.Code, "text": string(v.Data)}
	}
	return map[string]any{"kind": "inline", "bytes": hex.EncodeToString(v.Data)}
}

// madeVectors returns one frame for each thing that the frames of keys can say.
func madeVectors() []keyVector {
	var list []keyVector
	add := func(name string, fields map[string]any, frame []byte) {
		h, _, _, _ := Next(frame)
		list = append(list, keyVector{Name: name, Type: h.Type, Flags: h.Flags, Corr: h.Corr, Fields: fields, Hex: hex.EncodeToString(frame)})
	}
	type write struct {
		key    string
		value  *Value
		nested []string
	}
	set := func(name string, corr uint64, s KeySet, writes ...write) {
		s.N = len(writes)
		b, at := AppendKeySet(nil, corr, &s)
		said := []any{}
		for _, w := range writes {
			var nested [][]byte
			for _, n := range w.nested {
				nested = append(nested, []byte(n))
			}
			b = AppendKeyWrite(b, []byte(w.key), w.value, s.Flags, nested)
			fields := map[string]any{"key": w.key, "value": valueFields(w.value)}
			if s.Flags&SetNested != 0 {
				fields["nested"] = append([]string{}, w.nested...)
			}
			said = append(said, fields)
		}
		add(name, map[string]any{
			"ttl": s.TTL, "timeout": s.Timeout, "mode": s.Mode, "existence": s.Existence, "consistency": s.Consistency,
			"flags": s.Flags, "writes": said,
		}, EndKeys(b, at))
	}
	set("set of one key", 7, KeySet{Timeout: 9000, Consistency: yr.Causal}, write{key: "a", value: &vectorValue})
	set("set of several keys", 8, KeySet{TTL: 60, Timeout: 9000, Mode: yr.MemoryEvict, Existence: yr.NewKey, Consistency: yr.Causal},
		write{key: "a", value: &vectorValue}, write{key: "model:weights.0", value: &vectorPlace}, write{key: "b", value: &Value{Data: []byte{0}}})
	set("set that seals and nests", 9, KeySet{Timeout: 1, Mode: yr.WriteThrough, Flags: SetSeals | SetNested},
		write{key: "parent", value: &vectorPlace, nested: []string{"child-1", "child-2"}}, write{key: "childless", value: &vectorValue})

	get := func(name string, flags uint8, timeout uint32, keys []string, parts []KeyPart) {
		b, at := AppendKeyGet(nil, flags, 11, timeout, len(keys))
		said := []any{}
		for i, k := range keys {
			b = AppendKey(b, []byte(k))
			fields := map[string]any{"key": k}
			if flags&KeyParts != 0 {
				b = AppendKeyPart(b, parts[i])
				fields["offset"], fields["size"] = parts[i].Offset, parts[i].Size
			}
			said = append(said, fields)
		}
		add(name, map[string]any{"timeout": timeout, "keys": said}, EndKeys(b, at))
	}
	get("get of keys", 0, 0, []string{"a", "b"}, nil)
	get("get that waits", 0, 9000, []string{"a"}, nil)
	get("get of parts", KeyParts, 0, []string{"a", "b"}, []KeyPart{{Offset: 1, Size: 2}, {Offset: 1 << 40}})

	values := func(name string, flags uint8, h KeyHead, ids []yr.ID, of ...*Value) {
		h.N = len(of)
		b, at := AppendKeyValues(nil, flags, 11, &h)
		said := []any{}
		for i, v := range of {
			b = AppendKeyValue(b, ids[i], v)
			fields := valueFields(v)
			if ids[i] != (yr.ID{}) {
				fields["id"] = ids[i].String()
			}
			said = append(said, fields)
		}
		add(name, map[string]any{"code": h.Code, "text": string(h.Text), "values": said}, EndKeys(b, at))
	}
	values("values", 0, KeyHead{}, []yr.ID{{}, vectorID, {}}, &vectorValue, &vectorPlace, &vectorLost)
	values("values of which more follow", KeyMore, KeyHead{}, []yr.ID{{}}, &vectorValue)
	values("no values", 0, KeyHead{Code: yr.ObjectNotFound, Text: []byte("Cannot get objects from worker")}, []yr.ID{{}}, &vectorLost)

	names := func(name string, what KeyWhat, argument uint32, keys ...string) {
		b, at := AppendKeyAsked(nil, 12, what, argument, len(keys))
		for _, k := range keys {
			b = AppendKey(b, []byte(k))
		}
		add(name, map[string]any{"what": what, "argument": argument, "keys": keys}, EndKeys(b, at))
	}
	names("delete", KeyDelete, 0, "a", "b")
	names("exist", KeyExist, 0, "a")
	names("expire", KeyExpire, 60, "a")
	names("refer", KeyRefer, 0, "a")
	names("unrefer", KeyUnrefer, 0, "a")
	names("references", KeyReferences, 0, "a")

	done := func(name string, h KeyHead, outcomes ...KeyOutcome) {
		h.N = len(outcomes)
		b, at := AppendKeyDone(nil, 12, &h)
		said := []any{}
		for _, o := range outcomes {
			b = AppendKeyOutcome(b, o)
			said = append(said, map[string]any{"index": o.Index, "code": o.Code, "number": o.Number})
		}
		add(name, map[string]any{"code": h.Code, "text": string(h.Text), "outcomes": said}, EndKeys(b, at))
	}
	done("done with all", KeyHead{})
	done("done with some", KeyHead{}, KeyOutcome{Index: 3, Code: yr.KeyExists})
	done("done with nothing", KeyHead{Code: yr.StoreFull, Text: []byte("no room")}, KeyOutcome{Code: yr.StoreFull})
	done("sizes", KeyHead{}, KeyOutcome{Index: 1, Number: 1 << 40})

	add("ask for a latch", map[string]any{"timeout_ms": 60000, "latch": map[string]any{"key": hex.EncodeToString([]byte("a")), "write": true}},
		AppendMessage(nil, KeyAskType, 13, &wirepb.KeyAsk{TimeoutMs: 60000, Ask: &wirepb.KeyAsk_Latch{Latch: &wirepb.KeyLatch{Key: []byte("a"), Write: true}}}))
	add("ask for a list", map[string]any{"list": map[string]any{"prefix": hex.EncodeToString([]byte("a")), "limit": 10}},
		AppendMessage(nil, KeyAskType, 14, &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_List{List: &wirepb.KeyList{Prefix: []byte("a"), Limit: 10}}}))
	add("answer with a key", map[string]any{"status": map[string]any{}, "keys": []any{map[string]any{
		"key": hex.EncodeToString([]byte("a")), "size": 3, "version": 9, "consistency": 1, "home": "node-1",
	}}},
		AppendMessage(nil, KeyAnswerType, 14, &wirepb.KeyAnswer{Status: &wirepb.Status{}, Keys: []*wirepb.KeyStat{{Key: []byte("a"), Size: 3, Version: 9, Consistency: 1, Home: "node-1"}}}))
	return list
}

func TestKeyVectorsAreWhatIsEncoded(t *testing.T) {
	made, err := json.MarshalIndent(madeVectors(), "", " ")
	require.NoError(t, err)
	if *update {
		require.NoError(t, os.WriteFile(keyVectors, append(made, '\n'), 0o600))
	}
	stored, err := os.ReadFile(keyVectors)
	require.NoError(t, err)
	require.Equal(t, string(stored), string(made)+"\n", "if the layout was meant to change: go test ./pkg/wire -run KeyVectors -update")
}

// recodeKeys is recode for the frames of keys.
func recodeKeys(t *testing.T, h Header, body []byte) ([]byte, bool) {
	var b []byte
	var at int
	var rest []byte
	switch h.Type {
	case KeySetType:
		s, r, err := DecodeKeySet(body)
		require.NoError(t, err)
		b, at = AppendKeySet(nil, h.Corr, &s)
		for range s.N {
			var w KeyWrite
			r, err = NextKeyWrite(r, s.Flags, &w)
			require.NoError(t, err)
			var nested [][]byte
			w.Nested.Each(func(k []byte) { nested = append(nested, k) })
			b = AppendKeyWrite(b, w.Key, &w.Value, s.Flags, nested)
		}
		rest = r
	case KeyGetType:
		timeout, n, r, err := DecodeKeyGet(body)
		require.NoError(t, err)
		b, at = AppendKeyGet(nil, h.Flags, h.Corr, timeout, n)
		for range n {
			var key []byte
			key, r, err = NextKey(r)
			require.NoError(t, err)
			b = AppendKey(b, key)
			if h.Flags&KeyParts != 0 {
				var p KeyPart
				p, r, err = NextKeyPart(r)
				require.NoError(t, err)
				b = AppendKeyPart(b, p)
			}
		}
		rest = r
	case KeyValuesType:
		head, r, err := DecodeKeyValues(body)
		require.NoError(t, err)
		b, at = AppendKeyValues(nil, h.Flags, h.Corr, &head)
		for range head.N {
			var v Value
			var id yr.ID
			id, r, err = NextKeyValue(r, &v)
			require.NoError(t, err)
			b = AppendKeyValue(b, id, &v)
		}
		rest = r
	case KeyNamesType:
		what, argument, n, r, err := DecodeKeyAsked(body)
		require.NoError(t, err)
		b, at = AppendKeyAsked(nil, h.Corr, what, argument, n)
		for range n {
			var key []byte
			key, r, err = NextKey(r)
			require.NoError(t, err)
			b = AppendKey(b, key)
		}
		rest = r
	case KeyDoneType:
		head, outcomes, err := DecodeKeyDone(body)
		require.NoError(t, err)
		b, at = AppendKeyDone(nil, h.Corr, &head)
		for i := range outcomes.Len() {
			b = AppendKeyOutcome(b, outcomes.At(i))
		}
	default:
		return nil, false
	}
	require.Empty(t, rest)
	return EndKeys(b, at), true
}

func TestKeyBatchesAreBounded(t *testing.T) {
	b, at := AppendKeySet(nil, 1, &KeySet{N: yr.MaxKeys + 1})
	_, body, _, _ := Next(EndKeys(b, at))
	_, _, err := DecodeKeySet(body)
	require.Equal(t, yr.FrameMalformed, yr.CodeOf(err))
	require.ErrorContains(t, err, "send several")

	b, at = AppendKeyAsked(nil, 1, KeyExist, 0, yr.MaxKeysExists)
	_, body, _, _ = Next(EndKeys(b, at))
	_, _, n, _, err := DecodeKeyAsked(body)
	require.NoError(t, err, "more keys may be asked for than written")
	require.Equal(t, yr.MaxKeysExists, n)
}

// FuzzKeyDecoders feeds the decoders of keys bytes from outside: an error or a
// value, never a panic, and never more than the input holds.
func FuzzKeyDecoders(f *testing.F) {
	for _, v := range madeVectors() {
		frame, _ := hex.DecodeString(v.Hex)
		f.Add(frame[HeaderLen:], v.Flags)
	}
	f.Fuzz(func(t *testing.T, b []byte, flags uint8) {
		if s, rest, err := DecodeKeySet(b); err == nil {
			var w KeyWrite
			for i := 0; i < s.N && err == nil; i++ {
				if rest, err = NextKeyWrite(rest, s.Flags, &w); err == nil {
					n := 0
					w.Nested.Each(func(key []byte) { n += 2 + len(key) })
					require.Len(t, w.Nested, n)
				}
			}
		}
		if _, n, rest, err := DecodeKeyGet(b); err == nil {
			for i := 0; i < n && err == nil; i++ {
				if _, rest, err = NextKey(rest); err == nil && flags&KeyParts != 0 {
					_, rest, err = NextKeyPart(rest)
				}
			}
		}
		if h, rest, err := DecodeKeyValues(b); err == nil {
			var v Value
			for i := 0; i < h.N && err == nil; i++ {
				_, rest, err = NextKeyValue(rest, &v)
			}
		}
		if _, _, n, rest, err := DecodeKeyAsked(b); err == nil {
			for i := 0; i < n && err == nil; i++ {
				_, rest, err = NextKey(rest)
			}
		}
		if _, outcomes, err := DecodeKeyDone(b); err == nil {
			for i := range outcomes.Len() {
				_ = outcomes.At(i)
			}
		}
	})
}

func BenchmarkDecodeKeySet(b *testing.B) {
	const n = 1000
	frame, at := AppendKeySet(nil, 1, &KeySet{N: n})
	for range n {
		frame = AppendKeyWrite(frame, []byte("a-key-of-some-length"), &Value{Data: make([]byte, 64)}, 0, nil)
	}
	_, body, _, _ := Next(EndKeys(frame, at))
	var w KeyWrite
	b.ReportAllocs()
	for b.Loop() {
		_, rest, err := DecodeKeySet(body)
		if err != nil {
			b.Fatal(err)
		}
		for range n {
			if rest, err = NextKeyWrite(rest, 0, &w); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/key")
}

func TestGivenUpFindsOnlyFlaggedPongs(t *testing.T) {
	frames := AppendGiveUp(AppendEmpty(nil, Pong, 1), 2)
	frames, at := AppendKeyAsked(frames, 3, KeyDelete, 0, 1)
	frames = EndKeys(AppendKey(frames, AppendGiveUp(nil, 4)), at) // a body is not searched
	frames = AppendGiveUp(frames, 5)
	if got := GivenUp(frames); !slices.Equal(got, []uint64{2, 5}) {
		t.Errorf("got %v, want requests 2 and 5", got)
	}
}
