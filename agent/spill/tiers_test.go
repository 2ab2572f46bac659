package spill_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/spill"
	"yr/pkg/yr"
	"yr/store"
)

var evictable = spill.Traits{Evictable: true}

// set writes a value of 1 MiB, as a write of a key does.
func (n *node) set(traits spill.Traits) yr.ID {
	id := yr.NewID()
	name, err := n.keyHolder.Bind(id)
	require.NoError(n.t, err)
	n.used, n.places = n.used+mib, n.places+1
	require.NoError(n.t, n.names.Set(name, store.Value{Kind: store.Shared, Place: yr.Place{Offset: n.places, Length: mib}}, nil))
	n.memory.PlacedValue(name, traits)
	n.memory.Balance(0)
	n.run()
	require.LessOrEqual(n.t, n.used, uint64(capacity))
	return id
}

// read reports whether a value exists. A read from disk uses it before and after the fetch.
func (n *node) read(id yr.ID) bool {
	name := n.names.Get(id)
	if name == nil {
		return false
	}
	if !n.here(id) {
		n.memory.Used(name)
		require.NoError(n.t, n.get(id))
	}
	n.memory.Used(name)
	return true
}

func TestBothTiersHaveWhatOneLRUCacheWouldHave(t *testing.T) {
	const modelSize = 140 // of the 148 MiB that the disk and three quarters of memory have
	n, random := newNode(t), rand.New(rand.NewPCG(1, 0))
	n.room = 100 * mib
	ids, recent := map[int]yr.ID{}, []int(nil)
	for step := range 5000 {
		key := step/20 + random.IntN(1+random.IntN(400))
		age := slices.Index(recent, key)
		if !n.read(ids[key]) {
			require.True(t, age < 0 || age >= modelSize, "step %d misses the value of age %d", step, age)
			ids[key] = n.set(evictable)
		}
		recent = slices.Insert(slices.DeleteFunc(recent, func(k int) bool { return k == key }), 0, key)
	}
	require.Zero(t, n.memory.Stats().WriteErrors)
}

func TestValuesThatMustStayDoNotStopTheDiskFromEvictingOthers(t *testing.T) {
	n := newNode(t)
	n.room = 30 * mib
	var stay []yr.ID
	for range 10 {
		declined := n.set(evictable)
		n.kept[declined], stay = true, append(stay, declined, n.set(spill.Traits{}))
	}
	for range 400 {
		n.set(evictable)
	}
	for _, id := range stay {
		require.True(t, n.read(id))
	}
}

func TestAScanWritesNothingAndASecondReadMovesAValueToMemory(t *testing.T) {
	n := newNode(t)
	var ids []yr.ID
	for range 150 {
		ids = append(ids, n.set(evictable))
	}
	written := len(n.writes)
	for _, id := range ids[:100] {
		require.True(t, n.read(id))
	}
	require.Len(t, n.writes, written)
	require.True(t, n.read(ids[50]))
	require.False(t, n.names.Get(ids[50]).Value.OnDisk())
}

func TestAValueForTheDiskGoesThereAtOnceAndStays(t *testing.T) {
	n := newNode(t)
	n.set(evictable)
	id := n.set(spill.Traits{DiskOnly: true})
	require.False(t, n.here(id))
	for range 3 {
		require.True(t, n.read(id))
	}
	require.True(t, n.names.Get(id).Value.OnDisk())
}

func TestKeysAndCopiesLeaveOnlyIfMemoryIsFilledOrRefused(t *testing.T) {
	for name, c := range map[string]struct {
		unfilled, refused uint64
		leave             bool
	}{
		"mostly empty slabs":   {unfilled: 40 * mib},
		"mostly filled slabs":  {unfilled: 20 * mib, leave: true},
		"a refused allocation": {unfilled: 40 * mib, refused: 8 * mib, leave: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			s := n.session()
			copied, _ := s.put(mib, &store.Source{Node: "b", Size: mib})
			n.memory.PlacedValue(n.names.Get(copied), spill.Traits{})
			object := s.mustPut(mib)
			n.used, n.unfilled = 60*mib, c.unfilled

			n.memory.MakeRoom(c.refused)
			n.run()
			require.False(t, n.here(object), "spilling loses nothing")
			require.Equal(t, c.leave, !n.here(copied), "the copy is dropped")
			require.Equal(t, c.leave, n.keys > 0, "keys are evicted")
		})
	}
}
