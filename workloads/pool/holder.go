package pool

import (
	"time"

	"yr/pkg/durable"
)

// The rules for who holds a worker, and when its node stops it. No I/O.

const (
	// holderTimeout is how long a holder may miss heartbeats before its idle workers can be stopped without its consent.
	holderTimeout = 3 * time.Second
	// orphanTimeout is how long a worker waits for a new holder.
	orphanTimeout = 30 * time.Second
)

// Status is the state of a worker that its node reports to the holder.
type Status uint8

// If several statuses apply, the greatest is reported, except that OverShare and Waiting come last and Evicted follows Adopted.
const (
	Healthy    Status = iota
	Reclaiming        // the worker is idle, and other work needs its resources
	Draining          // the worker's node is draining
	Adopted           // a later owner holds the worker
	Exited            // the process has exited
	OverShare         // other work is entitled to the resources of the busy worker
	Evicted           // the node stops the worker soon; see Workers.Evict
	Waiting           // all its work has waited for other work for a second
)

// holderState is a node's view of who holds one of its workers.
type holderState struct {
	holder        string           // a daemon's name; empty after a release
	term          durable.Revision // the holder's ownership term
	lastHeartbeat time.Time
	idle          bool          // the holder can spare the worker
	reclaiming    bool          // the worker is idle, and other work needs its resources
	overShareAt   time.Time     // when the node last asked for the busy worker
	evicted       bool          // see Evicted
	waits         bool          // see Waiting
	fence         durable.Lease // the node's lease, which the worker must not outlive; 0 if unfenced
}

// heartbeat is a holder's report about one worker.
type heartbeat struct {
	Idle bool
	Seen Status
}

func (s *holderState) recordHeartbeat(now time.Time, holder string, h heartbeat) {
	if s.holder == holder {
		s.lastHeartbeat, s.idle, s.reclaiming = now, h.Idle, s.reclaiming && h.Idle
	}
}

// adopt changes the holder. It fails for an older term, and for the same term unless the worker was released.
func (s *holderState) adopt(now time.Time, holder string, term durable.Revision) bool {
	if term < s.term || term == s.term && s.holder != "" {
		return false
	}
	*s = holderState{holder: holder, term: term, lastHeartbeat: now, fence: s.fence}
	return true
}

func (s *holderState) status(holder string, draining bool) Status {
	switch {
	case s.holder != holder:
		return Adopted
	case s.evicted:
		return Evicted
	case draining:
		return Draining
	case s.reclaiming:
		return Reclaiming
	case s.lastHeartbeat.Before(s.overShareAt.Add(holderTimeout)):
		return OverShare
	case s.waits:
		return Waiting
	}
	return Healthy
}

// markOrphanIdle marks a released worker as idle if no daemon has adopted it in time.
func (s *holderState) markOrphanIdle(now time.Time) {
	s.idle = s.idle || s.holder == "" && s.fence == 0 && now.Sub(s.lastHeartbeat) >= holderTimeout
}

// mustStop reports whether the node must stop the worker without a request from its holder. validLease is the node's lease, or 0 if other
// nodes may rely on its expiry.
func (s *holderState) mustStop(now time.Time, validLease durable.Lease, draining bool) bool {
	silent := now.Sub(s.lastHeartbeat)
	return s.fence != 0 && s.fence != validLease || silent >= orphanTimeout ||
		s.idle && (s.reclaiming && s.holder == "" || silent >= holderTimeout && (s.reclaiming || draining))
}
