package pool

import (
	"time"

	"yr/pkg/durable"
)

// What becomes of the workers of a node, by what their holders say and do not say. No I/O.

const (
	// silence is after how long without a word a holder is not asked any more before its idle worker ends.
	silence = 3 * time.Second
	// orphanTime is how long a worker waits for its next holder.
	orphanTime = 30 * time.Second
)

// Notice is what a worker's node has to say to its holder.
type Notice uint8

// Of several, the greatest is said.
const (
	Fine    Notice = iota
	Wanted         // it is idle, and other work waits for its room
	Leaving        // its node is being drained
	Taken          // a later owner holds it
	Gone           // its process has ended
)

// account is a worker as its node knows it.
type account struct {
	holder string           // a daemon; empty: it was released
	term   durable.Revision // of the holder's ownership
	heard  time.Time
	idle   bool          // the holder could do without it
	wanted bool          // and others want its room
	fence  durable.Lease // of this node, which it must not outlive; 0: it may
}

// held is what a holder says of a worker.
type held struct {
	Idle bool
	Seen Notice
}

func (a *account) hear(now time.Time, holder string, h held) {
	if a.holder == holder {
		a.heard, a.idle, a.wanted = now, h.Idle, a.wanted && h.Idle
	}
}

// take makes somebody the holder, unless an owner that is no earlier has it.
func (a *account) take(now time.Time, holder string, term durable.Revision) bool {
	if term < a.term || term == a.term && a.holder != "" {
		return false
	}
	*a = account{holder: holder, term: term, heard: now, fence: a.fence}
	return true
}

func (a *account) notice(holder string, leaving bool) Notice {
	switch {
	case a.holder != holder:
		return Taken
	case leaving:
		return Leaving
	case a.wanted:
		return Wanted
	}
	return Fine
}

// age has a worker offered that was released and that nobody has taken.
func (a *account) age(now time.Time) {
	a.idle = a.idle || a.holder == "" && a.fence == 0 && now.Sub(a.heard) >= silence
}

// mustEnd reports whether the node ends the worker without being told to. sure is its lease, unless others may count on that having ended.
func (a *account) mustEnd(now time.Time, sure durable.Lease, leaving bool) bool {
	silent := now.Sub(a.heard)
	return a.fence != 0 && a.fence != sure || silent >= orphanTime ||
		a.idle && (a.wanted && a.holder == "" || silent >= silence && (a.wanted || leaving))
}
