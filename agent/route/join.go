package route

import (
	"context"
	"os"
	"strings"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/launch/container"
	"yr/agent/objects"
	"yr/agent/session"
	"yr/agent/workers"
	"yr/pkg/edition"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// The beginning and the end of a process's session.

// inlineBudget is the total size of live inline puts of one session; past it
// the SDK uses slabs, whose exhaustion is an error in the caller.
const inlineBudget = 64 << 20

// Peer is what the agent knows of a process that says hello.
type Peer struct {
	Conn    *session.Conn
	Version uint16
	PID     int // as the kernel says
	Page    int // descriptor that came with HELLO, -1 if none; the router closes it

	ChecksKeys, TLS, Limits bool // for its WELCOME

	Tenant      yr.Tenant           // to which the session is bound; empty: it is an administrator's
	ChecksIDs   bool                // it may use only that tenant's objects and instances
	Confinement *launch.Confinement // nil unless it comes from a container
	CallsActors bool                // it may send ACTOR_CALL

	// Remember records the session for the next daemon. It runs under the lock, before the process can see its WELCOME.
	// It may be nil.
	Remember func(session yr.ID)
}

// observablePID returns the PID by which this node can tell whether the program runs, or 0. Under gVisor, the kernel
// knows only the processes of the sandbox itself.
func (p *Peer) observablePID() int {
	if !p.Conn.Local() || p.Confinement != nil && p.Confinement.Container.Runtime == container.GVisor {
		return 0
	}
	return p.PID
}

// Join makes a session of a HELLO and queues the WELCOME. The caller then serves
// the connection and calls Leave at its end.
func (r *Router) Join(p Peer, h *wirepb.Hello) (s *Session, err error) {
	page := workers.OpenPage(p.Page)
	if err = r.checkHello(&p, h); err == nil {
		err = r.checkEdition(h)
	}
	if err != nil {
		_ = page.Close()
		return nil, err
	}
	err = yr.E("hello", yr.Communication, "the node is shutting down")
	r.loop.Do(func() {
		if !r.loop.ShuttingDown() {
			s, err = r.openSession(p, h, page)
		}
	})
	if r.opt.Owners != nil {
		r.opt.Owners.Trim()
	}
	if err == nil && s.role != yr.RoleWorker { // a worker is never made to wait: its results are what frees others
		p.Conn.Throttle()
	}
	if page != nil && (err != nil || s.role != yr.RoleWorker) {
		_ = page.Close()
	}
	return s, err
}

func (r *Router) openSession(p Peer, h *wirepb.Hello, page *os.File) (s *Session, err error) {
	resumed := h.GetResumeToken() != ""
	if yr.Tenant(h.GetTenant()).IsHidden() {
		return nil, yr.E("hello", yr.ParamInvalid, "%q is no name of a tenant", h.GetTenant())
	}
	if err := r.jobs.ResolveHello(h); err != nil && !resumed {
		return nil, err
	}
	inherited := r.inherit(p, h)
	prefix := r.opt.Tag.NewPrefix()
	if h.GetPrefix() != "" {
		if prefix, err = yr.ParsePrefix(h.GetPrefix()); err != nil {
			return nil, yr.Wrap("hello", yr.ParamInvalid, err)
		}
	}
	id := prefix.ID(0)
	if old := r.sessions[prefix]; old != nil {
		if h.GetResumeToken() != r.resumeToken(id) {
			return nil, yr.E("hello", yr.ParamInvalid, "the prefix %s belongs to another session", prefix)
		}
		old.leave()
	}
	s = &Session{r: r, sock: p.Conn, pid: p.PID, command: h.GetCommand(), role: yr.Role(h.GetRole())} //nolint:gosec // checked below
	s.tenant, s.checksIDs, s.confinement, s.edition = p.Tenant, p.ChecksIDs, p.Confinement, edition.Edition(h.GetEdition())
	if p.CallsActors && r.opt.Actors != nil {
		s.actorCalls = map[uint64]context.CancelFunc{}
	}
	if j := r.jobs.Get(yr.Job(h.GetJob())); j != nil && s.tenant != "" && j.Tenant != s.tenant {
		return nil, errConfined("job %s belongs to another tenant", j.ID)
	}
	if err := s.admitToShare(h); err != nil {
		return nil, err
	}
	switch s.role {
	case yr.RoleDriver, yr.RoleData:
		err = s.joinDriver(id, h)
	case yr.RoleWorker:
		err = s.joinWorker(id, h)
	default:
		err = yr.E("hello", yr.ParamInvalid, "unknown role %d", h.GetRole())
	}
	if err != nil {
		return nil, err
	}
	j := s.caller.Job
	if r.opt.Owners != nil {
		r.opt.Owners.Record(prefix, j.Tenant)
	}
	client := r.objects.NewClient(r.loop.SocketOutput(p.Conn), objects.ClientOptions{
		ID: id, Job: j.ID, Tenant: j.Tenant, Evicts: h.GetEvicts(), Remote: h.GetApart(), Contained: p.Confinement != nil, Resuming: resumed,
		Bound: p.ChecksIDs,
	})
	s.caller.Client, s.caller.Internal, s.caller.InstanceEnded = client, p.Conn.IsWithin(), s.instanceEnded
	s.data = r.data.NewSession(p.Conn, id, j.Tenant, client, p.observablePID())
	r.sessions[prefix] = s
	s.countInShare(1)
	for _, l := range h.GetLeases() {
		if err := r.opt.Store.Relet(id, l.GetSegment(), l.GetGeneration()); err != nil {
			r.opt.Log.Warn().Err(err).Stringer("session", id).Msg("a slab of a resuming session is lost")
		}
	}
	if p.Remember != nil {
		p.Remember(id)
	}
	s.welcome(p, resumed, inherited)
	if s.worker != nil {
		client.HoldArguments(h.GetWorker().GetRunning())
		s.worker.Connect(client, page)
	}
	return s, nil
}

func (s *Session) joinDriver(id yr.ID, h *wirepb.Hello) error {
	r := s.r
	switch token := h.GetResumeToken(); {
	case token == "" && r.jobs.Get(yr.Job(h.GetJob())) != nil:
		return yr.E("hello", yr.ParamInvalid, "job %s has a driver already; leave job_id empty to get a new one", h.GetJob())
	case token != "" && (!r.loop.Recovering() || token != r.resumeToken(id)):
		return yr.E("hello", yr.Communication, "the session cannot be resumed: this daemon does not know it; start the program again")
	}
	delete(r.recovery.drivers, id)
	j := r.jobs.Ensure(h)
	j.Config = jobs.ConfigOf(h) // after a restart, its workers may have reported a part of this first
	j.AddDriver()
	s.caller.Job = j
	s.runsIn, _ = yr.ParseID(h.GetRunsIn())
	s.caller.InWorker = !s.runsIn.IsZero()
	if s.role == yr.RoleDriver && s.confinement == nil {
		r.opt.Launcher.Warm(j.Tenant, j.Language, j.Interpreter, j.Env) // its first call need not wait for an interpreter
	}
	return nil
}

func (s *Session) joinWorker(id yr.ID, h *wirepb.Hello) (err error) {
	switch r := s.r; h.GetResumeToken() {
	case "":
		s.worker, err = r.workers.Authenticate(h, s.pid)
	case r.resumeToken(id):
		s.worker, err = r.workers.Resume(id, h, r.instances)
	default:
		err = errForeignToken
	}
	if err == nil {
		s.caller.Job, s.caller.Worker = s.worker.Job, s.worker
	}
	return err
}

// welcome queues the WELCOME frame.
func (s *Session) welcome(p Peer, resumed bool, inherited *wirepb.Hello) {
	r := s.r
	m := &wirepb.Welcome{
		Version: uint32(p.Version), Job: string(s.caller.Job.ID), Node: string(r.opt.Node), NodeIp: r.opt.NodeIP,
		ResumeToken: r.resumeToken(s.ID()), Credit: calls.DriverCredit, CountsHandles: true, SecondHolders: true,
		InlinePutBudget: inlineBudget, InlinePutMax: wire.MaxInlinePut, InlineResultMax: wire.MaxInlineResult,
		ExtendedCalls: true, CallControl: true, Upgrades: true, ServerVersion: r.opt.Version, Resumed: resumed, LogDir: r.opt.LogDir,
		StoreCapacity: r.opt.Store.Stats().Capacity, Prefix: s.ID().Prefix().String(), ChecksKeys: p.ChecksKeys, Tls: p.TLS, MemoryOnly: r.opt.Second == nil,
		KeyPromises: true, RepeatsWrites: true, ActorCalls: s.actorCalls != nil, TaskRequests: s.actorCalls != nil,
		Traces: r.opt.Tracer != nil, SampleRatio: r.opt.Tracer.Ratio(), Limits: p.Limits, KnowsImages: true,
		Edition: s.edition.String(), Tenant: string(s.tenant), Inherited: inherited,
	}
	if s.worker != nil {
		m.Credit = calls.WorkerCredit
		if !resumed {
			m.Assignment = []byte(wire.Canonical(s.worker.Assignment()))
			if s.tenant != "" {
				m.Assignment = r.signAssignment(s.worker.ID[:], m.GetAssignment())
			}
		}
	}
	s.caller.Send(wire.Welcome, 0, m)
}

// Leave ends the session: its connection is gone, or its process is.
func (r *Router) Leave(s *Session, cause error) {
	if cause != nil {
		r.opt.Log.Debug().Err(cause).Stringer("session", s.ID()).Msg("session ended")
	}
	r.loop.Do(s.leave)
}

func (s *Session) leave() {
	r := s.r
	if r.sessions[s.ID().Prefix()] != s {
		return
	}
	delete(r.sessions, s.ID().Prefix())
	s.countInShare(-1)
	if s.caller.InWorker {
		s.setWaits(false)
	}
	children := s.childrenToEnd()
	s.withheld.end()
	s.caller.Close()
	r.calls.CallerGone(&s.caller)
	if s.worker != nil {
		s.worker.Disconnect(s.caller.Client)
	}
	s.releaseTargets()
	s.data.End()
	s.withdrawActorCalls()
	if s.records != nil {
		s.records.Close()
	}
	// A program outlives its node, and may go on reading the objects that it has mapped.
	if outlivesNode := r.loop.ShuttingDown() && s.worker == nil; !outlivesNode {
		s.caller.End()
	}
	s.endChildren(children)
	if j := s.caller.Job; s.worker == nil {
		j.Add(jobs.Driver, -1)
		r.endJob(j, "its driver is gone")
	}
	r.capacity.Changed()
}

var errForeignToken = yr.E("session", yr.Unauthorized, "the session token is not one of this node")

// resumeToken names a session and proves, also to a restarted daemon, that this node made it.
func (r *Router) resumeToken(id yr.ID) string { return id.String() + "." + r.opt.Sign(id.String()) }

// MapSegment answers a MAP frame: the descriptor of a segment, for a session that proves itself by its resume token.
// After a restart, it waits for the session to come back.
func (r *Router) MapSegment(m *wirepb.MapRequest) (*os.File, error) {
	name, _, _ := strings.Cut(m.GetResumeToken(), ".")
	id, err := yr.ParseID(name)
	if err != nil || r.resumeToken(id) != m.GetResumeToken() {
		return nil, errForeignToken
	}
	var s *Session
	r.loop.Poll(context.Background(), func() bool {
		s = r.sessions[id.Prefix()]
		return s != nil || !r.loop.Recovering()
	})
	if s == nil {
		return nil, yr.E("map", yr.Communication, "session %s is not connected", id)
	}
	if s.tenant != "" {
		r.opt.Store.NoteReader(s.tenant, m.GetSegment(), m.GetGeneration())
	}
	return r.opt.Store.File(m.GetSegment(), m.GetGeneration(), m.GetWritable(), id)
}
