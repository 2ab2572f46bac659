package binding

// Cleaning: live records move out of segments that are mostly dead, and the segments
// go back to the store.
//
// It works also when the store has no memory left, because that is when it is needed.
// From the second segment on there is a spare one. What is moved out of a victim fits
// into it, and the emptied victim is the next spare; meanwhile Put leaves as much of
// the head alone as is still to be moved.

// Step moves records, up to about budget bytes (64 KiB take some 50 us), and reports
// whether there is more to do now. Call it now and then, and after a Put that found no
// memory. Values read from the table before are gone.
func (t *Table) Step(budget int) (more bool) {
	if t.keys == 0 {
		t.close()
		return false
	}
	for budget > 0 {
		if t.victim == nil {
			t.victim, t.at = t.sparsest(false), segmentHead
		}
		if t.victim == nil {
			t.tight = false
			return false
		}
		budget -= t.move(budget)
	}
	return true
}

// move moves out of the victim, and returns what that is of the budget.
func (t *Table) move(budget int) (done int) {
	g := t.victim
	for g.live > 0 && done < budget {
		b := record(g.mem[t.at:])
		n := b.length()
		done += headSize
		if !b.dead() {
			t.relocate(entry(g.number, t.at), b[:n])
			done += int(n) //nolint:gosec // below 2^32
		}
		t.at += n
	}
	if g.live == 0 {
		t.victim = nil
		t.retire(g)
		done += 4096 // a system call or two
	}
	return done
}

// relocate appends a copy of a live record and buries the old one.
func (t *Table) relocate(old uint64, b record) {
	n := uint64(len(b))
	if t.head.room() < n {
		g := t.spare
		t.spare = nil
		t.lead(g)
	}
	h := t.head
	e := entry(h.number, h.end)
	copy(h.mem[h.end:], b)
	h.commit(n)
	tag := t.tag(b.key())
	x := &t.slots[b.slot()]
	x.entries[t.find(x, tag, b.key())] = tag | e
	t.live += n
	t.observe(b.key(), n, 1)
	t.bury(old)
}

// retire is for a segment without live records: there is a use for two of them.
func (t *Table) retire(g *segment) {
	switch {
	case len(g.mem) > 2*maxSegment:
		t.drop(g)
	case t.spare == nil:
		t.spare = g
	case t.warm == nil && !t.tight:
		t.warm = g
	default:
		t.drop(g)
	}
}

// sparsest is the segment that has most to gain, nil if that is too little for the
// work, unless a spare segment is needed.
func (t *Table) sparsest(needed bool) *segment {
	var best *segment
	var gain float64 // share of a segment
	var dead uint64
	for _, g := range t.segments {
		if g == nil || g == t.head || g == t.spare || g == t.warm {
			continue
		}
		if g.live == 0 {
			return g
		}
		dead += g.dead()
		if share := float64(g.dead()) / float64(len(g.mem)); t.fits(g) && (best == nil || share > gain) {
			best, gain = g, share
		}
	}
	if needed || gain > 1./2 || gain > 1./4 && dead > t.total/4 || gain > 1./16 && t.tight {
		return best
	}
	return nil
}

// fits reports whether there is room for what a segment still has.
func (t *Table) fits(g *segment) bool {
	return t.spare.holds(g.live) || g.live <= t.head.room()
}

// close gives back what a table without keys has.
func (t *Table) close() {
	for _, g := range t.segments {
		if g != nil {
			t.drop(g)
		}
	}
	t.head, t.spare, t.warm, t.victim, t.tight = nil, nil, nil, nil, false
}
