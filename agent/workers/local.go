package workers

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/capacity"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// disconnectTimeout is how long a process may live without a connection before it is killed.
const disconnectTimeout = time.Second

// localProcess is a process on this node. It counts as gone only when it has exited and its connection has ended,
// because its last results may still be in the socket.
type localProcess struct {
	w              *Worker
	token          string
	session        yr.ID
	client         *objects.Client // nil while it is not connected
	page           *os.File        // shared memory in which it records its progress; may be nil
	fenceVisible   *atomic.Bool    // a memory barrier has followed the last fence
	disconnectedAt time.Time
	exit           *Exit
}

func (p *localProcess) local() (*localProcess, *peers.Peer) { return p, nil }
func (p *localProcess) connected() bool                     { return p.client != nil && !p.client.Closed() }

func (p *localProcess) output() (*loop.Output, uint32) {
	if p.client == nil {
		return nil, 0
	}
	return p.client.Output, 0
}

func (p *localProcess) stop(graceful bool) {
	if opt := &p.w.table.opt; graceful && p.connected() && opt.Grace > 0 {
		p.w.Shutdown(p.w.ending, opt.Grace, false)
	} else {
		opt.Launcher.Kill(p.w.ID)
	}
}

// progress reads the page and never maps it, because the worker could truncate it under a mapping.
func (p *localProcess) progress() (uint64, bool) {
	var b [8]byte
	n, _ := p.page.ReadAt(b[:], 0) // a nil file reads nothing
	return binary.LittleEndian.Uint64(b[:]), n == len(b)
}

// setFlag sets a byte of the progress page, provided that another byte says that the SDK checks it.
func (p *localProcess) setFlag(flagOffset, checksOffset int64) bool {
	var checks [1]byte
	if _, err := p.page.ReadAt(checks[:], checksOffset); err != nil || checks[0] == 0 {
		return false
	}
	_, err := p.page.WriteAt([]byte{1}, flagOffset)
	return err == nil
}

func (p *localProcess) watch() {
	if p.client == nil && p.w.joined && p.exit == nil && p.w.table.loop.Since(p.disconnectedAt) > disconnectTimeout {
		p.w.Stop("it closed its connection")
	}
}

func (p *localProcess) launch() {
	w, j, o := p.w, p.w.Job, p.w.Options
	p.token = yr.NewID().String() + yr.NewID().String()
	spec := launch.Spec{
		Worker: w.ID, Token: p.token, Job: j.ID, Tenant: j.Tenant, Node: w.table.loop.Node, Language: j.LanguageOf(o), Runtime: o.GetRuntime(), Handler: o.GetHandler(),
		Env: w.environment(), Dir: j.Dir, Note: w.note(), Class: ShortName(w.Class), Need: capacity.NeedOf(o),
		CodePaths: o.GetCodePaths(), JobPaths: j.CodePaths, RuntimeEnv: o.GetRuntimeEnv(), QualifiedClass: w.Class,
		Devices: w.Plan().Devices,
	}
	_, spec.DeferWeight = w.owner.(*pool)
	if len(o.GetPorts()) > 0 {
		spec.NeedsHost = "port forwardings"
	}
	if spec.Language == j.Language {
		spec.Interpreter, spec.Version = j.Interpreter, j.Version
		spec.DriverElsewhere = j.Count(jobs.Driver) == 0
	}
	others := slices.DeleteFunc(w.table.launching, func(other *Worker) bool {
		return other.joined || other.ending != "" || !other.ticks.inTable
	})
	spec.Connecting, w.table.launching = len(others), append(others, w)
	w.table.opt.Launcher.Start(spec)
}

// ShortName is the name of a class without its module.
func ShortName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

func (w *Worker) note() string {
	if w.Instance.IsZero() {
		return "pool"
	}
	return "instance " + w.Instance.String()
}

func (w *Worker) environment() map[string]string {
	t, j, o := w.table, w.Job, w.Options
	env := make(map[string]string)
	maps.Copy(env, j.Env)
	maps.Copy(env, o.GetEnvVars())
	env["INSTANCE_ID"] = cmp.Or(w.Instance, w.ID).String()
	env["YR_RUNTIME_ID"] = "runtime-" + w.ID.String()
	env["YR_JOB_ID"] = string(j.ID)
	env["YR_TENANT_ID"] = string(j.Tenant)
	if j.Tenant != yr.DefaultTenant { // the data clients of all SDKs read it
		env["DATASYSTEM_TENANT_ID"] = cmp.Or(env["DATASYSTEM_TENANT_ID"], string(j.Tenant))
	}
	env["NODE_ID"] = string(t.loop.Node)
	env["HOST_IP"] = t.opt.NodeIP
	if !w.Instance.IsZero() {
		env["GRACEFUL_SHUTDOWN_TIME"] = strconv.Itoa(int(t.Grace(o).Seconds()))
	}
	if group := cmp.Or(t.opt.Capacity.Groups().NameOf(w.Bundle), o.GetResourceGroup()); group != "" {
		env["RG_NAME"] = group
	}
	if o.GetIsAsync() {
		env["YR_ASYNCIO_MAX_CONCURRENCY"] = strconv.Itoa(int(o.GetConcurrency()))
	}
	if len(j.CodePaths) > 0 && env["YR_FUNCTION_LIB_PATH"] == "" {
		env["YR_FUNCTION_LIB_PATH"] = j.CodePaths[0]
	}
	var ports []string
	for _, port := range o.GetPorts() { // a worker is a plain process, so the node's port is the worker's
		ports = append(ports, fmt.Sprintf("%s:%d:%d", strings.ToLower(port.GetProtocol()), port.GetNumber(), port.GetNumber()))
		env["YR_PORT_FORWARDINGS"] = strings.Join(ports, ";")
	}
	maps.Copy(env, scheduler.VisibleDevices(w.Plan().Devices, env))
	return env
}

// localProcess returns the process of a worker on this node, or nil.
func (t *Table) localProcess(id yr.ID) (p *localProcess) {
	if w := t.workers[id]; w != nil {
		p, _ = w.process.local()
	}
	return p
}

// Launched takes the launcher's report of a start.
func (t *Table) Launched(id yr.ID, pid int, err error) {
	p := t.localProcess(id)
	if p == nil {
		return
	}
	if err != nil {
		p.w.endCode = yr.CodeOf(err)
		p.exited(Exit{Text: err.Error(), Cause: err})
		return
	}
	p.w.pid = pid
	if !p.w.joined {
		p.w.launched = t.loop.Now()
	}
	if p.w.ending != "" { // it was stopped before it had a process
		t.opt.Launcher.Kill(id)
	}
}

// Exited takes the launcher's report of a process's end.
func (t *Table) Exited(e launch.Exit) {
	t.abandonSurvivor(e.Worker)
	if p := t.localProcess(e.Worker); p != nil {
		if e.StartError != nil && !p.w.joined {
			t.Launched(e.Worker, 0, e.StartError)
			return
		}
		p.exit = &Exit{Text: e.Text, Detail: e.Detail}
		if p.client == nil {
			p.exited(*p.exit)
		}
	}
}

func (p *localProcess) exited(e Exit) {
	if measures := p.w.table.opt.Measures; measures != nil {
		measures.Gone(p.w.ID)
	}
	if p.client != nil { // it has connected although its start was reported as failed
		p.client.Reject(errUnwanted("session", p.w.ID))
		p.client = nil
	}
	p.w.exited(e)
	_ = p.page.Close()
}

func errUnwanted(op string, worker yr.ID) error {
	return yr.E(op, yr.InstanceExited, "worker %s is not wanted any more", worker)
}

// Authenticate returns the new worker that a HELLO from the process pid names.
func (t *Table) Authenticate(h *wirepb.Hello, pid int) (*Worker, error) {
	id, err := yr.ParseID(string(h.GetWorkerId()))
	p := t.localProcess(id)
	switch {
	case err != nil:
		return nil, yr.Wrap("hello", yr.ParamInvalid, err)
	case p == nil || p.w.ending != "":
		return nil, errUnwanted("hello", id)
	case p.token != h.GetToken():
		return nil, yr.E("hello", yr.Unauthorized, "the token is not the one that worker %s was started with", id)
	case p.w.joined:
		return nil, yr.E("hello", yr.Unauthorized, "worker %s has connected already; a token is good for one session", id)
	}
	p.w.pid = cmp.Or(p.w.pid, pid) // The launcher's report can come later, but a peer is told the pid only once.
	return p.w, nil
}

// Assignment describes the worker to its process, which returns the description to a restarted daemon.
func (w *Worker) Assignment() *wirepb.WorkerAssignment {
	a := &wirepb.WorkerAssignment{
		Job: string(w.Job.ID), Tenant: string(w.Job.Tenant), Namespace: w.Job.Namespace, CodePaths: w.Job.CodePaths,
		Concurrency: max(1, w.Options.GetConcurrency()), Node: string(w.table.loop.Node), Options: w.Options,
		Create: w.Create, Restarts: w.Restarts, Priority: int64(w.Priority),
	}
	w.table.opt.Capacity.Record(&w.Claim, a)
	a.Group, a.Bundle = w.Bundle.Wire()
	if !w.Instance.IsZero() {
		a.InstanceId = w.Instance[:]
	}
	if p := w.relayed(); p != nil && p.peer != nil {
		a.Hire, a.Hirer, a.HirerTag = p.number, string(p.peer.Node), p.peer.Tag().String()
	}
	return a
}

// Connect gives a worker of Authenticate or Resume its session, and its progress page unless that is nil.
func (w *Worker) Connect(client *objects.Client, page *os.File) {
	p, _ := w.process.local()
	p.client, p.session = client, client.ID
	if page != nil {
		_ = p.page.Close()
		p.page = page
		allowCopies(page)
	}
	if !w.joined {
		w.connect()
		return
	}
	w.idleSince = w.table.loop.Now()
	w.load.Begins(w.idleSince)
	w.Changed()
	w.resendTaken()
	w.owner.WorkerResumed(w)
}

// Disconnect takes the end of a worker's session.
func (w *Worker) Disconnect(client *objects.Client) {
	p, _ := w.process.local()
	if p.client != client {
		return
	}
	p.client, p.disconnectedAt = nil, w.table.loop.Now()
	w.Changed()
	switch owner := w.owner.(type) {
	case *pool:
		owner.remove(w)
	case *relayedProcess:
		owner.relay.Left()
	}
	p.takeUnsent(client)
	if p.exit != nil {
		p.exited(*p.exit)
	} else {
		w.table.loop.Wake()
	}
}

// HandleMeasures passes on the metrics of user code.
func (w *Worker) HandleMeasures(m *wirepb.Measures) {
	if measures := w.table.opt.Measures; measures != nil {
		measures.Take(w.ID, map[string]string{"job_id": string(w.Job.ID), "instance_id": cmp.Or(w.Instance, w.ID).String()}, m.GetMeasures())
	}
}

// OpenPage returns the progress page that came with a HELLO, or nil. It accepts only memory, which never blocks a read.
func OpenPage(fd int) *os.File {
	if fd < 0 {
		return nil
	}
	var stat unix.Stat_t
	_, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0) // only memory has seals
	if err != nil || unix.Fstat(fd, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFREG {
		_ = unix.Close(fd)
		return nil
	}
	return os.NewFile(uintptr(fd), "progress page")
}
