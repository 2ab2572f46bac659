package stream

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Durable streams. Their elements are in memory like those of every other stream, and in
// the journal; nobody is told of an element before it is on disk. Their subscriptions
// outlive their consumers, and end when one closes, unless they are persistent.

// noteEvery is how soon it is on disk what consumers acknowledged: after a crash they may
// be given as much again.
const noteEvery = 50 * time.Millisecond

// unsynced is a block on its way to disk.
type unsynced struct {
	from   *Producer
	weight uint64
	last   uint64 // id of its last element
	count  uint32
	block  wire.Block // only in a replicated stream
}

// hole is a run of elements that the disk lost.
type hole struct{ first, last uint64 }

func (h *hole) error(k Key) error {
	return yr.E("receive from stream "+k.Name, yr.StreamDamaged,
		"elements %d to %d are lost: what the disk returned does not match their checksum; the next call goes on behind them", h.first, h.last)
}

// state is what the journal keeps of a stream beside its elements.
type state struct {
	Tenant        yr.Tenant         `json:"tenant"`
	Name          string            `json:"name"`
	ID            uint64            `json:"id,omitempty"`
	Config        Config            `json:"config"`
	Given         uint64            `json:"given"`
	Last          uint64            `json:"last"` // ids go on behind it, also if nobody needs an element
	Came          uint32            `json:"came"`
	Subscriptions map[string]uint64 `json:"subscriptions"`        // what each has acknowledged
	Persistent    map[string]bool   `json:"persistent,omitempty"` // by subscription

	// Only in replicated streams:
	Consumers map[string]uint64 `json:"consumers,omitempty"` // the ID of each subscription's latest consumer
	Producers map[uint64]uint64 `json:"producers,omitempty"` // committed positions, by ID
	Written   uint64            `json:"written,omitempty"`   // bytes of all elements so far
	Freed     uint64            `json:"freed,omitempty"`     // bytes of the deleted ones
}

// IsDurable reports whether a stream lives here and is kept on this node's disk.
func (b *Broker) IsDurable(k Key) bool { return b.Has(k) && b.streams[k].journal != nil }

// durable reports whether the stream is kept on any disk.
func (s *Stream) durable() bool { return s.journal != nil || s.replication != nil }

// note has the state written soon.
func (s *Stream) note() {
	if !s.durable() || s.noting {
		return
	}
	s.noting = true
	s.b.after(noteEvery, func() {
		s.noting = false
		s.noteNow()
	})
}

func (s *Stream) noteNow() {
	switch {
	case s.gone:
	case s.replication != nil:
		s.replication.dirty = true
		s.commit()
	case s.journal != nil:
		st := s.state()
		s.journal.Note(s.key, st.encode(), s.given)
	}
}

func (s *Stream) state() state {
	st := state{
		Tenant: s.key.Tenant, Name: s.key.Name, ID: s.id, Config: *s.config, Given: s.given, Last: s.shown, Came: s.came,
		Subscriptions: map[string]uint64{}, Persistent: map[string]bool{}, Consumers: map[string]uint64{},
	}
	for name, c := range s.consumers {
		st.Subscriptions[name] = c.acked
		if c.isPersistent() {
			st.Persistent[name] = true
		}
		if c.id != 0 {
			st.Consumers[name] = c.id
		}
	}
	return st
}

func (st *state) encode() []byte {
	b, err := json.Marshal(st)
	if err != nil {
		panic("stream: " + err.Error()) // strings and numbers
	}
	return b
}

// restore applies a stored state to a stream that has no elements.
func (s *Stream) restore(st *state) {
	s.id, s.config = st.ID, &st.Config
	s.given, s.shown, s.last, s.came = st.Given, st.Given, st.Given, s.came+st.Came
	for name, acked := range st.Subscriptions {
		s.consumers[name] = &Consumer{
			s: s, name: name, acked: acked, sent: acked, persistent: st.Persistent[name], id: st.Consumers[name],
		}
	}
}

// Synced is told by the journal that everything up to an element is on disk, or why it
// takes nothing now.
func (b *Broker) Synced(k Key, last uint64, err error) {
	s := b.streams[k]
	if s == nil || s.journal == nil {
		return
	}
	s.stuck = err
	s.updateIndex()
	if err != nil {
		defer s.refuse(err)
		if last == 0 {
			return
		}
	}
	s.synced(last)
}

// synced tells producers and consumers that the elements up to last are stored.
func (s *Stream) synced(last uint64) {
	n := 0
	for n < len(s.unsynced) && s.unsynced[n].last <= last {
		u := s.unsynced[n]
		if len(s.consumers) == 0 && !s.retains() {
			u.from.drop(u.count)
			s.count(yr.StreamFlow{Dropped: elements(u.count, u.weight)})
		}
		u.from.took(u.weight)
		n++
	}
	s.unsynced = slices.Delete(s.unsynced, 0, n)
	s.shown = max(s.shown, last)
	s.wake()
	s.reclaim()
	s.serve()
}

// refuse answers every producer that waits with the disk's error.
func (s *Stream) refuse(err error) {
	for _, w := range s.waiting {
		s.b.stop(w.timer)
		w.p.peer.Done(w.corr, w.p.taken, err)
	}
	s.waiting = nil
	for p := range s.producers {
		for _, w := range p.flushes {
			s.b.stop(w.timer)
			p.peer.Done(w.corr, p.taken, err)
		}
		p.flushes = nil
	}
}

// holeAfter finds the hole that begins right behind an element.
func (s *Stream) holeAfter(id uint64) *hole {
	for i := range s.holes {
		if h := &s.holes[i]; h.first <= id+1 && id < h.last {
			return h
		}
	}
	return nil
}

// Known reads a state that the journal has found; ok is false if it is none.
func Known(b []byte) (k Key, ok bool) {
	var st state
	if json.Unmarshal(b, &st) != nil || st.Name == "" {
		return k, false
	}
	return Key{st.Tenant, st.Name}, true
}

// Restore makes a stream of the state that the journal has found. Its elements follow.
func (b *Broker) Restore(encoded []byte, j Journal) error {
	var st state
	if err := json.Unmarshal(encoded, &st); err != nil {
		return fmt.Errorf("the state of a stream: %w", err)
	}
	s := b.stream(Key{st.Tenant, st.Name})
	s.journal = j
	s.restore(&st)
	return nil
}

// Replay gives a restored stream its next elements. Those for which shared memory has no room wait on the heap: after a
// crash, the pages of the previous daemon are not free until its sessions are back.
func (b *Broker) Replay(k Key, r Record) {
	s := b.streams[k]
	end := r.First + uint64(r.Count) - 1
	if s == nil || end <= s.given {
		return
	}
	if r.First > s.last+1 {
		s.holes = append(s.holes, hole{s.last + 1, r.First - 1})
	}
	s.last, s.shown = end, end
	block, rest, err := wire.NextBlock(r.Body)
	if r.Body == nil || err != nil || len(rest) > 0 || uint32(block.Len()) != r.Count { //nolint:gosec // it came as a u32
		s.holes = append(s.holes, hole{r.First, end})
		return
	}
	if len(s.unplaced) > 0 || !s.keep(r) {
		r.Body = bytes.Clone(r.Body)
		s.unplaced = append(s.unplaced, r)
		s.updateIndex()
	}
}

const noRoomToReplay = "shared memory has had no room for its elements since the node started; free some, or start it with more"

// finishReplay moves the remaining elements to shared memory. The stream cannot be used until that has succeeded.
func (s *Stream) finishReplay(op string) error {
	for ; len(s.unplaced) > 0; s.unplaced = s.unplaced[1:] {
		if !s.keep(s.unplaced[0]) {
			return yr.E(op, yr.StoreFull, noRoomToReplay)
		}
	}
	s.unplaced = nil
	s.updateIndex()
	return nil
}

// keep puts a block that has its ids behind the others; false if there is no memory.
func (s *Stream) keep(r Record) bool {
	block := wire.Block(r.Body)
	p := s.room(store.ToKeep, uint64(len(block)))
	if p == nil {
		return false
	}
	p.blocks = append(p.blocks, mark{first: r.First, offset: p.used, count: r.Count})
	p.used += uint32(copy(p.Bytes[p.used:], block)) //nolint:gosec // pages are below 4 GiB
	s.setUsed(s.used + block.Weight())
	return true
}
