// Package pool gives workloads their worker processes. Workers starts them on any node and finds those of an earlier
// owner; a Pool has as many of one kind as are wanted, and shares room with all other work. ../DESIGN.md has the reasons.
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
	// MinCPU is what any worker has, in millicores.
	MinCPU = 300
	// MinMemory is the same in MB.
	MinMemory = 128

	recordPrefix = "workers/" // GROUP/ID: a Record as JSON

	scheduleTimeout = 200 * time.Millisecond // unless a Spec says it
	startTimeout    = 30 * time.Minute       // packages are installed meanwhile
	requestTimeout  = 2 * time.Second
	// legacyScheduleTimeout is longer than the leader holds room back that nobody has taken.
	legacyScheduleTimeout = 3 * time.Second
)

// Agent is this node. The methods beside those of any program's node are agent/route's.
type Agent interface {
	session.Node
	Where(context.Context, core.Tenant, *wirepb.Options) (core.Placement, error)
	Offer(instance core.ID, wanted func())
}

// Options of Workers.
type Options struct {
	Member  *ownership.Member
	Agent   Agent
	Locate  func(context.Context, core.Node) (address string, _ error)
	Network ownership.Network
}

// Spec says how a worker is made: an instance of a class, in a job.
type Spec struct {
	Job       string // workers of one node with the same one share their job; empty: it has its own
	Tenant    core.Tenant
	Python    string // where it is missing, Options.Runtime
	CodePaths []string
	Package   string
	Env       map[string]string

	Language      yr.Language
	Module, Class string
	Args          []any
	Options       yr.InvokeOptions

	Term durable.Revision // of the ownership that it is made under
	// Overcommit is the node where it starts if none has room, because what has the room waits for it.
	Overcommit core.Node
}

// Record is how a later owner finds a worker.
type Record struct {
	ID       string        `json:"id"`
	Tenant   core.Tenant   `json:"tenant"`
	Language yr.Language   `json:"language"`
	Node     core.Node     `json:"node"`
	Address  string        `json:"address"`
	Lease    durable.Lease `json:"lease"`            // of its node
	Fenced   bool          `json:"fenced,omitempty"` // it does not outlive that lease
	Metadata []byte        `json:"note,omitempty"`   // the owner's

	key string
}

// Workers is a daemon's part in the workers of the cluster. New, Open, Close.
type Workers struct {
	Arbiter Arbiter

	opt        Options
	name       string // of this daemon as a holder
	supervisor supervisor
	peers      *rpc.Endpoint[request, response]

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu       sync.Mutex
	links    map[string]*link // by the addresses of keepers
	lastSync uint64
}

// New makes Workers without any.
func New(o Options) *Workers {
	ws := &Workers{opt: o, name: rand.Text(), links: map[string]*link{}}
	ws.ctx, ws.cancel = context.WithCancel(context.Background())
	ws.supervisor = supervisor{opt: &ws.opt, ctx: ws.ctx, workers: map[string]*localWorker{}, jobs: map[string]*job{}, changed: make(chan struct{})}
	ws.peers = rpc.New(o.Network, ws.supervisor.handle)
	return ws
}

// Open has this node run workers for others.
func (ws *Workers) Open(context.Context) error {
	ws.wg.Go(ws.peers.Serve)
	ws.wg.Go(ws.supervisor.run)
	return nil
}

// Close ends the workers of this node, and waits for them as long as ctx lasts.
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
	if req.Holder = ws.name; address == ws.opt.Member.Address {
		return ws.supervisor.handle(ctx, &req)
	}
	return ws.peers.Call(ctx, address, &req)
}

// Launch makes an instance on a node that has room, and says where. The code is ResourceNotEnough if none has now. A
// detached instance is nobody's afterwards; for all others there is Start.
func (ws *Workers) Launch(ctx context.Context, s Spec) (r Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	m, o := ws.opt.Member, &s.Options
	o.ScheduleTimeout = cmp.Or(o.ScheduleTimeout, scheduleTimeout)
	o.Further, _ = ctx.Value(optionalKey{}).(bool)
	options, err := o.Message()
	if err != nil {
		return r, err
	}
	place, err := ws.opt.Agent.Where(ctx, cmp.Or(s.Tenant, core.DefaultTenant), options)
	if err != nil {
		return r, err
	}
	if o.Overcommit = place.Waits != "" && s.Overcommit != ""; o.Overcommit {
		place.Node = s.Overcommit
	}
	if place.Node == "" {
		return r, core.E("no room", core.ResourceNotEnough, "%s", place.Waits)
	}
	r, o.Placement = Record{Tenant: s.Tenant, Language: s.Language, Node: place.Node}, place.ID.String()
	if r.Address, err = ws.locate(ctx, r.Node); err != nil {
		return r, core.E("no room", core.ResourceNotEnough, "node %s has room, and is not found: %v", r.Node, err)
	}
	resp, err := ws.call(ctx, r.Address, request{Start: &s})
	if errors.Is(err, peer.ErrProtocol) { // a node of an earlier version, which runs it for this one
		r.Node, r.Address, o.Placement, o.ScheduleTimeout = m.Node, m.Address, "", legacyScheduleTimeout
		resp, err = ws.call(ctx, r.Address, request{Start: &s})
	}
	switch r.ID = resp.ID; {
	case ctx.Err() == nil && (errors.Is(err, rpc.ErrNoResponse) || errors.Is(err, core.Finalized)):
		err = core.E("no room", core.ResourceNotEnough, "node %s has room, but does not answer", r.Node)
	case place.Waits != "" && (errors.Is(err, core.ResourceNotEnough) || errors.Is(err, core.ResourceConfigError)):
		err = core.E("no room", core.ResourceNotEnough, "%s", place.Waits)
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

// Adopt makes this daemon the holder of a worker that an earlier owner has made. The code is InstanceDuplicated if it
// has a holder of this term or a later one; any other error means that it is of no use. A fenced one has ended then.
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
		_ = durable.Delete(ctx, ws.opt.Member.Records, r.key) // or the next owner does
	}
	return nil, err
}

// callUntilFenced asks a keeper about a worker. About a fenced one it asks until it is answered, or the worker cannot run any more.
func (ws *Workers) callUntilFenced(ctx context.Context, r *Record, req request) error {
	for deadline, expired := time.Now().Add(orphanTimeout+ownership.LeaseTTL), false; ; {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		if r.Fenced && !expired && ws.opt.Member.LeaseExpired(attempt, r.Lease) {
			deadline, expired = time.Now().Add(fenceGrace), true
		}
		err := ws.callSupervisor(attempt, r, req)
		if cancel(); !r.Fenced || !errors.Is(err, core.Communication) || !retry.Sleep(ctx, checkInterval) {
			return err
		}
		if time.Now().After(deadline) {
			_ = durable.Delete(ctx, ws.opt.Member.Records, r.key) // or the next owner does
			return core.E("node "+string(r.Node), core.WorkerLost, "it is lost, or was stopped")
		}
	}
}

// callSupervisor asks the node of a worker, wherever it is now: a record may be of an earlier start, or from the backup of another cluster.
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

// Terminate ends an instance that no keeper knows: of a daemon that has crashed, or of an earlier version.
func (ws *Workers) Terminate(ctx context.Context, tenant core.Tenant, id string) {
	ctx, cancel := context.WithTimeout(ctx, ownership.LeaseTTL+time.Second) // a node that is not reached has ended its workers by then
	defer cancel()
	if client, err := yr.Open(ctx, yr.Options{Node: ws.opt.Agent, Tenant: string(tenant)}); err == nil {
		_ = client.Terminate(ctx, id) // mostly it has gone with its session
		_ = client.Close()
	}
}
