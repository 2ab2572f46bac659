package data

// Renews the locks of a process that runs but cannot do so itself, as when one call keeps Python's interpreter lock.
// The node only keeps the keys from expiring. The holder trusts none of these renewals, but only its own.

import (
	"time"

	"yr/pkg/kernel"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// lockCheckInterval is how often the node looks at the holder of locks. It must be well below half of the shortest
// time to live, which is a second.
const lockCheckInterval = 200 * time.Millisecond

// lockID identifies one use of a lock.
type lockID struct{ key, holder string }

// heldLock is a lock that a session has, or is about to get.
type heldLock struct {
	flags    uint8 // of the request's header
	renewal  *wirepb.KeyUpdate
	due      time.Time // of the node's renewal: half the time to live after the last successful one was sent
	renewing bool
}

// heldLocks are the locks of one session.
type heldLocks struct {
	pid      int // of the session's process; 0 if this node cannot observe it
	byID     map[lockID]*heldLock
	checking bool          // checkLocks is scheduled
	cpuTime  time.Duration // of the process, at the last check
}

// holdLock notes a request that takes or renews a lock. It returns a function that must get the request's result.
func (s *Session[W]) holdLock(flags uint8, m *wirepb.KeyUpdate) func(*wirepb.KeyAnswer, error) {
	locks, id := &s.locks, lockID{string(m.GetKey()), string(m.GetValue())}
	lock := locks.byID[id]
	if lock == nil {
		lock = &heldLock{flags: flags, renewal: &wirepb.KeyUpdate{
			Key: m.GetKey(), Mode: m.GetMode(), TtlSeconds: m.GetTtlSeconds(), Expected: m.GetValue(), Value: m.GetValue(),
		}}
		if locks.byID == nil {
			locks.byID = map[lockID]*heldLock{}
		}
		locks.byID[id] = lock
	}
	if !locks.checking {
		locks.checking = true
		locks.cpuTime, _ = kernel.CPUTime(locks.pid) // checkLocks handles the error
		s.d.after(lockCheckInterval, s.checkLocks)
	}
	return s.beginRenewal(id, lock)
}

// beginRenewal returns a function that must get the result of a renewal which is sent now.
func (s *Session[W]) beginRenewal(id lockID, lock *heldLock) func(*wirepb.KeyAnswer, error) {
	next := s.d.now.Add(time.Duration(lock.renewal.GetTtlSeconds()) * time.Second / 2)
	lock.renewing = true
	return func(a *wirepb.KeyAnswer, err error) {
		lock.renewing = false
		switch code := yr.CodeOf(err); {
		case a.GetApplied():
			lock.due = next
		case code == yr.Communication, code == yr.DeadlineExceeded, code == yr.Unavailable: // the next check repeats it
		case s.locks.byID[id] == lock:
			delete(s.locks.byID, id)
		}
	}
}

// checkLocks renews the locks that are due, if their process has run since the last check. One test of its CPU time
// covers signals, debuggers, both kinds of frozen cgroups, and a dead process whose child still has the connection.
func (s *Session[W]) checkLocks() {
	locks := &s.locks
	cpuTime, err := kernel.CPUTime(locks.pid)
	if s.closed || err != nil || len(locks.byID) == 0 {
		locks.byID, locks.checking = nil, false
		return
	}
	hasRun := cpuTime != locks.cpuTime
	locks.cpuTime = cpuTime
	for id, lock := range locks.byID {
		if hasRun && !lock.renewing && !s.d.now.Before(lock.due) {
			ask := &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_Update{Update: lock.renewal}}
			s.updateKey(lock.flags, 0, ask, s.beginRenewal(id, lock))
		}
	}
	s.d.after(lockCheckInterval, s.checkLocks)
}
