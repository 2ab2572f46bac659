package keys

// Atomic updates: the home reads a key and changes it in one step.
//
// An update that may have reached a home is never sent again (see route), so it takes effect at most once.
// Its caller may repeat it (receipts.go).

import (
	"bytes"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Update is an increment or a compare-and-set of one key.
type Update struct {
	Tenant     yr.Tenant
	Session    yr.ID
	Key        []byte
	Mode       yr.WriteMode
	ModeSource ModeSource
	TTL        time.Duration // of a new value. An increment keeps the expiry of an existing key
	Deadline   time.Time     // zero: Patience from now
	Caller     Caller        // may be nil

	Increment bool // add Amount to a decimal number. Otherwise replace Expected with Value
	Amount    int64
	Attempt   Attempt
	Expected  []byte // empty: the key must not exist
	Value     []byte // empty: delete the key

	// A home cannot read objects. After Updated.NeedsRead, these are the key's object, if it has one, and its bytes.
	Object      yr.ID
	ObjectBytes []byte
}

// Updated is the result of an Update.
type Updated struct {
	Applied   bool
	Sum       int64   // after an increment
	Version   uint64  // of the new value; 0 after a deletion
	NeedsRead bool    // nothing was changed: read the key, which brings its value to memory, and repeat the update
	Refusal   Outcome // of an update that has failed
}

// Results of an update that no session sees.
const (
	codeMismatch  = -10 - iota // the key does not have the expected value
	codeNeedsRead              // see Updated.NeedsRead
	codeNoCounter              // the value is not a decimal number
	codeNoReceipt              // an update is repeated, and its receipt may be gone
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
	if n.awaitGroupOf(u, done) {
		return
	}
	q := n.asking.ask(what, u.Session, 1, u.Deadline, func(q *question) { done(resultOfUpdate(op, q)) })
	q.Mode, q.Flags, q.TTL, q.caller = uint8(u.Mode), uint8(u.ModeSource), u.TTL.Milliseconds(), u.Caller
	item := wire.KeyItem{Number: uint64(u.Amount), Value: u.Value} //nolint:gosec // two's complement
	for _, operand := range [][]byte{u.Expected, u.Object[:], u.ObjectBytes} {
		item.Nested = wire.AppendKey(item.Nested, operand)
	}
	if u.Attempt.Caller != 0 {
		request := receipt{caller: u.Attempt.Caller, sequence: u.Attempt.Sequence}
		if u.Attempt.Age > 0 {
			request.time = max(n.wall-u.Attempt.Age.Milliseconds(), 1)
		}
		item.Nested = wire.AppendKey(item.Nested, request.append(nil))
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
	default:
		return n.asking.admitWriteBack(op, u.Tenant, u.Mode)
	}
	return nil
}

// hearUpdate takes the home's response, and has a durable value saved.
func (as *asking) hearUpdate(q *question, key []byte, said *wire.KeyItem) {
	if said.Code != 0 {
		q.outcomes = append(q.outcomes, Outcome{Code: yr.Code(said.Code), Number: said.Number})
		if len(said.Value) > 0 { // the home could not save it
			q.updated = said.Value
		}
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
	case code == codeNoReceipt:
		return Updated{}, yr.E(subject, yr.Communication, "it may have been applied or not: a key remembers "+
			"only its last %d callers, for ten minutes and until it is deleted; read the key", maxReceipts)
	case code == codeNoCounter:
		return Updated{}, yr.E(subject, yr.ParamInvalid, "its value is not a decimal integer of 64 bits; use another key")
	case code == yr.OutOfRange:
		return Updated{}, yr.E(subject, code, "the sum does not fit into a signed integer of 64 bits; reset the counter")
	}
	return Updated{Refusal: q.outcomes[0]}, explainOutcome(op, q.name, q.outcomes[0])
}

// update applies an update at the key's home. If it succeeds, said.Value is not nil.
func (n *Node) update(a *asked, slot yr.Slot, i, said *wire.KeyItem) yr.Code {
	var operands [][]byte
	wire.KeyNames(i.Nested).Each(func(operand []byte) { operands = append(operands, operand) })
	var request receipt
	if len(operands) == 4 && len(operands[3]) == receiptBytes {
		request = decodeReceipt(operands[3])
	} else if len(operands) != 3 {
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
	source := modeSourceOf(a.Flags)
	if mayBeReplicated := source != NamedMode || isReplicated(a.Mode); !exists && mayBeReplicated &&
		n.absence(slot, i.Key) == yr.KeyLost {
		return yr.KeyLost
	}
	earlier, all, code := n.findReceipt(slot, &old, request)
	if code != yr.OK {
		return code
	} else if earlier != nil {
		said.Value = strconv.AppendInt(nil, earlier.sum, 10)
		return yr.OK
	}
	current := old.Value
	switch {
	case a.What == askSwap && exists != (len(expected) > 0):
		return n.refuseSwap(slot, request)
	case old.Object.IsZero():
	case old.Size > wire.MaxInlinePut:
		current = nil // too long for a number or an expected value
	case bytes.Equal(old.Object[:], object):
		current = objectBytes
	default:
		return codeNeedsRead
	}

	value := i.Value
	t := terms{mode: a.Mode, source: source, consistency: uint8(yr.Causal), ttl: a.TTL, first: n.records.nextVersion()}
	if exists {
		t.consistency, t.flags = old.Consistency, old.Flags&onDisk
	}
	switch amount := int64(i.Number); { //nolint:gosec // two's complement
	case a.What == askIncrement && !exists:
		value = strconv.AppendInt(nil, amount, 10)
	case a.What == askIncrement:
		if value, code = addToCounter(current, amount); code != yr.OK {
			return code
		}
		t.ttl = max(old.Expires-n.wall, 0)
	case !bytes.Equal(current, expected):
		return n.refuseSwap(slot, request)
	case len(value) == 0:
		n.noteDeletion(slot, request)
		if exists {
			n.remove(slot, i.Key, &old)
		}
		said.Value = []byte{}
		return yr.OK
	}
	if request.caller != 0 {
		request.time = n.wall
		request.sum, _ = strconv.ParseInt(string(value), 10, 64)
		t.receipts = all.with(request)
	}
	if code := n.bind(slot, i.Key, &t, &Binding{Value: value}, nil); code != yr.OK {
		said.Number = n.otherMode(slot, i.Key, &t, code)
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

// saveUpdate saves the result of a durable update once the replica has it, and then responds. All changes of a counter
// or lock so reach the second level from one node, which knows the stored revision and needs one commit instead of two.
// If the slot moves, the response keeps the record, and its receiver saves it like any other write. A save that fails is
// not left to the receiver: its attempt could end after the rollback, and replace another update of the same value.
func (n *Node) saveUpdate(a *asked, at yr.Slot, key, response []byte) {
	var said wire.KeyItem
	next(response, &said)
	r := recordOf(&said)
	r.Size = uint64(len(r.Value))
	respond := func(err error) {
		s := &n.slots[at]
		latest, _ := n.records.table.Get(at, key)
		isCurrent := s.open && n.mayServe(s) && latest.Version == r.Version && latest.Object.IsZero()
		switch {
		case err == nil && isCurrent:
			said.Record, said.Nested = false, nil
			_ = n.markSaved(at, &wire.KeyItem{Key: key, Number: r.Version}, true) // it refuses only other versions
			n.replicas.promise.forget()
			n.resume(at, key)
		case isCurrent:
			failure := wire.KeyItem{Index: said.Index, Code: int32(yr.CodeOf(err)), Value: said.Value}
			n.asking.rollBack(key, r.Version, func() { n.reply(a, 1, wire.AppendKeyItem(nil, &failure)) })
			return
		case err == nil: // the key may have been deleted, and the receiver may be gone
			n.expectSave(at, key, unknownSave)
			n.asking.tellSaved(key, &r, false, func(yr.Code) {})
		}
		n.reply(a, 1, wire.AppendKeyItem(nil, &said))
	}
	n.replicas.whenKnown(func(ok bool) {
		if ok {
			n.asking.store(key, &r, respond)
		} else {
			n.returned(a, true)
		}
	})
}
