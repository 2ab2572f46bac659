package capacity

// The workers whose resources waiting work can get without a handover: those that are idle, offered, ending or asked to
// stop. Searches visit only these, so busy workers cost them nothing. A worker that has become busy again stays in
// the list until the next search, which keeps the list out of the path of a call.

// MayBeIdle must be called when a pool worker has lost a call. It ignores workers that run on other nodes.
//
// hot: twice per call.
func (t *table) MayBeIdle(c *Claim) {
	if c.position == 0 && c.Instance.IsZero() {
		t.addReclaimable(c)
	}
}

func (t *table) addReclaimable(c *Claim) {
	if c.position == 0 && c.running {
		t.candidates = append(t.candidates, c)
		c.position = len(t.candidates)
	}
}

func (t *table) removeReclaimable(c *Claim) {
	if c.position == 0 {
		return
	}
	end := len(t.candidates) - 1
	last := t.candidates[end]
	t.candidates[c.position-1], last.position = last, c.position
	t.candidates[end], c.position = nil, 0
	t.candidates = t.candidates[:end]
}

func (l *Ledger) isReclaimable(c *Claim) bool {
	if c.ending || c.yieldsTo != nil {
		return true
	}
	if c.Instance.IsZero() {
		return c.Holder.Tasks() == 0
	}
	return l.offers[c.Instance] != nil
}

// reclaimable returns the list, which is valid until a worker changes.
func (l *Ledger) reclaimable() []*Claim {
	for i := len(l.candidates) - 1; i >= 0; i-- {
		if c := l.candidates[i]; !l.isReclaimable(c) {
			l.removeReclaimable(c)
		}
	}
	l.queue.visits += len(l.candidates)
	return l.candidates
}
