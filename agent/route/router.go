// Package route decides where each call runs and when its objects are ready.
//
// Sessions, jobs, calls, pools of workers, instances and the object table change
// only here, under one lock; keys and streams are agent/data's. A session's
// reader takes the lock once for a whole chunk of frames (see agent/session), so
// the lock costs little; in exchange there is no order of locks to get wrong, and
// every decision sees the whole node. Nothing that waits (disk, etcd, a process, a
// socket) happens under it: such work is started here and reports back.
package route

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/agent/data"
	"yr/agent/fetch"
	"yr/agent/groups"
	"yr/agent/launch"
	"yr/agent/lineage"
	"yr/agent/references"
	"yr/agent/remote"
	"yr/agent/spill"
	"yr/agent/values"
	"yr/pkg/idmap"
	"yr/pkg/quota"
	"yr/pkg/telemetry"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
	"yr/store/secondlevel"
)

// The stated limits and times of the router. docs/limits.md repeats them.
const (
	// creditDriver and creditWorker are the unfinished calls that a session may
	// have. A worker needs few: what it waits for runs elsewhere.
	creditDriver = 32768
	creditWorker = 16384
	// inlineBudget is the total size of live inline puts of one session; past it
	// the SDK uses slabs, whose exhaustion is an error in the caller.
	inlineBudget = 64 << 20

	// blockedPatience is how long a blocked worker's share must be free before a
	// new process is started for it; idle workers get it at once.
	blockedPatience = time.Millisecond
	// startFailures is how many workers of a pool may die in a row before they
	// have connected, until its calls fail with the reason.
	startFailures = 3

	tickBusy = 10 * time.Millisecond
	tickIdle = 250 * time.Millisecond
)

// DefaultMaxWorkers bounds the worker processes of a node. Calls past it wait.
const DefaultMaxWorkers = 2000

// Launcher starts and ends worker processes. It never blocks; OnStarted and
// OnExit of its options are wired to Router.WorkerStarted and WorkerExited.
type Launcher interface {
	Start(launch.Spec)
	Kill(worker yr.ID)
	Warm(language, interpreter string, env map[string]string)
	// Knows says why there can be no workers in a language.
	Knows(language string) error
}

// Registry keeps the names of named instances, unique in a cluster. Its methods
// may block; the router calls them outside its lock.
type Registry interface {
	// Claim creates the record if the name is free, else returns the existing one.
	Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) (existing []byte, claimed bool, err error)
	// Replace puts record in the place of old, if that is still there, and reports whether it is.
	Replace(ctx context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error)
	Find(ctx context.Context, tenant yr.Tenant, namespace, name string) (record []byte, ok bool, err error)
	// Drop removes the record if it is still this one.
	Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error
}

// Options configure a Router. All fields but Cluster, Tag, MaxWorkers, Devices and Now are needed.
type Options struct {
	Node       yr.Node
	NodeIP     string
	Version    string
	LogDir     string
	Resources  yr.Resources // what this node offers
	Labels     map[string][]string
	Devices    map[string][]int // accelerators by resource name, "GPU/<model>/count" -> card ids
	Store      *store.Store
	Disk       *store.Disk       // for objects that memory has no room for; nil: none
	Second     secondlevel.Level // of keys: where values outlive memory; nil: nowhere
	Launcher   Launcher
	Registry   Registry
	Functions  Functions           // registered ones; nil: there are none
	Keeper     Keeper              // nil: nothing outlives its home
	Cluster    Cluster             // nil: there are no other nodes, and never will be
	Tag        yr.Tag              // of this node, in the IDs that are made here
	Sign       func(string) string // proves that this node said it, across restarts
	Measures   Measures            // nil: what user code measures is forgotten
	Tracer     *telemetry.Tracer   // nil: nothing is traced
	Quotas     *quota.Ledger       // nil: tenants have none
	Log        zerolog.Logger
	StreamDir  string        // where durable streams are kept; "": nowhere
	WorkerLog  WorkerLog     // may be nil
	Remember   func(yr.Node) // marks that this node has to do with another one, for a restart; must not block, may be nil
	Grace      time.Duration // for shutdown hooks that name no time of their own
	MaxWorkers int           // 0: DefaultMaxWorkers

	// Records opens those of a tenant for a session; nil: there are none.
	Records func(yr.Tenant) Records

	MaxPriority int  // 0: priorities mean nothing
	Preemption  bool // work may be ended for what is more important, if it allows that
	Now         func() time.Time

	// HandOverKeys runs in Close, when no session is left and other nodes can still read the values here. It may be nil.
	HandOverKeys func(context.Context)
}

// Measures takes what user code in workers of this node measures.
type Measures interface {
	Take(worker yr.ID, origin map[string]string, list []*wirepb.Measure)
	Gone(worker yr.ID)
}

// Router is the state machine. New, Open, Close; everything else in between.
type Router struct {
	opt  Options
	data *data.System[waiter]

	mu           sync.Mutex
	now          time.Time // of the current turn
	sessions     map[yr.Prefix]*Session
	jobs         map[yr.Job]*job
	calls        idmap.Map[call]
	names        *store.Names[waiter]
	functions    uint32 // last number given to a function
	pools        map[poolKey]*pool
	workers      map[yr.ID]*worker
	instances    map[yr.ID]*instance
	creating     []*instance // wait for resources, in order
	instancesDue time.Time   // when the clock looks at them again
	generators   int         // calls that give items
	node         scheduler.Node
	free         yr.Resources             // node.Available
	leaving      yr.Resources             // of pool workers that are being ended
	offers       map[yr.ID]*offer         // by their instances
	promised     map[yr.ID]scheduler.Plan // by their placements
	named        map[nameKey]*instance
	registry     registryQueue
	deadlines    deadlines
	outgoing     []byte     // scratch: a frame for a link
	dirty        []*Session // have frames queued in this turn
	hungry       bool       // resources or a worker became free: look at what waits
	recovery     *restart   // after a restart, until sessions are back
	closing      bool
	resting      bool      // see Rest
	isolated     bool      // the leader does not hear of this node
	ended        graveyard // why things ended, for `yr why`

	neighbours      map[yr.Node]*neighbour
	tagged          map[yr.Tag]*neighbour
	remoteInstances map[yr.ID]*instance // stand-ins for instances of other nodes
	references      *references.Table[*neighbour]
	transfers       *fetch.Transfers[waiter]
	lineage         *lineage.Calls[call]
	spill           *spill.Memory[waiter]
	reclaimed       time.Time               // when sessions were last asked for slabs
	values          *values.Objects[waiter] // of keys
	requests        remote.Requests[workerRequest]
	drain           nodeDrain

	groups *groups.Table
	taken  []yr.ID               // workers that run here for others, for the leader to know
	cache  *store.Holder[waiter] // keeps copies of other nodes' objects

	counters struct {
		calls, retries, failures, puts, workersStarted, workersLost, fetched atomic.Uint64
	}

	cancel context.CancelFunc
	wg     sync.WaitGroup
	ctx    context.Context //nolint:containedctx // the life of background registry calls
	wake   chan struct{}
}

// New returns a router that does nothing until Open.
func New(opt Options) *Router {
	if opt.MaxWorkers == 0 {
		opt.MaxWorkers = DefaultMaxWorkers
	}
	if opt.Now == nil {
		opt.Now = time.Now
	}
	r := &Router{
		opt:       opt,
		sessions:  make(map[yr.Prefix]*Session),
		jobs:      make(map[yr.Job]*job),
		pools:     make(map[poolKey]*pool),
		workers:   make(map[yr.ID]*worker),
		instances: make(map[yr.ID]*instance),
		node:      nodeOf(&opt),
		leaving:   yr.Resources{},
		offers:    make(map[yr.ID]*offer),
		promised:  make(map[yr.ID]scheduler.Plan),
		named:     make(map[nameKey]*instance),
		wake:      make(chan struct{}, 1),
	}
	r.free = r.node.Available
	r.neighbours = make(map[yr.Node]*neighbour)
	r.tagged = make(map[yr.Tag]*neighbour)
	r.remoteInstances = make(map[yr.ID]*instance)
	r.references = references.New(referencesHost{r})
	r.references.OnHeir = r.tellHeir
	r.lineage = lineage.New[call](lineageObjects{r})
	r.names = store.NewNames(r.freed)
	r.names.OnLast = r.lastReference
	r.cache = r.names.Join(yr.NewID(), "")
	r.spill = r.newSpill()
	r.transfers = fetch.New(r.names, fetchHost{r})
	r.deadlines.init()
	r.data = r.newData()
	r.initGroups()
	return r
}

// Open starts the clock.
func (r *Router) Open(context.Context) error {
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.registry.open()
	if err := r.data.Open(); err != nil {
		r.cancel()
		return err
	}
	r.turn(r.openSpill)
	r.turn(r.callBack)
	r.wg.Add(2)
	go r.run()
	go r.runRegistry()
	return nil
}

// Close ends every job, gives workers a moment for their shutdown hooks and
// returns when the router is at rest. The launcher kills what is left.
func (r *Router) Close(ctx context.Context) error {
	r.turn(func() {
		r.closing = true
		for _, w := range r.workers {
			if w.relay != nil {
				r.moveOut(w, "the node is shutting down")
			}
		}
		for _, j := range r.jobs {
			r.endJob(j, "the node is shutting down")
		}
		for _, in := range r.instances {
			r.endInstance(in, yr.StateExited, yr.E("shutdown", yr.InstanceExited, "the node is shutting down"))
		}
	})
	r.awaitWorkers(ctx)
	r.data.Stop(ctx)
	r.turn(func() {
		for _, s := range r.sessions {
			s.reject(yr.E("session", yr.Communication, "the node is shutting down"))
		}
	})
	if r.opt.HandOverKeys != nil {
		r.opt.HandOverKeys(ctx)
	}
	r.registry.close(ctx)
	r.data.Close(ctx)
	r.cancel()
	r.wg.Wait()
	return nil
}

// Rest ends all: every session has left after Close, and the store may be closed.
// What still comes from other nodes is ignored.
func (r *Router) Rest() {
	r.data.Rest()
	r.mu.Lock()
	r.resting = true
	r.mu.Unlock()
}

// awaitWorkers waits until every worker is gone or ctx ends.
func (r *Router) awaitWorkers(ctx context.Context) {
	t := time.NewTicker(5 * time.Millisecond)
	defer t.Stop()
	for {
		r.mu.Lock()
		n := len(r.workers)
		r.mu.Unlock()
		if n == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}

// turn runs f under the lock, then does what follows from it: work for idle
// workers, and writes to every session that was sent something.
func (r *Router) turn(f func()) {
	if r.begin(); r.resting {
		r.mu.Unlock()
		return // what f would look at may be mapped no more
	}
	f()
	var few [4]data.Flusher
	for _, to := range r.finish(few[:0]) {
		to.Flush()
	}
	r.data.RunPosted()
}

// begin takes the lock for a turn.
func (r *Router) begin() {
	r.mu.Lock()
	r.now = r.opt.Now()
}

// finish ends a turn, and appends the connections that are to be written.
func (r *Router) finish(dirty []data.Flusher) []data.Flusher {
	r.feed()
	for _, s := range r.dirty {
		s.seal()
		dirty = append(dirty, s.conn)
	}
	clear(r.dirty)
	r.dirty = r.dirty[:0]
	r.mu.Unlock()
	return dirty
}

// feed gives freed capacity to what waits for it.
func (r *Router) feed() {
	r.runDue()
	for range 4 { // feeding can free more (an idle worker ended); bounded all the same
		if !r.hungry {
			return
		}
		r.hungry = false
		r.groups.Place()
		r.placeInstances()
		r.serveRequests()
		for p := range r.byPriority() {
			p.stalled = false
			if p.queue.Len() > 0 {
				r.dispatch(p)
			}
		}
	}
}

// run is the clock: deadlines, idle workers, recalls.
func (r *Router) run() {
	defer r.wg.Done()
	t := time.NewTimer(tickIdle)
	defer t.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.opt.Store.Short():
			r.turn(func() {
				r.reclaim()
				r.makeRoom(0)
			})
		case <-r.wake:
		case <-t.C:
		}
		var next time.Duration
		r.turn(func() { next = r.tick() })
		t.Reset(next)
	}
}

// tick does what time alone brings about and says when to come back.
func (r *Router) tick() time.Duration {
	r.expire()
	r.recover()
	if r.isolated {
		r.endCutOff()
	}
	next := tickIdle
	if r.requests.Len() > 0 {
		r.serveRequests()
	}
	if len(r.creating) > 0 || r.requests.Len() > 0 || r.recovery != nil || !r.deadlines.empty() {
		next = tickBusy
	}
	for _, w := range r.workers {
		next = min(next, r.tickWorker(w))
	}
	for p := range r.byPriority() {
		if p.queue.Len() > 0 {
			next = min(next, tickBusy)
			p.stalled = false
			r.dispatch(p)
		}
	}
	r.groups.Place()
	r.tickInstances()
	r.tickDrain()
	r.values.Tidy()
	return min(next, r.tickSpill())
}

// soon makes the clock tick without delay, for work that begins in an idle time.
func (r *Router) soon() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}
