// Package instances owns the instances whose home is this node, and proxies for those of other nodes.
//
// An instance is user code with state, on a worker of its own. Its home has its mailbox and its name, restarts it, and
// moves it during a drain. All methods need the loop's lock.
package instances

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/groups"
	"yr/agent/jobs"
	"yr/agent/keys"
	"yr/agent/loop"
	"yr/agent/names"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Keys is the data system, in which instances save their state.
type Keys interface {
	Ask(what keys.What, tenant yr.Tenant, names [][]byte, ttl time.Duration, done func([]keys.Outcome, error))
}

// Options configure a Table.
type Options struct {
	Peers    *peers.Table
	Objects  *objects.Table
	Capacity *capacity.Ledger
	Jobs     *jobs.Table
	Calls    *calls.Table
	Workers  *workers.Table
	Names    *names.Client
	Keys     Keys
	Records  Records // nil: no instance outlives its home

	RequireRelease func(feature, release string) error // fails while some node is older; may be nil
}

// Table is the set of instances.
type Table struct {
	loop *loop.Loop
	opt  Options

	instances map[yr.ID]*Instance
	named     map[names.Key]*Instance
	proxies   map[yr.ID]*Instance
	bound     peers.State[bindings]
	timers    loop.Timers[*Instance]
	draining  bool
	restarts  uint64
	past      past
}

// New returns an empty table.
func New(l *loop.Loop, opt Options) *Table {
	return &Table{
		loop: l, opt: opt, instances: make(map[yr.ID]*Instance), named: make(map[names.Key]*Instance), proxies: make(map[yr.ID]*Instance),
		bound: peers.NewState(opt.Peers, func(*peers.Peer) *bindings { return &bindings{proxies: make(map[yr.ID]*Instance)} }),
	}
}

// Len is the number of instances whose home is this node.
func (t *Table) Len() int { return len(t.instances) }

// Get returns an instance whose home is this node, or nil.
func (t *Table) Get(id yr.ID) *Instance { return t.instances[id] }

func (t *Table) add(in *Instance) {
	t.instances[in.id] = in
	in.tickIn(0)
	in.job.Add(in.part(), 1)
	in.holdHandleObject()
}

// remove reports whether the instance was listed.
func (t *Table) remove(in *Instance) bool {
	if t.instances[in.id] != in {
		return false
	}
	delete(t.instances, in.id)
	t.timers.Stop(&in.timer)
	in.demand.Cancel()
	in.job.Add(in.part(), -1)
	in.releaseHandleObject()
	return true
}

// Existing checks the ID in a CREATE. After a restart, a resent CREATE finds the instance that its worker has reported.
func (t *Table) Existing(s *calls.Caller, id yr.ID) (*Instance, error) {
	in := t.instances[id]
	switch {
	case in == nil:
	case in.options == nil: // a handle was bound before its creator came back
	case !t.loop.Recovering() || in.job != s.Job:
		return nil, fmt.Errorf("there is an instance %s already", id)
	case in.worker == nil || in.state.Ended():
	case in.unconstructed:
		in.setState(yr.StateExited, "it is made again")
		in.worker.Stop(in.reason)
	default:
		return in, nil
	}
	return nil, nil
}

// Create adds an instance for a CREATE whose options are resolved. If invalid is not nil, it fails with that error.
// prepare may be nil. It gets the constructor's call before that is submitted.
func (t *Table) Create(
	s *calls.Caller, id yr.ID, code *jobs.Code, m *wirepb.Create, invalid error, prepare func(*calls.Call),
) (*Instance, error) {
	o := m.GetOptions()
	m.CodeId, m.Name, m.Language = code.ID, cmp.Or(m.GetName(), code.Name), o.GetLanguage()
	o.Namespace = cmp.Or(o.GetNamespace(), s.Job.Namespace)
	wantsUpgrade := takeUpgradeOption(o)
	in, err := t.create(s, id, s.Job, code, m)
	if err != nil {
		return nil, err
	}
	in.watch(s)
	if ms := o.GetScheduleTimeoutMs(); ms >= 0 {
		in.scheduleBy = t.loop.Now().Add(wire.Milliseconds(ms))
	}
	if invalid != nil {
		in.fail(yr.StateScheduleFailed, invalid)
		return in, nil
	}
	if prepare != nil {
		prepare(in.constructor)
	}
	in.prepareRecord(m)
	if in.wantsUpgrade = wantsUpgrade; wantsUpgrade {
		if err := in.checkUpgradeRequest(); err != nil {
			in.record = nil
			in.fail(yr.StateScheduleFailed, err)
			return in, nil
		}
	}
	in.begin()
	return in, nil
}

// maxKeptByWorker bounds the code and the arguments that a worker keeps of its instance. SDKs pass larger ones as objects.
const maxKeptByWorker = 1 << 20

func (t *Table) create(s *calls.Caller, id yr.ID, j *jobs.Job, code *jobs.Code, m *wirepb.Create) (*Instance, error) {
	in := t.newInstance(id, j)
	if err := in.define(s, code, m); err != nil {
		return nil, err
	}
	if previous := t.instances[id]; previous != nil {
		in.replace(previous)
	} else {
		t.add(in)
	}
	return in, nil
}

// define gives the instance the options and the constructor of a CREATE.
func (in *Instance) define(s *calls.Caller, code *jobs.Code, m *wirepb.Create) (err error) {
	in.describe(m.GetOptions(), m)
	kept := &wirepb.Create{
		InstanceId: in.id[:], CodeId: m.GetCodeId(), Name: in.class, Language: m.GetLanguage(), Options: in.options, Descriptor_: in.descriptor,
	}
	if in.restartable() && len(code.Blob)+len(m.GetArgs()) <= maxKeptByWorker {
		kept.Code, kept.Symbol, kept.Args = code.Blob, code.Symbol, m.GetArgs()
		kept.Deps, kept.Nvals, kept.ArgsBlob = m.GetDeps(), m.GetNvals(), m.GetArgsBlob()
		if !code.Object.IsZero() {
			kept.CodeObject = code.Object[:]
		}
	}
	in.encoded, err = proto.Marshal(kept)
	if err != nil {
		return yr.Wrap("create "+in.class, yr.ParamInvalid, err)
	}
	in.constructor, err = in.table.opt.Calls.NewConstructor(s, in.id, in.job, constructor{mailbox{in}}, code, m)
	if err != nil {
		return err
	}
	in.constructor.SaveArguments() // its creator may release them, and repeats the CREATE after a crash
	if in.restartable() && in.options.GetEndWithHandles() {
		in.blueprint = &blueprint{message: m, code: code}
	}
	return nil
}

// replace lists the instance of a resent CREATE, and takes over the handles and calls that have arrived before it.
func (in *Instance) replace(previous *Instance) {
	in.table.remove(previous)
	in.table.add(in)
	in.watchers, in.handles.uncounted = previous.watchers, previous.handles.uncounted
	previous.watchers, previous.aliasOf = nil, in
	if in.table.named[in.nameKey()] == previous {
		delete(in.table.named, in.nameKey())
	}
	previous.transferCalls(in)
}

// selfContained reports whether an instance can be created again when all objects are gone.
func selfContained(m *wirepb.Create) bool {
	return len(m.GetDeps()) == 0 && len(m.GetCodeObject()) == 0
}

// enqueue has a worker started for an instance whose constructor has its arguments.
func (t *Table) enqueue(in *Instance) {
	in.setState(yr.StateScheduling, "it waits for resources")
	in.enqueued = true
	if in.options.GetPlacement() != "" && !t.loop.Recovering() { // resources may be promised to it
		in.demand.TryStart()
	}
	in.demand.Raise()
}

// EndJob terminates the instances of a job that are not detached.
func (t *Table) EndJob(j *jobs.Job, reason string) {
	if j.Count(jobs.Instance) > 0 {
		t.terminate(reason, func(in *Instance) bool { return in.job == j && !in.options.GetDetached() })
	}
}

// EndGroup terminates the instances in a resource group.
func (t *Table) EndGroup(group groups.Key, reason string) {
	reason = fmt.Sprintf("resource group %q: %s", group.Name, reason)
	isMember := func(in *Instance) bool {
		return in.options.GetResourceGroup() == group.Name && in.job.Tenant == group.Tenant
	}
	t.terminate(reason, func(in *Instance) bool { return isMember(in) && !in.lastWorker.IsZero() })
	t.terminate(reason+", before the instance had started", isMember)
}

// EndAll terminates every instance.
func (t *Table) EndAll(reason string) { t.terminate(reason, func(*Instance) bool { return true }) }

// EndOn terminates the instance on a worker, and reports whether there is a live one whose home is this node.
func (t *Table) EndOn(w *workers.Worker, reason string) bool {
	o, ok := w.OwnedBy().(owner)
	if !ok || o.in.state.Ended() {
		return false
	}
	o.in.terminate(yr.InstanceExited, reason)
	return true
}

func (t *Table) terminate(reason string, match func(*Instance) bool) {
	for _, in := range t.instances {
		if match(in) {
			in.terminate(yr.InstanceExited, reason)
		}
	}
}
