package pool

import (
	"time"

	"yr/pkg/durable"
)

// What becomes of the workers of a node, by what their holders say and do not say. No I/O.

const (
	// holderTimeout is after how long without a word a holder is not asked any more before its idle worker ends.
	holderTimeout = 3 * time.Second
	// orphanTimeout is how long a worker waits for its next holder.
	orphanTimeout = 30 * time.Second
)

// Status is what a worker's node has to say to its holder.
type Status uint8

// Of several, the greatest is said.
const (
	Healthy    Status = iota
	Reclaiming        // it is idle, and other work waits for its room
	Draining          // its node is being drained
	Adopted           // a later owner holds it
	Exited            // its process has ended
)

// holderState is a worker as its node knows it.
type holderState struct {
	holder        string           // a daemon; empty: it was released
	term          durable.Revision // of the holder's ownership
	lastHeartbeat time.Time
	idle          bool          // the holder could do without it
	reclaiming    bool          // and others want its room
	fence         durable.Lease // of this node, which it must not outlive; 0: it may
}

// heartbeat is what a holder says of a worker.
type heartbeat struct {
	Idle bool
	Seen Status
}

func (s *holderState) recordHeartbeat(now time.Time, holder string, h heartbeat) {
	if s.holder == holder {
		s.lastHeartbeat, s.idle, s.reclaiming = now, h.Idle, s.reclaiming && h.Idle
	}
}

// adopt makes somebody the holder, unless an owner that is no earlier has it.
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
	case draining:
		return Draining
	case s.reclaiming:
		return Reclaiming
	}
	return Healthy
}

// markOrphanIdle has a worker offered that was released and that nobody has taken.
func (s *holderState) markOrphanIdle(now time.Time) {
	s.idle = s.idle || s.holder == "" && s.fence == 0 && now.Sub(s.lastHeartbeat) >= holderTimeout
}

// mustStop reports whether the node ends the worker without being told to. sure is its lease, unless others may count on that having ended.
func (s *holderState) mustStop(now time.Time, validLease durable.Lease, draining bool) bool {
	silent := now.Sub(s.lastHeartbeat)
	return s.fence != 0 && s.fence != validLease || silent >= orphanTimeout ||
		s.idle && (s.reclaiming && s.holder == "" || silent >= holderTimeout && (s.reclaiming || draining))
}
