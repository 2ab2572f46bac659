package actors

import (
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// activation is an actor in this node's memory. The cluster has at most one activation of an actor that is not pooled.
type activation struct {
	a *Actors
	activationKey
	typeName string
	mailbox
	lease   atomic.Uint64  // the lease in the stored head; 0 after a write with an unknown outcome
	machine yr.MachineWait // for a process of its class

	// mu guards the fields below, and is taken before Actors.mu. It is held during I/O with the records, but not while a host runs an
	// action, so a slow action does not delay snapshots.
	mu           ioMutex
	head         head
	subscribed   *Type
	state        State
	loaded       bool
	initialized  bool // the init action has run
	closed       bool
	moving       bool      // deactivate as soon as the mailbox is empty
	refused      bool      // the last save found no space, so no change is acknowledged before it is saved
	restoredFrom uint64    // the revision that state was restored from, until it is saved
	saveBy       time.Time // zero if the state is saved
	idleBy       time.Time
	timer        *time.Timer
	timerAt      time.Time // zero if the timer is not set
}

// ioMutex is a mutex that may be held during I/O. Virtual time stands still while a goroutine waits for a sync.Mutex,
// so the I/O would never end in a simulation.
type ioMutex chan struct{}

func (m ioMutex) Lock()   { m <- struct{}{} }
func (m ioMutex) Unlock() { <-m }

// activate registers a new activation. The caller holds a.mu.
func (a *Actors) activate(s activationKey, h head) *activation {
	act := &activation{a: a, activationKey: s, typeName: h.Type, head: h, mu: make(ioMutex, 1)}
	act.lease.Store(uint64(h.Lease))
	a.active[s] = act
	return act
}

func (act *activation) pooled() bool { return act.instance > 0 }

func (act *activation) dirty() bool { return !act.saveBy.IsZero() }

// isOwner reports whether it is certain that no other node has the actor.
func (act *activation) isOwner() bool {
	lease := uint64(act.a.lease())
	return act.pooled() || lease != 0 && lease == act.lease.Load()
}

// ensureOwner reestablishes ownership after a lost lease or write. If no other node took the actor in between, its unsaved state survives.
func (act *activation) ensureOwner(deadline time.Time) error {
	for !act.closed && !act.isOwner() {
		if _, err := act.a.awaitLease(deadline); err != nil {
			return err
		}
		if err := act.saveAcknowledged(); err != nil {
			return err
		}
	}
	if act.closed {
		return errMoved
	}
	return nil
}

// save atomically writes the head, the state as a new revision if it has changed, and any additional writes.
func (act *activation) save(more ...durable.Write) error {
	return act.saveWith(act.a.store.setHead, more)
}

// saveAcknowledged saves a state that callers have seen and that would otherwise be lost, even on a full disk.
func (act *activation) saveAcknowledged() error {
	if err := act.save(); !durable.IsRefusal(err) {
		return err
	}
	return act.saveWith(act.a.store.setHeadInReserve, nil)
}

func (act *activation) saveWith(setHead func(yr.Actor, head, ...durable.Write) (head, error), more []durable.Write) error {
	a, h := act.a, act.head
	if act.pooled() {
		return a.store.write(more...)
	}
	h.Lease = durable.Lease(a.joined.Load())
	if act.dirty() {
		h.Revision++
		more = append(more, a.store.sealSnapshot(act.Actor, Snapshot{Revision: h.Revision, Time: a.opt.Now(), From: act.restoredFrom, State: act.state}))
		// Drop at most two revisions per save, so that one accidentally large state does not wipe out the good history.
		for n := 0; n < 2 && h.Revision-h.Dropped > a.revisionLimit(act.state.size()); n++ {
			h.Dropped++
			more = append(more, removal(stateKey(act.Actor, h.Dropped)))
		}
	}
	h, err := setHead(act.Actor, h, more...)
	act.refused = durable.IsRefusal(err)
	if act.refused {
		return err // nothing was written, so this node is still the owner
	}
	if err != nil {
		act.lease.Store(0)
		if errors.Is(err, errMoved) {
			act.close()
		}
		return err
	}
	a.snapshots.Add(h.Revision - act.head.Revision)
	act.head, act.saveBy, act.restoredFrom = h, time.Time{}, 0
	act.lease.Store(uint64(h.Lease))
	return nil
}

// setTimer schedules onTimer for the next snapshot or the idle timeout, but no earlier than notBefore.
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
	act.timerAt = time.Time{}
	if act.closed || act.a.running.Err() != nil {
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
		now = now.Add(retryDelay) // try again in case the actor was busy
	}
	act.setTimer(now)
}

// deactivate releases a saved actor, so that any node can activate it. It does nothing if the actor has work.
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
	act.close()
	if !act.pooled() {
		act.head.Lease = 0
		_, _ = a.store.setHead(act.Actor, act.head) // on failure, the next activation is on this node
	}
}

// close ends the activation. Requests in its mailbox are routed again.
func (act *activation) close() {
	act.closed = true
	if act.timer != nil {
		act.timer.Stop()
	}
	act.a.mu.Lock()
	defer act.a.mu.Unlock()
	act.rejecting = true
	if act.a.active[act.activationKey] == act {
		delete(act.a.active, act.activationKey)
	}
}

// flush ends the activation if its state can be saved.
func (act *activation) flush() error {
	act.mu.Lock()
	defer act.mu.Unlock()
	if !act.closed && act.dirty() {
		if err := act.saveAcknowledged(); err != nil {
			return err
		}
	}
	act.close()
	return nil
}
