// Package recovery puts together what a node knew before its daemon was restarted.
//
// A restarted daemon has its shared memory and nothing else. The processes that survived, and
// the other nodes, tell it the rest, in whatever order they come back: workers say what they
// run and what they last answered, callers send again the calls that they wait for. A Restart
// says who is still expected, and joins the two, so that no call is given to a second worker
// and none runs twice for want of its answer. Until it is over nothing is delivered.
//
// It is called under the router's lock and does no I/O.
package recovery

import (
	"maps"
	"time"

	"yr/pkg/yr"
)

// Window is how long those of before the restart may take to come back.
const Window = 5 * time.Second

// Host is the calls of the node: C is a call, W a worker, and V what a worker answered.
type Host[C, W, V any] interface {
	// Sent finds a call that was sent again and that nobody is known to run.
	Sent(task yr.ID) (call C, ok bool)
	// Withdraw takes such a call out of wherever it waits.
	Withdraw(call C)
	// Running is told that a worker runs a call since before the restart.
	Running(call C, at W)
	// Taken is told how many items of a call its caller has.
	Taken(call C, count uint64)
	// Item is told an item of a call again.
	Item(call C, index uint64, item V)
	// Ended is told the outcome of a call.
	Ended(call C, outcome V)
}

// Before is what outlived the daemon before.
type Before struct {
	Workers  map[yr.ID]int // their process ids
	Sessions []yr.ID       // of drivers
	Nodes    []yr.Node     // that had to do with this one
}

// Restart is a restart that is not over.
type Restart[C, W, V any] struct {
	host    Host[C, W, V]
	until   time.Time
	workers map[yr.ID]int
	drivers map[yr.ID]bool
	nodes   map[yr.Node]bool
	wanted  map[yr.ID]Owner

	// What was said of calls that were not sent again yet.
	running  map[yr.ID]W
	outcomes map[yr.ID]V
	items    map[yr.ID][]item[V]
	taken    map[yr.ID]uint64

	later []func()
}

// Owner is another node that wants its worker back, and the number that it has there.
type Owner struct {
	Node   yr.Node
	Number uint32
}

type item[V any] struct {
	index uint64
	value V
}

// New begins a restart.
func New[C, W, V any](host Host[C, W, V], now time.Time, b Before) *Restart[C, W, V] {
	r := &Restart[C, W, V]{
		host: host, until: now.Add(Window),
		workers: make(map[yr.ID]int), drivers: make(map[yr.ID]bool), nodes: make(map[yr.Node]bool), wanted: make(map[yr.ID]Owner),
		running: make(map[yr.ID]W), outcomes: make(map[yr.ID]V), items: make(map[yr.ID][]item[V]), taken: make(map[yr.ID]uint64),
	}
	for id, pid := range b.Workers {
		r.workers[id] = pid
	}
	for _, id := range b.Sessions {
		r.drivers[id] = true
	}
	for _, node := range b.Nodes {
		r.nodes[node] = true
	}
	return r
}

// Over reports whether everybody is back, or out of time.
func (r *Restart[C, W, V]) Over(now time.Time) bool {
	return len(r.workers)+len(r.drivers)+len(r.nodes) == 0 || r.Late(now)
}

// ProcessesBack reports whether only other nodes are waited for, if anybody.
func (r *Restart[C, W, V]) ProcessesBack() bool { return len(r.workers)+len(r.drivers) == 0 }

// Late reports whether nobody is waited for any more.
func (r *Restart[C, W, V]) Late(now time.Time) bool { return !now.Before(r.until) }

// Missing are those who did not come back.
func (r *Restart[C, W, V]) Missing() Before {
	b := Before{Workers: maps.Clone(r.workers)}
	for id := range r.drivers {
		b.Sessions = append(b.Sessions, id)
	}
	for node := range r.nodes {
		b.Nodes = append(b.Nodes, node)
	}
	return b
}

// Expected is the process of a worker that is not back yet.
func (r *Restart[C, W, V]) Expected(worker yr.ID) (pid int, ok bool) {
	pid, ok = r.workers[worker]
	return pid, ok
}

// WorkerBack is told that a worker is there again, or has ended.
func (r *Restart[C, W, V]) WorkerBack(id yr.ID) { delete(r.workers, id) }

// DriverBack is told that a driver is there again.
func (r *Restart[C, W, V]) DriverBack(session yr.ID) { delete(r.drivers, session) }

// NodeBack is told that a node has said all that it had to do with this one.
func (r *Restart[C, W, V]) NodeBack(node yr.Node) { delete(r.nodes, node) }

// Want notes who wants a worker back, and reports whether it may still come.
func (r *Restart[C, W, V]) Want(worker yr.ID, by Owner) bool {
	if _, ok := r.workers[worker]; !ok {
		return false
	}
	r.wanted[worker] = by
	return true
}

// WantedBy is who wants a worker back.
func (r *Restart[C, W, V]) WantedBy(worker yr.ID) (by Owner, ok bool) {
	by, ok = r.wanted[worker]
	return by, ok
}

// Afterwards keeps a question that cannot be answered before the restart is over.
func (r *Restart[C, W, V]) Afterwards(answer func()) { r.later = append(r.later, answer) }

// End answers the questions that were kept.
func (r *Restart[C, W, V]) End() {
	for _, answer := range r.later {
		answer()
	}
}
