package binding

// Segments of records: how one is begun and appended to, and which one is next.

import (
	"unsafe"

	"yr/pkg/yr"
	"yr/store"
)

// A segment begins with a head of three words: magic, which also tells the layout;
// the life, by which segments are in the order of their records; and the end of the
// last record. Records follow each other from segmentHead to the end.
const (
	magic       = uint64(0x3179656b2d7279) // "yr-key1"
	atLife      = 8
	atEnd       = 16
	segmentHead = 64

	// A segment has a sixteenth of the table: the spare one and the holes cost
	// little then, and there are few descriptors.
	minSegment = 1 << 20
	maxSegment = 16 << 20

	largeValueExcess = 4 << 20
	essentialExcess  = 8 << 20
)

type segment struct {
	pages  *store.Pages
	mem    []byte
	number uint16 // in the index
	life   uint64
	end    uint64
	live   uint64 // bytes of records that are not dead
}

// append writes a record behind the last one and returns its entry, without a tag.
func (g *segment) append(slot yr.Slot, key []byte, r *Record, n uint64) uint64 {
	at := g.end
	record(g.mem[at:at+n]).write(slot, key, r)
	g.commit(n)
	return entry(g.number, at)
}

// commit makes the n bytes behind the end a record: until then they are nothing to
// the next daemon.
func (g *segment) commit(n uint64) {
	g.end += n
	g.live += n
	store64(g.mem[atEnd:], g.end)
}

// begin makes a segment empty and the latest one.
func (g *segment) begin(life uint64) {
	g.life, g.end, g.live = life, segmentHead, 0
	store64(g.mem[atEnd:], segmentHead)
	store64(g.mem[atLife:], life)
	store64(g.mem, magic)
}

// holds reports whether there is room for n bytes in a segment that is empty, if there is one.
func (g *segment) holds(n uint64) bool { return g != nil && n <= uint64(len(g.mem))-segmentHead }

func (g *segment) room() uint64 { return uint64(len(g.mem)) - g.end }

func (g *segment) dead() uint64 { return g.end - segmentHead - g.live }

// store64 writes a word that the next daemon must not see before what was written earlier. A killed process has done
// its stores up to some instruction, so only the compiler could change their order, and a call prevents that. An atomic
// store would also wait until all earlier stores have reached the cache.
//
//go:noinline
func store64(b []byte, word uint64) {
	*(*uint64)(unsafe.Pointer(unsafe.SliceData(b))) = word
}

// allowedExcess returns how far the store may exceed its capacity for a record. A write of a small value waits for
// memory and is repeated, but that of a large value cannot be. The larger excess of an essential table leaves it room
// when another table has used its own.
func (t *Table) allowedExcess(r *Record) uint64 {
	switch {
	case t.Essential:
		return essentialExcess
	case !r.Object.IsZero():
		return largeValueExcess
	}
	return 0
}

// room returns the segment for a new record of n bytes.
func (t *Table) room(n uint64, r *Record) (*segment, error) {
	owed := uint64(0)
	if t.victim != nil && !t.spare.holds(t.victim.live) {
		owed = t.victim.live // what is still to be moved has its room here
	}
	if t.head != nil && n+owed <= t.head.room() {
		return t.head, nil
	}
	excess := t.allowedExcess(r)
	g, err := t.warm, error(nil)
	if t.warm = nil; g == nil || uint64(len(g.mem)) < max(n+segmentHead, t.size()/2) {
		if g != nil {
			t.drop(g)
		}
		g, err = t.add(n, excess)
	}
	if err == nil {
		if err = t.reserve(owed, excess); err != nil {
			t.drop(g)
		}
	}
	if err != nil {
		t.tight = true
		return nil, err
	}
	t.lead(g)
	return g, nil
}

// lead makes g the segment that records are appended to.
func (t *Table) lead(g *segment) {
	t.last++
	g.begin(t.last)
	t.head = g
}

// reserve sees to it that there is a spare segment as soon as there may be something
// to clean: for n bytes at least, and as large as the others if there is memory.
func (t *Table) reserve(n, excess uint64) error {
	if t.head == nil || t.spare.holds(max(n, t.size()-segmentHead)) {
		return nil
	}
	g, err := t.add(n, excess)
	switch {
	case err != nil && !t.spare.holds(n):
		return err
	case t.spare == nil:
	case err != nil:
		return nil //nolint:nilerr // the smaller one will do
	case len(g.mem) <= len(t.spare.mem):
		t.drop(g)
		return nil
	default:
		t.drop(t.spare)
	}
	t.spare = g
	return nil
}

// size is that of the next segment.
func (t *Table) size() uint64 {
	size := uint64(minSegment)
	for size < maxSegment && size < t.total/16 {
		size *= 2
	}
	return size
}

// add makes a segment in which records of n bytes fit. Only the smallest such segment may use the excess.
func (t *Table) add(n, excess uint64) (*segment, error) {
	if len(t.free) == 0 && len(t.segments) == 1<<16 {
		return nil, yr.E("bind a key", yr.StoreFull, "the table of keys has %d segments and can have no more; delete keys", len(t.segments))
	}
	least := max(minSegment, n+segmentHead)
	for size := max(t.size(), least); ; size = max(size/2, least) { // the last memory is worth a descriptor
		allowed := uint64(0)
		if size == least {
			allowed = excess
		}
		pages, err := t.store.EssentialPages(t.purpose, size, allowed)
		if err == nil {
			return t.own(pages), nil
		}
		if size == least {
			return nil, err
		}
	}
}

// own gives pages a number.
func (t *Table) own(pages *store.Pages) *segment {
	g := &segment{pages: pages, mem: pages.Bytes, end: segmentHead}
	if n := len(t.free); n > 0 {
		g.number = t.free[n-1]
		t.free = t.free[:n-1]
		t.segments[g.number] = g
	} else {
		g.number = uint16(len(t.segments)) //nolint:gosec // add has looked
		t.segments = append(t.segments, g)
	}
	t.total += uint64(len(g.mem))
	return g
}

// drop gives a segment back to the store.
func (t *Table) drop(g *segment) {
	t.total -= uint64(len(g.mem))
	t.segments[g.number] = nil
	t.free = append(t.free, g.number)
	g.mem = nil
	g.pages.Free()
}
