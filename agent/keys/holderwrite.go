package keys

// A write with second holders copies its large values first, and then binds each key to both objects in one step.
// Until then the key keeps its previous value, so a write that fails destroys nothing.

import (
	"bytes"
	"slices"

	"yr/pkg/yr"
)

const (
	// maxCopies is how many values of one write, or of one home's repairs, are copied at a time.
	maxCopies = 8
	// membershipRetry is the time, in ms, between the attempts of a write while this node is no member.
	membershipRetry = 50
)

// holderWrite is a call of SetWithSecondHolder.
type holderWrite struct {
	set      Set
	unbound  []int     // indexes of the writes that have no outcome yet
	outcomes []Outcome // of the other writes
	done     func([]Outcome, error)
}

// SetWithSecondHolder is Set, but a large value is bound only after another node has a copy. If no node takes one of
// the copies, no further key is changed. The request's slices must stay valid until done is called.
// A replicated write also waits until its groups are recorded.
func (n *Node) SetWithSecondHolder(s *Set, done func(failed []Outcome, err error)) {
	n.turn()
	w := &holderWrite{set: *s, done: done}
	if !s.Deadline.After(n.clock) {
		w.set.Deadline = n.clock.Add(Patience)
	}
	for i := range s.Writes {
		w.unbound = append(w.unbound, i)
	}
	n.holders.writes[w] = true
	n.attemptWrite(w)
	n.settle()
}

// writeAttempt copies the values of a write in one generation.
type writeAttempt struct {
	*holderWrite
	batch   Set // the unbound writes. The Value of a large one names its second copy
	next    int // in batch.Writes
	copying int
	timeout *deadline
	ended   bool
}

func (n *Node) attemptWrite(w *holderWrite) {
	switch {
	case !n.clock.Before(w.set.Deadline) || gaveUp(w.set.Caller):
		n.failWrite(w, yr.DeadlineExceeded)
		return
	case !n.seats.isMember:
		n.late.add(n.now+membershipRetry, func() { n.then(func() { n.attemptWrite(w) }) })
		return
	}
	if n.awaitGroups(&w.set, func() { n.attemptWrite(w) }, func(err error) { n.failUnbound(w, err) }) {
		return
	}
	a := &writeAttempt{holderWrite: w, batch: w.set}
	a.batch.Writes, a.batch.generation = nil, n.holders.generation
	for _, i := range w.unbound {
		a.batch.Writes = append(a.batch.Writes, w.set.Writes[i])
	}
	a.timeout = n.late.add(n.millis(w.set.Deadline), func() { n.abortAttempt(a, yr.DeadlineExceeded) })
	n.continueAttempt(a)
}

func (n *Node) continueAttempt(a *writeAttempt) {
	for ; a.next < len(a.batch.Writes) && a.copying < maxCopies; a.next++ {
		write := &a.batch.Writes[a.next]
		if write.Object.IsZero() || yr.CheckKey(write.Key) != nil {
			continue
		}
		nodes := n.candidates(write.Object)
		if len(nodes) == 0 && a.set.MayStayAlone && a.set.Mode == yr.Replicated {
			continue
		}
		if len(nodes) == 0 {
			n.abortAttempt(a, n.whyNoCandidate())
			return
		}
		n.copyWrite(a, write, nodes)
	}
	switch {
	case a.copying > 0:
	case !n.clock.Before(a.set.Deadline):
		n.abortAttempt(a, yr.DeadlineExceeded)
	default:
		n.late.remove(a.timeout)
		n.Set(&a.batch, func(failed []Outcome, err error) { n.attemptBound(a.holderWrite, failed, err) })
	}
}

func (n *Node) copyWrite(a *writeAttempt, write *Write, nodes []*peer) {
	key, _ := n.key(a.set.Tenant, write.Key)
	c := &SecondCopy{Key: bytes.Clone(key), Object: write.Object, Size: write.Size, Generation: a.batch.generation}
	a.copying++
	n.copyToAny(nodes, c, func(second yr.ID, code yr.Code) {
		a.copying--
		switch {
		case a.ended:
			n.records.release(second, c.Key)
		case code != yr.OK:
			n.abortAttempt(a, code)
		default:
			write.Value = second[:]
			n.continueAttempt(a)
		}
	})
}

func (n *Node) whyNoCandidate() yr.Code {
	if len(n.seats.unreachable) > 0 {
		return yr.Unavailable
	}
	return yr.ResourceNotEnough
}

// abortAttempt drops the copies of an attempt that has bound nothing.
func (n *Node) abortAttempt(a *writeAttempt, code yr.Code) {
	a.ended = true
	n.late.remove(a.timeout)
	for _, write := range a.batch.Writes {
		key, _ := n.key(a.set.Tenant, write.Key)
		n.records.release(secondOf(write.Object, write.Value), key)
	}
	if code == codeOutdated {
		n.attemptWrite(a.holderWrite)
	} else {
		n.failWrite(a.holderWrite, code)
	}
}

// attemptBound takes the homes' responses, and repeats the writes whose copies were outdated.
func (n *Node) attemptBound(w *holderWrite, failed []Outcome, err error) {
	sent := w.unbound
	w.unbound = nil
	for _, o := range failed {
		o.Index = sent[o.Index]
		if o.Code == codeOutdated {
			w.unbound = append(w.unbound, o.Index)
		} else {
			w.outcomes = append(w.outcomes, o)
		}
	}
	if len(w.unbound) > 0 {
		n.attemptWrite(w)
	} else {
		n.finishWrite(w, err)
	}
}

// failWrite fails the unbound writes for lack of a second holder.
func (n *Node) failWrite(w *holderWrite, code yr.Code) {
	var reason string
	switch code { //nolint:exhaustive // all others are failures of the transfer
	case yr.ResourceNotEnough:
		reason = "the cluster has no other node that takes keys; add one, or write without a second holder"
	case yr.StoreFull:
		reason = "no other node has memory left for it; delete keys, or add memory"
	case yr.DeadlineExceeded:
		reason = "no other node took it in time; try again, or allow more time"
	default:
		code, reason = yr.Unavailable, "no other node can be reached (see `yr nodes`); try again"
	}
	n.failUnbound(w, yr.E("set", code, "nothing was changed, because a value got no second holder: %s", reason))
}

func (n *Node) failUnbound(w *holderWrite, err error) {
	for _, i := range w.unbound {
		n.drop(w.set.Writes[i].Object)
		w.outcomes = append(w.outcomes, Outcome{Index: i, Code: yr.CodeOf(err)})
	}
	n.finishWrite(w, err)
}

// finishWrite responds. As for Set, there is an error only if no key has succeeded.
func (n *Node) finishWrite(w *holderWrite, err error) {
	delete(n.holders.writes, w)
	slices.SortFunc(w.outcomes, func(a, b Outcome) int { return a.Index - b.Index })
	if nothing("set", len(w.set.Writes), w.outcomes, nil) == nil {
		err = nil
	}
	w.done(w.outcomes, err)
}
