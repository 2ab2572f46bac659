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
	seat
	typeName string
	mailbox
	lease atomic.Uint64 // that the head is known to name; 0 after a write whose outcome is unknown

	// mu protects all below. It is held while the records are asked, and not while a host is, so that
	// a slow action delays no snapshot. It is taken before Actors.mu.
	mu       ioMutex
	head     head
	enlisted *Type
	traced   typeTenant
	state    State
	loaded   bool
	begun    bool // the init action has run
	over     bool
	moving   bool      // it ends when its mailbox is empty
	from     uint64    // the revision that state was restored from, until it is saved
	saveBy   time.Time // zero: the state is saved
	idleBy   time.Time
	alarm    *time.Timer
	alarmAt  time.Time // zero: it is not set
}

// ioMutex is a mutex that may be held during I/O. Virtual time stands still while a goroutine waits for a sync.Mutex,
// so the I/O would never end in a simulation.
type ioMutex chan struct{}

func (m ioMutex) Lock()   { m <- struct{}{} }
func (m ioMutex) Unlock() { <-m }

// activate needs a.mu.
func (a *Actors) activate(s seat, h head) *activation {
	act := &activation{a: a, seat: s, typeName: h.Type, head: h, mu: make(ioMutex, 1)}
	act.lease.Store(uint64(h.Lease))
	a.active[s] = act
	return act
}

func (act *activation) pooled() bool { return act.instance > 0 }

func (act *activation) dirty() bool { return !act.saveBy.IsZero() }

// held reports whether no other node can have the actor now.
func (act *activation) held() bool {
	lease := uint64(act.a.lease())
	return act.pooled() || lease != 0 && lease == act.lease.Load()
}

// hold makes held true. An actor that nobody took while the lease was lost goes on with all its state.
func (act *activation) hold(deadline time.Time) error {
	for !act.over && !act.held() {
		if _, err := act.a.awaitLease(deadline); err != nil {
			return err
		}
		if err := act.save(); err != nil {
			return err
		}
	}
	if act.over {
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
		more = append(more, a.store.sealSnapshot(act.Actor, Snapshot{Revision: h.Revision, Time: time.Now(), From: act.from, State: act.state}))
		// Two at a time, so that one state that grew by mistake does not take the good ones with it.
		for n := 0; n < 2 && h.Revision-h.Dropped > a.revisionsOf(act.state.size()); n++ {
			h.Dropped++
			more = append(more, removal(stateKey(act.Actor, h.Dropped)))
		}
	}
	h, err := a.store.setHead(act.Actor, h, more...)
	if err != nil {
		if act.lease.Store(0); errors.Is(err, errMoved) {
			act.forget()
		}
		return err
	}
	a.snapshots.Add(h.Revision - act.head.Revision)
	act.head, act.saveBy, act.from = h, time.Time{}, 0
	act.lease.Store(uint64(h.Lease))
	return nil
}

// setAlarm has tend called when a snapshot or the end of idleness is due, but not before a time.
func (act *activation) setAlarm(notBefore time.Time) {
	at := act.idleBy
	if act.dirty() && act.saveBy.Before(at) {
		at = act.saveBy
	}
	if at.Before(notBefore) {
		at = notBefore
	}
	switch {
	case act.over, !act.alarmAt.IsZero() && !at.Before(act.alarmAt):
		return
	case act.alarm == nil:
		act.alarm = time.AfterFunc(time.Until(at), act.tend)
	default:
		act.alarm.Reset(time.Until(at))
	}
	act.alarmAt = at
}

func (act *activation) tend() {
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.alarmAt = (time.Time{}); act.over || act.a.running.Err() != nil {
		return
	}
	now := time.Now()
	idle := !now.Before(act.idleBy)
	if act.dirty() && (idle || !now.Before(act.saveBy)) && (act.a.lease() == 0 || act.save() != nil) {
		act.setAlarm(time.Now().Add(time.Second))
		return
	}
	if idle {
		act.deactivate()
		now = now.Add(retryPause) // if it was busy
	}
	act.setAlarm(now)
}

// deactivate frees a saved actor for any node, unless it has something to do.
func (act *activation) deactivate() {
	a := act.a
	a.mu.Lock()
	if act.load() > 0 || a.changing[act.Actor] != nil {
		a.mu.Unlock()
		return
	}
	act.ended, a.changing[act.Actor] = true, make(chan struct{})
	a.mu.Unlock()
	defer a.changed(act.Actor)
	if act.forget(); !act.pooled() {
		act.head.Lease = 0
		_, _ = a.store.setHead(act.Actor, act.head) // or it is activated here the next time
	}
}

// forget ends the activation; what is in its mailbox looks for the next one.
func (act *activation) forget() {
	if act.over = true; act.alarm != nil {
		act.alarm.Stop()
	}
	act.a.mu.Lock()
	defer act.a.mu.Unlock()
	if act.ended = true; act.a.active[act.seat] == act {
		delete(act.a.active, act.seat)
	}
}

// flush ends the activation if its state can be saved.
func (act *activation) flush() error {
	act.mu.Lock()
	defer act.mu.Unlock()
	if !act.over && act.dirty() {
		if err := act.save(); err != nil {
			return err
		}
	}
	act.forget()
	return nil
}
