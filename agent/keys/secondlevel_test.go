package keys_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// shelf is a second level whose work is done when the test says so.
type shelf struct {
	kept      map[string]keys.Record // with the bytes, or the object
	work      []func()
	full      bool
	broken    bool
	slow      time.Duration // that a save takes in a simulated cluster
	slowLoad  time.Duration // the same for loading a slot
	slowNode  *member       // it needs half a minute more for its last slot than for its first
	away      time.Time     // until then it does nothing in a simulated cluster
	loadsNone bool          // loaded keys begin paged out
	givenUp   []string
}

func newShelf() *shelf { return &shelf{kept: map[string]keys.Record{}} }

func (s *shelf) Save(key []byte, r *keys.Record, done func(error)) {
	s.work = append(s.work, func() {
		if s.broken {
			done(yr.E("save", yr.DiskFailed, "it is broken"))
			return
		}
		if s.full {
			done(yr.E("save", yr.DiskFull, "it is full"))
			return
		}
		if s.kept[string(key)].Version <= r.Version {
			s.kept[string(key)] = *r
		}
		done(nil)
	})
}

func (s *shelf) GaveUp(key []byte, _ error) { s.givenUp = append(s.givenUp, string(key)) }

func (s *shelf) MayPageOut() bool              { return true }
func (s *shelf) MayStoreTombstone([]byte) bool { return true }
func (s *shelf) HasLoadedEnough() bool         { return s.loadsNone }

func (s *shelf) failure() error {
	if s.broken {
		return yr.E("use the second level", yr.DiskFailed, "it is broken")
	}
	return nil
}

func (s *shelf) Expire(key []byte, version uint64, expires int64, done func(error)) {
	s.work = append(s.work, func() {
		if r := s.kept[string(key)]; r.Version == version && !s.broken {
			r.Expires = expires
			s.kept[string(key)] = r
		}
		done(s.failure())
	})
}

func (s *shelf) Find(key []byte, done func(*keys.Record, error)) {
	var found *keys.Record
	s.List(yr.SlotOf("", key), key, func(name []byte, r *keys.Record) {
		if len(name) == len(key) {
			found = r
		}
	}, func(err error) { done(found, err) })
}

func (s *shelf) Delete(key []byte, upTo uint64, done func()) {
	s.work = append(s.work, func() {
		if s.kept[string(key)].Version <= upTo {
			delete(s.kept, string(key))
		}
		done()
	})
}

func (s *shelf) Load(slot yr.Slot, each func(key []byte, r *keys.Record), done func(error)) {
	s.List(slot, nil, each, done)
}

func (s *shelf) List(slot yr.Slot, prefix []byte, each func(key []byte, r *keys.Record), done func(error)) {
	s.work = append(s.work, func() {
		for key, r := range s.kept {
			if yr.SlotOf("", []byte(key)) == slot && strings.HasPrefix(key, string(prefix)) {
				r.Size, r.Value, r.Object = max(r.Size, uint64(len(r.Value))), nil, yr.ID{}
				each([]byte(key), &r)
			}
		}
		s.work = append(s.work, func() { done(s.failure()) })
	})
}

// do does the work that there is, and what follows from it.
func (s *shelf) do() {
	for len(s.work) > 0 {
		f := s.work[0]
		s.work = s.work[1:]
		f()
	}
}

func onShelf(t *testing.T, s *shelf) *node {
	n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
	n.Node = keys.New(keys.Options{Host: n, SecondLevel: s})
	s.do()
	return n
}

// begin writes a key and returns the codes it was answered with so far.
func (n *node) begin(key, value string, mode yr.WriteMode) *[]yr.Code {
	codes := &[]yr.Code{}
	n.Set(&keys.Set{Mode: mode, Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Value: []byte(value)}}}},
		func(failed []keys.Outcome, _ error) {
			code := yr.OK
			if len(failed) > 0 {
				code = failed[0].Code
			}
			*codes = append(*codes, code)
		})
	return codes
}

func TestWriteThroughIsAnsweredWhenTheValueIsSafe(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	answer := n.begin("k", "v", yr.WriteThrough)
	want(t, "before it is saved", fmt.Sprint(*answer), "[]")
	s.do()
	want(t, "after", fmt.Sprint(*answer), "[OK]")
	want(t, "saved", string(s.kept["k"].Value), "v")
}

// step does the oldest piece of work only.
func (s *shelf) step() {
	f := s.work[0]
	s.work = s.work[1:]
	f()
}

func TestALargeWriteBackIsAnsweredWhenTheOldValueCannotReturn(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "old", yr.WriteBack)
	s.do()
	answer := n.begin("k", strings.Repeat("v", 300_000), yr.WriteBack)
	want(t, "while the old one is kept", fmt.Sprint(*answer), "[]")
	s.step()
	want(t, "answer and what is kept", fmt.Sprint(*answer, len(s.kept)), "[OK] 0")
	s.do()
	want(t, "saved", len(s.kept["k"].Value), 300_000)
}

func TestAWriteBackThatFailsTakesTheOldValueAway(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "old", yr.WriteBack)
	s.do()
	s.broken = true
	n.begin("k", "new", yr.WriteBack)
	s.do()
	want(t, "kept", len(s.kept), 0)
	for range 60 {
		n.after(time.Second)
		s.do()
	}
	want(t, "given up", fmt.Sprint(s.givenUp, n.Unsaved()), "[k] 0")
}

func TestAnAnsweredWriteThroughStaysUntilTheNextIsSafe(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	var answer []yr.Code
	for size := range uint64(2) {
		large := keys.Write{Key: []byte("k"), Binding: keys.Binding{Object: yr.NewID(), Size: 5000 + size}}
		n.Set(&keys.Set{Mode: yr.WriteThrough, Writes: []keys.Write{large}}, func(_ []keys.Outcome, err error) {
			answer = append(answer, yr.CodeOf(err))
		})
	}
	s.work = s.work[:1] // the second one is never saved
	s.do()
	want(t, "answer and what is kept", fmt.Sprint(answer, s.kept["k"].Size), "[OK] 5000")
}

func TestAnExpiryThatChangesDuringTheSaveIsKept(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteBack)
	n.names(keys.Names{What: keys.Expire, TTL: time.Hour}, "k")
	s.do()
	want(t, "expires", s.kept["k"].Expires, n.now.Add(time.Hour).UnixMilli())
}

func TestAReadDoesNotWaitForAllSlotsToLoad(t *testing.T) {
	s := newShelf()
	onShelf(t, s).begin("k", "v", yr.WriteThrough)
	s.do()
	n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
	n.Node = keys.New(keys.Options{Host: n, SecondLevel: s})
	s.work = nil // that takes for ever
	stored := false
	n.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { stored = f[0].Stored })
	s.do()
	want(t, "found", stored, true)
}

func TestWriteThroughThatFailsLeavesNothing(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	s.full = true
	answer := n.begin("k", "v", yr.WriteThrough)
	s.do()
	want(t, "answer", fmt.Sprint(*answer), fmt.Sprint([]yr.Code{yr.DiskFull}))
	want(t, "value", n.get("k"), none)
}

func TestWriteBackIsAnsweredAtOnceAndSavedSoon(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	s.full = true
	want(t, "answer", fmt.Sprint(*n.begin("k", "v", yr.WriteBack)), "[OK]")
	s.do()
	want(t, "saved while that fails", len(s.kept), 0)
	s.full = false
	n.after(time.Second)
	s.do()
	want(t, "saved a second later", string(s.kept["k"].Value), "v")
}

func TestAWriteBackWaitsForSpaceAndFurtherOnesAreRefused(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	s.full = true
	n.begin("k", "v", yr.WriteBack)
	for range 200 {
		n.after(time.Second)
		s.do()
	}
	want(t, "another", fmt.Sprint(*n.begin("other", "v", yr.WriteBack)), fmt.Sprint([]yr.Code{yr.DiskFull}))
	s.full = false
	n.after(time.Second)
	s.do()
	want(t, "saved", string(s.kept["k"].Value), "v")
	want(t, "another, afterwards", fmt.Sprint(*n.begin("other", "v", yr.WriteBack)), "[OK]")
}

func TestTheQueueOfWriteBackIsBounded(t *testing.T) {
	n := onShelf(t, newShelf())
	for i := range 10_000 {
		n.begin(fmt.Sprint(i), "v", yr.WriteBack)
	}
	want(t, "one more", fmt.Sprint(*n.begin("k", "v", yr.WriteBack)), fmt.Sprint([]yr.Code{yr.WriteBackFull}))
	want(t, "one that waits for itself", fmt.Sprint(*n.begin("through", "v", yr.WriteThrough)), "[]")
}

func TestADeletedKeyIsNotThereAgain(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteBack) // saved after the deletion
	over := false
	n.Names(&keys.Names{What: keys.Delete, Keys: list("k")}, func([]keys.Outcome, error) { over = true })
	want(t, "answered before it is gone from the second level", over, false)
	s.do()
	want(t, "answered", over, true)
	want(t, "left in the second level", len(s.kept), 0)
}

func TestADeletedKeyStaysDeletedIfItsNodeDiesDuringALateSave(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteBack)
	require.Len(t, s.work, 1)
	slowSave := s.work[0]
	s.work = nil
	deleted := false
	n.Names(&keys.Names{What: keys.Delete, Keys: list("k")}, func(failed []keys.Outcome, err error) {
		deleted = len(failed) == 0 && err == nil
	})
	s.do()
	require.True(t, deleted)

	slowSave()
	s.work = nil // the node dies before it has deleted the saved value
	var found []keys.Found
	onShelf(t, s).Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { found = slices.Clone(f) })
	s.do()
	require.Len(t, found, 1)
	require.Equal(t, yr.ObjectNotFound, found[0].Code)
}

func TestAfterTheLossOfAllMemoryTheSecondLevelHasTheKeys(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "value", yr.WriteThrough)
	n.begin("gone", "v", yr.MemoryOnly)
	s.do()

	n = &node{t: t, now: n.now}
	n.Node = keys.New(keys.Options{Host: n, SecondLevel: s})
	var got string
	n.Get(&keys.Get{Keys: list("k", "gone")}, func(f []keys.Found) {
		got = fmt.Sprint(f[0].Stored, f[0].Size, f[0].Code, f[1].Code)
	})
	want(t, "before it is known what there is", got, "")
	s.do()
	want(t, "after", got, fmt.Sprint(true, 5, yr.OK, yr.ObjectNotFound))
	want(t, "NX", n.set("k", "w", keys.Set{Mode: yr.WriteThrough, Existence: yr.NewKey}), yr.OK)
}

func TestAValueComesBackToMemory(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "value", yr.WriteThrough)
	s.do()
	n.names(keys.Names{What: keys.Evict}, "k")
	var version uint64
	n.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { version = f[0].Version })
	n.Restore("", []byte("k"), version, &keys.Binding{Value: []byte("value")}, func() {})
	want(t, "value", n.get("k"), "value")
	late := yr.NewID()
	n.Restore("", []byte("k"), version, &keys.Binding{Object: late, Size: 5}, func() {})
	want(t, "value when somebody else was faster", n.get("k"), "value")
	want(t, "dropped", fmt.Sprint(n.dropped), fmt.Sprint([]yr.ID{late}))
	n.names(keys.Names{What: keys.Lost, Versions: []uint64{version}}, "k")
	n.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { want(t, "stored when memory has lost it", f[0].Stored, true) })
}

func TestEviction(t *testing.T) {
	for _, c := range []struct {
		mode yr.WriteMode
		safe bool // the second level has it
		code yr.Code
		left string
	}{
		{yr.MemoryOnly, true, yr.ResourceNotEnough, "in memory"},
		{yr.MemoryEvict, true, yr.OK, "nothing"},
		{yr.WriteThrough, true, yr.OK, "stored"},
		{yr.WriteBack, true, yr.OK, "stored"},
		{yr.WriteBack, false, yr.ResourceNotEnough, "in memory"},
		{yr.WriteBackEvict, true, yr.OK, "stored"},
		{yr.WriteBackEvict, false, yr.OK, "nothing"},
	} {
		t.Run(fmt.Sprint(c.mode, c.safe), func(t *testing.T) {
			s := newShelf()
			n := onShelf(t, s)
			n.begin("k", "v", c.mode)
			if c.safe {
				s.do()
			}
			code := yr.OK
			n.Names(&keys.Names{What: keys.Evict, Keys: list("k")}, func(o []keys.Outcome, _ error) {
				if len(o) > 0 {
					code = o[0].Code
				}
			})
			s.do()
			want(t, "answer", code, c.code)
			n.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) {
				left := "in memory"
				switch {
				case f[0].Code != yr.OK:
					left = "nothing"
				case f[0].Stored:
					left = "stored"
				}
				want(t, "left", left, c.left)
			})
		})
	}
}

// reach is the second level as a member of a simulated cluster has it: it takes a while.
type reach struct {
	m      *member
	daemon *keys.Node // it stays the same when the member joins again
}

// deliver runs f once the daemon is not paused, unless it has ended.
func (r *reach) deliver(f func()) {
	if m := r.m; m.paused.After(m.w.now) {
		m.w.after(m.paused.Sub(m.w.now), func() { r.deliver(f) })
	} else if m.Node == r.daemon {
		m.act(m.life, f)
	}
}

const saveTimeout = 30 * time.Second

// soon does what is asked of the shelf, and tells the daemon if it still lives.
func (r *reach) soon(ask func(s *shelf)) {
	w := r.m.w
	w.after(max(w.shelf.away.Sub(w.now), 0)+w.delay(), func() {
		s := &shelf{kept: w.shelf.kept, full: w.shelf.full}
		ask(s)
		w.after(w.delay(), func() { r.deliver(s.do) })
	})
}

func (r *reach) Save(key []byte, v *keys.Record, done func(error)) {
	if w := r.m.w; w.shelf.away.Sub(w.now) > saveTimeout { // the caller gives up, and the save may still happen
		w.after(saveTimeout, func() { r.deliver(func() { done(yr.E("save", yr.DeadlineExceeded, "no response")) }) })
		if w.rand.IntN(2) == 0 {
			r.soon(func(s *shelf) { s.Save(key, v, func(error) {}) })
		}
		return
	}
	r.m.w.after(r.m.w.shelf.slow+r.m.slowSave, func() { r.soon(func(s *shelf) { s.Save(key, v, done) }) })
}

func (r *reach) GaveUp([]byte, error) {}

func (r *reach) MayStoreTombstone([]byte) bool { return true }
func (r *reach) MayPageOut() bool              { return true }
func (r *reach) HasLoadedEnough() bool         { return r.m.w.shelf.loadsNone }

func (r *reach) Expire(key []byte, version uint64, expires int64, done func(error)) {
	r.soon(func(s *shelf) { s.Expire(key, version, expires, done) })
}

func (r *reach) Find(key []byte, done func(*keys.Record, error)) {
	r.soon(func(s *shelf) { s.Find(key, done) })
}

func (r *reach) List(slot yr.Slot, prefix []byte, each func(key []byte, r *keys.Record), done func(error)) {
	r.soon(func(s *shelf) { s.List(slot, prefix, each, done) })
}

func (r *reach) Delete(key []byte, upTo uint64, done func()) {
	key = slices.Clone(key)
	r.soon(func(s *shelf) { s.Delete(key, upTo, done) })
}

func (r *reach) Load(slot yr.Slot, each func(key []byte, r *keys.Record), done func(error)) {
	delay := r.m.w.shelf.slowLoad
	if r.m == r.m.w.shelf.slowNode {
		delay += 30 * time.Second * time.Duration(slot) / yr.Slots
	}
	r.m.w.after(delay, func() { r.soon(func(s *shelf) { s.Load(slot, each, done) }) })
}

func TestADeletionGoesOnAfterACrashOfItsHome(t *testing.T) {
	s, memory := newShelf(), newMemory(t)
	start := func(table keys.Table) *node {
		n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
		s.work = nil
		n.Node = keys.New(keys.Options{Host: n, Table: table, SecondLevel: s})
		s.do()
		return n
	}
	n := start(memory.open())
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	n.names(keys.Names{What: keys.Delete}, "k")

	n = start(memory.crash())
	n.after(time.Millisecond)
	s.do()
	want(t, "value, and keys on the second level", fmt.Sprint(n.get("k"), len(s.kept)), none+"0")
}

func fourOnShelf(t *testing.T) *world {
	w := newWorld(1, 0)
	w.shelf = newShelf()
	w.log = t.Logf
	for i := range 4 {
		w.add(fmt.Sprint("n", i))
	}
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
	return w
}

// killBoth has home and second of a key die together.
func killBoth(t *testing.T, w *world, key string) {
	replica := w.leader.slots.At(w.leader.slots.Replica[yr.SlotOf("", []byte(key))]).ID
	w.homeOf(key).kill()
	w.nodes[slices.IndexFunc(w.nodes, func(m *member) bool { return m.id == replica })].kill()
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
}

func TestAWriteThatWasLostWithBothItsNodesIsNotAcknowledged(t *testing.T) {
	w := fourOnShelf(t)
	w.shelf.slow = 20 * time.Second
	var answer error
	m := w.others("k")[0]
	m.act(m.life, func() {
		writes := []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("value")}}}
		m.Set(&keys.Set{Mode: yr.WriteThrough, Deadline: m.Now().Add(time.Minute), Writes: writes}, func(_ []keys.Outcome, err error) { answer = err })
	})
	w.run(time.Second)
	killBoth(t, w, "k")
	w.run(w.shelf.slow)
	want(t, "answer and what is kept", fmt.Sprint(yr.CodeOf(answer), len(w.shelf.kept)), fmt.Sprint(yr.Communication, 0))
}

func TestWhatIsSafeOutlivesBothItsNodes(t *testing.T) {
	w := fourOnShelf(t)
	answered := false
	m := w.others("k")[0]
	m.act(m.life, func() {
		m.Set(&keys.Set{Mode: yr.WriteThrough, Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("value")}}}}, func([]keys.Outcome, error) { answered = true })
	})
	w.until(5*time.Second, func() bool { return answered })
	want(t, "the write is answered", answered, true)
	killBoth(t, w, "k")
	var found keys.Found
	m = w.homeOf("k")
	m.act(m.life, func() {
		m.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { found = f[0] })
	})
	w.run(time.Second)
	want(t, "what is left of the key", fmt.Sprint(found.Code, found.Stored, found.Size), fmt.Sprint(yr.OK, true, 5))
}
