package spill

// The values of keys in memory and on disk, as one cache. Each use takes a stamp from one counter. The value with the
// oldest stamp leaves memory first, and the evictable value with the oldest stamp leaves the disk first.
//
// A value that is read from disk stays there, and memory gets a copy that costs nothing to drop. The value moves back
// to memory only if its previous use was later than that of the oldest value there. So a scan writes nothing.

import (
	"container/heap"
	"fmt"
	"time"

	"yr/store"
)

// Traits say where the value of a key may be.
type Traits struct {
	Evictable  bool // its key's primary may agree to evict it
	MemoryOnly bool // it is never spilled
	DiskOnly   bool // it is spilled at once, and memory has only copies for readers
}

const (
	// declinedFor is how long a value is not offered for eviction after its primary has kept it.
	declinedFor = 5 * time.Second
	// stepShare is the fraction of memory that is spilled beyond the need, so that small values go in batches.
	stepShare = 128
)

// stored is the value of a key that is on disk. Memory may have a copy.
type stored[W any] struct {
	n       *store.Name[W]
	account *account[W]
	used    uint64 // Memory.uses when it was written or read last
	index   int32  // in account.victims, or -1
	traits  Traits
	hot     bool // its last read would have found it in an LRU cache of the size of memory
}

// diskTier is the order in which values leave the disk.
type diskTier[W any] struct {
	values    map[*store.Name[W]]*stored[W]
	evictable uint64 // bytes of all accounts' victims
	evicting  uint64 // bytes whose primaries have not responded
	declined  []declined[W]
}

type declined[W any] struct {
	value *stored[W]
	until time.Time
}

// PlacedValue is Placed for the value of a key, or a copy of one, whatever its size. A recovered value may be on disk.
func (m *Memory[W]) PlacedValue(n *store.Name[W], traits Traits) {
	if n.Value.Kind != store.Shared {
		m.uses++
		m.addStored(n, traits, m.uses)
		return
	}
	e := m.placed(n)
	e.isValue, e.traits = true, traits
	switch {
	case e.list != &m.onlyHere:
	case traits.DiskOnly && m.MayWrite():
		m.enlist(e, &m.forDisk)
	case traits.MemoryOnly:
		m.enlist(e, &m.memoryOnly)
	}
}

// LastUse returns the stamp of a value. A later use has a higher one.
func (m *Memory[W]) LastUse(n *store.Name[W]) uint64 {
	if e := m.in[n]; e != nil {
		return e.used
	}
	if s := m.onDisk.values[n]; s != nil {
		return s.used
	}
	return 0
}

// SpillDiskValues writes the values that belong on disk. Those that must stay for now are tried again by Tick.
func (m *Memory[W]) SpillDiskValues() {
	if m.forDisk.Len() > 0 && !m.writesPaused() {
		m.moveAhead(&m.forDisk, m.host.Capacity())
	}
}

// Balance frees memory before a writer or a reader has to wait for it, counting incoming bytes as present. What is only
// in memory may take three quarters of it. Copies may fill it to seven eighths, and always have one eighth.
//
// hot: every large value that is written, or read from disk.
func (m *Memory[W]) Balance(incoming uint64) {
	eighth, leaving := m.host.Capacity()/8, m.evictions.bytes-m.evictions.settlingBytes
	originals := less(m.host.Occupied(), m.copyBytes+leaving)
	m.moveAhead(&m.elsewhere, less(m.copyBytes+incoming, max(eighth, less(7*eighth, originals))))
	if over := less(originals, 6*eighth); over > 0 && !m.writesPaused() && !m.offloads(over) {
		m.moveAhead(&m.onlyHere, max(over, 8*eighth/stepShare))
	}
}

// offloads reports whether the disk would have to evict for the queued writes and some more bytes, and other nodes take
// values instead.
func (m *Memory[W]) offloads(more uint64) bool {
	bytes := m.writes.bytes + more
	return m.onDisk.evictable > 0 && m.disk.Shortfall(bytes, true) > 0 && m.host.Offload(bytes)
}

func (m *Memory[W]) addStored(n *store.Name[W], traits Traits, used uint64) {
	s := &stored[W]{n: n, account: m.accountOf(n.Tenant), used: used, index: -1, traits: traits}
	m.onDisk.values[n] = s
	if traits.Evictable {
		m.onDisk.offer(s)
	}
}

func (t *diskTier[W]) offer(s *stored[W]) {
	heap.Push(&s.account.victims, s)
	s.account.evictable += s.n.Size()
	t.evictable += s.n.Size()
}

func (t *diskTier[W]) withdraw(s *stored[W]) {
	if s.index >= 0 {
		heap.Remove(&s.account.victims, int(s.index))
		s.account.evictable -= s.n.Size()
		t.evictable -= s.n.Size()
	}
}

func (t *diskTier[W]) remove(n *store.Name[W]) {
	if s := t.values[n]; s != nil {
		t.withdraw(s)
		delete(t.values, n)
	}
}

func (t *diskTier[W]) check() error {
	evictable := uint64(0)
	for n, s := range t.values {
		if !n.Value.OnDisk() || s.index >= 0 && s.account.victims[s.index] != s {
			return fmt.Errorf("value %s is not where the disk tier has it", n.ID)
		}
		if s.index >= 0 {
			evictable += n.Size()
		}
	}
	if evictable != t.evictable {
		return fmt.Errorf("%d bytes on disk count as evictable, %d are", t.evictable, evictable)
	}
	return nil
}

// usedStored stamps a value that is on disk. inMemory is its copy, or nil.
func (m *Memory[W]) usedStored(s *stored[W], inMemory *resident[W]) {
	if sameRead := inMemory != nil && inMemory.justRestored; sameRead {
		inMemory.justRestored = false
	} else {
		oldest := m.onlyHere.Back()
		s.hot = oldest != nil && s.used > residentAt[W](oldest).used
	}
	s.used = m.uses
	if s.index >= 0 {
		heap.Fix(&s.account.victims, int(s.index))
	}
	if s.hot && inMemory != nil && !s.traits.DiskOnly && m.writes.trouble == "" {
		m.leaveDisk(s.n)
	}
}

// leaveDisk deletes the bytes on disk of an object that is in memory too.
func (m *Memory[W]) leaveDisk(n *store.Name[W]) bool {
	if m.names.Move(n, store.Value{Kind: store.Shared, Place: n.Value.Place}) != nil {
		return false
	}
	m.onDisk.remove(n)
	m.placed(n)
	return true
}

// awaitsDisk reports whether a write should wait for evictions from the disk, and starts those for all queued writes.
func (m *Memory[W]) awaitsDisk(v *move[W]) bool {
	t, w := &m.onDisk, &m.writes
	for len(t.declined) > 0 && !m.host.Now().Before(t.declined[0].until) {
		if s := t.declined[0].value; t.values[s.n] == s {
			s.used = m.uses // so a value that must stay is offered only once in each turnover of the disk
			t.offer(s)
		}
		t.declined = t.declined[1:]
	}
	available := t.evictable + t.evicting
	if available == 0 || m.disk.Shortfall(v.place.Length, v.usesSpare()) > available {
		return false
	}
	m.evictFromDisk(less(m.disk.Shortfall(w.bytes, v.usesSpare()), t.evicting))
	return (t.evicting > 0 || w.running > 0) && m.disk.Shortfall(w.runningBytes+v.place.Length, v.usesSpare()) > 0
}

// evictFromDisk asks the primaries to evict the least recently used values, and then continues the writes.
func (m *Memory[W]) evictFromDisk(want uint64) { m.evictVictims(want, m.nextToEvict) }

// evictVictims takes each value from the account that next returns.
func (m *Memory[W]) evictVictims(want uint64, next func() *account[W]) {
	t := &m.onDisk
	var victims []*stored[W]
	var names []*store.Name[W]
	bytes, byAccount := uint64(0), map[*account[W]]uint64{}
	for bytes < want && len(victims) < lookAt {
		a := next()
		if a == nil || len(a.victims) == 0 {
			break
		}
		s := a.victims[0]
		a.evicting += s.n.Size()
		byAccount[a] += s.n.Size()
		t.withdraw(s)
		victims, bytes = append(victims, s), bytes+s.n.Size()
		if hasReader := s.n.References() > 1; !hasReader {
			names = append(names, s.n)
		}
	}
	if bytes == 0 {
		return
	}
	t.evicting += bytes
	m.host.EvictValues(names, func() {
		t.evicting -= bytes
		for a, size := range byAccount {
			a.evicting -= size
		}
		for _, s := range victims {
			if t.values[s.n] == s {
				t.declined = append(t.declined, declined[W]{s, m.host.Now().Add(declinedFor)})
			}
		}
		m.write()
	})
}

// victimHeap implements heap.Interface, with the oldest stamp first.
type victimHeap[W any] []*stored[W]

func (h *victimHeap[W]) Len() int           { return len(*h) }
func (h *victimHeap[W]) Less(i, j int) bool { return (*h)[i].used < (*h)[j].used }

func (h *victimHeap[W]) Swap(i, j int) {
	a, b := (*h)[i], (*h)[j]
	(*h)[i], (*h)[j], a.index, b.index = b, a, b.index, a.index
}

func (h *victimHeap[W]) Push(x any) {
	s := x.(*stored[W])      //nolint:forcetypeassert // nothing else is in it
	s.index = int32(len(*h)) //nolint:gosec // the index of values is bounded by shared memory
	*h = append(*h, s)
}

func (h *victimHeap[W]) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last], s.index = nil, -1
	*h = (*h)[:last]
	return s
}

func less(a, b uint64) uint64 { return a - min(a, b) }
