package stream

import (
	"fmt"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// Config is what the producers of a stream agree on.
type Config struct {
	Page, Max  uint64 // bytes
	Retain     uint32 // consumers that must have come before anything is given up
	Mode       uint8
	CleanUp    bool // the stream goes when its last endpoint has closed
	Encrypt    bool
	Durable    bool
	Replicated bool `json:",omitempty"` // implies Durable
}

// Modes of a stream.
const (
	ManyToMany = 0
	ManyToOne  = 1
	OneToOne   = 2
)

// Stream is one stream. Ids count from 1:
//
//	.......given ............... shown ....... last
//	   nobody needs these   consumers may have   not safe yet (durable streams)
type Stream struct {
	b      *Broker
	key    Key
	id     uint64  // random; 0 if the stream was stored by 0.5.0 or earlier
	config *Config // nil until a producer came

	producers map[*Producer]struct{}
	consumers map[string]*Consumer // by subscription
	came      uint32               // consumers that were ever opened

	pages []*page // oldest first; the last one is written to
	given uint64  // id up to which every consumer is done
	shown uint64  // id up to which consumers may have them
	last  uint64  // id of the newest element
	used  uint64  // weight of the elements that somebody needs

	pageSize uint64 // of the newest page; it grows to Config.Page, so that quiet streams take little memory

	waiting []*wait // producers that wait for room, first come first served
	backlog []taken // blocks that memory had no room for, in order
	gone    bool
	flow    yr.StreamFlow

	replication *replication // nil unless the stream is replicated

	journal  Journal    // nil unless the stream is on this node's disk
	unsynced []unsynced // blocks that are not on disk yet
	unplaced []Record   // replayed, and not in shared memory yet
	stuck    error      // why the disk takes nothing now
	noting   bool       // the state will be written soon
	holes    []hole     // elements that the disk lost

	noPage   error  // why the last page was refused; nil if it was not
	listedAs string // its state in Broker.index
}

// page is a piece of shared memory with blocks in it, one behind the other, or the
// place of a single large element.
type page struct {
	Page
	blocks []mark
	used   uint32 // bytes
	single bool
	small  bool   // below Config.Page, and not worth keeping as a spare
	weight uint64 // single
}

// mark is where a block begins.
type mark struct {
	first  uint64 // id of its first element
	offset uint32
	count  uint32
}

func (p *page) first() uint64 { return p.blocks[0].first }

func (p *page) last() uint64 {
	m := p.blocks[len(p.blocks)-1]
	return m.first + uint64(m.count) - 1
}

// weigh is what the k-th block counts.
func (p *page) weigh(k int) uint64 {
	if p.single {
		return p.weight
	}
	return wire.Block(p.Bytes[p.blocks[k].offset:]).Weight()
}

// taken is a block on its way into memory.
type taken struct {
	from   *Producer
	block  wire.Block // nil: a single element at place
	place  yr.Place
	weight uint64
}

// retains reports whether elements are kept although no consumer asks for them.
func (s *Stream) retains() bool {
	if s.config == nil {
		return false
	}
	least := s.config.Retain
	if s.durable() {
		least = max(least, 1) // what was written to disk is for somebody
	}
	return s.came < least
}

// take puts a block behind all others, or into the backlog if memory is short.
//
// hot: once per block.
func (s *Stream) take(t taken) {
	if s.replication != nil {
		s.buffer(&t)
		return
	}
	if len(s.backlog) == 0 && s.store(&t) {
		s.wake()
		return
	}
	t.block = slices.Clone(t.block)
	s.backlog = append(s.backlog, t)
	s.b.short[s] = struct{}{}
}

// settle tries again to find memory for the backlog.
func (s *Stream) settle() {
	stored := 0
	for stored < len(s.backlog) && s.store(&s.backlog[stored]) {
		stored++
	}
	if s.backlog = slices.Delete(s.backlog, 0, stored); len(s.backlog) == 0 {
		delete(s.b.short, s)
	}
	if stored > 0 {
		s.wake()
	}
	s.serve() // The backlog has kept producers waiting.
}

// store gives a block its ids and its place; false if there is no memory.
//
// hot: once per block.
func (s *Stream) store(t *taken) bool {
	count := uint32(1)
	if t.block != nil {
		count = uint32(t.block.Len()) //nolint:gosec // it came as a u32
	}
	if len(s.consumers) == 0 && !s.retains() && s.journal == nil { // nobody will ever ask for it
		if t.block == nil {
			s.b.host.Free(t.place)
		}
		s.last += uint64(count)
		s.shown, s.given = s.last, s.last
		t.from.drop(count) // before it hears that they were taken
		t.from.took(t.weight)
		s.count(yr.StreamFlow{In: elements(count, t.weight), Dropped: elements(count, t.weight)})
		return true
	}
	m := mark{first: s.last + 1, count: count}
	if t.block == nil {
		s.add(&page{Page: Page{Place: t.place}, blocks: []mark{m}, single: true, weight: t.weight})
	} else {
		p := s.room(store.ToWrite, uint64(len(t.block)))
		if p == nil {
			return false
		}
		m.offset = p.used
		p.used += uint32(copy(p.Bytes[p.used:], t.block)) //nolint:gosec // pages are below 4 GiB
		p.blocks = append(p.blocks, m)
	}
	s.last += uint64(count)
	s.setUsed(s.used + t.weight)
	s.count(yr.StreamFlow{In: elements(count, t.weight)})
	if s.journal != nil {
		s.journal.Append(s.key, Record{First: m.first, Count: count, Body: t.block})
		s.unsynced = append(s.unsynced, unsynced{t.from, t.weight, s.last, count, nil})
		return true
	}
	s.shown = s.last
	t.from.took(t.weight)
	return true
}

func (s *Stream) setUsed(used uint64) {
	if s.replication == nil { // a replicated stream uses the heap
		s.b.used += used - s.used
	}
	s.used = used
}

// count adds to what went through the stream, and through all of them.
func (s *Stream) count(f yr.StreamFlow) {
	s.flow.Add(f)
	s.b.flow.Add(f)
}

// elements are so many with that weight together.
func elements(count uint32, weight uint64) yr.Elements {
	return yr.Elements{N: uint64(count), Bytes: weight - 4*uint64(count)}
}

// room finds the page for a block of size bytes; nil if memory is short.
func (s *Stream) room(need store.Need, size uint64) *page {
	if n := len(s.pages); n > 0 {
		if p := s.pages[n-1]; !p.single && uint64(len(p.Bytes))-uint64(p.used) >= size {
			return p
		}
	}
	s.freeEmptyPage()
	pageSize := min(s.config.Page, max(MinPage, 4*s.pageSize, size))
	m, err := s.b.page(store.Payer{Tenant: s.key.Tenant, Need: need}, max(size, pageSize))
	s.noPage = err
	if err != nil {
		return nil
	}
	s.pageSize = pageSize
	p := &page{Page: m, small: pageSize < s.config.Page}
	s.add(p)
	return p
}

// freeEmptyPage frees the page that the stream keeps for its next elements, if there is one.
func (s *Stream) freeEmptyPage() {
	if n := len(s.pages) - 1; n >= 0 && len(s.pages[n].blocks) == 0 {
		s.b.free(s.pages[n])
		s.pages = s.pages[:n]
	}
}

// add puts a page behind those that hold something; an empty one stays the last.
func (s *Stream) add(p *page) {
	n := len(s.pages)
	if n > 0 && len(s.pages[n-1].blocks) == 0 {
		n--
	}
	s.pages = slices.Insert(s.pages, n, p)
}

// wake answers consumers that waited for what is there now.
func (s *Stream) wake() {
	for _, c := range s.consumers {
		if c.asked != nil && s.shown-c.sent >= uint64(c.asked.Least) {
			c.answer()
		}
	}
}

// reclaim gives up what every consumer is done with, and lets producers go on.
func (s *Stream) reclaim() {
	if s.retains() {
		return
	}
	done := s.shown
	for _, c := range s.consumers {
		done = min(done, c.acked)
	}
	if done <= s.given {
		return
	}
	s.given = done
	s.note()
	for len(s.pages) > 0 {
		p := s.pages[0]
		k := 0
		for k < len(p.blocks) && p.blocks[k].first+uint64(p.blocks[k].count)-1 <= done {
			s.setUsed(s.used - p.weigh(k))
			k++
		}
		p.blocks = p.blocks[k:]
		if len(p.blocks) > 0 {
			break
		}
		if len(s.pages) == 1 && !p.single {
			p.used, p.blocks = 0, nil // written anew from its start: warm memory costs nothing
			break
		}
		s.b.free(p)
		s.pages = s.pages[1:]
	}
	s.serve()
}

// runs are the pages from the element after id on, up to about most elements and budget bytes.
func (s *Stream) runs(id, most, budget uint64, into []Run) (first uint64, runs []Run) {
	runs = into
	left := int64(most) //nolint:gosec // a count of elements
	at, _ := slices.BinarySearchFunc(s.pages, id+1, func(p *page, want uint64) int {
		if len(p.blocks) == 0 || p.first() > want {
			return 1
		}
		if p.last() < want {
			return -1
		}
		return 0
	})
	next := uint64(0)
	for _, p := range s.pages[min(at, len(s.pages)):] {
		if left <= 0 || budget == 0 || len(p.blocks) == 0 || next != 0 && p.first() != next {
			break
		}
		from := 0
		if first == 0 {
			from, _ = slices.BinarySearchFunc(p.blocks, id+1, func(m mark, want uint64) int {
				if m.first > want {
					return 1
				}
				if m.first+uint64(m.count) <= want {
					return -1
				}
				return 0
			})
			first = p.blocks[from].first
			left += int64(id + 1 - first) //nolint:gosec // less than a block
		}
		r, n := p.run(from, left, budget)
		runs = append(runs, r)
		left -= n
		budget -= min(budget, r.Place.Length)
		next = p.blocks[from].first + uint64(r.Count)
	}
	return first, runs
}

// run is the blocks of a page from the k-th on that hold the next elements: at least one.
func (p *page) run(k int, most int64, budget uint64) (Run, int64) {
	if p.single {
		return Run{Range: wire.Range{Place: p.Place, Count: 1, Single: true}, Bytes: p.Bytes, Size: p.Place.Length}, 1
	}
	end, n := k, int64(0)
	for end < len(p.blocks) && n < most && p.blocks[end].first == p.blocks[k].first+uint64(n) && (end == k || uint64(p.blocks[end].offset-p.blocks[k].offset) < budget) {
		n += int64(p.blocks[end].count)
		end++
	}
	start, stop := p.blocks[k].offset, p.used
	if end < len(p.blocks) {
		stop = p.blocks[end].offset
	}
	place := p.Place
	place.Offset += uint64(start)
	place.Length = uint64(stop - start)
	size := place.Length - uint64(end-k)*wire.BlockHead - 4*uint64(n) //nolint:gosec // counts
	return Run{Range: wire.Range{Place: place, Count: uint32(n)}, Bytes: p.Bytes[start:stop:stop], Size: size}, n
}

// left is told that an endpoint went.
func (s *Stream) left() {
	if s.gone {
		if len(s.consumers) == 0 && !s.b.closed {
			s.release()
		}
		return
	}
	s.reclaim()
	switch {
	case len(s.producers) > 0 || len(s.consumers) > 0:
		if s.config != nil {
			s.serve()
		}
	case s.config == nil: // no producer ever said whether it is to stay
		s.b.after(unborn, func() {
			if s.config == nil && len(s.consumers) == 0 {
				s.remove()
			}
		})
	case s.replication != nil && len(s.replication.producers) > 0: // they may resume
	case s.config.CleanUp:
		s.remove()
	}
}

// unborn is how long a stream that only had consumers stays without any.
const unborn = time.Minute

// remove ends the stream.
func (s *Stream) remove() {
	if s.gone {
		return
	}
	s.release()
	if s.journal != nil {
		s.journal.Remove(s.key)
	}
	if r := s.replication; r != nil {
		r.log.Remove()
		defer r.endWaiting(nil)
	}
	s.end()
}

// release gives back the stream's memory.
func (s *Stream) release() {
	for _, p := range s.pages {
		s.b.free(p)
	}
	for _, t := range s.backlog {
		if t.block == nil {
			s.b.host.Free(t.place)
		}
	}
	s.pages, s.backlog = nil, nil
	s.setUsed(0)
}

// end has nobody find the stream any more.
func (s *Stream) end() {
	s.gone = true
	delete(s.b.short, s)
	delete(s.b.streams, s.key)
	s.b.index.Remove(s)
	s.b.host.Removed(s.key)
}

func (c Config) String() string {
	return fmt.Sprintf("page size %d, maximum %d, retain for %d, mode %d, clean up %t, encrypt %t, durable %t, replicated %t",
		c.Page, c.Max, c.Retain, c.Mode, c.CleanUp, c.Encrypt, c.Durable, c.Replicated)
}
