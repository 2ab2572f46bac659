package spill_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/spill"
	"yr/pkg/yr"
	"yr/store"
)

const (
	mib      = 1 << 20
	capacity = 64 * mib
)

// node is a node whose memory and disk are numbers. What a disk does is done when the
// test says so (later).
type node struct {
	t        *testing.T
	now      time.Time
	names    *store.Names[*call]
	memory   *spill.Memory[*call]
	sessions map[yr.ID]*session
	calls    []*call
	used     uint64
	unfilled uint64 // of used: the empty part of leased slabs
	keys     uint64 // bytes that keys were asked for

	keyHolder *store.Holder[*call] // of the values of keys
	kept      map[yr.ID]bool

	stored   map[store.Spot]yr.ID
	room     uint64 // on disk
	diskFull bool
	spots    uint32
	writes   []yr.ID
	later    []func()
	places   uint64
}

// session is a process that has objects mapped. It looks at some.
type session struct {
	*store.Holder[*call]
	n      *node
	views  map[yr.ID]bool
	silent bool // never answers
	deaf   bool // cannot be asked
	asked  []yr.ID
}

// call waits for its arguments, and is delivered when all are here.
type call struct {
	arguments []yr.ID
	lacks     int
	delivered bool
	looks     int // at its arguments
}

func (c *call) Arguments(f func(yr.ID)) {
	c.looks++
	for _, id := range c.arguments {
		f(id)
	}
}
func (c *call) Waits() (undelivered, lacks bool) { return !c.delivered, c.lacks > 0 }

func newNode(t *testing.T) *node {
	n := &node{t: t, now: time.Unix(1e9, 0), sessions: map[yr.ID]*session{}, stored: map[store.Spot]yr.ID{}, room: 1 << 40}
	n.names = store.NewNames(func(name *store.Name[*call]) {
		n.memory.Freed(name)
		if name.Value.Kind == store.Shared {
			n.used -= name.Size()
		}
	})
	n.keyHolder, n.kept = n.names.Join(yr.NewID(), ""), map[yr.ID]bool{}
	n.memory = spill.New(n.names, n, n)
	return n
}

func (n *node) Now() time.Time              { return n.now }
func (n *node) Wake()                       {}
func (n *node) Capacity() uint64            { return capacity }
func (n *node) Excess() uint64              { return n.used - min(n.used, capacity/4*3) }
func (n *node) Reclaim()                    {}
func (n *node) EvictKeys(want uint64)       { n.keys += want }
func (n *node) Moved(*store.Name[*call])    {}
func (n *node) Free(p yr.Place) (late bool) { n.used -= p.Length; return false }
func (n *node) Reader(id, _ yr.ID) (maps, ok bool) {
	return n.sessions[id] != nil, n.sessions[id] != nil && !n.sessions[id].deaf
}

func (n *node) Ask(id yr.ID, round uint64, objects []yr.ID) {
	s := n.sessions[id]
	s.asked = append(s.asked, objects...)
	if !s.silent {
		n.later = append(n.later, func() { n.memory.Answered(id, round, func(id yr.ID) bool { return !s.views[id] }) })
	}
}

func (n *node) Call(c *call) spill.Call {
	if c == nil {
		return nil
	}
	return c
}

func (n *node) Undelivered() map[yr.ID]int {
	held := map[yr.ID]int{}
	for _, c := range n.calls {
		for _, id := range c.arguments {
			if !c.delivered {
				held[id]++
			}
		}
	}
	return held
}

func (n *node) Write(id yr.ID, p yr.Place, _ []yr.ID, swap bool, done func(store.Spot, error)) {
	n.writes = append(n.writes, id)
	n.later = append(n.later, func() {
		if n.diskFull || p.Length > n.room && !swap {
			done(store.Spot{}, yr.E("spill", yr.DiskFull, "all of it is taken"))
			return
		}
		n.spots++
		spot := store.Spot{File: n.spots, Length: p.Length}
		n.stored[spot] = id
		n.room -= p.Length
		done(spot, nil)
	})
}

// Read waits for memory as the node's queue does, but only for ten seconds and without its last resorts.
func (n *node) Read(id yr.ID, spot store.Spot, done func(yr.Place, error)) {
	deadline := n.now.Add(10 * time.Second)
	var try func()
	try = func() {
		if n.used+spot.Length > capacity {
			n.memory.DropCopies(spot.Length)
		}
		if n.used+spot.Length > capacity {
			n.memory.Swap(func() { n.memory.MakeRoom(spot.Length) })
		}
		switch {
		case n.used+spot.Length <= capacity:
			n.used += spot.Length
			n.later = append(n.later, func() {
				require.Equal(n.t, id, n.stored[spot], "it reads what it wrote")
				n.places++
				done(yr.Place{Offset: n.places, Length: spot.Length}, nil)
			})
		case n.now.Before(deadline):
			n.later = append(n.later, try)
		default:
			n.later = append(n.later, func() { done(yr.Place{}, yr.E("reserve", yr.StoreFull, "no room")) })
		}
	}
	try()
}

func (n *node) Delete(spot store.Spot) {
	require.Contains(n.t, n.stored, spot, "nothing is deleted twice")
	delete(n.stored, spot)
	n.room += spot.Length
}

func (n *node) Tight() bool { return n.diskFull }

// run does what was begun, and lets time pass as long as something is to come.
func (n *node) run() {
	n.t.Helper()
	for range 10000 {
		if !n.step() {
			return
		}
	}
	n.t.Fatal("it never comes to rest")
}

// step lets 10 ms pass; false if there is nothing to do.
func (n *node) step() bool {
	if busy := n.memory.Tick(); len(n.later) == 0 && !busy {
		return false
	}
	later := n.later
	n.later = nil
	for _, f := range later {
		f()
		require.NoError(n.t, n.memory.Check())
	}
	n.now = n.now.Add(10 * time.Millisecond)
	return true
}

func (n *node) session() *session {
	id := yr.NewID()
	s := &session{Holder: n.names.Join(id, ""), n: n, views: map[yr.ID]bool{}}
	n.sessions[id] = s
	return s
}

// leave ends a session.
func (s *session) leave() {
	delete(s.n.sessions, s.ID)
	s.n.memory.SessionEnded(s.ID)
	s.End()
}

// put makes an object, if there is room for it.
func (s *session) put(size uint64, source *store.Source) (yr.ID, bool) {
	n := s.n
	for range 20 {
		if n.used+size <= capacity {
			break
		}
		n.memory.MakeRoom(size)
		n.run()
	}
	if n.used+size > capacity {
		return yr.ID{}, false
	}
	id := yr.NewID()
	name, err := s.Bind(id)
	require.NoError(n.t, err)
	n.used += size
	n.places++
	require.NoError(n.t, n.names.Set(name, store.Value{Kind: store.Shared, Place: yr.Place{Offset: n.places, Length: size}, Source: source}, nil))
	n.memory.Placed(name)
	n.memory.MakeRoom(0)
	return id, true
}

func (s *session) mustPut(size uint64) yr.ID {
	s.n.t.Helper()
	id, ok := s.put(size, nil)
	require.True(s.n.t, ok)
	return id
}

func (n *node) here(id yr.ID) bool { return n.names.Get(id).Value.Kind == store.Shared }

// get brings an object back if need be.
func (n *node) get(id yr.ID) error {
	name := n.names.Get(id)
	if n.here(id) {
		n.memory.Used(name)
		return nil
	}
	result := errors.New("nothing came of it")
	n.restore(name, func(err error) { result = err })
	n.run()
	return result
}

func (n *node) restore(name *store.Name[*call], then func(error)) {
	n.names.Hold(name)
	n.memory.Restore(name, func(p yr.Place, err error) {
		if err == nil {
			require.NoError(n.t, n.names.Move(name, store.Value{Kind: store.Shared, Place: p, Source: name.Value.Source}))
			n.memory.Placed(name)
		}
		then(err)
		n.names.Unhold(name)
	})
}

func (n *node) Occupied() uint64                  { return n.used - n.unfilled }
func (n *node) Offload(uint64) bool               { return false }
func (n *node) IndexFull() bool                   { return false }
func (n *node) Damaged(*store.Name[*call], error) { n.t.Fatal("nothing is damaged") }

func (n *node) Shortfall(size uint64, _ bool) uint64 { return size - min(size, n.room) }

// EvictValues is the primaries, which agree unless a value is in kept.
func (n *node) EvictValues(values []*store.Name[*call], done func()) {
	for _, name := range values {
		if id := name.ID; !n.kept[id] {
			n.later = append(n.later, func() { require.NoError(n.t, n.keyHolder.Release(id, 1)) })
		}
	}
	n.later = append(n.later, done)
}
