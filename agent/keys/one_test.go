package keys_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// node is a Node with a clock of its own, whose answers are at hand.
type node struct {
	*keys.Node
	t       *testing.T
	now     time.Time
	dropped []yr.ID
}

func (n *node) Now() time.Time { return n.now }
func (n *node) Drop(id yr.ID)  { n.dropped = append(n.dropped, id) }

func one(t *testing.T) *node {
	n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
	n.Node = keys.New(keys.Options{Host: n, Table: newMemory(t).open()})
	return n
}

func (n *node) after(d time.Duration) {
	n.now = n.now.Add(d)
	n.Tick()
}

// set binds a key to a value with the options of s and returns the code.
func (n *node) set(key, value string, s keys.Set) yr.Code {
	n.t.Helper()
	s.Writes = []keys.Write{{Key: []byte(key), Binding: keys.Binding{Value: []byte(value)}}}
	return n.write(&s)
}

func (n *node) write(s *keys.Set) yr.Code {
	n.t.Helper()
	code, answers := yr.OK, 0
	n.Set(s, func(failed []keys.Outcome, err error) {
		answers++
		if len(failed) > 0 {
			code = failed[0].Code
		}
		if code == yr.KeyExists && err == nil {
			code = yr.OK // it keeps its value, which is no failure
			return
		}
		if (err != nil) != (len(failed) == len(s.Writes)) {
			n.t.Errorf("%d of %d keys failed, and the error is %v", len(failed), len(s.Writes), err)
		}
	})
	if answers != 1 {
		n.t.Fatalf("a write was answered %d times", answers)
	}
	return code
}

const none = "<none>"

func (n *node) get(names ...string) string { return n.getAs("", names...) }

func (n *node) getAs(tenant yr.Tenant, names ...string) (got string) {
	n.Get(&keys.Get{Tenant: tenant, Keys: list(names...)}, func(found []keys.Found) { got = show(found) })
	return got
}

func show(found []keys.Found) string {
	var s []string
	for _, f := range found {
		switch {
		case f.Code != yr.OK:
			s = append(s, none)
		case !f.Object.IsZero():
			s = append(s, f.Object.String())
		default:
			s = append(s, string(f.Value))
		}
	}
	return strings.Join(s, " ")
}

func list(names ...string) (l [][]byte) {
	for _, n := range names {
		l = append(l, []byte(n))
	}
	return l
}

// names asks and returns the outcomes as "index:code:number".
func (n *node) names(q keys.Names, names ...string) (got string) {
	q.Keys = list(names...)
	n.Names(&q, func(outcomes []keys.Outcome, _ error) {
		for _, o := range outcomes {
			got += fmt.Sprintf("%d:%d:%d ", o.Index, o.Code, o.Number)
		}
	})
	return strings.TrimSpace(got)
}

func want(t *testing.T, what string, got, expected any) {
	t.Helper()
	if got != expected {
		t.Errorf("%s: got %v, want %v", what, got, expected)
	}
}

func TestAWriteToAKeyThatExists(t *testing.T) {
	for _, c := range []struct {
		name          string
		first, second keys.Set
		code          yr.Code
		value         string
	}{
		{"replaces the value", keys.Set{}, keys.Set{}, yr.OK, "new"},
		{"keeps the value with NX, which is no failure", keys.Set{}, keys.Set{Existence: yr.NewKey}, yr.OK, "old"},
		{"keeps the value with NX whatever the mode", keys.Set{}, keys.Set{Existence: yr.NewKey, Mode: yr.WriteBack}, yr.OK, "old"},
		{"is refused with another write mode", keys.Set{}, keys.Set{Mode: yr.MemoryEvict}, yr.ParamInvalid, "old"},
		{"is refused with another consistency", keys.Set{Consistency: yr.Causal}, keys.Set{}, yr.ParamInvalid, "old"},
		{"is refused with another cache type", keys.Set{}, keys.Set{Disk: true}, yr.ParamInvalid, "old"},
		{"is refused when the key is sealed", keys.Set{Seal: true}, keys.Set{}, yr.AlreadySealed, "old"},
		{"may seal it", keys.Set{}, keys.Set{Seal: true}, yr.OK, "new"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := one(t)
			want(t, "first write", n.set("k", "old", c.first), yr.OK)
			want(t, "second write", n.set("k", "new", c.second), c.code)
			want(t, "value", n.get("k"), c.value)
			want(t, "delete", n.names(keys.Names{What: keys.Delete}, "k"), "")
			want(t, "write after delete", n.set("k", "new", c.second), yr.OK)
			want(t, "value after delete", n.get("k"), "new")
		})
	}
}

func TestARefusalForTheModeSaysHowToRepeatTheWrite(t *testing.T) {
	n := one(t)
	object := yr.ID([]byte("the-writers-object-1"))
	refusal := func(s keys.Set) (o keys.Outcome, text string) {
		s.Writes = []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Object: object, Size: 5000}}}
		n.Set(&s, func(failed []keys.Outcome, err error) { o, text = failed[0], err.Error() })
		return o, text
	}
	o, _ := refusal(keys.Set{Mode: yr.MemoryEvict, ModeSource: keys.FoundMode})
	_, exists := o.KeyMode()
	want(t, "a key that has gone since its mode was found", fmt.Sprint(o.NeedsOtherMode(), exists), "true false")
	want(t, "its value", n.get("k"), none)

	n.set("k", "old", keys.Set{Mode: yr.MemoryEvict})
	o, _ = refusal(keys.Set{ModeSource: keys.DefaultMode})
	mode, _ := o.KeyMode()
	want(t, "the mode", mode, yr.MemoryEvict)
	want(t, "dropped objects", len(n.dropped), 0)

	o, _ = refusal(keys.Set{ModeSource: keys.DefaultMode, Disk: true})
	want(t, "another mode helps with another cache type", o.NeedsOtherMode(), false)
	_, text := refusal(keys.Set{Mode: yr.WriteBack})
	want(t, "the error names the mode", strings.Contains(text, "NONE_L2_CACHE_EVICT (CACHE)"), true)
	want(t, "dropped objects", len(n.dropped), 2)
}

func TestKeysAreWhatTheSpecificationAllows(t *testing.T) {
	for key, code := range map[string]yr.Code{
		"a": yr.OK, "aZ09.-_!@#%^*()+=:;": yr.OK, strings.Repeat("k", 1024): yr.OK,
		"": yr.ParamInvalid, strings.Repeat("k", 1025): yr.ParamInvalid,
		"a b": yr.ParamInvalid, "a$b": yr.ParamInvalid, "é": yr.ParamInvalid, "a\x00": yr.ParamInvalid,
	} {
		want(t, fmt.Sprintf("set %.20q (%d bytes)", key, len(key)), one(t).set(key, "v", keys.Set{}), code)
	}
}

func TestABatchIsWrittenKeyByKey(t *testing.T) {
	n := one(t)
	n.set("sealed", "old", keys.Set{Seal: true})
	s := &keys.Set{}
	for i, k := range []string{"a", "b", "a", "sealed", "not a key"} {
		s.Writes = append(s.Writes, keys.Write{Key: []byte(k), Binding: keys.Binding{Value: fmt.Append(nil, i)}})
	}
	var got []keys.Outcome
	n.Set(s, func(failed []keys.Outcome, err error) {
		got = slices.Clone(failed)
		want(t, "error", err, nil)
	})
	want(t, "failures", fmt.Sprint(got), fmt.Sprint([]keys.Outcome{
		{Index: 2, Code: yr.ParamInvalid}, {Index: 3, Code: yr.AlreadySealed}, {Index: 4, Code: yr.ParamInvalid},
	}))
	want(t, "values", n.get("a", "b", "sealed"), "0 1 old")
}

func TestTenantsDoNotSeeEachOther(t *testing.T) {
	n := one(t)
	n.set("k", "ours", keys.Set{})
	n.set("k", "theirs", keys.Set{Tenant: "them"})
	want(t, "default tenant", n.getAs(yr.DefaultTenant, "k"), "ours")
	want(t, "other tenant", n.getAs("them", "k"), "theirs")
	want(t, "third tenant", n.getAs("us", "k"), none)
	for tenant, keysOf := range map[yr.Tenant]int{"": 1, "them": 1, "us": 0} {
		n.List(&keys.List{Tenant: tenant, Limit: 10}, func(l []keys.Listed, _ uint64, _ error) { want(t, "list of "+string(tenant), len(l), keysOf) })
	}
}

func TestAKeyExpires(t *testing.T) {
	ttl := keys.Set{TTL: time.Second}
	expire := keys.Names{What: keys.Expire, TTL: 3 * time.Second}
	for _, c := range []struct {
		name        string
		do          func(n *node)
		alive, gone time.Duration
	}{
		{"after its time", func(*node) {}, 900 * time.Millisecond, time.Second},
		{"later when it is written again", func(n *node) { n.after(500 * time.Millisecond); n.set("k", "v", ttl) }, 900 * time.Millisecond, time.Second},
		{"never when it is written without a time", func(n *node) { n.set("k", "v", keys.Set{}) }, time.Hour, 0},
		{"when told anew", func(n *node) { n.names(expire, "k") }, 2900 * time.Millisecond, 3 * time.Second},
		{"as before when told 0", func(n *node) { n.names(keys.Names{What: keys.Expire}, "k") }, 900 * time.Millisecond, time.Second},
		{"sooner when told so", func(n *node) { n.names(expire, "k"); n.names(keys.Names{What: keys.Expire, TTL: time.Second}, "k") }, 900 * time.Millisecond, time.Second},
		{"as before when NX finds it", func(n *node) { n.set("k", "w", keys.Set{Existence: yr.NewKey}) }, 900 * time.Millisecond, time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := one(t)
			n.set("k", "v", ttl)
			c.do(n)
			start := n.now
			n.now = start.Add(c.alive)
			want(t, "before", n.get("k"), "v")
			if c.gone != 0 {
				n.now = start.Add(c.gone)
				want(t, "after, though the clock did not tick", n.get("k"), none)
			}
		})
	}
}

func TestAnExpiredKeyLetsGoOfItsObject(t *testing.T) {
	n, object := one(t), yr.NewID()
	n.write(&keys.Set{TTL: time.Second, Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Object: object, Size: 5}}}})
	want(t, "next tick", n.Tick(), time.Second)
	n.after(time.Second)
	want(t, "dropped", fmt.Sprint(n.dropped), fmt.Sprint([]yr.ID{object}))
}

func TestTheLongestTTLDoesNotOverflow(t *testing.T) {
	n := one(t)
	n.set("k", "v", keys.Set{TTL: (1<<32 - 1) * time.Second})
	n.after(100 * 365 * 24 * time.Hour)
	want(t, "value", n.get("k"), "v")
}

func TestExpireOfUnknownKeysFails(t *testing.T) {
	n := one(t)
	n.set("a", "v", keys.Set{})
	q := keys.Names{What: keys.Expire, TTL: time.Second}
	want(t, "one unknown", n.names(q, "a", "b"), fmt.Sprintf("1:%d:0", yr.ObjectNotFound))
	q.Keys = list("b")
	n.Names(&q, func(_ []keys.Outcome, err error) { want(t, "all unknown", yr.CodeOf(err), yr.ObjectNotFound) })
}

func TestExistTellsSizes(t *testing.T) {
	n := one(t)
	n.set("a", "four", keys.Set{})
	want(t, "exist", n.names(keys.Names{What: keys.Exist}, "b", "a"), "1:0:4")
}

func TestDeleteOfAVersionSparesALaterOne(t *testing.T) {
	n := one(t)
	n.set("a", "old", keys.Set{})
	var version uint64
	n.Get(&keys.Get{Keys: list("a")}, func(f []keys.Found) { version = f[0].Version })
	n.set("a", "new", keys.Set{})
	n.names(keys.Names{What: keys.Delete, Versions: []uint64{version}}, "a")
	want(t, "value", n.get("a"), "new")
}

func TestEveryObjectIsDroppedOnceItIsNotBound(t *testing.T) {
	old, other := yr.NewID(), yr.NewID()
	bind := func(id yr.ID, s keys.Set) *keys.Set {
		s.Writes = []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Object: id, Size: 9}}}
		return &s
	}
	for name, c := range map[string]struct {
		do   func(n *node)
		gone []yr.ID
	}{
		"rebound":               {func(n *node) { n.write(bind(other, keys.Set{})) }, []yr.ID{old}},
		"rebound to a value":    {func(n *node) { n.set("k", "v", keys.Set{}) }, []yr.ID{old}},
		"published again":       {func(n *node) { n.write(bind(old, keys.Set{})) }, nil},
		"deleted":               {func(n *node) { n.names(keys.Names{What: keys.Delete}, "k") }, []yr.ID{old}},
		"not written: it is NX": {func(n *node) { n.write(bind(other, keys.Set{Existence: yr.NewKey})) }, []yr.ID{other}},
		"refused":               {func(n *node) { n.write(bind(other, keys.Set{Mode: yr.WriteBack})) }, []yr.ID{other}},
	} {
		t.Run(name, func(t *testing.T) {
			n := one(t)
			n.write(bind(old, keys.Set{}))
			c.do(n)
			want(t, "dropped", fmt.Sprint(n.dropped), fmt.Sprint(c.gone))
		})
	}
}

func TestAReaderWaitsForMissingKeys(t *testing.T) {
	ask := func(n *node, names ...string) *string {
		got := new(string)
		n.Get(&keys.Get{Keys: list(names...), Deadline: n.now.Add(time.Second)}, func(f []keys.Found) { *got += "answer: " + show(f) })
		return got
	}
	t.Run("until the last is there", func(t *testing.T) {
		n := one(t)
		n.set("a", "1", keys.Set{})
		got := ask(n, "b", "a", "c", "b")
		n.set("b", "2", keys.Set{})
		want(t, "one missing", *got, "")
		n.set("c", "3", keys.Set{})
		want(t, "all there", *got, "answer: 2 1 3 2")
		n.after(time.Hour)
		want(t, "later", *got, "answer: 2 1 3 2")
	})
	t.Run("until its time is over", func(t *testing.T) {
		n := one(t)
		got := ask(n, "a", "b")
		n.set("b", "2", keys.Set{})
		n.after(time.Second)
		want(t, "answer", *got, "answer: <none> 2")
		n.set("a", "1", keys.Set{})
		want(t, "later", *got, "answer: <none> 2")
	})
	t.Run("again for one that has gone meanwhile", func(t *testing.T) {
		n := one(t)
		n.set("a", "1", keys.Set{})
		got := ask(n, "a", "b")
		n.names(keys.Names{What: keys.Delete}, "a")
		n.set("b", "2", keys.Set{})
		want(t, "one missing", *got, "")
		n.set("a", "3", keys.Set{})
		want(t, "all there", *got, "answer: 3 2")
	})
	t.Run("not for what is no key", func(t *testing.T) {
		n := one(t)
		want(t, "answer", *ask(n, "a b"), "answer: <none>")
	})
}

func TestGlobalReferences(t *testing.T) {
	s1, s2 := yr.NewID(), yr.NewID()
	refer := func(n *node, w keys.What, s yr.ID) { n.names(keys.Names{What: w, Session: s}, "k") }
	count := keys.Names{What: keys.References}
	n := one(t)
	refer(n, keys.Refer, s1) // before the key exists
	n.set("k", "v", keys.Set{})
	refer(n, keys.Refer, s1)
	refer(n, keys.Refer, s2)
	want(t, "sessions that refer, not calls", n.names(count, "k"), "0:0:2")
	refer(n, keys.Unrefer, s1)
	refer(n, keys.Unrefer, s1)
	want(t, "value while one refers", n.get("k"), "v")
	n.SessionEnded(s2)
	want(t, "value when the last session ended", n.get("k"), none)
	n.set("k", "v", keys.Set{})
	refer(n, keys.Unrefer, s1)
	want(t, "value that nobody ever referred to", n.get("k"), "v")
}

func TestNestedKeys(t *testing.T) {
	s := yr.NewID()
	parent := func(nested ...string) *keys.Set {
		return &keys.Set{Writes: []keys.Write{{Key: []byte("parent"), Binding: keys.Binding{Value: []byte("p")}, Nested: list(nested...)}}}
	}
	build := func(t *testing.T) *node {
		n := one(t)
		n.set("a", "1", keys.Set{})
		n.set("b", "2", keys.Set{})
		n.names(keys.Names{What: keys.Refer, Session: s}, "a", "b")
		want(t, "write of the parent", n.write(parent("a", "b")), yr.OK)
		return n
	}
	t.Run("live as long as the key that they are nested in", func(t *testing.T) {
		n := build(t)
		n.names(keys.Names{What: keys.Unrefer, Session: s}, "a")
		want(t, "without reference", n.get("a", "b"), "1 2")
		n.names(keys.Names{What: keys.Delete}, "parent")
		want(t, "without parent", n.get("a", "b"), none+" 2")
	})
	t.Run("belong to it until it is deleted", func(t *testing.T) {
		n := build(t)
		want(t, "the same in another order", n.write(parent("b", "a")), yr.OK)
		want(t, "none named", n.write(parent()), yr.OK)
		want(t, "others", n.write(parent("a")), yr.Internal)
		n.names(keys.Names{What: keys.Unrefer, Session: s}, "a")
		want(t, "child", n.get("a"), "1")
	})
	t.Run("are not the key itself", func(t *testing.T) {
		want(t, "write", one(t).write(parent("parent")), yr.SelfNested)
	})
}

func TestLatches(t *testing.T) {
	const read, write = false, true
	s1, s2 := yr.NewID(), yr.NewID()
	n := one(t)
	var log []string
	ask := func(who string, s yr.ID, id uint64, exclusive bool, patience time.Duration) {
		n.Latch(&keys.Latch{Session: s, ID: id, Key: []byte("k"), Exclusive: exclusive, Deadline: n.now.Add(patience)}, func(err error) {
			log = append(log, fmt.Sprintf("%s:%d", who, yr.CodeOf(err)))
		})
	}
	give := func(s yr.ID, id uint64, exclusive bool) {
		n.Unlatch(&keys.Latch{Session: s, ID: id, Key: []byte("k"), Exclusive: exclusive})
	}
	step := func(what, expected string) {
		t.Helper()
		want(t, what, strings.Join(log, " "), expected)
		log = nil
	}
	ask("r1", s1, 1, read, 0)
	ask("r2", s2, 1, read, 0)
	step("readers share", "r1:0 r2:0")
	ask("w1", s1, 2, write, time.Second)
	ask("r3", s2, 2, read, time.Minute)
	step("a writer waits, and readers behind it", "")
	give(s1, 1, read)
	give(s2, 2, read) // does not have it
	step("not before the last reader is gone", "")
	give(s2, 1, read)
	step("then the writer", "w1:0")
	ask("w2", s2, 3, write, time.Second)
	n.after(time.Second)
	step("patience ends", fmt.Sprintf("w2:%d", yr.Internal))
	n.SessionEnded(s1)
	step("a session that ends gives back what it has", "r3:0")
}

func TestListGoesThroughAllKeys(t *testing.T) {
	n := one(t)
	expected := map[string]bool{}
	for i := range 500 {
		n.set(fmt.Sprint("other", i), "v", keys.Set{})
		n.set(fmt.Sprint("mine", i), "v", keys.Set{})
		expected[fmt.Sprint("mine", i)] = true
	}
	for cursor, calls := uint64(0), 0; cursor != 0 || calls == 0; calls++ {
		n.List(&keys.List{Prefix: []byte("mine"), Cursor: cursor, Limit: 7}, func(l []keys.Listed, next uint64, err error) {
			if cursor = next; len(l) > 20 || err != nil {
				t.Fatalf("%d keys, error %v", len(l), err)
			}
			for _, k := range l {
				if !expected[string(k.Key)] {
					t.Errorf("%s was listed twice, or never set", k.Key)
				}
				delete(expected, string(k.Key))
			}
		})
	}
	want(t, "keys left out", len(expected), 0)
}

func TestACrashOfTheDaemonForgetsNoKey(t *testing.T) {
	n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
	memory := newMemory(t)
	n.Node = keys.New(keys.Options{Host: n, Table: memory.open()})
	n.set("child", "c", keys.Set{})
	n.set("short", "s", keys.Set{TTL: time.Second})
	n.write(&keys.Set{Seal: true, Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("v")}, Nested: list("child")}}})
	n.Node = keys.New(keys.Options{Host: n, Table: memory.crash()})
	want(t, "values", n.get("k", "short", "child"), "v s c")
	want(t, "write to a sealed key", n.set("k", "w", keys.Set{}), yr.AlreadySealed)
	n.names(keys.Names{What: keys.Delete}, "k")
	want(t, "child without its parent", n.get("child"), none)
	want(t, "tick", n.Tick(), time.Second)
}

func BenchmarkSet64Of1000(b *testing.B) {
	n := &node{now: time.Now()}
	n.Node = keys.New(keys.Options{Host: n, Table: newMemory(b).open()})
	s := &keys.Set{Consistency: yr.Causal}
	for i := range 64 {
		s.Writes = append(s.Writes, keys.Write{Key: fmt.Appendf(nil, "key-%d", i*16), Binding: keys.Binding{Value: make([]byte, 100)}})
	}
	b.ReportAllocs()
	for b.Loop() {
		n.Set(s, func([]keys.Outcome, error) {})
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*64), "ns/key")
}

func BenchmarkGet64Of1000(b *testing.B) {
	n := &node{now: time.Now()}
	n.Node = keys.New(keys.Options{Host: n, Table: newMemory(b).open()})
	g := &keys.Get{}
	for i := range 1000 {
		n.Set(&keys.Set{Writes: []keys.Write{{Key: fmt.Appendf(nil, "key-%d", i), Binding: keys.Binding{Value: make([]byte, 100)}}}}, func([]keys.Outcome, error) {})
	}
	for i := range 64 {
		g.Keys = append(g.Keys, fmt.Appendf(nil, "key-%d", i*15))
	}
	b.ReportAllocs()
	for b.Loop() {
		n.Get(g, func([]keys.Found) {})
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*64), "ns/key")
}
