package actors

import (
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
)

// activation is an actor in this node's memory: how it stays the only one, is saved, and ends.
type activation struct {
	a *Actors
	activationKey
	typeName string
	mailbox
	lease atomic.Uint64 // that the head is known to name; 0 after a write whose outcome is unknown

	// mu protects all below. It is held while the records are asked, and not while a host is, so that
	// a slow action delays no snapshot. It is taken before Actors.mu.
	mu           ioMutex
	head         head
	subscribed   *Type
	traced       typeTenant
	state        State
	loaded       bool
	initialized  bool // the init action has run
	closed       bool
	moving       bool      // it ends when its mailbox is empty
	restoredFrom uint64    // the revision that state was restored from, until it is saved
	saveBy       time.Time // zero: the state is saved
	idleBy       time.Time
	timer        *time.Timer
	timerAt      time.Time // zero: it is not set
}

// ioMutex is a mutex that may be held during I/O. Virtual time stands still while a goroutine waits for a sync.Mutex,
// so the I/O would never end in a simulation.
type ioMutex chan struct{}

func (m ioMutex) Lock()   { m <- struct{}{} }
func (m ioMutex) Unlock() { <-m }

// activate needs a.mu.
func (a *Actors) activate(s activationKey, h head) *activation {
	act := &activation{a: a, activationKey: s, typeName: h.Type, head: h, mu: make(ioMutex, 1)}
	act.lease.Store(uint64(h.Lease))
	a.active[s] = act
	return act
}

func (act *activation) pooled() bool { return act.instance > 0 }

func (act *activation) dirty() bool { return !act.saveBy.IsZero() }

// isOwner reports whether no other node can have the actor now.
func (act *activation) isOwner() bool {
	lease := uint64(act.a.lease())
	return act.pooled() || lease != 0 && lease == act.lease.Load()
}

// ensureOwner makes held true. An actor that nobody took while the lease was lost goes on with all its state.
func (act *activation) ensureOwner(deadline time.Time) error {
	for !act.closed && !act.isOwner() {
		if _, err := act.a.awaitLease(deadline); err != nil {
			return err
		}
		if err := act.save(); err != nil {
			return err
		}
	}
	if act.closed {
		return errMoved
	}
	return nil
}

// save writes the head, a changed state as the next revision, and more: all or nothing.
func (act *activation) save(more ...durable.Write) error {
	a, h := act.a, act.head
	if act.pooled() {
		return a.store.write(more...)
	}
	h.Lease = durable.Lease(a.joined.Load())
	if act.dirty() {
		h.Revision++
		more = append(more, a.store.sealSnapshot(act.Actor, Snapshot{Revision: h.Revision, Time: time.Now(), From: act.restoredFrom, State: act.state}))
		// Two at a time, so that one state that grew by mistake does not take the good ones with it.
		for n := 0; n < 2 && h.Revision-h.Dropped > a.revisionLimit(act.state.size()); n++ {
			h.Dropped++
			more = append(more, removal(stateKey(act.Actor, h.Dropped)))
		}
	}
	h, err := a.store.setHead(act.Actor, h, more...)
	if err != nil {
		if act.lease.Store(0); errors.Is(err, errMoved) {
			act.close()
		}
		return err
	}
	a.snapshots.Add(h.Revision - act.head.Revision)
	act.head, act.saveBy, act.restoredFrom = h, time.Time{}, 0
	act.lease.Store(uint64(h.Lease))
	return nil
}

// setTimer has tend called when a snapshot or the end of idleness is due, but not before a time.
func (act *activation) setTimer(notBefore time.Time) {
	at := act.idleBy
	if act.dirty() && act.saveBy.Before(at) {
		at = act.saveBy
	}
	if at.Before(notBefore) {
		at = notBefore
	}
	switch {
	case act.closed, !act.timerAt.IsZero() && !at.Before(act.timerAt):
		return
	case act.timer == nil:
		act.timer = time.AfterFunc(time.Until(at), act.onTimer)
	default:
		act.timer.Reset(time.Until(at))
	}
	act.timerAt = at
}

func (act *activation) onTimer() {
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.timerAt = (time.Time{}); act.closed || act.a.running.Err() != nil {
		return
	}
	now := time.Now()
	idle := !now.Before(act.idleBy)
	if act.dirty() && (idle || !now.Before(act.saveBy)) && (act.a.lease() == 0 || act.save() != nil) {
		act.setTimer(time.Now().Add(time.Second))
		return
	}
	if idle {
		act.deactivate()
		now = now.Add(retryDelay) // if it was busy
	}
	act.setTimer(now)
}

// deactivate frees a saved actor for any node, unless it has something to do.
func (act *activation) deactivate() {
	a := act.a
	a.mu.Lock()
	if act.load() > 0 || a.changing[act.Actor] != nil {
		a.mu.Unlock()
		return
	}
	act.rejecting, a.changing[act.Actor] = true, make(chan struct{})
	a.mu.Unlock()
	defer a.endChange(act.Actor)
	if act.close(); !act.pooled() {
		act.head.Lease = 0
		_, _ = a.store.setHead(act.Actor, act.head) // or it is activated here the next time
	}
}

// close ends the activation; what is in its mailbox looks for the next one.
func (act *activation) close() {
	if act.closed = true; act.timer != nil {
		act.timer.Stop()
	}
	act.a.mu.Lock()
	defer act.a.mu.Unlock()
	if act.rejecting = true; act.a.active[act.activationKey] == act {
		delete(act.a.active, act.activationKey)
	}
}

// flush ends the activation if its state can be saved.
func (act *activation) flush() error {
	act.mu.Lock()
	defer act.mu.Unlock()
	if !act.closed && act.dirty() {
		if err := act.save(); err != nil {
			return err
		}
	}
	act.close()
	return nil
}
