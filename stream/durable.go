package stream

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Durable streams. Their elements are in memory like those of every other stream, and in
// the journal; nobody is told of an element before it is on disk. Their subscriptions
// outlive their consumers, and end when one closes.

// noteEvery is how soon it is on disk what consumers acknowledged: after a crash they may
// be given as much again.
const noteEvery = 50 * time.Millisecond

// unsynced is a block on its way to disk.
type unsynced struct {
	from   *Producer
	weight uint64
	last   uint64 // id of its last element
	count  uint32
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
	Config        Config            `json:"config"`
	Given         uint64            `json:"given"`
	Last          uint64            `json:"last"` // ids go on behind it, also if nobody needs an element
	Came          uint32            `json:"came"`
	Subscriptions map[string]uint64 `json:"subscriptions"` // what each has acknowledged
}

// IsDurable reports whether a stream lives here and is kept on disk.
func (b *Broker) IsDurable(k Key) bool { return b.Has(k) && b.streams[k].journal != nil }

// note has the state written soon.
func (s *Stream) note() {
	if s.journal == nil || s.noting {
		return
	}
	s.noting = true
	s.b.after(noteEvery, func() {
		s.noting = false
		s.noteNow()
	})
}

func (s *Stream) noteNow() {
	if s.journal == nil || s.gone {
		return
	}
	st := state{
		Tenant: s.key.Tenant, Name: s.key.Name, Config: *s.config, Given: s.given, Last: s.shown,
		Came: s.came, Subscriptions: make(map[string]uint64, len(s.consumers)),
	}
	for name, c := range s.consumers {
		st.Subscriptions[name] = c.acked
	}
	b, err := json.Marshal(st)
	if err != nil {
		panic("stream: " + err.Error()) // strings and numbers
	}
	s.journal.Note(s.key, b, s.given)
}

// Synced is told by the journal that everything up to an element is on disk, or why it
// takes nothing now.
func (b *Broker) Synced(k Key, last uint64, err error) {
	s := b.streams[k]
	if s == nil || s.journal == nil {
		return
	}
	if s.stuck = err; err != nil {
		defer s.refuse(err)
		if last == 0 {
			return
		}
	}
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
	s.config, s.journal = &st.Config, j
	s.given, s.shown, s.last, s.came = st.Given, st.Given, st.Given, st.Came
	for name, acked := range st.Subscriptions {
		s.consumers[name] = &Consumer{s: s, name: name, acked: acked, sent: acked}
	}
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
	return nil
}

// keep puts a block that has its ids behind the others; false if there is no memory.
func (s *Stream) keep(r Record) bool {
	block := wire.Block(r.Body)
	p := s.room(uint64(len(block)))
	if p == nil {
		return false
	}
	p.blocks = append(p.blocks, mark{first: r.First, offset: p.used, count: r.Count})
	p.used += uint32(copy(p.Bytes[p.used:], block)) //nolint:gosec // pages are below 4 GiB
	s.setUsed(s.used + block.Weight())
	return true
}

// Leave ends a consumer whose process did not close it. The subscription of a durable
// stream waits for the next one.
func (c *Consumer) Leave() {
	if c.s == nil || c.s.journal == nil {
		c.Close()
		return
	}
	s := c.s
	if c.asked != nil {
		s.b.stop(c.asked.timer)
	}
	s.consumers[c.name] = &Consumer{s: s, name: c.name, acked: c.acked, sent: c.acked}
	c.s = nil
	s.left()
}
