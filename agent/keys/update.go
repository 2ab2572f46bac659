package keys

// Atomic updates: the home reads a key and changes it in one step.
//
// An update that may have reached a home is never sent again (see route), so it takes effect at most once.

import (
	"bytes"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Update is an increment or a compare-and-set of one key.
type Update struct {
	Tenant   yr.Tenant
	Session  yr.ID
	Key      []byte
	Mode     yr.WriteMode
	TTL      time.Duration // of a new value. An increment keeps the expiry of an existing key
	Deadline time.Time     // zero: Patience from now
	Caller   Caller        // may be nil

	Increment bool // add Amount to a decimal number. Otherwise replace Expected with Value
	Amount    int64
	Expected  []byte // empty: the key must not exist
	Value     []byte // empty: delete the key

	// A home cannot read objects. After Updated.NeedsRead, these are the key's object, if it has one, and its bytes.
	Object      yr.ID
	ObjectBytes []byte
}

// Updated is the result of an Update.
type Updated struct {
	Applied   bool
	Sum       int64  // after an increment
	Version   uint64 // of the new value; 0 after a deletion
	NeedsRead bool   // nothing was changed: read the key, which brings its value to memory, and repeat the update
}

// Results of an update that no session sees.
const (
	codeMismatch  = -10 - iota // the key does not have the expected value
	codeNeedsRead              // see Updated.NeedsRead
	codeNoCounter              // the value is not a decimal number
)

// Update changes a key atomically. done is called once. After yr.Communication or yr.DeadlineExceeded, the update may
// have taken effect. After any other error it has not.
func (n *Node) Update(u *Update, done func(Updated, error)) {
	n.turn()
	op, what := "compare and set", uint8(askSwap)
	if u.Increment {
		op, what = "increment", askIncrement
	}
	if err := n.checkUpdate(op, u); err != nil {
		done(Updated{}, err)
		return
	}
	q := n.asking.ask(what, u.Session, 1, u.Deadline, func(q *question) { done(resultOfUpdate(op, q)) })
	q.Mode, q.TTL, q.caller = uint8(u.Mode), u.TTL.Milliseconds(), u.Caller
	item := wire.KeyItem{Number: uint64(u.Amount), Value: u.Value} //nolint:gosec // two's complement
	for _, operand := range [][]byte{u.Expected, u.Object[:], u.ObjectBytes} {
		item.Nested = wire.AppendKey(item.Nested, operand)
	}
	item.Key, _ = n.key(u.Tenant, u.Key)
	q.add(&item)
	n.asking.pose(q)
	n.settle()
}

func isUpdate(what uint8) bool { return what == askIncrement || what == askSwap }

func (n *Node) checkUpdate(op string, u *Update) error {
	size := max(len(u.Expected), len(u.Value), len(u.ObjectBytes))
	writes := u.Increment || len(u.Value) > 0
	switch {
	case yr.CheckKey(u.Key) != nil:
		return Explain(op, u.Key, yr.ParamInvalid)
	case size > wire.MaxInlinePut:
		return yr.E(op, yr.ParamInvalid, "a value of %d bytes is over the limit of %d; store it under another key, "+
			"and use that key's name as the value", size, wire.MaxInlinePut)
	case u.Mode > yr.Replicated:
		return yr.E(op, yr.ParamInvalid, "there is no write mode %d", u.Mode)
	case !writes:
	case u.Mode != yr.WriteThrough && n.durable(uint8(u.Mode)) && n.asking.saving >= maxSaving:
		return yr.E(op, yr.WriteBackFull, "%d values wait for the second level; try again later", maxSaving)
	case n.asking.writeBackRefusal(&Set{Tenant: u.Tenant, Mode: u.Mode}) != nil:
		return Explain(op, u.Key, yr.DiskFull)
	}
	return nil
}

// hearUpdate takes the home's response, and has a durable value saved.
func (as *asking) hearUpdate(q *question, key []byte, said *wire.KeyItem) {
	if said.Code != 0 {
		q.outcomes = append(q.outcomes, Outcome{Code: yr.Code(said.Code)})
		return
	}
	q.updated, q.version = said.Value, said.Number
	if said.Record && as.durable(said.Mode) {
		q.Consistency, q.Flags, q.TTL = said.Consistency, said.Flags, 0
		if said.Expires != 0 {
			q.TTL = max(said.Expires-as.wall, 1)
		}
		as.save(q, wire.KeyItem{Key: key, Value: said.Value, Nested: said.Nested}, said.Number)
	}
}

func resultOfUpdate(op string, q *question) (Updated, error) {
	code, subject := yr.OK, op+" "+string(q.name[:min(len(q.name), 64)])
	if len(q.outcomes) > 0 {
		code = q.outcomes[0].Code
	}
	switch {
	case code == yr.OK:
		sum, _ := strconv.ParseInt(string(q.updated), 10, 64)
		return Updated{Applied: true, Sum: sum, Version: q.version}, nil
	case q.updated != nil: // another node may have saved the value before its rollback
		return Updated{}, yr.E(subject, yr.Communication,
			"the second level did not confirm the new value (%v; see `yr health`); it may have been applied or not", code)
	case code == codeMismatch:
		return Updated{}, nil
	case code == codeNeedsRead:
		return Updated{NeedsRead: true}, nil
	case code == codeNoCounter:
		return Updated{}, yr.E(subject, yr.ParamInvalid, "its value is not a decimal integer of 64 bits; use another key")
	case code == yr.OutOfRange:
		return Updated{}, yr.E(subject, code, "the sum does not fit into a signed integer of 64 bits; reset the counter")
	}
	return Updated{}, Explain(op, q.name, code)
}

// update applies an update at the key's home. If it succeeds, said.Value is not nil.
func (n *Node) update(a *asked, slot yr.Slot, i, said *wire.KeyItem) yr.Code {
	var operands [][]byte
	wire.KeyNames(i.Nested).Each(func(operand []byte) { operands = append(operands, operand) })
	if len(operands) != 3 {
		return yr.FrameMalformed
	}
	expected, object, objectBytes := operands[0], operands[1], operands[2]

	old, exists := n.lookup(slot, i.Key)
	n.leases.look(slot, i.Key)
	if code := n.unavailable(&old); code == yr.ObjectNotFound {
		old, exists = Record{}, false
	} else if code != yr.OK {
		return code
	}
	if !exists && n.isLostFor(a.Mode, slot, i.Key) {
		return yr.KeyLost
	}
	current := old.Value
	switch {
	case old.Object == Withdrawn:
		return codeNeedsRead
	case a.What == askSwap && exists != (len(expected) > 0):
		return codeMismatch
	case old.Object.IsZero():
	case old.Size > wire.MaxInlinePut:
		current = nil // too long for a number or an expected value
	case bytes.Equal(old.Object[:], object):
		current = objectBytes
	default:
		return codeNeedsRead
	}

	value := i.Value
	t := terms{mode: a.Mode, consistency: uint8(yr.Causal), ttl: a.TTL, first: n.records.nextVersion()}
	if exists {
		t.consistency, t.flags = old.Consistency, old.Flags&onDisk
	}
	switch amount := int64(i.Number); { //nolint:gosec // two's complement
	case a.What == askIncrement && !exists:
		value = strconv.AppendInt(nil, amount, 10)
	case a.What == askIncrement:
		var code yr.Code
		if value, code = addToCounter(current, amount); code != yr.OK {
			return code
		}
		t.ttl = max(old.Expires-n.wall, 0)
	case !bytes.Equal(current, expected):
		return codeMismatch
	case len(value) == 0:
		if exists {
			n.remove(slot, i.Key, &old)
		}
		said.Value = []byte{}
		return yr.OK
	}
	if code := n.bind(slot, i.Key, &t, &Binding{Value: value}, nil); code != yr.OK {
		return code
	}
	bound, _ := n.records.table.Get(slot, i.Key)
	fill(said, &bound)
	return yr.OK
}

func addToCounter(counter []byte, amount int64) ([]byte, yr.Code) {
	before, err := strconv.ParseInt(string(counter), 10, 64)
	if err != nil {
		return nil, codeNoCounter
	}
	sum := before + amount
	if overflows := (sum < before) != (amount < 0); overflows {
		return nil, yr.OutOfRange
	}
	return strconv.AppendInt(nil, sum, 10), yr.OK
}

// saveWait has the updates of one key that wait until its value is saved, in their order of arrival.
type saveWait struct {
	updates []*asked
	timeout *deadline
}

// awaitSave holds an update back while the key has a write-through that may still be rolled back, and reports whether
// it did. An update that was computed from such a value could be acknowledged and then be lost.
func (n *Node) awaitSave(a *asked) bool {
	var i wire.KeyItem
	next(a.items, &i)
	slot := yr.SlotOf("", i.Key)
	r, ok := n.records.table.Get(slot, i.Key)
	if isUnsaved := ok && n.isWriteThrough(r.Mode) && r.Flags&saved == 0 && r.Object.IsZero(); !isUnsaved {
		return false
	}
	wait := n.home.saveWaits[string(i.Key)]
	if wait == nil {
		wait = &saveWait{}
		n.home.saveWaits[string(i.Key)] = wait
		wait.timeout = n.late.add(n.now+saveAgain, func() {
			if latest, _ := n.records.table.Get(slot, i.Key); latest.Version == r.Version && latest.Object.IsZero() {
				n.SaveAgain(i.Key) // the writer's node may be gone
			}
			n.resumeUpdates(i.Key)
		})
	}
	wait.updates = append(wait.updates, a)
	return true
}

// resumeUpdates admits the updates that awaitSave has held back, unless their time is over.
func (n *Node) resumeUpdates(key []byte) {
	wait := n.home.saveWaits[string(key)]
	if wait == nil {
		return
	}
	delete(n.home.saveWaits, string(key))
	n.late.remove(wait.timeout)
	n.then(func() {
		for _, a := range wait.updates {
			if a.epoch == a.from.epoch && n.now < a.at+int64(a.Wait) {
				n.admit(a)
			} else {
				n.reply(a, 1, wire.AppendKeyItem(nil, &wire.KeyItem{Code: int32(yr.DeadlineExceeded)}))
			}
		}
	})
}
