// Package admission has the queue in which requests wait for a node's shared memory.
//
// The queue decides what each request tries next, and when it is refused. DESIGN.md explains the order. The queue does no
// I/O, and has no lock, goroutine or clock: its owner calls it.
package admission

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

const (
	// RetryInterval is the time between the attempts of a request, unless memory is freed sooner.
	RetryInterval = 10 * time.Millisecond
	// reserveAfter is how long a read waits before it uses the reserve.
	reserveAfter = 100 * time.Millisecond
	// fileAfter is how long a request waits without any spilling before it gets a file. It is also the time between
	// two attempts to make one.
	fileAfter = 500 * time.Millisecond
	// maxWaitForSpilling is how long a request waits for memory that spilling frees, and that others then take.
	maxWaitForSpilling = time.Second
	// writeTimeout and readTimeout are how long a request that can get no file waits without any spilling.
	writeTimeout, readTimeout = 5 * time.Second, 10 * time.Second
)

// Requester takes the bytes of one request. Exactly one of its Take methods succeeds, or else Refuse is called, unless
// the request is cancelled.
type Requester interface {
	// Take takes free memory. An error with the code StoreFull means that there is none now.
	Take() error
	// TakeReserve is like Take, but may exceed the capacity. It is called only for reads.
	TakeReserve() error
	// TakeFile takes space in a file on the disk. It calls done now or in a later turn.
	TakeFile(done func(err error))
	// MakeRoom starts to free memory after an error of Take.
	MakeRoom(shortage error)
	// Refuse ends the request with an error of Take.
	Refuse(err error)
}

// Request is a demand for bytes. Its owner sets the exported fields before Add.
type Request struct {
	Requester
	store.Payer
	Size     uint64
	Since    time.Time // when its caller began to wait, perhaps with an earlier request
	Deadline time.Time // zero: none

	state    state
	queuedAt time.Time
	retryAt  time.Time
	fileAt   time.Time // the earliest next attempt to make a file
}

type state uint8

const (
	ended      state = iota // or not yet added
	waiting                 // for memory
	makingFile              // it cannot be cancelled meanwhile
)

// Host is the node.
type Host interface {
	Now() time.Time
	// LastSpill returns when an object was last being written to disk.
	LastSpill() time.Time
	// Limits returns the size of shared memory, and how much of it a tenant may use at best.
	Limits(tenant yr.Tenant) (capacity, share uint64)
	// Fixed returns the bytes that cannot leave shared memory, of all tenants and of one.
	Fixed(tenant yr.Tenant) (all, ofTenant uint64)
}

// Queue is the requests that wait, the oldest first.
type Queue struct {
	host     Host
	requests []*Request // may include ended ones, until the next Serve
	changed  bool       // memory was freed since the last Serve
	// stalledUntil is the time up to which requests get files without waiting first. It follows each file, and ends when
	// a request finds memory.
	stalledUntil time.Time
}

// New returns an empty queue.
func New(host Host) *Queue { return &Queue{host: host} }

// Add serves a request at once if it can. Otherwise it queues the request, and Serve must run within RetryInterval.
func (q *Queue) Add(r *Request) (queued bool) {
	r.state, r.queuedAt = waiting, q.host.Now()
	if r.Since.IsZero() {
		r.Since = r.queuedAt
	}
	q.try(r)
	if r.state != ended {
		q.requests = append(q.requests, r)
	}
	return r.state != ended
}

// Cancel removes a request. It returns false if the request has ended, or if its file is being made.
func (q *Queue) Cancel(r *Request) bool {
	if r.state != waiting {
		return false
	}
	r.state = ended
	return true
}

// Freed is told that memory was freed, and reports whether Serve should run soon.
//
// hot: once per object in shared memory.
func (q *Queue) Freed() bool {
	q.changed = len(q.requests) > 0
	return q.changed
}

// Serve tries the requests that are due, and reports whether any still waits. It must then run again within RetryInterval.
func (q *Queue) Serve() (waits bool) {
	changed := q.changed
	q.changed = false
	for _, r := range q.requests {
		if r.state == waiting && (changed || !q.host.Now().Before(r.retryAt)) {
			q.try(r)
		}
	}
	q.requests = slices.DeleteFunc(q.requests, func(r *Request) bool { return r.state == ended })
	return len(q.requests) > 0
}

// try takes memory for a request, or takes the next step that may lead there.
func (q *Queue) try(r *Request) {
	now := q.host.Now()
	r.retryAt = now.Add(RetryInterval)
	shortage := q.take(r)
	if shortage == nil {
		return
	}
	r.MakeRoom(shortage)
	if r.state != waiting { // its caller has got room in its own slabs
		return
	}
	if shortage = q.take(r); shortage == nil { // copies are dropped at once
		return
	}
	waited, stalled := now.Sub(r.Since), now.Sub(latest(r.Since, q.host.LastSpill()))
	if r.Need == store.ToRead && waited >= reserveAfter && r.TakeReserve() == nil {
		r.state = ended
		return
	}
	isLate := !r.Deadline.IsZero() && !now.Before(r.Deadline)
	needsFile := stalled >= fileAfter || waited >= maxWaitForSpilling || now.Before(q.stalledUntil)
	switch {
	case needsFile && !isLate && !now.Before(r.fileAt) && q.mayUseFile(r):
		q.makeFile(r)
	case isLate || min(stalled, now.Sub(r.queuedAt)) >= timeoutOf(r.Need):
		r.state = ended
		r.Refuse(shortage)
	}
}

// take returns the shortage of a request that has to wait. It ends any other request.
func (q *Queue) take(r *Request) (shortage error) {
	err := r.Take()
	switch {
	case err == nil:
		r.state, q.stalledUntil = ended, time.Time{}
	case yr.CodeOf(err) != yr.StoreFull || q.neverFits(r):
		r.state = ended
		r.Refuse(err)
	default:
		return err
	}
	return nil
}

func (q *Queue) makeFile(r *Request) {
	r.state = makingFile
	r.TakeFile(func(err error) {
		if next := q.host.Now().Add(fileAfter); err == nil {
			r.state, q.stalledUntil = ended, next
		} else {
			r.state, r.fileAt = waiting, next
		}
	})
}

func timeoutOf(need store.Need) time.Duration {
	if need == store.ToRead || need == store.ToKeep {
		return readTimeout
	}
	return writeTimeout
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
