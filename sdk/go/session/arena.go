package session

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"sync"
	"time"

	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	alignment = 64
	firstSlab = 1 << 20 // wish of the first lease; it doubles with use
	maxSlab   = 64 << 20
	// ownSlab is from which size on a value gets a slab of its own: such a slab is of
	// use again for the next value of about that size, whoever leases it. Smaller ones
	// share slabs, since whoever reads them maps each slab once.
	ownSlab = 16 << 20
	// spareBytes of empty slabs are kept for spareTime.
	spareBytes = 256 << 20
	// maxLeaseWait is how long a value may wait in the node's queue for memory.
	maxLeaseWait = time.Minute
	// fullPatience is how long a request is repeated for a node without that queue.
	fullPatience = 5 * time.Second
	fullStep     = 10 * time.Millisecond
)

// arena places values in slabs: pieces of shared memory that this session has
// leased, alone may write to, and fills as it likes. The daemon says with FREED
// when a value is gone and its room may be written again.
type arena struct {
	s       *Session
	maps    *segments
	leasing chan struct{} // holds a token while nobody leases

	mu      sync.Mutex
	life    uint64 // of the connection that the slabs were leased in
	slabs   map[segmentID]*slab
	current *slab
	free    map[uint64][]spot // by the space that they have
	wish    uint64

	isListed bool // a worker is resuming, and its HELLO has named the slabs that it keeps
}

type slab struct {
	*Segment
	size  uint64
	own   bool // for one value at a time, at offset 0
	bump  uint64
	high  uint64            // bytes from the start that were written before: their pages exist
	live  map[uint64]uint64 // offset: space that is taken
	epoch uint64            // spots of an earlier one are void
	empty time.Time         // since when nothing is live

	writing sync.Mutex // held during a system call that writes to it
}

type spot struct {
	slab   *slab
	epoch  uint64
	offset uint64
}

// Room is a place for one value, not published yet. It keeps its slab mapped until
// Published or Drop.
type Room struct {
	arena  *arena
	slab   *slab
	place  yr.Place
	life   uint64
	cold   bool   // never written before
	filled uint64 // bytes that Fill has written

	// For a node on another machine.
	ctx    context.Context // of Alloc; it also bounds Fill
	staged []byte          // what Bytes has returned
}

func newArena(s *Session, maps *segments) *arena {
	a := &arena{s: s, maps: maps, leasing: make(chan struct{}, 1), slabs: make(map[segmentID]*slab), free: make(map[uint64][]spot), wish: firstSlab}
	a.leasing <- struct{}{}
	s.handlers[wire.Freed], s.handlers[wire.Reclaim] = a.freed, a.reclaim
	return a
}

// spaceOf rounds up to few sizes, with at most an eighth of waste, so that freed
// space fits the next value.
func spaceOf(n uint64) uint64 {
	step := uint64(alignment)
	if n > 512 {
		step = 1 << (bits.Len64(n-1) - 4)
	}
	return max(step, (n+step-1)/step*step)
}

// Alloc finds room for a value of n bytes, leasing shared memory if there is none. The
// caller ends it with Published or Drop.
func (s *Session) Alloc(ctx context.Context, n uint64) (Room, error) {
	room, err := s.arena.alloc(ctx, n, false)
	room.ctx = ctx
	return room, err
}

// AllocResult is Alloc for the result of a call, which a full node still accepts.
func (s *Session) AllocResult(ctx context.Context, n uint64) (Room, error) {
	room, err := s.arena.alloc(ctx, n, true)
	room.ctx = ctx
	return room, err
}

// alloc finds room for n bytes, leasing a slab if there is none.
func (a *arena) alloc(ctx context.Context, n uint64, forResult bool) (Room, error) {
	if r, ok := a.take(n); ok {
		return r, nil
	}
	select {
	case <-a.leasing:
	case <-ctx.Done():
		return Room{}, Ended(ctx)
	}
	defer func() { a.leasing <- struct{}{} }()
	// What was let go of may be free already, and the news on its way. To ask costs
	// less than pages that were never touched.
	if a.inUse() {
		if err := a.s.Sync(ctx); err != nil {
			return Room{}, err
		}
	}
	for since := time.Now(); ; {
		if r, ok := a.take(n); ok {
			return r, nil
		}
		waited := min(time.Since(since), maxLeaseWait-time.Millisecond)
		isFinal, err := a.lease(ctx, &wirepb.LeaseRequest{
			Size: spaceOf(n), ForResult: forResult,
			WaitedMs: uint32(waited.Milliseconds()), WaitMs: uint32((maxLeaseWait - waited).Milliseconds()), //nolint:gosec // a minute
		})
		switch {
		case err == nil:
			continue
		case isFinal || yr.CodeOf(err) != yr.StoreFull || waited > fullPatience:
			return Room{}, err
		}
		a.trim(true)
		if !retry.Sleep(ctx, fullStep) {
			return Room{}, err
		}
	}
}

func (a *arena) inUse() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.slabs) > 0
}

// take finds room in the slabs that there are.
func (a *arena) take(n uint64) (Room, bool) {
	space := spaceOf(n)
	a.mu.Lock()
	defer a.mu.Unlock()
	if space >= ownSlab {
		var best *slab
		for _, s := range a.slabs {
			if s.own && len(s.live) == 0 && s.size >= space && s.size <= 2*space && (best == nil || s.size < best.size) {
				best = s
			}
		}
		if best == nil {
			return Room{}, false
		}
		return a.place(best, 0, n, space), true
	}
	for list := a.free[space]; len(list) > 0; {
		last := list[len(list)-1]
		list = list[:len(list)-1]
		a.free[space] = list
		if last.epoch == last.slab.epoch && a.slabs[last.slab.id] == last.slab {
			return a.place(last.slab, last.offset, n, space), true
		}
	}
	if a.current == nil || a.current.bump+space > a.current.size {
		a.current = nil
		for _, s := range a.slabs {
			if !s.own && s.bump+space <= s.size {
				a.current = s
				break
			}
		}
		if a.current == nil {
			return Room{}, false
		}
	}
	return a.place(a.current, a.current.bump, n, space), true
}

// place takes space; mu is held.
func (a *arena) place(s *slab, offset, n, space uint64) Room {
	end := offset + space
	s.live[offset] = space
	s.bump = max(s.bump, end)
	r := Room{arena: a, slab: s, life: a.life, cold: end > s.high, place: yr.Place{Segment: s.id.number, Generation: s.id.generation, Offset: offset, Length: n}}
	s.high = max(s.high, end)
	a.maps.use(s.Segment)
	return r
}

// lease gets another slab for a request without a wish. It returns nil also if the caller is to look at its slabs again.
// isFinal is false for the refusal of a node that has no queue.
func (a *arena) lease(ctx context.Context, request *wirepb.LeaseRequest) (isFinal bool, _ error) {
	space := request.GetSize()
	a.mu.Lock()
	request.Wish = max(a.wish, space)
	a.mu.Unlock()
	if space >= ownSlab {
		request.Wish = space
	}
	life := a.s.Life()
	answer, err := a.s.Ask(ctx, life, func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.Lease, corr, request) }, a.leasedLate)
	if errors.Is(err, ErrBroken) {
		return false, nil
	}
	l := &wirepb.Lease{}
	if err == nil {
		err = wire.DecodeMessage(wire.Leased, answer.Body, l)
	}
	if err != nil || l.GetAgain() {
		return false, err
	}
	if st := l.GetStatus(); st.GetCode() != 0 {
		return l.GetFinal(), &yr.Error{Op: "lease shared memory", Code: yr.Code(st.GetCode()), Msg: st.GetMessage()}
	}
	return false, a.addSlab(ctx, life, l, space)
}

// addSlab maps a slab that was leased for space bytes.
func (a *arena) addSlab(ctx context.Context, life uint64, l *wirepb.Lease, space uint64) (err error) {
	own := space >= ownSlab
	id := segmentID{l.GetSegment(), l.GetGeneration()}
	g := &Segment{maps: a.maps, id: id, isCopy: true}
	if !a.s.IsRemote() {
		g, err = a.s.mapSegment(ctx, life, id)
	}
	if errors.Is(err, ErrBroken) {
		return nil
	}
	if err != nil {
		a.giveBack(life, id)
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.maps.use(g)
	if life != a.life || a.isListed { // the connection broke in between, and the lease went with it
		a.maps.release(g)
		return nil
	}
	s := &slab{Segment: g, size: l.GetSize(), own: own, live: make(map[uint64]uint64), empty: time.Now()}
	a.slabs[id] = s
	if !own {
		a.current, a.wish = s, min(2*max(a.wish, 1<<(bits.Len64(space)-1)), maxSlab)
	}
	return nil
}

func (a *arena) leasedLate(late Answer) {
	l := &wirepb.Lease{}
	if wire.DecodeMessage(wire.Leased, late.Body, l) == nil && l.GetStatus().GetCode() == 0 {
		a.giveBack(0, segmentID{l.GetSegment(), l.GetGeneration()})
	}
}

func (a *arena) giveBack(life uint64, id segmentID) {
	a.s.SendSoon(life, func(dst []byte) []byte { return wire.AppendReturn(dst, id.number, id.generation) })
}

// Bytes is the room itself. Whoever writes to it calls Flush.
func (r *Room) Bytes() []byte {
	if !r.slab.isCopy {
		return r.slab.At(r.place)
	}
	if r.staged == nil {
		r.staged = make([]byte, r.place.Length)
	}
	return r.staged
}

// Place is where the room is, for the frame that publishes the value.
func (r *Room) Place() yr.Place { return r.place }

// Life is that of the connection in which the room can be published.
func (r *Room) Life() uint64 { return r.life }

// Published lets go of room whose frame was sent. The daemon says when it is free again.
func (r *Room) Published() { r.slab.Release() }

// Drop gives room back that was never published.
func (r *Room) Drop() {
	r.slab.Release()
	r.arena.mu.Lock()
	if r.arena.slabs[r.slab.id] == r.slab {
		r.arena.release(r.place)
	}
	r.arena.mu.Unlock()
}

// freed is the handler of FREED.
func (a *arena) freed(_ wire.Header, body []byte) {
	places, err := wire.DecodeFreed(body)
	if err != nil {
		return
	}
	a.mu.Lock()
	for _, p := range places {
		a.release(p)
	}
	a.mu.Unlock()
}

// release takes a value out of its slab; mu is held.
func (a *arena) release(p yr.Place) {
	s := a.slabs[segmentID{p.Segment, p.Generation}]
	if s == nil || s.live[p.Offset] == 0 {
		return
	}
	space := s.live[p.Offset]
	delete(s.live, p.Offset)
	a.reportFreed(s, p.Offset)
	switch {
	case len(s.live) == 0:
		s.bump, s.empty = 0, time.Now()
		s.epoch++
	case !s.own:
		a.free[space] = append(a.free[space], spot{s, s.epoch, p.Offset})
	}
}

// reclaim is the handler of RECLAIM: memory is short.
func (a *arena) reclaim(wire.Header, []byte) { a.trim(true) }

// sparse reports whether most of a slab's memory would be given back with it: its
// values live on, and what lies between them goes to others. A slab that somebody
// writes to, or looks at, is not; mu is held.
func (a *arena) sparse(s *slab) bool {
	live := uint64(0)
	for _, space := range s.live {
		live += space
	}
	return live < s.size/2 && a.maps.unused(s.Segment)
}

// trim returns slabs that hold nothing: the old ones and what exceeds spareBytes,
// or all of them, and those that hold little.
func (a *arena) trim(everything bool) {
	a.mu.Lock()
	var empty []*slab
	for _, s := range a.slabs {
		if !a.isListed && (len(s.live) == 0 || everything && a.sparse(s)) {
			empty = append(empty, s)
		}
	}
	slices.SortFunc(empty, func(x, y *slab) int { return cmp.Compare(y.empty.UnixNano(), x.empty.UnixNano()) })
	spare, life := uint64(0), a.life
	for _, s := range empty {
		spare += s.size
		if !everything && (spare <= firstSlab || (spare <= spareBytes && time.Since(s.empty) < spareTime)) {
			continue
		}
		a.forget(s)
		a.giveBack(life, s.id)
	}
	if len(a.slabs) == 0 {
		a.wish = firstSlab
		clear(a.free)
	}
	a.mu.Unlock()
}

// forget drops a slab, which stays mapped while views of it are left; mu is held.
func (a *arena) forget(s *slab) {
	delete(a.slabs, s.id)
	for offset := range s.live {
		a.reportFreed(s, offset)
	}
	if a.current == s {
		a.current = nil
	}
	a.maps.release(s.Segment)
}

// holding is the segment of a slab, in use by whoever asks; nil if it is none of ours.
func (a *arena) holding(id segmentID) *Segment {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.slabs[id]
	if s == nil || s.isCopy {
		return nil
	}
	a.maps.use(s.Segment)
	return s.Segment
}

// joined forgets every slab: leases end with their connection. A worker keeps them, because its results lie there.
func (a *arena) joined(resumed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isListed = false
	if resumed && a.s.options.Worker != nil {
		a.life = a.s.Life()
		return
	}
	for _, s := range a.slabs {
		a.forget(s)
	}
	clear(a.free)
	a.life, a.wish = a.s.Life(), firstSlab
}
