// Package workers owns worker processes and the pools that run stateless functions: start, send, stop.
//
// A worker has a process and an owner. The process is local, remote (a peer runs it for this node) or relayed (this
// node runs it for a peer). The owner, a pool or an instance, gives it work and does not care where it runs.
// All methods need the loop's lock.
package workers

import (
	"time"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/groups"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Launcher starts and kills processes. It never blocks, and reports back through Table.Launched and Table.Exited.
type Launcher interface {
	Start(launch.Spec)
	Kill(worker yr.ID)
	// SetPaused halts a worker's processes or lets them continue, and reports whether that was possible.
	SetPaused(worker yr.ID, paused bool) bool
	ApplyWeight(worker yr.ID)
	// Warm prepares for a first worker.
	Warm(tenant yr.Tenant, language, interpreter string, env map[string]string)
	// Knows returns an error if the node cannot run workers in a language.
	Knows(language string) error
}

// Cluster finds free resources without asking the leader.
type Cluster interface {
	// Sample returns some other nodes as they last reported themselves. The caller may change the result.
	Sample() []Candidate
}

// Candidate is a node that may have free resources.
type Candidate struct {
	scheduler.Node
	ReportedAt time.Time // the time of its report
}

// Measures takes the metrics that user code reports.
type Measures interface {
	Take(worker yr.ID, origin map[string]string, list []*wirepb.Measure)
	Gone(worker yr.ID)
}

// Log keeps a set of workers over a restart of the daemon.
type Log interface {
	Add(worker yr.ID, job yr.Job)
	Remove(worker yr.ID, job yr.Job)
	Workers() map[yr.ID]yr.Job
}

// Options configure a Table.
type Options struct {
	Peers    *peers.Table
	Objects  *objects.Table
	Capacity *capacity.Ledger
	Jobs     *jobs.Table
	Calls    *calls.Table
	Launcher Launcher
	Cluster  Cluster  // nil on a standalone node
	Measures Measures // may be nil

	// Log has the pool workers that may have calls. A call that no worker reports after a restart has not started,
	// provided that all these workers report. It may be nil.
	Log Log
	// InstanceLog has the workers of this node's instances that run on peers. A peer that was unreachable may report
	// another one, whose instance has since been restarted or ended. It may be nil.
	InstanceLog Log

	NodeIP     string
	LogDir     string
	Grace      time.Duration // the default time for shutdown hooks
	MaxWorkers int
}

// Table is the workers that this node runs or owns.
type Table struct {
	loop *loop.Loop
	opt  Options

	workers      map[yr.ID]*Worker
	pools        map[poolKey]*pool // those that have workers or queued calls
	woken        map[*pool]bool
	throttled    map[*pool]bool
	spread       map[yr.Node]int     // the number of workers by spreadTo
	delayed      map[*pool]bool      // those with calls that wait for particular nodes
	families     map[poolKey][]*pool // the active pools by their family
	launching    []*Worker           // the local workers that had not connected at the last launch
	remotes      int                 // the number of workers that run on other nodes
	ticks        ticks
	shared       peers.State[shared]
	requests     requests
	fetches      map[yr.Tenant]*relayFetches
	function     uint64 // the last serial that a function got
	firstDefined uint32 // where each worker's numbers of functions begin

	survivors  map[yr.ID]*survivor // during recovery: the processes that have not reconnected
	unreported map[yr.ID]yr.Job    // during recovery: the logged workers that have not reported their calls
	expected   map[yr.ID]yr.Job    // during recovery: the workers of InstanceLog that no peer has reported

	started, lost uint64
}

// shared is the workers that this node and one peer run for each other, by their numbers on the link.
type shared struct {
	remote  remote.Workers[*remoteProcess]
	relayed map[uint32]*relayedProcess
	ended   map[uint32]*relayedProcess // idle pool workers whose exit the peer has not confirmed
	drain   handover
}

// New returns an empty table.
func New(l *loop.Loop, opt Options) *Table {
	t := &Table{loop: l, opt: opt, workers: make(map[yr.ID]*Worker), pools: make(map[poolKey]*pool), woken: make(map[*pool]bool), throttled: make(map[*pool]bool)}
	t.requests.table, t.delayed = t, make(map[*pool]bool)
	t.fetches = map[yr.Tenant]*relayFetches{}
	t.shared = peers.NewState(opt.Peers, func(*peers.Peer) *shared {
		return &shared{relayed: make(map[uint32]*relayedProcess), ended: make(map[uint32]*relayedProcess)}
	})
	t.spread, t.families = make(map[yr.Node]int), make(map[poolKey][]*pool)
	return t
}

// Len is the number of workers.
func (t *Table) Len() int { return len(t.workers) }

// Get returns a worker, or nil.
func (t *Table) Get(id yr.ID) *Worker { return t.workers[id] }

// Schedule gives freed workers and resources to the pools that have changed, and to the requests of peers. Those come
// before this node's queue, which would take everything.
func (t *Table) Schedule() {
	t.requests.serve()
	for p := range t.woken {
		delete(t.woken, p)
		p.dispatch()
	}
}

// contended reports whether any work waits for resources.
func (t *Table) contended() bool { return t.opt.Capacity.Waiting()+t.requests.queue.Len() > 0 }

// Grace returns the time for the shutdown hook of an instance.
func (t *Table) Grace(o *wirepb.Options) time.Duration {
	if o.GetGraceMs() < 0 {
		return t.opt.Grace
	}
	return wire.Milliseconds(o.GetGraceMs())
}

// EndJob stops the pool workers of a job. The owner of an instance stops its worker, after the shutdown hook.
func (t *Table) EndJob(j *jobs.Job, reason string) {
	for _, w := range t.workers {
		if w.Job == j && w.Instance.IsZero() && (!w.Options.GetDetached() || t.loop.ShuttingDown()) {
			w.stop(reason, true)
		}
	}
}

// InBundle returns the workers that run on this node in a bundle of a resource group.
func (t *Table) InBundle(b groups.Bundle) (list []*Worker) {
	for _, w := range t.workers {
		if w.Bundle == b && w.Host() == nil {
			list = append(list, w)
		}
	}
	return list
}

// SharesWith reports whether this node or a peer runs workers for the other.
func (t *Table) SharesWith(p *peers.Peer) bool {
	s := t.shared.Of(p)
	return len(s.relayed)+s.remote.Len() > 0
}

// PeerLost ends the workers that this node and a lost peer ran for each other.
func (t *Table) PeerLost(loss *peers.Loss) {
	t.requests.withdraw(loss.Peer)
	s, reason := t.shared.Before(loss), yr.Reason(loss.Cause)
	for _, p := range s.remote.All() {
		p.exited(reason)
	}
	for _, p := range s.relayed {
		p.peer = nil
		p.w.Stop(reason)
	}
}
