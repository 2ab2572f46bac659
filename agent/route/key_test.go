package route_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// keyClient is a data client: a reader that knows the frames of keys.
type keyClient struct {
	*reader
	values map[uint64][]keyFound
	heads  map[uint64]wire.KeyHead
	dones  map[uint64][]wire.KeyOutcome
	said   map[uint64]*wirepb.KeyAnswer

	contents map[string]yr.ID // of large values, see content
}

type keyFound struct {
	id yr.ID
	v  wire.Value
}

func (n *node) keyClient() *keyClient {
	return knowsKeys(n.readerAs(yr.RoleData))
}

func knowsKeys(r *reader) *keyClient {
	d := &keyClient{
		reader: r, values: map[uint64][]keyFound{}, heads: map[uint64]wire.KeyHead{}, dones: map[uint64][]wire.KeyOutcome{},
		said: map[uint64]*wirepb.KeyAnswer{}, contents: map[string]yr.ID{},
	}
	d.other = d.takeKeys
	return d
}

func (d *keyClient) takeKeys(h wire.Header, body []byte) {
	switch h.Type {
	case wire.KeyValuesType:
		head, rest, err := wire.DecodeKeyValues(body)
		require.NoError(d.t, err)
		for range head.N {
			var f keyFound
			f.id, rest, err = wire.NextKeyValue(rest, &f.v)
			require.NoError(d.t, err)
			d.values[h.Corr] = append(d.values[h.Corr], f)
		}
		if h.Flags&wire.KeyMore == 0 {
			d.heads[h.Corr] = head
		}
	case wire.KeyDoneType:
		head, outcomes, err := wire.DecodeKeyDone(body)
		require.NoError(d.t, err)
		for i := range outcomes.Len() {
			d.dones[h.Corr] = append(d.dones[h.Corr], outcomes.At(i))
		}
		d.heads[h.Corr] = head
	case wire.KeyAnswerType:
		m := &wirepb.KeyAnswer{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.said[h.Corr] = m
	}
}

// answered waits for the end of an answer.
func (d *keyClient) answered(corr uint64) wire.KeyHead {
	d.t.Helper()
	d.wait("an answer about keys", func() bool { _, ok := d.heads[corr]; return ok })
	return d.heads[corr]
}

func (d *keyClient) begin(frame func(corr uint64) ([]byte, int)) uint64 {
	d.corr++
	d.send(wire.EndKeys(frame(d.corr)))
	return d.corr
}

// bind asks for writes and returns the number of the question.
func (d *keyClient) bind(s wire.KeySet, key string, v wire.Value) uint64 {
	return d.begin(func(corr uint64) ([]byte, int) {
		s.N = 1
		s.Timeout = max(s.Timeout, 10_000)
		b, at := wire.AppendKeySet(nil, corr, &s)
		return wire.AppendKeyWrite(b, []byte(key), &v, s.Flags, nil), at
	})
}

func (d *keyClient) set(key, value string) {
	d.t.Helper()
	head := d.answered(d.bind(wire.KeySet{}, key, wire.Value{Data: []byte(value)}))
	require.Zero(d.t, head.Code, "%s", head.Text)
}

// setLarge writes a value into a slab of its own and binds a key to it.
func (d *keyClient) setLarge(s wire.KeySet, key string, size int) yr.Place {
	d.t.Helper()
	d.contents[key] = d.id()
	p := d.write(d.contents[key], size)
	head := d.answered(d.bind(s, key, wire.Value{Kind: wire.Placed, Place: p}))
	require.Zero(d.t, head.Code, "%s", head.Text)
	return p
}

func (d *keyClient) ask(timeout uint32, list ...string) uint64 {
	return d.begin(func(corr uint64) ([]byte, int) {
		b, at := wire.AppendKeyGet(nil, 0, corr, timeout, len(list))
		for _, k := range list {
			b = wire.AppendKey(b, []byte(k))
		}
		return b, at
	})
}

func (d *keyClient) read(key string) keyFound {
	d.t.Helper()
	corr := d.ask(0, key)
	d.answered(corr)
	require.Len(d.t, d.values[corr], 1)
	return d.values[corr][0]
}

func (d *keyClient) names(what wire.KeyWhat, argument uint32, list ...string) (wire.KeyHead, []wire.KeyOutcome) {
	d.t.Helper()
	corr := d.begin(func(corr uint64) ([]byte, int) {
		b, at := wire.AppendKeyAsked(nil, corr, what, argument, len(list))
		for _, k := range list {
			b = wire.AppendKey(b, []byte(k))
		}
		return b, at
	})
	return d.answered(corr), d.dones[corr]
}

func (d *keyClient) question(m *wirepb.KeyAsk) *wirepb.KeyAnswer {
	d.t.Helper()
	d.corr++
	corr := d.corr
	d.send(wire.AppendMessage(nil, wire.KeyAskType, corr, m))
	d.wait("KEY_ANSWER", func() bool { return d.said[corr] != nil })
	return d.said[corr]
}

func TestKeysAreSetAndRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a, b := n.keyClient(), n.keyClient()
		a.set("k", "one")
		require.Equal(t, "one", string(b.read("k").v.Data))
		b.set("k", "two")
		f := a.read("k")
		require.Equal(t, "two", string(f.v.Data))
		require.True(t, f.id.IsZero(), "small values need no reference")

		f = a.read("absent")
		require.Equal(t, wire.Failed, f.v.Kind)
		require.Equal(t, yr.ObjectNotFound, f.v.Code)
		require.Equal(t, yr.ObjectNotFound, a.heads[a.corr].Code)
		require.Contains(t, string(a.heads[a.corr].Text), "absent")
	})
}

func TestALargeValueStaysWhereItWasWrittenAsLongAsItIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a, b := n.keyClient(), n.keyClient()
		place := a.setLarge(wire.KeySet{}, "k", 8192)
		first := a.contents["k"]
		f := b.read("k")
		require.Equal(t, place, f.v.Place)
		require.False(t, f.id.IsZero())

		second := a.setLarge(wire.KeySet{}, "k", 4097)
		require.Equal(t, second, a.read("k").v.Place)
		_, failed := a.names(wire.KeyDelete, 0, "k")
		require.Empty(t, failed)
		require.Equal(t, yr.ObjectNotFound, b.read("k").v.Code)
		require.NoError(t, n.router.Check())
		got, err := n.store.Read(place)
		require.NoError(t, err, "who reads a value keeps it")
		require.True(t, bytes.Equal(content(first, 8192), got))

		b.release(f.id)
		a.release(a.values[a.corr-1][0].id)
		a.wait("FREED of both", func() bool { return a.slabs[place] == nil && a.slabs[second] == nil })
		require.Zero(t, n.store.Stats().Live)
	})
}

func TestAValueThatIsNotBoundIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := n.keyClient()
		a.set("k", "old")
		p := a.write(a.id(), 8192)
		corr := a.bind(wire.KeySet{Existence: yr.NewKey}, "k", wire.Value{Kind: wire.Placed, Place: p})
		require.Zero(t, a.answered(corr).Code)
		require.Equal(t, []wire.KeyOutcome{{Code: yr.KeyExists}}, a.dones[corr])
		a.wait("FREED", func() bool { return a.slabs[p] == nil })
		require.Equal(t, "old", string(a.read("k").v.Data))
	})
}

func TestAReaderWaitsForAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a, b := n.keyClient(), n.keyClient()
		a.set("first", "1")
		corr := b.ask(10_000, "first", "second")
		b.settle()
		require.Empty(t, b.heads)
		a.set("second", "2")
		b.answered(corr)
		require.Equal(t, "1", string(b.values[corr][0].v.Data))
		require.Equal(t, "2", string(b.values[corr][1].v.Data))

		begun := time.Now()
		corr = b.ask(50, "first", "never")
		require.Zero(t, b.answered(corr).Code)
		require.Equal(t, yr.ObjectNotFound, b.values[corr][1].v.Code)
		require.Equal(t, 50*time.Millisecond, time.Since(begun), "an idle node does not oversleep")
	})
}

func TestPartsOfValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := n.keyClient()
		a.set("small", "0123456789")
		place := a.setLarge(wire.KeySet{}, "large", 8192)
		part := func(key string, p wire.KeyPart) wire.Value {
			corr := a.begin(func(corr uint64) ([]byte, int) {
				b, at := wire.AppendKeyGet(nil, wire.KeyParts, corr, 0, 1)
				return wire.AppendKeyPart(wire.AppendKey(b, []byte(key)), p), at
			})
			a.answered(corr)
			return a.values[corr][0].v
		}
		require.Equal(t, "234", string(part("small", wire.KeyPart{Offset: 2, Size: 3}).Data))
		require.Equal(t, "89", string(part("small", wire.KeyPart{Offset: 8, Size: 3}).Data))
		require.Equal(t, yr.OutOfRange, part("small", wire.KeyPart{Offset: 10}).Code)
		got := part("large", wire.KeyPart{Offset: 8000}).Place
		require.Equal(t, yr.Place{Segment: place.Segment, Generation: place.Generation, Offset: place.Offset + 8000, Length: 192}, got)
	})
}

func TestALongAnswerComesInSeveralFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := n.keyClient()
		value := string(bytes.Repeat([]byte("v"), wire.MaxInlinePut))
		a.set("k", value)
		list := make([]string, yr.MaxKeys)
		for i := range list {
			list[i] = "k"
		}
		corr := a.ask(0, list...)
		a.answered(corr)
		require.Len(t, a.values[corr], len(list))
		for _, f := range a.values[corr] {
			require.Equal(t, value, string(f.v.Data))
		}
	})
}

func TestQuestionsAboutKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a, b := n.keyClient(), n.keyClient()
		a.set("k", "12345")
		a.setLarge(wire.KeySet{}, "l", 5000)

		_, sizes := a.names(wire.KeyExist, 0, "k", "absent", "l")
		require.Equal(t, []wire.KeyOutcome{{Index: 0, Number: 5}, {Index: 2, Number: 5000}}, sizes)

		head, failed := a.names(wire.KeyExpire, 1, "k", "absent")
		require.Zero(t, head.Code)
		require.Equal(t, []wire.KeyOutcome{{Index: 1, Code: yr.ObjectNotFound}}, failed)
		require.Eventually(t, func() bool { return a.read("k").v.Code == yr.ObjectNotFound }, 5*time.Second, 10*time.Millisecond)

		a.names(wire.KeyRefer, 0, "l")
		b.names(wire.KeyRefer, 0, "l")
		_, count := a.names(wire.KeyReferences, 0, "l")
		require.Equal(t, []wire.KeyOutcome{{Number: 2}}, count)
		a.names(wire.KeyUnrefer, 0, "l")
		_ = b.nc.Close() // the last reference goes with its session, and the key with it
		require.Eventually(t, func() bool { return a.read("l").v.Code == yr.ObjectNotFound }, 5*time.Second, 10*time.Millisecond)
	})
}

func TestRareQuestionsAboutKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a, b := n.keyClient(), n.keyClient()
		a.set("k:1", "12345")
		a.setLarge(wire.KeySet{Consistency: yr.Causal, TTL: 60}, "k:2", 5000)
		a.set("other", "1")

		list := a.question(&wirepb.KeyAsk{Ask: &wirepb.KeyAsk_List{List: &wirepb.KeyList{Prefix: []byte("k:")}}})
		require.Len(t, list.GetKeys(), 2)
		require.Empty(t, list.GetCursor())

		stat := a.question(&wirepb.KeyAsk{Ask: &wirepb.KeyAsk_Stat{Stat: &wirepb.KeyStats{Keys: [][]byte{[]byte("k:2"), []byte("absent")}}}})
		require.Zero(t, stat.GetStatus().GetCode())
		require.Equal(t, uint64(5000), stat.GetKeys()[0].GetSize())
		require.Equal(t, "node-1", stat.GetKeys()[0].GetKeeper())
		require.Equal(t, uint32(yr.Causal), stat.GetKeys()[0].GetConsistency())
		require.NotZero(t, stat.GetKeys()[0].GetExpiresMs())
		require.Zero(t, stat.GetKeys()[1].GetVersion())

		latch := func(d *keyClient, write, release bool) *wirepb.Status {
			return d.question(&wirepb.KeyAsk{TimeoutMs: 50, Ask: &wirepb.KeyAsk_Latch{Latch: &wirepb.KeyLatch{Key: []byte("k:1"), Write: write, Release: release}}}).GetStatus()
		}
		require.Zero(t, latch(a, true, false).GetCode())
		require.NotZero(t, latch(b, false, false).GetCode())
		require.Zero(t, latch(a, true, true).GetCode())
		require.Zero(t, latch(b, false, false).GetCode())

		a.question(&wirepb.KeyAsk{Ask: &wirepb.KeyAsk_Invalidate{Invalidate: []byte("k:1")}})
		require.Equal(t, yr.ObjectNotFound, b.read("k:1").v.Code)
	})
}

func TestTenantsHaveKeysOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := n.keyClient()
		a.set("k", "mine")
		b := knowsKeys(&reader{driver: n.driver(&wirepb.Hello{Tenant: "acme"})})
		require.Equal(t, yr.ObjectNotFound, b.read("k").v.Code)
	})
}

func TestWhatASessionMayNotSayAboutKeys(t *testing.T) {
	for name, frame := range map[string]func(d *keyClient){
		"a large value inside its message": func(d *keyClient) { d.bind(wire.KeySet{}, "k", wire.Value{Data: make([]byte, wire.MaxInlinePut+1)}) },
		"an error as a value":              func(d *keyClient) { d.bind(wire.KeySet{}, "k", wire.Value{Kind: wire.Failed, Code: 1}) },
		"a place that is not its own": func(d *keyClient) {
			d.bind(wire.KeySet{}, "k", wire.Value{Kind: wire.Placed, Place: yr.Place{Segment: 77, Length: 64}})
		},
		"a frame that is cut short": func(d *keyClient) {
			d.send(wire.AppendBytes(nil, wire.KeyGetType, 0, 1, []byte{0, 0, 0, 0, 9, 0, 0, 0, 1}))
		},
		"a frame that nodes send": func(d *keyClient) { d.send(wire.AppendEmpty(nil, 103, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newNode(t, cores(1)).keyClient()
				frame(d)
				h, _, err := d.next(5 * time.Second)
				require.NoError(t, err)
				require.Equal(t, wire.Reject, h.Type)
			})
		})
	}
}

func TestKeysSurviveACrashOfTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := n.keyClient()
		a.set("small", "value")
		a.set("rewritten", "old")
		a.set("rewritten", "new")
		a.set("deleted", "value")
		a.names(wire.KeyDelete, 0, "deleted")
		a.setLarge(wire.KeySet{}, "deleted-large", 8192)
		a.names(wire.KeyDelete, 0, "deleted-large")
		sizes := map[string]int{"large": 8192, "first": 4 * mib}
		a.setLarge(wire.KeySet{}, "first", 4*mib)
		a.setLarge(wire.KeySet{}, "large", 8192)
		for i := range 20 { // more than memory holds: the first ones go to disk
			key := fmt.Sprint("filling-", i)
			sizes[key] = 4 * mib
			a.setLarge(wire.KeySet{}, key, 4*mib)
		}
		require.NotZero(t, n.disk.Stats().Blobs)

		for range 2 {
			n.crash()
			b := n.keyClient()
			require.Equal(t, "value", string(b.read("small").v.Data))
			require.Equal(t, "new", string(b.read("rewritten").v.Data))
			require.Equal(t, yr.ObjectNotFound, b.read("deleted").v.Code)
			require.Equal(t, yr.ObjectNotFound, b.read("deleted-large").v.Code)
			for key, size := range sizes {
				b.readsLarge(key, a.contents[key], size)
			}
		}
		b := n.keyClient()
		for key := range sizes {
			b.names(wire.KeyDelete, 0, key)
		}
		n.swept()
		require.Eventually(t, func() bool { return n.store.Stats().Live == 0 }, 5*time.Second, time.Millisecond, "what was read back is freed")
	})
}

// readsLarge reads a large value, looks at it and lets it go.
func (d *keyClient) readsLarge(key string, what yr.ID, size int) {
	d.t.Helper()
	f := d.read(key)
	require.Equal(d.t, wire.Placed, f.v.Kind, "%s: %s", key, f.v.Code)
	got, err := d.n.store.Read(f.v.Place)
	require.NoError(d.t, err)
	require.True(d.t, bytes.Equal(content(what, size), got), key)
	d.release(f.id)
}
