package values_test

import (
	"bytes"
	"iter"
	"maps"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

const size = 1 << 20 // of each value

// waiter is what a node attaches to names; nobody waits here.
type waiter struct{}

// node is a node whose memory and disk are numbers: what was written at each place. They,
// and the tables, outlive its daemon.
type node struct {
	log   bytes.Buffer // of its objects
	t     *testing.T
	now   time.Time
	tag   yr.Tag
	names *store.Names[waiter]
	cache *store.Holder[waiter]
	*values.Node[waiter]
	large

	bound   *table
	noted   keys.Table
	memory  map[yr.Place]int
	disk    map[yr.ID]int
	written int

	borrowed map[yr.ID]bool // whether it was granted
	oldest   []yr.ID        // what may leave memory
	spared   map[yr.ID]bool
	copied   map[yr.ID]int // values of other nodes that can be read from there
	later    []func()
	cluster  keys.Cluster
	second   *second // nil: there is no second level
}

// large has the methods of the objects.
type large struct{ *values.Objects[waiter] }

// table is a key table that can be full.
type table struct {
	*keys.Memory
	full bool
	lent [][]byte // values that Get has returned
}

func (t *table) Get(slot yr.Slot, key []byte) (keys.Record, bool) {
	r, ok := t.Memory.Get(slot, key)
	r.Value = bytes.Clone(r.Value)
	t.lent = append(t.lent, r.Value)
	return r, ok
}

func (t *table) Load(slot yr.Slot, key []byte, r *keys.Record) (ok bool) {
	*r, ok = t.Get(slot, key)
	return ok
}

// Step overwrites what was read from the table, as a compaction may.
func (t *table) Step(int) bool {
	for _, value := range t.lent {
		clear(value)
	}
	t.lent = nil
	return false
}

func (t *table) Put(slot yr.Slot, key []byte, r *keys.Record) error {
	if t.full {
		return yr.E("put", yr.StoreFull, "no room")
	}
	return t.Memory.Put(slot, key, r)
}

// Cold finds all keys.
func (t *table) Cold(_ int, f func(slot yr.Slot, key []byte, r keys.Record)) {
	for slot := range yr.Slot(yr.Slots) {
		t.Range(slot, 0, 1000, func(key []byte, r keys.Record) { f(slot, key, r) })
	}
}

func newNode(t *testing.T) *node {
	n := &node{
		t: t, now: time.Unix(1e9, 0), tag: yr.Tag([]byte("abc")), bound: &table{Memory: keys.NewMemory()}, noted: keys.NewMemory(),
		memory: map[yr.Place]int{}, disk: map[yr.ID]int{}, borrowed: map[yr.ID]bool{}, spared: map[yr.ID]bool{}, copied: map[yr.ID]int{},
	}
	n.start()
	return n
}

// start begins the life of a daemon, after the crash of another one. What it does not find
// is free.
func (n *node) start() {
	n.names = store.NewNames(func(name *store.Name[waiter]) {
		switch name.Value.Kind {
		case store.Shared:
			require.Contains(n.t, n.memory, name.Value.Place, "nothing is freed twice")
			delete(n.memory, name.Value.Place)
		case store.Away:
			delete(n.disk, name.ID)
		case store.Inline, store.Error:
		}
	})
	n.cache = n.names.Join(yr.NewID(), "")
	o := keys.Options{Cluster: n.cluster, Node: "n1", Tag: n.tag}
	if n.second != nil {
		o.SecondLevel = n.second
	}
	n.large = large{values.NewObjects(values.ObjectOptions[waiter]{Host: n, Names: n.names, Copies: n.cache, Places: n.noted, Tag: n.tag, Log: zerolog.New(&n.log)})}
	n.Node = values.New(values.Options[waiter]{Host: n, Objects: n.large.Objects, Bound: n.bound, Log: zerolog.Nop(), Keys: o})
	found := map[yr.Place]bool{}
	n.names.Each(func(name *store.Name[waiter]) bool { found[name.Value.Place] = true; return true })
	maps.DeleteFunc(n.memory, func(p yr.Place, _ int) bool { return !found[p] })
	maps.DeleteFunc(n.disk, func(id yr.ID, _ int) bool { return n.names.Get(id) == nil })
}

func (n *node) Now() time.Time                                    { return n.now }
func (n *node) Placed(*store.Name[waiter], values.Hints)          {}
func (n *node) Capacity() uint64                                  { return 1024 * size }
func (n *node) Exhausted() bool                                   { return false }
func (n *node) Room() (uint64, uint64)                            { return 0, 0 }
func (n *node) Spills() bool                                      { return false }
func (n *node) Offload(uint64) bool                               { return false }
func (n *node) Write(_ yr.Tenant, value []byte) (yr.Place, error) { return n.write(len(value)), nil }
func (n *node) Lock()                                             {}
func (n *node) Value(*store.Name[waiter]) wire.Value              { return wire.Value{} }

func (n *node) Find(id yr.ID, noted yr.Place) (store.Value, bool) {
	if _, ok := n.memory[noted]; ok && noted.Length > 0 {
		return store.Value{Kind: store.Shared, Place: noted}, true
	}
	_, ok := n.disk[id]
	return store.Value{Kind: store.Away, Source: &store.Source{Size: size}}, ok
}

func (n *node) Borrow(id yr.ID) *store.Name[waiter] {
	if id.Tag() == n.tag {
		return n.names.Get(id)
	}
	n.borrowed[id] = true
	return n.names.Expect(id)
}

// Fetch finds the value of another node, or that it is gone.
func (n *node) Fetch(name *store.Name[waiter], done func(error)) bool {
	if name.State != store.Pending {
		return false
	}
	n.later = append(n.later, func() {
		v := store.Value{Kind: store.Error, Code: yr.ObjectNotFound}
		if value, ok := n.copied[name.ID]; ok {
			v = store.Value{Kind: store.Shared, Place: n.write(value), Source: &store.Source{Node: "n2"}}
		}
		require.NoError(n.t, n.names.Set(name, v, nil))
		done(nil)
	})
	return true
}

// Load reads from the second level.
func (n *node) Load(full []byte, version uint64, done func(values.Loaded, error)) {
	value, ok := n.second.values[string(full)]
	n.later = append(n.later, func() {
		if !ok {
			done(values.Loaded{}, yr.E("load", yr.ObjectNotFound, "it was deleted"))
			return
		}
		done(values.Loaded{Place: n.write(value), Size: size, Version: version}, nil)
	})
}

// second is a second level that has values by the full names of their keys.
type second struct {
	n      *node
	values map[string]int
}

func (s *second) GaveUp([]byte, error) {}

func (s *second) Save(key []byte, r *keys.Record, done func(error)) {
	if keys.IsTombstone(r.Expires) {
		delete(s.values, string(key))
	} else {
		s.values[string(key)] = s.n.value(r.Object)
	}
	s.n.later = append(s.n.later, func() { done(nil) })
}

func (s *second) Expire([]byte, uint64, int64, func(error)) {}
func (s *second) MayStoreTombstone([]byte) bool             { return true }
func (s *second) MayPageOut() bool                          { return false }
func (s *second) HasLoadedEnough() bool                     { return false }

func (s *second) Find(_ []byte, done func(*keys.Record, error)) {
	s.n.later = append(s.n.later, func() { done(nil, nil) })
}

func (s *second) List(slot yr.Slot, _ []byte, each func([]byte, *keys.Record), done func(error)) {
	s.Load(slot, each, done)
}

func (s *second) Delete(key []byte, _ uint64, done func()) {
	delete(s.values, string(key))
	s.n.later = append(s.n.later, done)
}

func (s *second) Load(_ yr.Slot, _ func([]byte, *keys.Record), done func(error)) {
	s.n.later = append(s.n.later, func() { done(nil) })
}

func (n *node) Fill(*store.Name[waiter], yr.Place) bool { return false }

func (n *node) Borrowed(id yr.ID) (asked, granted bool) {
	granted, asked = n.borrowed[id]
	return asked, granted
}
func (n *node) GiveBack(id yr.ID) { delete(n.borrowed, id) }

func (n *node) Coldest(limit int) iter.Seq[*store.Name[waiter]] { return n.Oldest(limit) }

func (n *node) EvictableOf(yr.Tenant) iter.Seq[*store.Name[waiter]] { return n.Oldest(1 << 20) }

func (n *node) Oldest(int) iter.Seq[*store.Name[waiter]] {
	return func(yield func(*store.Name[waiter]) bool) {
		for _, id := range n.oldest {
			if name := n.names.Get(id); name != nil && !n.spared[id] && !yield(name) {
				return
			}
		}
	}
}
func (n *node) Spare(name *store.Name[waiter], _ time.Duration) { n.spared[name.ID] = true }

func (n *node) Download(c *keys.SecondCopy, done func(yr.Place, error)) {
	n.Copy(store.Payer{}, c.Object, done)
}

func (n *node) Copy(_ store.Payer, id yr.ID, done func(yr.Place, error)) {
	n.later = append(n.later, func() {
		value, ok := n.copied[id]
		if !ok {
			done(yr.Place{}, yr.E("read", yr.Communication, "the node does not answer"))
			return
		}
		done(n.write(value), nil)
	})
}
func (n *node) Free(p yr.Place)                 { delete(n.memory, p) }
func (n *node) FreeMemory(uint64)               { n.Evict(size) }
func (n *node) Later(_ time.Duration, f func()) { n.later = append(n.later, f) }

// pass lets time pass until a condition holds.
func (n *node) pass(what string, until func() bool) {
	n.t.Helper()
	for range 3 * yr.Slots {
		if until() {
			return
		}
		n.now = n.now.Add(20 * time.Millisecond)
		later := n.later
		n.later = nil
		for _, f := range later {
			f()
		}
	}
	n.t.Fatal("it never comes to pass: " + what)
}

// write puts a value into memory.
func (n *node) write(value int) yr.Place {
	n.written++
	p := yr.Place{Offset: uint64(n.written), Length: size} //nolint:gosec // positive
	n.memory[p] = value
	return p
}

// bind writes a value and binds a key to it.
func (n *node) bind(tenant yr.Tenant, key string, value int) {
	n.bindAs(tenant, key, value, yr.MemoryOnly)
}

func (n *node) bindAs(tenant yr.Tenant, key string, value int, mode yr.WriteMode) {
	id, err := n.Create(tenant, []byte(key), n.write(value), nil)
	require.NoError(n.t, err)
	n.Set(&keys.Set{Tenant: tenant, Mode: mode, Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Object: id, Size: size}}}},
		func(failed []keys.Outcome, err error) {
			require.NoError(n.t, err)
			require.Empty(n.t, failed)
		})
}

func (n *node) delete(tenant yr.Tenant, key string) {
	n.Names(&keys.Names{What: keys.Delete, Tenant: tenant, Keys: [][]byte{[]byte(key)}}, func([]keys.Outcome, error) {})
}

// object is what a key is bound to; zero: nothing.
func (n *node) object(tenant yr.Tenant, key string) (id yr.ID) {
	n.Get(&keys.Get{Tenant: tenant, Keys: [][]byte{[]byte(key)}}, func(found []keys.Found) { id = found[0].Object })
	return id
}

// value is what an object has, wherever it lies.
func (n *node) value(id yr.ID) int {
	name := n.names.Get(id)
	require.NotNil(n.t, name, "object %s is gone", id)
	if name.Value.Kind == store.Shared {
		return n.memory[name.Value.Place]
	}
	return n.disk[id]
}

// spill moves an object to disk, or back.
func (n *node) spill(id yr.ID) {
	name, value := n.names.Get(id), n.value(id)
	old, moved := name.Value, store.Value{Kind: store.Away, Source: &store.Source{Size: size}}
	if old.Kind == store.Away {
		moved = store.Value{Kind: store.Shared, Place: n.write(value)}
	} else {
		n.disk[id] = value
	}
	require.NoError(n.t, n.names.Move(name, moved))
	n.Moved(name)
	if old.Kind == store.Away {
		delete(n.disk, id)
	} else {
		delete(n.memory, old.Place)
	}
}
