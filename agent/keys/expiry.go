package keys

// Changes of a key's expiry. For a write-through key the second level gets the new time first, while the request waits.

import (
	"bytes"

	"yr/pkg/yr"
)

// savedExpiry is a time that the second level has for a version of a key.
type savedExpiry struct {
	version uint64
	expires int64
}

// needsSavedExpiry reports whether a request changes an expiry that has to be saved first.
func (e *env) needsSavedExpiry(a *asked, r *Record) bool {
	changesExpiry := a.What == uint8(Expire) && a.TTL > 0 && !e.hasExpired(r)
	return changesExpiry && e.isWriteThrough(r.Mode) && a.saved.version != r.Version
}

func (e *env) hasExpired(r *Record) bool { return r.Expires != 0 && r.Expires <= e.wall }

// saveExpiry saves the expiry that the first waiting request asks for.
func (n *Node) saveExpiry(at yr.Slot, key []byte, r *Record, w *keyWait) {
	a := w.requests[0]
	change := Record{Version: r.Version, Expires: n.wall + a.TTL}
	w.busy = true
	n.secondLevel.Expire(key, change.Version, change.Expires, func(err error) {
		n.turn()
		defer n.settle()
		w.busy = false
		isWaiting := n.slots[at].waits[string(key)] == w && len(w.requests) > 0 && w.requests[0] == a
		switch {
		case isWaiting && err == nil:
			a.saved = savedExpiry{change.Version, change.Expires}
		case isWaiting:
			w.requests = w.requests[1:]
			n.failWaiting(a, yr.CodeOf(err))
		case err == nil: // the request has ended, so the home restores the time that the key has
			n.asking.tellSaved(key, &change, false, func(yr.Code) {})
		}
		n.resume(at, key)
	})
}

// rearm makes a key expire after the request's time to live. 0 leaves a timer that runs as it is.
func (n *Node) rearm(slot yr.Slot, key []byte, old *Record, a *asked) yr.Code {
	if a.TTL <= 0 {
		return yr.OK
	}
	r, isSaved := ownRecord(old), a.saved.version == old.Version
	r.Expires = n.wall + a.TTL
	if isSaved {
		r.Expires = a.saved.expires
	}
	if err := n.rebind(slot, key, &r); err != nil {
		return yr.CodeOf(err)
	}
	n.home.timers.arm(slot, key, r.Expires)
	if r.Flags&saved != 0 && !isSaved {
		n.writeExpiryBack(slot, key)
	}
	return yr.OK
}

// writeExpiryBack saves a key's expiry in the background, until the second level has the latest one.
func (n *Node) writeExpiryBack(at yr.Slot, key []byte) {
	if !n.home.unsavedExpiries[string(key)] {
		n.home.unsavedExpiries[string(key)] = true
		n.continueExpiry(at, bytes.Clone(key), savedExpiry{}, saveTries)
	}
}

func (n *Node) continueExpiry(at yr.Slot, key []byte, last savedExpiry, tries int) {
	r, ok := n.records.table.Get(at, key)
	latest := savedExpiry{r.Version, r.Expires}
	if !ok || r.Flags&saved == 0 || r.Expires == tombstoneExpiry || latest == last || tries == 0 {
		delete(n.home.unsavedExpiries, string(key))
		n.then(func() {
			n.saveEnded(at, key, expirySave)
			n.replicas.promise.forget()
		})
		return
	}
	n.secondLevel.Expire(key, r.Version, r.Expires, func(err error) {
		n.turn()
		defer n.settle()
		if err == nil || yr.CodeOf(err) == yr.ObjectNotFound {
			n.continueExpiry(at, key, latest, saveTries)
			return
		}
		if tries == 1 {
			n.secondLevel.GaveUp(key, err)
		}
		n.late.add(n.now+saveAgain, func() { n.continueExpiry(at, key, savedExpiry{}, tries-1) })
	})
}
