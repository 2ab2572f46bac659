// Package pool provides worker processes to workloads. Workers starts processes on any node, and adopts those of earlier owners. A Pool
// scales a set of interchangeable workers, and shares capacity with other work. See ../DESIGN.md.
package pool

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/sdk/go/yr"
	"yr/workloads/internal/rpc"
	"yr/workloads/ownership"
)

const (
	// MinCPU is the smallest CPU request of a worker, in millicores.
	MinCPU = 300
	// MinMemory is the smallest memory request of a worker, in MB.
	MinMemory = 128

	recordPrefix = "workers/" // GROUP/ID: a Record as JSON

	scheduleTimeout = 200 * time.Millisecond // the default of Spec.Options.ScheduleTimeout
	startTimeout    = 30 * time.Minute       // includes installing packages
	requestTimeout  = 2 * time.Second
)

// Agent is the local node. agent/route implements the methods that session.Node lacks.
type Agent interface {
	session.Node
	Where(context.Context, core.Tenant, *wirepb.Options) (core.Placement, error)
	Offer(instance core.ID, wanted func())
	SetYielder(instance core.ID, yield func())
	Lenders() []core.ID
	SetShortage(key any, tenant core.Tenant, o *wirepb.Options, lacking func() int, ttl time.Duration)
}

// Options configure Workers.
type Options struct {
	// Restrict keeps a worker on the nodes that have its files. If only a cordoned node has them, it returns that node,
	// and the worker starts there all the same. It may be nil.
	Restrict func(context.Context, *Spec) (cordoned core.Node, _ error)
	// Admit may refuse a worker on the node that would start it. It may be nil.
	Admit func(context.Context, *Spec) error
	// FreeMemory returns the bytes that this machine has left, if that is known. It may be nil.
	FreeMemory func() (bytes uint64, ok bool)

	Member  *ownership.Member
	Agent   Agent
	Locate  func(context.Context, core.Node) (address string, _ error)
	Network ownership.Network
	// Instances lists this node's instances, for the progress of installations. It may be nil.
	Instances func() []core.InstanceView
	// Secrets returns the snapshot that a value of SecretsVariable or pins.Variable stands for. It may be nil.
	Secrets func(ctx context.Context, tenant core.Tenant, id string) (map[string]string, error)
}

// Spec describes a worker: an instance of a class, in a job.
type Spec struct {
	Job       string // workers on one node with the same Job share a job; empty means a job of its own
	Tenant    core.Tenant
	Python    string // the interpreter's path; nodes that lack it use Options.Runtime
	CodePaths []string
	Package   string
	Env       map[string]string

	Language      yr.Language
	Module, Class string
	Args          []any
	Options       yr.InvokeOptions

	Term durable.Revision // the creator's ownership term
	// Overcommit is the node to use if the cluster is full. Set it when the work that holds the resources is waiting for this worker.
	Overcommit core.Node
	Loan       Loan
}

// Record is the stored description through which a later owner finds a worker.
type Record struct {
	ID       string        `json:"id"`
	Tenant   core.Tenant   `json:"tenant"`
	Language yr.Language   `json:"language"`
	Node     core.Node     `json:"node"`
	Address  string        `json:"address"`
	Lease    durable.Lease `json:"lease"`            // of the worker's node
	Fenced   bool          `json:"fenced,omitempty"` // the worker does not outlive Lease
	Metadata []byte        `json:"note,omitempty"`   // opaque data of the owner

	key string
}

// Workers starts and holds workers anywhere in the cluster, and runs this node's supervisor.
type Workers struct {
	Arbiter Arbiter

	opt        Options
	name       string // identifies this daemon as a holder
	supervisor supervisor
	peers      *rpc.Endpoint[request, response]

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu       sync.Mutex
	links    map[string]*link // by supervisor address
	lastSync uint64
}

// New returns a Workers that serves no requests until Open.
func New(o Options) *Workers {
	ws := &Workers{opt: o, name: rand.Text(), links: map[string]*link{}}
	ws.ctx, ws.cancel = context.WithCancel(context.Background())
	ws.supervisor = supervisor{opt: &ws.opt, ctx: ws.ctx, workers: map[string]*localWorker{}, jobs: map[string]*job{}, changed: make(chan struct{})}
	ws.peers = rpc.New(o.Network, ws.supervisor.handle)
	return ws
}

// Open starts the supervisor.
func (ws *Workers) Open(context.Context) error {
	ws.wg.Go(ws.peers.Serve)
	ws.wg.Go(ws.supervisor.run)
	return nil
}

// Close stops the workers on this node, and waits for them until ctx ends.
func (ws *Workers) Close(ctx context.Context) error {
	ws.supervisor.mu.Lock()
	ws.mu.Lock()
	ws.cancel()
	ws.mu.Unlock()
	ws.supervisor.mu.Unlock()
	ownership.Wait(ctx, &ws.supervisor.wg)
	ws.peers.Close()
	ownership.Wait(ctx, &ws.wg)
	return nil
}

func (ws *Workers) call(ctx context.Context, address string, req request) (response, error) {
	req.Holder = ws.name
	if address == ws.opt.Member.Address {
		return ws.supervisor.handle(ctx, &req)
	}
	return ws.peers.Call(ctx, address, &req)
}

// Launch creates an instance on a node with free capacity, or fails with ResourceNotEnough. Use it for detached instances, which have no
// holder, and Start for all others.
func (ws *Workers) Launch(ctx context.Context, s Spec) (r Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := ws.addSecrets(ctx, &s); err != nil {
		return r, err
	}
	if err := ws.addPins(ctx, &s); err != nil {
		return r, err
	}
	var cordoned core.Node
	if ws.opt.Restrict != nil {
		if cordoned, err = ws.opt.Restrict(ctx, &s); err != nil {
			return r, err
		}
	}
	o := &s.Options
	o.IgnoresCordon = cordoned != ""
	o.ScheduleTimeout = cmp.Or(o.ScheduleTimeout, scheduleTimeout)
	o.Further, o.ServesOthers = ctx.Value(optionalKey{}).(bool) // only pools set it
	o.Further = o.Further && s.Loan.Node == ""
	options, err := o.Message()
	if err != nil {
		return r, err
	}
	defer func() { ws.reportLaunch(ctx, &s, options, err) }()
	place, err := ws.opt.Agent.Where(ctx, cmp.Or(s.Tenant, core.DefaultTenant), options)
	if err != nil {
		return r, err
	}
	if place.Waits == "" { // the start may take minutes
		ws.reportLaunch(ctx, &s, options, nil)
	}
	o.Overcommit = place.Waits != "" && s.Overcommit != ""
	if o.Overcommit {
		place.Node = s.Overcommit
	}
	if place.Waits == "" || o.Overcommit {
		s.Loan = Loan{}
	}
	place.Node = cmp.Or(cordoned, s.Loan.Node, place.Node)
	if place.Node == "" {
		return r, place.NoRoom("no room")
	}
	r, o.Placement = Record{Tenant: s.Tenant, Language: s.Language, Node: place.Node}, place.ID.String()
	if r.Address, err = ws.locate(ctx, r.Node); err != nil {
		return r, core.E("no room", core.ResourceNotEnough, "node %s has room, and is not found: %v", r.Node, err)
	}
	defer ws.followProgress(ctx, r.Address, &s)()
	resp, err := ws.call(ctx, r.Address, request{Start: &s})
	r.ID = resp.ID
	startsOrStops := errors.Is(err, peer.ErrProtocol) || errors.Is(err, core.Finalized)
	switch {
	case ctx.Err() == nil && (errors.Is(err, rpc.ErrNoResponse) || startsOrStops):
		err = core.E("no room", core.ResourceNotEnough, "node %s has room, but does not answer", r.Node)
	case place.Waits != "" && (errors.Is(err, core.ResourceNotEnough) || errors.Is(err, core.ResourceConfigError)):
		err = place.NoRoom("no room")
	}
	return r, err
}

// Start launches a worker that this daemon holds.
func (ws *Workers) Start(ctx context.Context, s Spec) (*Worker, error) {
	r, err := ws.Launch(ctx, s)
	if err != nil {
		return nil, err
	}
	return ws.hold(r, s.Term)
}

// Find reads the records of the workers that were published in a group.
func (ws *Workers) Find(ctx context.Context, group string) (found []Record, _ error) {
	for stored, err := range durable.All(ctx, ws.opt.Member.Records, recordPrefix+group+"/") {
		if err != nil {
			return found, err
		}
		if r := (Record{key: stored.Key}); json.Unmarshal(stored.Value, &r) == nil {
			found = append(found, r)
		}
	}
	return found, nil
}

// Adopt makes this daemon the holder of an earlier owner's worker. It fails with InstanceDuplicated if the worker has a holder in this term
// or a later one. Any other error means that the worker is unusable, and that a fenced worker has stopped.
func (ws *Workers) Adopt(ctx context.Context, r Record, term durable.Revision) (*Worker, error) {
	if ws.holds(&r) {
		return nil, errHeld
	}
	err := ws.callUntilFenced(ctx, &r, request{Take: &adoptRequest{r.ID, term}})
	if err == nil {
		return ws.hold(r, term)
	}
	if errors.Is(err, core.InstanceNotFound) {
		ws.Terminate(ctx, r.Tenant, r.ID)
		_ = durable.Delete(ctx, ws.opt.Member.Records, r.key) // on failure, the next owner deletes it
	}
	return nil, err
}

// callUntilFenced sends a request to a worker's supervisor. For a fenced worker, it retries until there is a response or the worker can no
// longer be running.
func (ws *Workers) callUntilFenced(ctx context.Context, r *Record, req request) error {
	for deadline, expired := time.Now().Add(orphanTimeout+ownership.LeaseTTL), false; ; {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		if r.Fenced && !expired && ws.opt.Member.LeaseExpired(attempt, r.Lease) {
			deadline, expired = time.Now().Add(fenceGrace), true
		}
		err := ws.callSupervisor(attempt, r, req)
		cancel()
		if !r.Fenced || !errors.Is(err, core.Communication) || !retry.Sleep(ctx, checkInterval) {
			return err
		}
		if time.Now().After(deadline) {
			_ = durable.Delete(ctx, ws.opt.Member.Records, r.key) // on failure, the next owner deletes it
			return core.E("node "+string(r.Node), core.WorkerLost, "it is lost, or was stopped")
		}
	}
}

// callSupervisor sends one request to a worker's node. For an adoption it resolves the node's address again, because the record may predate
// a restart or come from another cluster's backup.
func (ws *Workers) callSupervisor(ctx context.Context, r *Record, req request) (err error) {
	if req.Take != nil {
		if r.Address, err = ws.locate(ctx, r.Node); err != nil {
			return core.E("node "+string(r.Node), core.Communication, "%s", core.Reason(err))
		}
	}
	_, err = ws.call(ctx, r.Address, req)
	return err
}

func (ws *Workers) locate(ctx context.Context, node core.Node) (string, error) {
	if node == ws.opt.Member.Node {
		return ws.opt.Member.Address, nil
	}
	return ws.opt.Locate(ctx, node)
}

// Terminate stops an instance that has no supervisor, because it was created by a crashed daemon or an older release.
func (ws *Workers) Terminate(ctx context.Context, tenant core.Tenant, id string) {
	ctx, cancel := context.WithTimeout(ctx, ownership.LeaseTTL+time.Second) // an unreachable node has stopped its workers by then
	defer cancel()
	if client, err := yr.Open(ctx, yr.Options{Node: ws.opt.Agent, Tenant: string(tenant)}); err == nil {
		// The request fails when the link learns of the restart. Other errors mean that the instance has ended with its session.
		for errors.Is(client.Terminate(ctx, id), core.Communication) && ctx.Err() == nil {
			retry.Sleep(ctx, checkInterval)
		}
		_ = client.Close()
	}
}

// Draining reports whether a node says that it is draining.
func (ws *Workers) Draining(ctx context.Context, node core.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	address, err := ws.locate(ctx, node)
	if err != nil {
		return false
	}
	resp, _ := ws.call(ctx, address, request{AskDraining: true})
	return resp.Draining
}
