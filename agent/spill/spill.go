// Package spill decides which objects leave this node's memory when it is short, and
// when they come back: to the node's disk, or, if they are copies of another node's,
// just so.
//
// A process that refers to an object may have it mapped, and its owner reads it without
// asking. So each of them is asked first, and forgets where the object lay when it
// agrees; one that has a view of it refuses, and one that does not answer in time has
// refused. The object leaves when all have agreed and its bytes are on disk. Whoever
// wants it before that gets its place at once, and it stays: a move is never waited for.
//
// It is called under the router's lock and does no I/O itself.
package spill

import (
	"cmp"
	"container/list"
	"fmt"
	"iter"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

const (
	// MinSize is the size in bytes from which an object is listed for spilling as soon as it is placed. Smaller ones
	// are listed only when nothing else can leave, because listing them would slow their puts.
	MinSize = 64 << 10
	// spareFresh is how long an object is left to those for whom it was brought in.
	spareFresh = 20 * time.Millisecond
	// listEvery is the least time between two searches for small objects.
	listEvery = 50 * time.Millisecond
	// lookAt bounds the objects that are looked at in one turn.
	lookAt = 4096
)

// Host is what spilling needs of its node. W is what the node attaches to a name that
// somebody waits for.
type Host[W any] interface {
	Now() time.Time
	// Wake has Tick called soon.
	Wake()

	// Capacity is how many bytes shared memory has, Excess how many should leave it
	// before somebody has to wait.
	Capacity() uint64
	Excess() uint64
	// Free gives an object's memory back. late: its room comes when a process that
	// manages it has been told.
	Free(place yr.Place) (late bool)
	// Reclaim has processes return memory that they do not use.
	Reclaim()
	// EvictKeys has keys end that may, for bytes that no object can give.
	EvictKeys(want uint64)

	// Occupied is how many bytes of shared memory hold objects and tables.
	Occupied() uint64
	// Offload asks other nodes to take evictable values, and reports whether eviction should wait for that.
	Offload(bytes uint64) bool
	// EvictValues asks the primaries of keys to evict values. done is called in a later turn.
	EvictValues(values []*store.Name[W], done func())
	// IndexFull reports whether the node has as many values as it can keep track of.
	IndexFull() bool
	// Damaged is told that the value of a key cannot be read from disk.
	Damaged(n *store.Name[W], cause error)

	// Reader reports whether a session may have objects mapped, and whether it can be
	// asked to let one of them go.
	Reader(session, object yr.ID) (maps, answers bool)
	// Ask asks a session to let objects go; Answered is told what it says.
	Ask(session yr.ID, round uint64, objects []yr.ID)
	// Moved is told that an object is in memory no more.
	Moved(n *store.Name[W])

	// Call is the call that waits for an object; nil: somebody else does.
	Call(w W) Call
	// Undelivered counts, by object, how often calls hold it that were not delivered to a worker of this node.
	Undelivered() map[yr.ID]int
}

// Call is a call that waits for its arguments. It is comparable.
type Call interface {
	// Arguments calls f with each object that the call takes by value.
	Arguments(f func(object yr.ID))
	// Waits reports whether the call was not delivered yet, and whether it lacks arguments.
	Waits() (undelivered, lacks bool)
}

// Disk keeps the bytes of objects. Its methods return at once; done is called in a later
// turn.
type Disk interface {
	// Write copies an object from memory, with the objects that it refers to. swap: it
	// makes room for one that comes back, and may use the last room that there is.
	Write(object yr.ID, place yr.Place, inside []yr.ID, swap bool, done func(spot store.Spot, err error))
	// Read copies an object into memory, once the node has found room for it.
	Read(object yr.ID, spot store.Spot, done func(place yr.Place, err error))
	Delete(spot store.Spot)
	// Tight reports whether the last room is in use.
	Tight() bool
	// Shortfall is how many bytes must be deleted before size more fit.
	Shortfall(size uint64, swap bool) uint64
}

// Memory is what this node knows of objects that could leave shared memory, and of those
// that are to come back.
type Memory[W any] struct {
	Shares Shares // nil: tenants have none

	host  Host[W]
	disk  Disk // nil: none
	names *store.Names[W]

	in map[*store.Name[W]]*resident[W]
	// Least recently used last. What is also elsewhere goes first: it costs nothing.
	elsewhere, onlyHere list.List
	memoryOnly          list.List // values of keys, where those are not spilled
	forDisk             list.List // values of keys that belong on disk
	copyBytes           uint64    // of elsewhere
	uses                uint64    // counts placements and uses
	movable             uint64    // see Movable
	hasUnlisted         bool      // a small object was placed since listSmall ran
	listedAt            time.Time // when listSmall ran last

	accounts  map[yr.Tenant]*account[W]
	onDisk    diskTier[W]
	evictions evictions[W]
	writes    writes[W]
	restores  restores[W]
	pins      pins
	stats     Stats
}

// resident is an object in shared memory that could leave it.
type resident[W any] struct {
	n      *store.Name[W]
	list   *list.List
	at     *list.Element
	move   *move[W]  // under way
	spared time.Time // not asked for before
	used   uint64    // Memory.uses when it was placed or used last
	gone   bool      // the name was freed
	viewed bool      // a process had a view of it when it was asked last
	size   uint64

	account      *account[W]
	older, newer *resident[W] // in account.ring

	isValue      bool // of a key; only a value has the fields below
	traits       Traits
	justRestored bool // the read that brought it from disk has not used it yet
}

// Stats are totals since the start, in bytes and in failures.
type Stats struct {
	Spilled, Restored       uint64
	WriteErrors, ReadErrors uint64
	Damaged                 uint64 // values of keys
}

// New returns a Memory for the objects of names. disk may be nil.
func New[W any](names *store.Names[W], host Host[W], disk Disk) *Memory[W] {
	m := &Memory[W]{host: host, disk: disk, names: names, in: make(map[*store.Name[W]]*resident[W])}
	if disk != nil {
		names.OnLeftDisk = disk.Delete
	}
	m.accounts = make(map[yr.Tenant]*account[W])
	m.evictions.rounds = make(map[uint64]*round[W])
	m.onDisk.values = make(map[*store.Name[W]]*stored[W])
	m.pins.calls = make(map[Call]pinnedCall)
	m.pins.objects = make(map[yr.ID]int)
	return m
}

// Placed is told of every object whose bytes came to lie in shared memory.
//
// hot: once per object.
func (m *Memory[W]) Placed(n *store.Name[W]) {
	if n.Value.Kind != store.Shared {
		return
	}
	if s := m.onDisk.values[n]; s != nil {
		e := m.placed(n)
		e.isValue, e.traits, e.justRestored = true, s.traits, true
		e.spared = time.Time{} // its reader holds it
	} else if n.Value.Place.Length >= MinSize || n.Value.OnDisk() || m.in[n] != nil {
		m.placed(n)
	} else {
		m.hasUnlisted = true
	}
}

// listSmall lets the small objects leave too.
func (m *Memory[W]) listSmall() {
	now := m.host.Now()
	if !m.hasUnlisted || m.disk == nil || now.Sub(m.listedAt) < listEvery+time.Duration(m.names.Len())*restEach {
		return
	}
	m.hasUnlisted, m.listedAt = false, now
	m.names.Each(func(n *store.Name[W]) bool {
		if n.State == store.Ready && n.Value.Kind == store.Shared && m.in[n] == nil {
			m.placed(n)
		}
		return true
	})
}

// Movable returns the bytes that could leave memory if all processes answered and all running calls had ended: of the
// whole node, and of one tenant.
func (m *Memory[W]) Movable(tenant yr.Tenant) (all, ofTenant uint64) {
	return m.movable, m.accountOf(tenant).movable
}

// countMovable adds a listed object to the sums of Movable, or removes it with the sign -1.
func (m *Memory[W]) countMovable(e *resident[W], sign int64) {
	if e.list != &m.memoryOnly && !e.viewed {
		change := uint64(sign) * e.size //nolint:gosec // two's complement: a negative number subtracts
		m.movable, e.account.movable = m.movable+change, e.account.movable+change
	}
}

func (m *Memory[W]) setViewed(e *resident[W], viewed bool) {
	m.countMovable(e, -1)
	e.viewed = viewed
	m.countMovable(e, 1)
}

func (m *Memory[W]) placed(n *store.Name[W]) *resident[W] {
	e := m.in[n]
	if e == nil {
		e = &resident[W]{n: n, size: n.Size(), account: m.accountOf(n.Tenant)}
		m.in[n] = e
	}
	if n.Value.Source != nil {
		m.enlist(e, &m.elsewhere)
	} else {
		m.enlist(e, &m.onlyHere)
	}
	m.uses++
	e.used = m.uses
	e.makeNewest()
	if len(n.Waiters) > 0 {
		e.spared = m.host.Now().Add(spareFresh)
	}
	return e
}

// Used is told whenever somebody is given the place of an object: it stays in memory.
//
// hot: once per object that is sent.
func (m *Memory[W]) Used(n *store.Name[W]) {
	if n.Value.Kind != store.Inline {
		m.used(n)
	}
}

func (m *Memory[W]) used(n *store.Name[W]) {
	m.uses++
	e := m.in[n]
	if e != nil {
		e.list.MoveToFront(e.at)
		e.used = m.uses
		e.makeNewest()
		if e.move != nil {
			m.stay(e.move)
		}
	}
	if s := m.onDisk.values[n]; s != nil {
		m.usedStored(s, e)
	}
}

// Freed is told of every object that is gone, before its place is freed.
//
// hot: once per object.
func (m *Memory[W]) Freed(n *store.Name[W]) {
	if n.Value.Kind != store.Inline {
		m.freed(n)
	}
}

func (m *Memory[W]) freed(n *store.Name[W]) {
	m.onDisk.remove(n)
	if e := m.in[n]; e != nil {
		m.drop(e)
		e.gone = true
		if e.move != nil {
			m.stay(e.move)
		}
	}
}

func (m *Memory[W]) drop(e *resident[W]) {
	delete(m.in, e.n)
	e.leaveRing()
	m.delist(e)
}

// enlist makes an object the most recently used of a list.
func (m *Memory[W]) enlist(e *resident[W], l *list.List) {
	if e.list != nil {
		m.delist(e)
	}
	e.list, e.at = l, l.PushFront(e)
	m.countMovable(e, 1)
	if l == &m.elsewhere {
		m.copyBytes += e.size
	}
}

func (m *Memory[W]) delist(e *resident[W]) {
	e.list.Remove(e.at)
	m.countMovable(e, -1)
	if e.list == &m.elsewhere {
		m.copyBytes -= e.size
	}
}

// Oldest yields objects that are in this memory alone, least recently used first, but for
// those that are spared or on their way out. It looks at no more than look of them.
func (m *Memory[W]) Oldest(look int) iter.Seq[*store.Name[W]] { return m.oldest(look, false) }

// Coldest is like Oldest, but includes the objects that are spared.
func (m *Memory[W]) Coldest(look int) iter.Seq[*store.Name[W]] { return m.oldest(look, true) }

func (m *Memory[W]) oldest(look int, spared bool) iter.Seq[*store.Name[W]] {
	return func(yield func(*store.Name[W]) bool) {
		now := m.host.Now()
		for at, left := cmp.Or(m.memoryOnly.Back(), m.onlyHere.Back()), look; at != nil && left > 0; at, left = at.Prev(), left-1 {
			e := residentAt[W](at)
			// A small value may free a whole slab, so its size does not say how many more have to go.
			isRecentAndSmall := e.size < MinSize && look-left > e.list.Len()/2
			if e.move == nil && (spared || !now.Before(e.spared) && !isRecentAndSmall) && e.n.State == store.Ready && !yield(e.n) {
				return
			}
		}
	}
}

// Droppable returns the bytes of objects that are also on disk or on another node.
func (m *Memory[W]) Droppable() uint64 { return m.copyBytes }

// Spare has an object that Oldest named left alone for some time.
func (m *Memory[W]) Spare(n *store.Name[W], d time.Duration) {
	if e := m.in[n]; e != nil {
		e.spared = m.host.Now().Add(d)
		if e.size < MinSize { // there may be more small ones than a scan looks at
			e.list.MoveToFront(e.at)
		}
	}
}

// residentAt is what the lists hold.
func residentAt[W any](at *list.Element) *resident[W] {
	return at.Value.(*resident[W]) //nolint:forcetypeassert // nothing else is in these lists
}

// Tick does what time brings about. It reports whether it wants to be called again
// within some milliseconds.
func (m *Memory[W]) Tick() bool {
	m.settle()
	m.expireRounds()
	m.SpillDiskValues()
	m.pump()
	return len(m.evictions.rounds) > 0 || len(m.restores.wanted) > 0 || len(m.pins.calls) > 0
}

// Stats returns the totals.
func (m *Memory[W]) Stats() Stats { return m.stats }

// Check verifies the books.
func (m *Memory[W]) Check() error {
	var leaving, movable uint64
	for n, e := range m.in {
		if e.n != n || e.gone || m.names.Get(n.ID) != n {
			return fmt.Errorf("object %s is tracked and gone", n.ID)
		}
		if want := n.Value.Source != nil; n.Value.Kind == store.Shared && want != (e.list == &m.elsewhere) {
			return fmt.Errorf("object %s is in the wrong list", n.ID)
		}
		if e.move != nil && !e.move.over {
			leaving += e.move.place.Length
		}
		if e.list != &m.memoryOnly && !e.viewed {
			movable += e.size
		}
	}
	if movable != m.movable {
		return fmt.Errorf("%d bytes count as movable, %d are", m.movable, movable)
	}
	for _, t := range m.evictions.settling {
		leaving += t.bytes
	}
	if leaving != m.evictions.bytes {
		return fmt.Errorf("%d bytes count as leaving, %d do", m.evictions.bytes, leaving)
	}
	if n := m.elsewhere.Len() + m.onlyHere.Len() + m.memoryOnly.Len() + m.forDisk.Len(); n != len(m.in) {
		return fmt.Errorf("%d objects in lists, %d tracked", n, len(m.in))
	}
	return m.onDisk.check()
}
