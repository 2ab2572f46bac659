package values

import (
	"bytes"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// Value is what a key is bound to, as this node has it: small bytes, an object whose bytes
// are here, or the reason why there is none.
type Value[W any] struct {
	Small  []byte
	Object *store.Name[W] // nil: the value is small
	Code   yr.Code

	id      yr.ID // of the object, which may not be here
	version uint64
	tried   bool // its bytes were asked for once
	stored  bool // only the second level has it
}

// Reader is who asked for values.
type Reader[W any] interface {
	// Answer takes the values of all keys, in their order. They are good until it returns. If one is
	// an object, the turn has its lock.
	Answer(values []Value[W])
	// Gone reports whether nobody waits for them any more.
	Gone() bool
	// Slow is called once if so many bytes have to come here that it may take seconds. See Read.Coming.
	Slow()
}

// Read is a question for the values of keys.
type Read[W any] struct {
	Tenant   yr.Tenant
	Session  yr.ID
	Keys     [][]byte
	Deadline time.Time // wait for missing keys until then; zero: do not wait
	Reader   Reader[W]

	values   []Value[W]
	until    time.Time // values that move are run after until then
	due      time.Time // by when the bytes of a slow read should be here
	waits    int       // for values that are to come here
	cause    error     // why one of them did not
	answered bool
}

const (
	// readPatience is how long values are run after that move from place to place.
	readPatience = time.Minute
	// readAgain is how long a node that does not answer is left alone.
	readAgain = 100 * time.Millisecond
	// slowestRate is the bytes a second that a disk or a line is expected to bring at least.
	slowestRate = 10_000_000
)

// Coming reports whether a slow read is still worth waiting for.
func (r *Read[W]) Coming(now time.Time) bool { return !r.answered && now.Before(r.due) }

// Read answers a question, now if all is here, and else when it is. It reports whether it
// has answered; the slices of the question are not needed after the turn in either case.
//
// hot: every read of keys.
func (n *Node[W]) Read(r *Read[W]) bool {
	r.until = n.host.Now().Add(readPatience)
	n.Get(&keys.Get{Tenant: r.Tenant, Session: r.Session, Keys: r.Keys, Deadline: r.Deadline}, func(found []keys.Found) { n.found(r, found) })
	if !r.answered {
		r.Keys = cloneKeys(r.Keys)
	}
	return r.answered
}

func cloneKeys(list [][]byte) [][]byte {
	all := bytes.Join(list, nil)
	own := make([][]byte, len(list))
	for i, key := range list {
		own[i], all = all[:len(key):len(key)], all[len(key):]
	}
	return own
}

// found goes on when it is known what keys are bound to.
//
// hot: every read of keys.
func (n *Node[W]) found(r *Read[W], found []keys.Found) {
	r.values = slices.Grow(n.values[:0], len(found))[:len(found)]
	n.values = nil // an answer may lead to other questions
	here := true
	for i := range found {
		v := &r.values[i]
		n.fill(v, &found[i])
		here = here && !v.stored && (v.id.IsZero() || v.Object != nil && v.Object.State == store.Ready && v.Object.Value.Kind != store.Away)
	}
	if here {
		r.answer()
		clear(r.values)
		n.values = r.values
		return
	}
	size := uint64(0)
	for i := range r.values {
		n.hold(&r.values[i])
		size += found[i].Size
	}
	if takes := time.Duration(size/slowestRate) * time.Second; takes > 0 {
		r.due = n.host.Now().Add(takes)
		r.until = r.due.Add(readPatience)
		r.Reader.Slow()
	}
	n.gather(r)
}

// fill makes v what a key is bound to, as this node has it. An object of another node is
// borrowed.
//
// hot: every key that is read.
func (n *Node[W]) fill(v *Value[W], f *keys.Found) {
	*v = Value[W]{}
	v.Small, v.id, v.version, v.Code, v.stored = f.Value, f.Object, f.Version, f.Code, f.Stored
	if !f.Object.IsZero() && f.Object != keys.Withdrawn {
		v.Object = n.Objects().host.Borrow(v.id)
	}
}

// hold makes a value good for later turns.
func (n *Node[W]) hold(v *Value[W]) {
	v.Small = bytes.Clone(v.Small)
	if v.Object != nil {
		n.Objects().names.Hold(v.Object)
	}
}

func (r *Read[W]) answer() {
	r.answered = true
	r.Reader.Answer(r.values)
}

// gather has the values come here that are not, or not yet, and then answers. All objects
// are held until then.
func (n *Node[W]) gather(r *Read[W]) {
	n.host.Lock()
	r.waits, r.cause = 1, nil
	arrived := func() {
		if r.waits--; r.waits == 0 {
			n.gathered(r)
		}
	}
	for i := range r.values {
		v := &r.values[i]
		if v.stored {
			r.waits++
			n.reload(r.Tenant, r.Keys[i], v.version, func(err error) {
				v.Code = yr.CodeOf(err)
				arrived()
			})
		}
		if v.Object == nil || !v.wants() {
			continue
		}
		v.tried = v.Object.State == store.Ready
		r.waits++
		if !n.objects.host.Fetch(v.Object, func(err error) {
			if err != nil {
				r.cause = err
			}
			arrived()
		}) {
			r.waits--
		}
	}
	arrived()
}

// wants reports whether there is hope that an object's bytes come here.
func (v *Value[W]) wants() bool {
	o := v.Object
	return o.State == store.Pending || o.State == store.Ready && o.Value.Kind == store.Away && !v.tried
}

// gathered is told that what was waited for is here, or will not come.
func (n *Node[W]) gathered(r *Read[W]) {
	n.host.Lock()
	var lost []int
	for i := range r.values {
		v := &r.values[i]
		switch o := v.Object; {
		case v.stored && v.Code == yr.OK:
			lost = append(lost, i) // it is in memory now
		case v.id.IsZero():
		case o == nil:
			v.Code = yr.ObjectNotFound
			lost = append(lost, i)
		case o.State == store.Failed:
			v.Code = o.Value.Code
			lost = append(lost, i)
		case v.wants():
			n.gather(r)
			return
		case o.Value.Kind == store.Away:
			v.Code = yr.CodeOf(r.cause)
		}
	}
	if len(lost) > 0 && n.host.Now().Before(r.until) && !r.Reader.Gone() {
		n.again(r, lost)
		return
	}
	for _, i := range lost {
		if v := &r.values[i]; v.Code == yr.OK || v.id == keys.Withdrawn { // which must not look like an empty value, or none
			v.Code = yr.DeadlineExceeded
		}
	}
	r.answer()
	for i := range r.values {
		if o := r.values[i].Object; o != nil {
			n.Objects().names.Unhold(o)
		}
	}
}

// again reads keys anew whose objects are not to be had. Most likely they were bound anew
// while this node asked for the old bytes. If not, and the bytes are gone for good with the
// node that had the only ones, the key ends here or is rolled back.
func (n *Node[W]) again(r *Read[W], lost []int) {
	var gone keys.Names
	list, reloaded := make([][]byte, len(lost)), true
	for j, i := range lost {
		v := &r.values[i]
		list[j], reloaded = bytes.Clone(r.Keys[i]), reloaded && v.stored // the frame may be gone when it is asked
		if v.Code == yr.ObjectNotFound {
			gone.Keys, gone.Versions = append(gone.Keys, list[j]), append(gone.Versions, v.version)
		}
		if v.Object != nil {
			n.Objects().names.Unhold(v.Object) // as long as anybody holds what could not be had, nobody asks for it anew
			v.Object = nil
		}
	}
	read := func() {
		n.Get(&keys.Get{Tenant: r.Tenant, Session: r.Session, Keys: list}, func(found []keys.Found) {
			for j, i := range lost {
				n.fill(&r.values[i], &found[j])
				n.hold(&r.values[i])
			}
			n.gather(r)
		})
	}
	switch {
	case len(gone.Keys) > 0:
		gone.What, gone.Tenant, gone.Session = keys.Lost, r.Tenant, r.Session
		n.Names(&gone, func([]keys.Outcome, error) { read() })
	case reloaded:
		read()
	default:
		n.host.Later(readAgain, read)
	}
}
