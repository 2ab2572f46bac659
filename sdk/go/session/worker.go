package session

// The session of a worker. Unlike a driver's, it keeps its slabs when it resumes, and never begins anew.

import (
	"errors"
	"os"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	// resumeTimeout is how long a worker, or a driver on another machine, tries to resume its session.
	resumeTimeout = 30 * time.Second
	// absentTimeout applies instead while nothing listens on the socket, which the daemon's parent keeps open.
	absentTimeout = 5 * time.Second
)

// Worker connects a session with the code that runs tasks.
type Worker struct {
	// Page is the progress page of pkg/wire/PROTOCOL.md, which goes with every HELLO. It may be nil.
	Page *os.File
	// State is called for each attempt to resume.
	State func() *wirepb.WorkerState
	// Freed is called before the place of a published value is reused or given up. It must not use shared memory.
	Freed func(yr.Place)
}

// Lost sets the function that is called when a worker, or a driver on another machine, gives up its session. The
// driver then goes on trying to open a new one. Lost is called before Open.
func (s *Session) Lost(f func(cause error)) { s.onLost = f }

// givesUp reports whether a session ends after an attempt to resume has failed with err.
func (s *Session) givesUp(err error, brokenFor time.Duration) bool {
	if s.options.Worker == nil {
		return s.IsRemote() && brokenFor > resumeTimeout
	}
	_, isRefused := errors.AsType[*refusal](err)
	isContained := os.Getenv("YR_CONTAINER_RUNTIME") != "" // then the daemon itself listens
	isAbsent := yr.CodeOf(err) == yr.InitConnection && !isContained
	return isRefused || brokenFor > resumeTimeout || isAbsent && brokenFor > absentTimeout
}

// leases lists the slabs for the HELLO of a resuming worker.
func (a *arena) leases() (list []*wirepb.Lease) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isListed = true
	for id, s := range a.slabs {
		list = append(list, &wirepb.Lease{Segment: id.number, Generation: id.generation, Size: s.size})
	}
	return list
}

// reportFreed tells a worker that the value at an offset is gone. The place has no length.
func (a *arena) reportFreed(s *slab, offset uint64) {
	if w := a.s.options.Worker; w != nil {
		w.Freed(yr.Place{Segment: s.id.number, Generation: s.id.generation, Offset: offset})
	}
}
