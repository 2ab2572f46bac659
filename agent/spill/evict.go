package spill

import (
	"container/list"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// How an object leaves memory: it is chosen, its readers are asked, its bytes are
// written, and its place is free. Each step can be the last.

const (
	// askPatience is how long a process may take to answer.
	askPatience = time.Second
	// spareFor is how long an object that is being read is not asked for again.
	spareFor = time.Second
	// settleFor is how long room that was made counts as on its way: its owner has
	// to be told, and may have to return a slab.
	settleFor = 100 * time.Millisecond
	// deepEvery bounds how often the arguments of waiting calls are looked through.
	deepEvery = 20 * time.Millisecond
)

// evictions is what is on its way out.
type evictions[W any] struct {
	bytes         uint64 // of moves under way, and of what settles
	settling      []settling
	settlingBytes uint64
	rounds        map[uint64]*round[W] // questions that are not answered
	lastRound     uint64
	lookedDeep    time.Time
}

// move is an object on its way out.
type move[W any] struct {
	e       *resident[W]
	id      yr.ID
	place   yr.Place
	used    uint64 // e.used when the object was chosen
	waits   int    // answers
	swap    bool   // makes room for an object that comes back from disk
	writing bool   // its bytes are on their way to disk; the name is held
	over    bool   // it has left, or stays
	ahead   bool   // nobody waits for its memory
}

// usesSpare reports whether a write may take the last room on disk. An evictable value gives that room up on demand.
func (v *move[W]) usesSpare() bool { return v.swap || v.e.traits.Evictable }

// round is one question to several processes.
type round[W any] struct {
	asked map[yr.ID][]*move[W] // by session
	until time.Time
}

type settling struct {
	bytes uint64
	until time.Time
}

// selection is a search for objects that can leave memory.
type selection[W any] struct {
	want        uint64        // bytes that are still to be found
	undelivered map[yr.ID]int // see choose
	keepKeys    bool          // no key is evicted, and no copy of a key's value is dropped
	moves       []*move[W]

	toWrite  map[*account[W]]uint64 // bytes of the moves that need the disk, for tenants with a share of it
	diskFull *account[W]            // has used up that share, so its further objects are skipped
}

// MakeRoom has unused memory returned and objects leave, so that size more bytes will
// fit, and some more. It only starts that; whoever needs the room tries again.
// It returns the bytes that only keys could free.
func (m *Memory[W]) MakeRoom(size uint64) (short uint64) {
	if size > 0 {
		m.host.Reclaim()
	}
	m.settle()
	l := &m.evictions
	want := size + m.host.Excess()
	if want <= l.bytes {
		return 0
	}
	// Leased slabs count as used even if they are mostly empty. That alone is no reason to give data up: a copy is
	// the last one if its source has just failed.
	s := selection[W]{want: want - l.bytes, keepKeys: size == 0 && m.host.Occupied() < m.host.Capacity()/2}
	if m.Shares != nil && !s.keepKeys {
		s.want -= m.Shares.FreeExcess(s.want)
	}
	m.chooseAny(&s)
	if now := m.host.Now(); s.want > 0 && now.Sub(l.lookedDeep) >= deepEvery {
		l.lookedDeep, s.undelivered = now, m.host.Undelivered()
		if size > 0 {
			m.listSmall()
		}
		m.chooseAny(&s)
		if size > 0 && l.bytes == 0 && !m.restores.swapping {
			m.pins.yields = now.Add(yieldFor)
		}
	}
	m.ask(s.moves)
	if s.want > 0 && !s.keepKeys {
		m.host.EvictKeys(s.want)
	}
	return s.want
}

func (m *Memory[W]) chooseAny(s *selection[W]) {
	m.choose(&m.elsewhere, s)
	if s.want > 0 && m.MayWrite() && !m.offloads(s.want) {
		m.choose(&m.onlyHere, s)
	}
}

// DropCopies has want bytes leave memory that are also on disk or on another node.
func (m *Memory[W]) DropCopies(want uint64) { m.moveAhead(&m.elsewhere, want) }

// moveAhead has want bytes of a list leave memory, without asking processes for their slabs.
func (m *Memory[W]) moveAhead(l *list.List, want uint64) {
	s := selection[W]{want: want}
	m.choose(l, &s)
	for _, v := range s.moves {
		v.ahead, v.swap = true, false
	}
	m.ask(s.moves)
}

// choose adds moves of the least recently used objects of a list until want is met. What
// is held stays: somebody reads it. An exception are the arguments of calls that were not
// delivered, if these are counted: they are brought back before the calls are.
func (m *Memory[W]) choose(l *list.List, s *selection[W]) {
	for range min(l.Len(), lookAt) {
		if s.want == 0 {
			break
		}
		e := residentAt[W](l.Back())
		l.MoveToFront(e.at)
		m.consider(e, s)
	}
}

// consider adds a move of an object, if it can leave now.
func (m *Memory[W]) consider(e *resident[W], s *selection[W]) {
	n, now := e.n, m.host.Now()
	if n.State != store.Ready || n.Value.Kind != store.Shared { // it was lost
		m.drop(e)
		return
	}
	if e.move != nil || now.Before(e.spared) || n.Holds() != s.undelivered[n.ID] || m.pins.objects[n.ID] > 0 {
		return
	}
	if isCopyOfValue := e.isValue && n.Value.Source != nil && n.Value.Source.Node != ""; isCopyOfValue && s.keepKeys {
		return
	}
	if n.Value.Source == nil && !m.claimDisk(e, s) {
		return
	}
	e.move = &move[W]{e: e, id: n.ID, place: n.Value.Place, used: e.used, swap: m.restores.swapping}
	s.moves = append(s.moves, e.move)
	m.evictions.bytes += n.Size()
	s.want -= min(s.want, n.Size())
}

// ask asks every process that may read the objects.
func (m *Memory[W]) ask(moves []*move[W]) {
	asked := make(map[yr.ID][]*move[W])
	for _, v := range moves {
		if v.over { // gone with another one that has left
			continue
		}
		sessions, ok := m.readers(v.e.n)
		if !ok {
			m.refuse(v)
			continue
		}
		v.waits = len(sessions)
		for _, id := range sessions {
			asked[id] = append(asked[id], v)
		}
		if v.waits == 0 {
			m.agreed(v)
		}
	}
	if len(asked) == 0 {
		return
	}
	l := &m.evictions
	l.lastRound++
	l.rounds[l.lastRound] = &round[W]{asked: asked, until: m.host.Now().Add(askPatience)}
	for session, moves := range asked {
		ids := make([]yr.ID, len(moves))
		for i, v := range moves {
			ids[i] = v.id
		}
		m.host.Ask(session, l.lastRound, ids)
	}
	m.host.Wake()
}

// readers are the sessions that may have an object mapped; not ok if one of them cannot
// be asked.
func (m *Memory[W]) readers(n *store.Name[W]) (sessions []yr.ID, ok bool) {
	ok = true
	m.names.Holders(n, func(h *store.Holder[W]) {
		maps, answers := m.host.Reader(h.ID, n.ID)
		if maps {
			sessions = append(sessions, h.ID)
			ok = ok && answers
		}
	})
	return sessions, ok
}

// Answered is told that a session has no view of these objects, of those that it was
// asked for in a round, and has forgotten where they lay. It looks at the others.
func (m *Memory[W]) Answered(session yr.ID, round uint64, agreed func(object yr.ID) bool) {
	m.endQuestion(session, round, func(v *move[W]) bool {
		isFree, isListed := agreed(v.id), m.in[v.e.n] == v.e
		if isLastAnswer := !isFree || v.waits == 1; isLastAnswer && isListed {
			m.setViewed(v.e, !isFree)
		}
		return isFree
	})
}

// endQuestion continues or refuses the moves about which a session was asked in a round.
func (m *Memory[W]) endQuestion(session yr.ID, round uint64, agreed func(v *move[W]) bool) {
	q := m.evictions.rounds[round]
	if q == nil || q.asked[session] == nil {
		return // too late
	}
	moves := q.asked[session]
	delete(q.asked, session)
	if len(q.asked) == 0 {
		delete(m.evictions.rounds, round)
	}
	for _, v := range moves {
		switch {
		case v.over:
		case !agreed(v):
			m.refuse(v)
		default:
			if v.waits--; v.waits == 0 {
				m.agreed(v)
			}
		}
	}
}

// SessionEnded is told that a session reads nothing any more.
func (m *Memory[W]) SessionEnded(session yr.ID) {
	for number := range m.evictions.rounds {
		m.Answered(session, number, func(yr.ID) bool { return true })
	}
}

// expireRounds takes silence for a refusal.
func (m *Memory[W]) expireRounds() {
	now := m.host.Now()
	for number, q := range m.evictions.rounds {
		if now.Before(q.until) {
			continue
		}
		for session := range q.asked {
			m.endQuestion(session, number, func(*move[W]) bool { return false })
		}
	}
}

// Leaving returns the bytes that are on their way out of memory.
func (m *Memory[W]) Leaving() uint64 { return m.evictions.bytes }

// agreed goes on with a move that nobody objects to.
func (m *Memory[W]) agreed(v *move[W]) {
	if source := v.e.n.Value.Source; source != nil {
		m.depart(v, source)
		return
	}
	m.toDisk(v)
}

// depart ends a move: the bytes are elsewhere, and their memory is free.
func (m *Memory[W]) depart(v *move[W], source *store.Source) {
	e := v.e
	if m.names.Move(e.n, store.Value{Kind: store.Away, Source: source}) != nil { // it was lost
		m.stay(v)
		return
	}
	m.host.Moved(e.n)
	v.over, e.move = true, nil
	m.drop(e)
	if m.host.Free(v.place) && !v.ahead {
		m.evictions.settlingBytes += v.place.Length
		m.evictions.settling = append(m.evictions.settling, settling{v.place.Length, m.host.Now().Add(settleFor)})
	} else {
		m.evictions.bytes -= v.place.Length
	}
}

// refuse ends a move that somebody objects to.
func (m *Memory[W]) refuse(v *move[W]) {
	v.e.spared = m.host.Now().Add(spareFor)
	m.stay(v)
}

// stay ends a move: the object keeps its place. One that is being written still is,
// and may leave for nothing the next time.
func (m *Memory[W]) stay(v *move[W]) {
	if v.over {
		return
	}
	v.over = true
	m.evictions.bytes -= v.place.Length
	if !v.writing {
		v.e.move = nil
	}
}

// settle stops counting room that must have come back by now.
func (m *Memory[W]) settle() {
	l := &m.evictions
	for len(l.settling) > 0 && !m.host.Now().Before(l.settling[0].until) {
		l.bytes -= l.settling[0].bytes
		l.settlingBytes -= l.settling[0].bytes
		l.settling = l.settling[1:]
	}
}
