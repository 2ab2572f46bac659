package spill_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/store"
)

func TestTheOldestObjectsLeaveAndComeBack(t *testing.T) {
	n := newNode(t)
	s := n.session()
	small := s.mustPut(60 << 10)
	var ids []yr.ID
	for range 40 { // 160 MiB in 64
		ids = append(ids, s.mustPut(4*mib))
	}
	n.run()
	require.False(t, n.here(ids[0]))
	require.True(t, n.here(ids[39]))
	require.True(t, n.here(small), "it is not worth a move")
	for _, id := range ids {
		require.NoError(t, n.get(id))
		require.True(t, n.here(id))
	}
	s.leave()
	n.run()
	require.Zero(t, n.used)
	require.Empty(t, n.stored)
}

func TestCopiesOfOtherNodesLeaveFirstAndForNothing(t *testing.T) {
	n := newNode(t)
	s := n.session()
	own := s.mustPut(8 * mib)
	for range 20 {
		_, ok := s.put(8*mib, &store.Source{Node: "b", Size: 8 * mib})
		require.True(t, ok)
	}
	require.True(t, n.here(own))
	require.Empty(t, n.writes)
}

func TestWhoLooksAtAnObjectKeepsIt(t *testing.T) {
	for _, c := range []struct {
		name  string
		reads func(s *session, id yr.ID)
		asked bool
	}{
		{"it has a view of it", func(s *session, id yr.ID) { s.views[id] = true }, true},
		{"it does not answer", func(s *session, _ yr.ID) { s.silent = true }, true},
		{"it cannot be asked", func(s *session, _ yr.ID) { s.deaf = true }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			s, reader := n.session(), n.session()
			id := s.mustPut(8 * mib)
			require.NoError(t, reader.Retain(id, 1))
			c.reads(reader, id)
			for range 20 {
				s.mustPut(8 * mib)
			}
			require.True(t, n.here(id))
			require.Equal(t, c.asked, len(reader.asked) > 0)
			reader.leave() // and objects no more
			n.now = n.now.Add(2 * time.Second)
			for range 20 {
				s.mustPut(8 * mib)
			}
			require.False(t, n.here(id))
		})
	}
}

func TestWhatIsWantedWhileItLeavesStaysAndIsWrittenOnce(t *testing.T) {
	n := newNode(t)
	s := n.session()
	id := s.mustPut(40 * mib)
	s.mustPut(16 * mib)
	for len(n.later) > 0 && len(n.writes) == 0 { // until its reader has agreed
		f := n.later[0]
		n.later = n.later[1:]
		f()
	}
	require.Equal(t, []yr.ID{id}, n.writes)
	require.NoError(t, n.get(id))
	n.run()
	require.True(t, n.here(id))
	s.mustPut(20 * mib)
	require.False(t, n.here(id))
	require.Len(t, slices.DeleteFunc(n.writes, func(w yr.ID) bool { return w != id }), 1)
}

func TestAFullDiskIsExplainedAndKeysAreAsked(t *testing.T) {
	n := newNode(t)
	n.diskFull = true
	s := n.session()
	for {
		if _, ok := s.put(8*mib, nil); !ok {
			break
		}
	}
	err := n.memory.Explain(yr.E("lease", yr.StoreFull, "no room"))
	require.Equal(t, yr.StoreFull, yr.CodeOf(err))
	require.ErrorContains(t, err, "nothing can be moved to disk")
	require.ErrorContains(t, err, "all of it is taken")
	require.Positive(t, n.keys)
	other := yr.E("lease", yr.ParamInvalid, "of size 0")
	require.Same(t, other, n.memory.Explain(other))
}

// Keys end in the order of Oldest. The disk is tried again every second, each time with the oldest objects.
func TestObjectsThatAFullDiskRefusesStayTheOldest(t *testing.T) {
	n := newNode(t)
	n.diskFull = true
	s := n.session()
	var want []yr.ID
	for range 14 {
		want = append(want, s.mustPut(4*mib))
		n.run()
	}
	for range 3 {
		n.now = n.now.Add(2 * time.Second)
		tried := len(n.writes)
		n.memory.MakeRoom(16 * mib)
		n.step() // the session agrees
		n.step() // the first writes fail
		require.NoError(t, n.get(want[1]))
		want = slices.Concat(want[:1], want[2:], want[1:2])
		n.run()
		require.Len(t, n.writes, tried+6)

		var got []yr.ID
		for name := range n.memory.Oldest(len(want)) {
			got = append(got, name.ID)
		}
		require.Equal(t, want, got)
	}
}

// Each of these calls needs half of memory. Brought in in the order in which they were
// asked for, the arguments of one would push out those of the next.
func TestEveryCallGetsAllOfItsArguments(t *testing.T) {
	n := newNode(t)
	s := n.session()
	var ids []yr.ID
	for range 64 {
		ids = append(ids, s.mustPut(4*mib))
	}
	n.run()
	for k := range 16 {
		c := &call{}
		for i := range 8 {
			c.arguments = append(c.arguments, ids[(k+7*i)%64])
		}
		n.calls = append(n.calls, c)
	}
	n.bringArguments()
	for k, c := range n.calls {
		require.True(t, c.delivered, "call %d lacks %d arguments", k, c.lacks)
	}
}

// The reducers of a shuffle: all of them want all of their pieces at once.
func TestWaitingCallsAreNotLookedThroughForEveryArgument(t *testing.T) {
	const calls, pieces = 48, 48
	n := newNode(t)
	s := n.session()
	for range calls {
		c := &call{}
		for range pieces {
			c.arguments = append(c.arguments, s.mustPut(128<<10))
		}
		n.calls = append(n.calls, c)
	}
	n.run()
	n.bringArguments()
	for _, c := range n.calls {
		require.True(t, c.delivered)
		require.Less(t, c.looks, 10)
	}
}

func TestArgumentsThatWaitForAWorkerMakeRoomForItsResult(t *testing.T) {
	n := newNode(t)
	s := n.session()
	id := s.mustPut(30 * mib)
	s.mustPut(30 * mib)
	s.mustPut(30 * mib)
	n.run()
	require.False(t, n.here(id))
	c := &call{arguments: []yr.ID{id}, lacks: 1}
	name := n.names.Get(id)
	name.Waiters = append(name.Waiters, c)
	n.restore(name, func(err error) {
		require.NoError(t, err)
		name.Waiters, c.lacks = nil, 0
	})
	for c.lacks > 0 {
		n.step()
	}
	for tries := 0; n.used+40*mib > capacity; tries++ {
		require.Less(t, tries, 100, "a writer gives up after some seconds")
		n.memory.MakeRoom(40 * mib)
		n.step()
	}
}

// bringArguments has every call wait for its arguments, and delivers it when they are here.
func (n *node) bringArguments() {
	waiting := map[yr.ID]bool{}
	var begin func(c *call)
	begin = func(c *call) {
		for _, id := range c.arguments {
			name := n.names.Get(id)
			if n.here(id) {
				continue
			}
			c.lacks++
			name.Waiters = append(name.Waiters, c)
			if waiting[id] {
				continue
			}
			waiting[id] = true
			n.restore(name, func(err error) {
				require.NoError(n.t, err)
				delete(waiting, id)
				waiters := name.Waiters
				name.Waiters = nil
				for _, w := range waiters {
					if w.lacks--; w.lacks == 0 {
						begin(w) // what was here before may have left meanwhile
					}
				}
			})
		}
		c.delivered = c.lacks == 0
	}
	for _, c := range n.calls {
		begin(c)
	}
	n.run()
}

func TestNothingIsLostWhateverHappens(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := newNode(t)
		n.room = 200 * mib
		sessions := []*session{n.session(), n.session(), n.session()}
		var ids []yr.ID
		for range 300 {
			s := sessions[random.IntN(len(sessions))]
			switch k := random.IntN(12); {
			case k < 4 || len(ids) == 0:
				if id, ok := s.put(uint64(1+random.IntN(12*mib)), nil); ok { //nolint:gosec // positive
					ids = append(ids, id)
				}
			case k < 7:
				id := ids[random.IntN(len(ids))]
				if err := n.get(id); err != nil {
					require.Equal(t, yr.StoreFull, yr.CodeOf(err), "seed %d", seed)
				}
			case k < 8:
				id := ids[random.IntN(len(ids))]
				s.views[id] = !s.views[id] && s.References(n.names.Get(id)) > 0
			case k < 9:
				n.diskFull = random.IntN(3) == 0
			case k < 10:
				s.silent = !s.silent
			case len(n.later) > 0: // part of what is under way
				f := n.later[0]
				n.later = n.later[1:]
				f()
			default:
				i := random.IntN(len(ids))
				for _, s := range sessions {
					if k := s.References(n.names.Get(ids[i])); k > 0 {
						require.NoError(t, s.Release(ids[i], k))
						break
					}
				}
				ids = append(ids[:i], ids[i+1:]...)
			}
			require.NoError(t, n.memory.Check(), "seed %d", seed)
		}
		for _, s := range sessions {
			s.leave()
		}
		n.run()
		require.Zero(t, n.used, "seed %d", seed)
		require.Empty(t, n.stored, "seed %d", seed)
	}
}
