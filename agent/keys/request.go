package keys

import (
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The requests of this node's sessions. What this node can answer by itself and at
// once is done here, without a detour; everything else becomes a question.

// Set binds keys. done is called once, in this call or in a later one: with the
// keys that failed, and an error if none succeeded. A key that keeps its value because
// only new ones were meant is listed too, as KeyExists, and is no failure.
//
// hot: every write.
func (n *Node) Set(s *Set, done func(failed []Outcome, err error)) {
	n.turn()
	if len(s.Writes) == 0 || len(s.Writes) > yr.MaxKeys {
		for i := range s.Writes {
			n.drop(s.Writes[i].Object)
		}
		done(nil, tooMany("set", len(s.Writes), yr.MaxKeys))
		return
	}
	t := terms{
		mode: uint8(s.Mode), source: s.ModeSource, consistency: uint8(s.Consistency),
		absent: s.Existence == yr.NewKey, ttl: s.TTL.Milliseconds(),
	}
	if s.TTL > 0 && t.ttl == 0 {
		t.ttl = 1
	}
	if s.Disk {
		t.flags |= onDisk
	}
	if s.Seal {
		t.flags |= sealed
	}
	if !n.canSet(s) {
		asked := len(s.Writes)
		q := n.asking.ask(askSet, s.Session, asked, s.Deadline, func(q *question) {
			delete(n.asking.returned, q)
			err := nothing("set", asked, q.outcomes, q.name)
			if q.noSpace != nil && yr.CodeOf(err) == yr.DiskFull {
				err = &yr.Error{Op: "set", Code: yr.DiskFull, Msg: "the second level is full", Err: q.noSpace}
			}
			if q.noSpace != nil && yr.CodeOf(err) == yr.WriteBackFull {
				err = q.noSpace
			}
			done(q.outcomes, err)
		})
		q.Mode, q.Consistency, q.Existence = t.mode, t.consistency, uint8(s.Existence)
		q.Flags, q.TTL, q.caller = t.flags|uint8(s.ModeSource), t.ttl, s.Caller
		n.asking.askWrites(q, s)
		n.settle()
		return
	}
	failed := n.asking.outcomes[:0]
	n.asking.outcomes = nil // a callback may come back here
	t.first = n.records.nextVersion()
	for i := range s.Writes {
		w := &s.Writes[i]
		o := Outcome{Index: i, Code: yr.ParamInvalid}
		if yr.CheckKey(w.Key) == nil {
			key, slot := n.key(s.Tenant, w.Key)
			o.Code = n.bind(slot, key, &t, &w.Binding, nil)
			if o.Code == yr.OK {
				continue
			}
			o.Number = n.otherMode(slot, key, &t, o.Code)
		}
		if !s.ModeSource.returnsObject(o) {
			n.drop(w.Object)
		}
		failed = append(failed, o)
	}
	err := nothing("set", len(s.Writes), failed, s.Writes[0].Key)
	if n.replicas.promise.none() {
		done(failed, err)
		n.asking.outcomes = failed
	} else {
		asked, q := len(s.Writes), n.asking.noteReturned(s, failed)
		n.whenKnownInTime(s.Deadline, func(ok bool) {
			delete(n.asking.returned, q)
			if !ok {
				failed, err = unknown(asked, failed), yr.E("set", yr.Communication,
					"this node was replaced as the home of the keys, or cannot reach their replica; they may be set or not")
			}
			done(failed, err)
		})
	}
	n.settle()
}

// whenKnownInTime is whenKnown for a request that is no question, and so has no time limit yet. A node that reaches
// neither its replica nor a leader would keep it waiting until the outage ends.
func (n *Node) whenKnownInTime(deadline time.Time, then func(ok bool)) {
	limit := n.late.add(max(n.millis(deadline), n.now+Patience.Milliseconds()), func() { then(false) })
	n.replicas.whenKnown(func(ok bool) {
		if inTime := limit.pos >= 0; inTime {
			n.late.remove(limit)
			then(ok)
		}
	})
}

// canSet reports whether all keys of a write can be bound here and now.
//
// hot: every write.
func (n *Node) canSet(s *Set) bool {
	if n.durable(uint8(s.Mode)) || gaveUp(s.Caller) || s.generation != 0 {
		return false
	}
	for i := range s.Writes {
		w := &s.Writes[i]
		if len(w.Nested) > 0 {
			return false
		}
		if key, slot := n.key(s.Tenant, w.Key); !n.here(slot) || !n.isAtHand(slot, key) {
			return false
		}
	}
	return true
}

// askWrites puts the writes into a question.
func (as *asking) askWrites(q *question, s *Set) {
	noSpace, noShare := as.writeBackRefusal(s), as.admitWriteBack("set", s.Tenant, s.Mode)
	for i := range s.Writes {
		w := &s.Writes[i]
		item := wire.KeyItem{Index: uint32(i), Value: w.Value, Object: w.Object, Size: w.Size, Number: s.generation}
		valid := yr.CheckKey(w.Key) == nil
		for _, k := range w.Nested {
			if valid = valid && yr.CheckKey(k) == nil; valid {
				key, _ := as.key(s.Tenant, k)
				item.Nested = wire.AppendKey(item.Nested, key)
			}
		}
		code := yr.OK
		switch {
		case !valid:
			code = yr.ParamInvalid
		case noShare != nil:
			code, q.noSpace = yr.WriteBackFull, noShare
		case s.Mode != yr.WriteThrough && as.saving >= maxSaving && as.durable(uint8(s.Mode)):
			code = yr.WriteBackFull
		case noSpace != nil:
			code, q.noSpace = yr.DiskFull, noSpace
		}
		if code != yr.OK {
			as.drop(w.Object)
			key, _ := as.key(s.Tenant, w.Key)
			as.records.release(secondOf(w.Object, w.Value), key)
			q.fail(i, code)
			continue
		}
		if item.Object.IsZero() && item.Value == nil {
			item.Value = []byte{}
		}
		item.Key, _ = as.key(s.Tenant, w.Key)
		q.add(&item)
	}
	as.pose(q)
}

// Get reads keys. done is called once, in this call or in a later one, with an
// answer for each key in order.
//
// hot: every read.
func (n *Node) Get(g *Get, done func([]Found)) {
	n.turn()
	found := n.asking.found[:0]
	n.asking.found = nil // a callback may come back here
	waits := !g.Deadline.IsZero() && g.Deadline.After(n.clock)
	found = append(found, make([]Found, len(g.Keys))...)
	written := n.records.written
	for i, k := range g.Keys {
		f := &found[i]
		if yr.CheckKey(k) != nil {
			f.Code = yr.ParamInvalid
			continue
		}
		key, slot := n.key(g.Tenant, k)
		known := n.readHere(slot, key, f)
		// The tombstone of an expired key can make a full table free the memory of the values found so far.
		tableChanged := n.records.written != written
		if !known || tableChanged || waits && f.Code == yr.ObjectNotFound {
			n.asking.found = found
			n.replicas.promise.forget()
			n.asking.askReads(g, waits, done)
			n.settle()
			return
		}
	}
	if n.replicas.promise.none() {
		done(found)
		n.asking.found = found
		n.settle()
		return
	}
	for i := range found {
		found[i].Value = slices.Clone(found[i].Value)
	}
	n.whenKnownInTime(g.Deadline, func(ok bool) {
		for i := range found {
			if !ok {
				found[i] = Found{Code: yr.Communication}
			}
		}
		done(found)
	})
	n.settle()
}

// readHere fills f with what a key is bound to, if this node knows it: as its home, or
// because the home has lent it the binding for a moment.
//
// hot: every key that is read.
func (n *Node) readHere(slot yr.Slot, key []byte, f *Found) (ok bool) {
	if n.here(slot) {
		return n.isAtHand(slot, key) && n.read(slot, key, f)
	}
	*f, ok = n.hot.leased(slot, key)
	return ok
}

func (as *asking) askReads(g *Get, waits bool, done func([]Found)) {
	limit := g.Deadline
	if !waits {
		limit = time.Time{}
	}
	q := as.ask(askGet, g.Session, len(g.Keys), limit, func(q *question) { done(q.found) })
	q.waits = waits
	for i, k := range g.Keys {
		if yr.CheckKey(k) != nil {
			q.fail(i, yr.ParamInvalid)
			continue
		}
		key, _ := as.key(g.Tenant, k)
		q.add(&wire.KeyItem{Index: uint32(i), Key: key, Number: as.hot.wanted(key)})
	}
	as.pose(q)
}

// Names answers a question about keys. done is called once, in this call or in a
// later one: with failures and numbers, and an error if no key succeeded.
func (n *Node) Names(r *Names, done func(outcomes []Outcome, err error)) {
	n.turn()
	limit := yr.MaxKeys
	if r.What == Exist {
		limit = yr.MaxKeysExists
	}
	if len(r.Keys) == 0 || len(r.Keys) > limit {
		done(nil, tooMany(r.What.String(), len(r.Keys), limit))
		return
	}
	if r.What < Delete || r.What > Lost {
		done(nil, yr.E("ask about keys", yr.ParamInvalid, "there is no question %d", r.What))
		return
	}
	asked := len(r.Keys)
	q := n.asking.ask(uint8(r.What), r.Session, asked, r.Deadline, func(q *question) {
		err := nothing(r.What.String(), asked, q.outcomes, q.name)
		for _, o := range q.outcomes {
			if q.What == uint8(Exist) && Undecided(o.Code) {
				err = Explain("exist", nil, o.Code)
				break
			}
		}
		done(q.outcomes, err)
	})
	q.TTL, q.caller = r.TTL.Milliseconds(), r.Caller
	for i, k := range r.Keys {
		if yr.CheckKey(k) != nil {
			q.fail(i, yr.ParamInvalid)
			continue
		}
		item := wire.KeyItem{Index: uint32(i)}
		item.Key, _ = n.key(r.Tenant, k)
		if r.Versions != nil {
			item.Number = r.Versions[i]
		}
		if r.What == Refer || r.What == Unrefer {
			n.asking.noteHeld(r.Session, item.Key, func(h *held) { h.refers = r.What == Refer })
		}
		q.add(&item)
	}
	n.asking.pose(q)
	n.settle()
}

// Undecided reports whether a code leaves open if a key exists. It fails a whole read, whose caller would otherwise
// take the key for absent.
func Undecided(code yr.Code) bool {
	switch code { //nolint:exhaustive // all others decide it
	case yr.Unavailable, yr.DeadlineExceeded, yr.Communication, yr.KeyLost, yr.DiskFailed, yr.StoreFull:
		return true
	}
	return false
}

func tooMany(op string, count, limit int) error {
	return yr.E(op, yr.ParamInvalid, "%d keys in one request; give 1 to %d", count, limit)
}

// nothing is the error of a request of which no key succeeded, else nil. first is its first key.
func nothing(op string, asked int, outcomes []Outcome, first []byte) error {
	if len(outcomes) < asked {
		return nil
	}
	for _, o := range outcomes {
		if o.Code == yr.OK || o.Code == yr.KeyExists {
			return nil
		}
	}
	return explainOutcome(op, first, outcomes[0])
}

// unknown makes failures of all writes whose outcome nobody can tell any more.
func unknown(asked int, failed []Outcome) []Outcome {
	all := make([]Outcome, asked)
	for i := range all {
		all[i] = Outcome{Index: i, Code: yr.Communication}
	}
	for _, f := range failed {
		if showsAnotherWrite := f.Code == yr.KeyExists || f.Code == yr.AlreadySealed; !showsAnotherWrite {
			all[f.Index] = f
		}
	}
	return all
}
