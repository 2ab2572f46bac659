package keys_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// holdSave takes the only piece of work from the shelf.
func (s *shelf) holdSave(t *testing.T) func() {
	require.Len(t, s.work, 1)
	save := s.work[0]
	s.work = nil
	return save
}

func (n *node) mustDelete(s *shelf, key string) {
	deleted := false
	n.Names(&keys.Names{What: keys.Delete, Keys: list(key)}, func(failed []keys.Outcome, err error) {
		deleted = len(failed) == 0 && err == nil
	})
	s.do()
	require.True(n.t, deleted)
}

func TestALateSaveDoesNotUndoADeletion(t *testing.T) {
	rewrite := func(n *node, s *shelf) {
		n.begin("k", "new", yr.WriteBack)
		s.do()
	}
	for name, meanwhile := range map[string]func(*node, *shelf){
		"at once": func(n *node, s *shelf) { n.mustDelete(s, "k") },
		"after an overwrite": func(n *node, s *shelf) {
			rewrite(n, s)
			n.mustDelete(s, "k")
		},
		"twice": func(n *node, s *shelf) {
			n.mustDelete(s, "k")
			rewrite(n, s)
			n.mustDelete(s, "k")
		},
		"by the expiry of a later value": func(n *node, s *shelf) {
			rewrite(n, s)
			n.names(keys.Names{What: keys.Expire, TTL: time.Second}, "k")
			s.do()
			n.after(time.Minute)
			s.do()
		},
		"on a disk that is full for a while": func(n *node, s *shelf) {
			s.full = true
			n.mustDelete(s, "k")
			s.full = false
			n.after(time.Second)
			s.do()
		},
	} {
		for ending, dies := range map[string]bool{"the node dies": true, "the node goes on": false} {
			t.Run(name+"/"+ending, func(t *testing.T) {
				s := newShelf()
				n := onShelf(t, s)
				n.begin("k", "old", yr.WriteBack)
				slowSave := s.holdSave(t)
				meanwhile(n, s)
				require.Equal(t, none, n.get("k"))
				require.Empty(t, s.work, "a read of the deleted key needs no storage")

				slowSave()
				if dies {
					s.work = nil
					n = onShelf(t, s)
					n.after(time.Second)
					s.do()
					require.Equal(t, none, n.get("k"))
					n.after(time.Hour)
				}
				s.do()
				require.Equal(t, none, n.get("k"))
				require.Empty(t, s.kept)
			})
		}
	}
}

func TestAKeyThatIsWrittenAgainOutlivesItsStoredTombstone(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "old", yr.WriteBack)
	slowSave := s.holdSave(t)
	n.mustDelete(s, "k")
	n.begin("k", "new", yr.WriteThrough)
	s.do()
	slowSave()
	s.do()
	require.Equal(t, "new", onShelf(t, s).fetch(s, "k"))
}

func TestADeletedWriteBackStopsWaitingForSpace(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	s.full = true
	n.begin("k", "v", yr.WriteBack)
	s.do()
	n.mustDelete(s, "k")
	n.after(time.Second)
	s.do()
	require.Zero(t, n.Unsaved())
	s.full = false
	require.Equal(t, []yr.Code{yr.OK}, *n.begin("other", "v", yr.WriteBack))
}

func TestTheNextHomeKeepsALateSaveFromUndoingADeletion(t *testing.T) {
	for name, mode := range map[string]yr.WriteMode{"write-back": yr.WriteBack, "write-through": yr.WriteThrough} {
		t.Run(name, func(t *testing.T) {
			w := fourOnShelf(t)
			writer := w.others("k")[0]
			for _, m := range w.others("k") {
				if holders := w.holdersOf("k"); m != holders[0] && m != holders[1] {
					writer = m
				}
			}
			write := func(value string) {
				writer.act(writer.life, func() {
					writes := []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte(value)}}}
					writer.Set(&keys.Set{Mode: mode, Writes: writes}, func([]keys.Outcome, error) {})
				})
				w.run(100 * time.Millisecond)
			}
			w.shelf.slow = day
			write("old")
			w.shelf.slow = 0
			write("new") // a write-through waits until the home has saved the old value itself
			w.run(3 * time.Second)
			last := w.shelf.kept["k"]
			require.Equal(t, "new", string(last.Value))

			w.homeOf("k").kill()
			require.True(t, w.until(time.Minute, w.settled))
			require.Equal(t, yr.OK, writer.codeOf(func(done func(error)) {
				writer.Names(&keys.Names{What: keys.Delete, Keys: list("k")}, func(_ []keys.Outcome, err error) { done(err) })
			}))
			writer.kill()
			require.True(t, w.until(time.Minute, w.settled))
			require.True(t, keys.IsTombstone(w.shelf.kept["k"].Expires))
			require.Greater(t, w.shelf.kept["k"].Version, last.Version)
			code, _ := w.codeOfRead(w.homeOf("k"), "k")
			require.Equal(t, yr.ObjectNotFound, code)
		})
	}
}

// Saves end in any order while the nodes have faults. The second level must end with what the homes have.
func TestWriteBacksAndDeletionsLeaveTheSecondLevelCurrent(t *testing.T) {
	seeds.Run(t, 2, func(t *testing.T, seed uint64) {
		w := newWorld(seed, 0)
		w.shelf = newShelf()
		for i := range 4 {
			w.add(fmt.Sprint("n", i))
		}
		hasFaults := seed%2 == 0
		for round := range 3 {
			require.True(t, w.until(3*time.Minute, w.settled))
			for step := range 200 {
				m, key := w.alive()[w.rand.IntN(len(w.alive()))], fmt.Append(nil, "k", w.rand.IntN(16))
				w.shelf.slow = time.Duration(w.rand.IntN(2)*w.rand.IntN(3000)) * time.Millisecond
				m.act(m.life, func() {
					if w.rand.IntN(3) == 0 {
						m.Names(&keys.Names{What: keys.Delete, Keys: [][]byte{key}}, func([]keys.Outcome, error) {})
						return
					}
					writes := []keys.Write{{Key: key, Binding: keys.Binding{Value: fmt.Append(nil, round, step)}}}
					m.Set(&keys.Set{Mode: yr.WriteBack, Writes: writes}, func([]keys.Outcome, error) {})
				})
				if hasFaults && step == 150 {
					w.trouble()
				}
				w.run(time.Duration(w.rand.IntN(20)) * time.Millisecond)
			}
		}
		require.True(t, w.until(3*time.Minute, w.settled))
		w.run(2 * patience)
		for i := range 16 {
			key := fmt.Sprint("k", i)
			stored, isStored := w.shelf.kept[key]
			if code, _ := w.codeOfRead(w.homeOf(key), key); code == yr.ObjectNotFound {
				require.True(t, !isStored || hasFaults && keys.IsTombstone(stored.Expires), "%s has %+v", key, stored)
				continue
			}
			const saved = 1 << 2
			r, _ := w.homeOf(key).table.Get(yr.SlotOf("", []byte(key)), []byte(key))
			if lostItsWriter := hasFaults && r.Flags&saved == 0; lostItsWriter {
				require.LessOrEqual(t, stored.Version, r.Version, key)
			} else {
				require.Equal(t, r.Version, stored.Version, key)
			}
		}
	})
}
