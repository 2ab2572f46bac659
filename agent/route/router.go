// Package route connects sessions to the owners of a node's state: it decodes each frame and passes it to its owner.
//
// The router itself owns only the sessions. It also sequences the events that concern several owners: the end of a
// job, the loss of a peer, recovery, drains and shutdown. Its exported methods take the lock of package loop.
package route

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/data"
	"yr/agent/instances"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/names"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/access"
	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/telemetry"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
)

// DefaultMaxWorkers bounds the worker processes of a node with these resources. Calls past it wait.
func DefaultMaxWorkers(resources yr.Resources) int {
	const least, perCore, most = 2000, 32, 8000
	return int(min(max(least, perCore*resources[yr.CPU].Float()/1000), most))
}

// Cluster is how the owners reach other nodes and the leader.
type Cluster interface {
	peers.Cluster
	objects.Cluster
	capacity.Cluster
	workers.Cluster
	names.Cluster
	data.Leader
}

// Options configure a Router.
type Options struct {
	RequireRelease func(feature, release string) error // fails while some node is older; nil: there are no other nodes
	OnOldRule      func(edition.Encounter)             // must not block; may be nil

	// FinishedCalls is calls.FinishedSize bytes that survive a crash of the daemon. It may be nil.
	FinishedCalls []byte
	// Places is objects.PlacesSize bytes of the same kind.
	Places []byte

	Owners         *access.Owners // nil if no session checks IDs
	IsolateTenants bool           // bound sessions may send forged frames

	Node      yr.Node
	Tag       yr.Tag // of this node, in the IDs that are made here
	NodeIP    string
	Version   string
	LogDir    string
	Resources yr.Resources // what this node offers
	Labels    map[string][]string
	Devices   map[string][]int // accelerators by resource name, "GPU/<model>/count" -> card ids
	Store     *store.Store
	Disk      *store.Disk       // for spilled objects; nil: none
	Second    secondlevel.Level // of keys: where values outlive memory; nil: nowhere
	Launcher  workers.Launcher
	Registry  names.Registry
	Functions jobs.Functions      // registered ones; nil: there are none
	Keeper    instances.Records   // nil: no instance outlives its home
	Cluster   Cluster             // nil: there are no other nodes, and never will be
	Sign      func(string) string // proves that this node said it, across restarts
	Measures  workers.Measures    // nil: what user code measures is forgotten
	Tracer    *telemetry.Tracer   // nil: nothing is traced
	Quotas    *quota.Ledger       // nil: tenants have none
	Sessions  *share.Meter        // may be nil
	Log       zerolog.Logger
	StreamDir string // where durable streams are kept; "": nowhere

	StreamSpace *space.Disk  // the disk of StreamDir; may be nil
	DiskShares  *share.Meter // of that disk; may be nil

	WorkerLog, InstanceLog workers.Log // see workers.Options

	Remember   func(yr.Node) // records a peer for the next daemon; must not block, may be nil
	Grace      time.Duration // for shutdown hooks that name no time of their own
	MaxWorkers int           // 0: DefaultMaxWorkers

	Persistence  data.Persistence // needs Disk
	KeysInMemory bool             // the values of keys are not spilled to Disk
	SecondHolder bool             // see data.Options

	// Records opens those of a tenant for a session; nil: there are none.
	Records func(yr.Tenant) Records
	// Actors serves the calls of actors; nil: sessions send none.
	Actors ActorCalls
	// StreamRecords holds replicated streams. It is nil in a cluster without masters.
	StreamRecords durable.Store

	MaxPriority int  // 0: priorities mean nothing
	Preemption  bool // work may be ended for what is more important, if it allows that

	// HandOverKeys runs in Close, when no session is left and other nodes can still read the values here. It may be nil.
	HandOverKeys func(context.Context)
}

// owners are the parts of a node's state. Each may use only those above it.
type owners struct {
	loop      *loop.Loop
	peers     *peers.Table
	names     *names.Client
	objects   *objects.Table
	data      *data.System[objects.Waiter]
	capacity  *capacity.Ledger
	jobs      *jobs.Table
	calls     *calls.Table
	workers   *workers.Table
	instances *instances.Table
}

// Router is the entry point for all events of a node.
type Router struct {
	owners
	opt Options

	sessions     map[yr.Prefix]*Session
	peerSessions peers.State[Session]
	recovery     recovery
	drain        drain
	nextFailover time.Time
}

// New returns a router that does nothing until Open.
func New(opt Options) *Router {
	r := &Router{opt: opt, sessions: make(map[yr.Prefix]*Session)}
	r.loop = loop.New(loop.Options{
		Node: opt.Node, Tag: opt.Tag, Log: opt.Log,
		BeforeUnlock: func() {
			r.calls.SubmitReruns()
			r.capacity.Schedule(r.workers.Schedule)
		},
		AfterUnlock: func() { r.data.RunPosted() },
	})
	r.peers = peers.New(r.loop, peers.Options{
		Cluster: opt.Cluster, Suspended: r.peerSuspended, Resync: r.resync, Lost: r.peerLost,
		Linked: func(node yr.Node, link peers.Link) { r.data.Linked(node, link) },
	})
	r.peerSessions = peers.NewState(r.peers, r.newPeerSession)
	r.names = names.New(r.loop, opt.Registry, opt.Cluster)
	r.objects = objects.New(r.loop, r.peers, objects.Options{
		Places: opt.Places, Store: opt.Store, Disk: opt.Disk, KeysInMemory: opt.KeysInMemory, Cluster: opt.Cluster,
		TenantOf: opt.Owners.TenantOf,
	})
	r.data = r.newData()
	r.capacity = capacity.New(r.loop, r.peers, capacity.Options{
		NodeIP: opt.NodeIP, Resources: opt.Resources, Labels: opt.Labels, Devices: opt.Devices, Cluster: opt.Cluster,
		Quotas: opt.Quotas, Groups: groupHost{&r.owners, &r.opt}, MaxPriority: opt.MaxPriority, Preemption: opt.Preemption,
	})
	r.jobs = jobs.New(r.loop, r.peers, r.objects, opt.Functions)
	r.calls = calls.New(r.loop, r.peers, r.objects, opt.Tracer, opt.FinishedCalls)
	r.workers = workers.New(r.loop, workers.Options{
		Peers: r.peers, Objects: r.objects, Capacity: r.capacity, Jobs: r.jobs, Calls: r.calls,
		Launcher: opt.Launcher, Cluster: opt.Cluster, Measures: opt.Measures, Log: opt.WorkerLog,
		InstanceLog: opt.InstanceLog,
		NodeIP:      opt.NodeIP, LogDir: opt.LogDir, Grace: opt.Grace, MaxWorkers: cmp.Or(opt.MaxWorkers, DefaultMaxWorkers(opt.Resources)),
	})
	r.instances = instances.New(r.loop, instances.Options{
		Peers: r.peers, Objects: r.objects, Capacity: r.capacity, Jobs: r.jobs, Calls: r.calls, Workers: r.workers,
		Names: r.names, Keys: r.data, Records: opt.Keeper, RequireRelease: opt.RequireRelease,
	})
	r.objects.Attach(r.calls, r.data)
	return r
}

// Open starts the clock.
func (r *Router) Open(context.Context) error {
	if err := r.data.Open(); err != nil {
		r.loop.Close()
		return err
	}
	r.loop.Do(func() {
		if r.opt.Disk != nil && !r.loop.Recovering() {
			r.opt.Disk.EndRecovery() // deletes what an earlier daemon has spilled
		}
		if !r.peers.Standalone() {
			for _, node := range r.peers.Awaited() { // it may be backing off, or have been restarted too
				r.opt.Cluster.Link(node)
			}
		}
	})
	r.loop.Go(r.run)
	return nil
}

// Close ends every job, and waits until the workers have run their shutdown hooks or ctx ends. The launcher kills what is left.
func (r *Router) Close(ctx context.Context) error {
	const reason = "the node is shutting down"
	r.loop.Do(func() {
		r.loop.BeginShutdown()
		r.workers.StopRelayed(reason)
		for j := range r.jobs.All() {
			r.endJob(j, reason)
			r.workers.EndJob(j, reason) // it may have ended earlier, and left detached workers
		}
		r.instances.EndAll(reason)
	})
	r.loop.Poll(ctx, func() bool { return r.workers.Len() == 0 })
	r.data.Stop(ctx)
	r.loop.Do(func() {
		for _, s := range r.sessions {
			s.caller.Reject(yr.E("session", yr.Communication, reason))
		}
	})
	if r.opt.HandOverKeys != nil {
		r.opt.HandOverKeys(ctx)
	}
	r.loop.FlushSerial(ctx)
	r.data.Close(ctx)
	r.loop.Close()
	return nil
}

// Rest ends all: every session has left after Close, and the store may be closed.
// What still comes from other nodes is ignored.
func (r *Router) Rest() {
	r.data.Rest()
	r.loop.Freeze()
}

// run is the clock: deadlines, idle workers, recalls.
func (r *Router) run(ctx context.Context) {
	t := time.NewTimer(loop.TickIdle)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.opt.Store.Short():
			r.loop.Do(func() {
				r.objects.ReclaimSlabs()
				r.objects.FreeMemory(0)
			})
		case <-r.loop.Woken():
		case <-t.C:
		}
		t.Reset(r.loop.Tick(r.tick))
	}
}

// tick does what time alone brings about and says when to come back.
func (r *Router) tick() time.Duration {
	next := r.calls.Tick()
	r.tickRecovery()
	r.fenceIfIsolated()
	if r.loop.Recovering() {
		next = loop.TickBusy
	}
	next = min(next, r.failOver(), r.workers.Tick(), r.capacity.Tick())
	r.instances.Tick()
	r.tickDrain()
	if r.drain.active {
		r.loop.KeepPace()
	}
	return min(next, r.objects.Tick())
}

// endJob ends everything of a job that is not detached.
func (r *Router) endJob(j *jobs.Job, why string) {
	if !j.Ended() {
		reason := "its job has ended: " + why
		j.End()
		r.calls.EndJob(j, why)
		r.capacity.Groups().EndGroupsOf(groupJob{j}, reason)
		r.workers.EndJob(j, reason)
		if continuesElsewhere := r.loop.ShuttingDown() && j.Home() != nil; !continuesElsewhere {
			j.EndOnPeers(why)
		}
		r.instances.EndJob(j, reason)
		r.capacity.Groups().ReleaseJob(groupJob{j}, reason)
	}
	j.TryFinish()
}

// WorkerStarted takes the launcher's report of a start.
func (r *Router) WorkerStarted(id yr.ID, pid int, err error) {
	r.loop.Do(func() { r.workers.Launched(id, pid, err) })
}

// WorkerWaits takes the launcher's report of what delays a start.
func (r *Router) WorkerWaits(id yr.ID, why string) {
	r.loop.Do(func() {
		if w := r.workers.Get(id); w != nil {
			w.Waits(why)
		}
	})
}

// WorkerExited takes the launcher's report of a process's end.
func (r *Router) WorkerExited(e launch.Exit) { r.loop.Do(func() { r.workers.Exited(e) }) }

// Where is capacity.Ledger.Place.
func (r *Router) Where(ctx context.Context, tenant yr.Tenant, o *wirepb.Options) (yr.Placement, error) {
	return r.capacity.Place(ctx, tenant, jobs.ForPlacement(o))
}

// Offer is capacity.Ledger.Offer.
func (r *Router) Offer(id yr.ID, wanted func()) { r.loop.Do(func() { r.capacity.Offer(id, wanted) }) }

// LendCPU is capacity.Ledger.LendInstanceCPU.
func (r *Router) LendCPU(id yr.ID, lend bool) {
	r.loop.Do(func() { r.capacity.LendInstanceCPU(id, lend) })
}

// Lenders is capacity.Ledger.Lenders.
func (r *Router) Lenders() []yr.ID { return read(r, r.capacity.Lenders) }

// SetYielder is capacity.Ledger.SetYielder.
func (r *Router) SetYielder(id yr.ID, yield func()) {
	r.loop.Do(func() { r.capacity.SetYielder(id, yield) })
}

// EvictWorker implements quota.Node.
func (r *Router) EvictWorker(id yr.ID, why string) { r.loop.Do(func() { r.capacity.Evict(id, why) }) }

// EndTenant ends the instances and the streams that this node has of a removed tenant.
func (r *Router) EndTenant(tenant yr.Tenant) {
	r.loop.Do(func() { r.instances.EndTenant(tenant) })
	r.data.DiscardStreams(tenant)
}

// Revive takes over the instance or the resource group of an encoded record.
func (r *Router) Revive(encoded []byte) error {
	record := &wirepb.KeptInstance{}
	err := proto.Unmarshal(encoded, record)
	switch {
	case err != nil:
	case record.GetGroup() != nil:
		r.loop.Do(func() { err = r.capacity.Groups().Revive(detachedJob(record.GetJob()), record.GetGroup()) })
	default:
		r.loop.Do(func() { err = r.instances.Revive(record) })
	}
	return yr.Wrap("revive instance", yr.Internal, err)
}

// AwaitRecovery returns when this daemon has rebuilt the state of the previous one, if any.
func (r *Router) AwaitRecovery(ctx context.Context) error {
	recovered := make(chan struct{})
	r.loop.Do(func() { r.loop.AfterRecovery(func() { close(recovered) }) })
	return r.loop.Wait(ctx, recovered)
}

// HasInstance reports whether an instance of this node has a worker.
func (r *Router) HasInstance(id []byte) (has bool) {
	r.loop.Do(func() { has = len(id) == yr.IDLen && r.instances.HasWorker(yr.ID(id)) })
	return has
}

// Bytes is objects.Table.Bytes.
func (r *Router) Bytes(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	return r.objects.Bytes(ctx, id)
}

// BytesOfCopy is objects.Table.BytesOfCopy.
func (r *Router) BytesOfCopy(ctx context.Context, id yr.ID) (f *os.File, offset, length int64, release func(), err error) {
	return r.objects.BytesOfCopy(ctx, id)
}
