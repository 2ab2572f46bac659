// Package jobs owns the jobs that a node works for, and their code.
//
// A job is the lifetime of a driver and of all that it starts. Its home is the driver's node. Other nodes keep a
// mirror, and pass the job's end on to the nodes that they have involved. All methods need the loop's lock.
package jobs

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

// The default and the limit of Config.Recycle.
const (
	DefaultRecycle = 2 * time.Second
	MaxRecycle     = 300 * time.Second
)

// Config is how a job's workers are started.
type Config struct {
	Namespace   string
	Priority    int           // the weight of its share, as in package fair
	Recycle     time.Duration // the idle time after which a pool worker exits
	MaxWorkers  int           // of pools; 0: no limit
	Language    string
	Interpreter string
	Version     string // of the driver's language
	CodePaths   []string
	Dir         string
	Env         map[string]string
	RuntimeEnv  launch.RuntimeEnv
}

// Part is a kind of thing that belongs to a job.
type Part int

// A job that has ended is over when its workers and instances are gone, and forgotten when its detached instances are.
const (
	Driver Part = iota
	Worker
	Instance
	DetachedInstance
)

// Job is one job.
type Job struct {
	ID     yr.Job
	Tenant yr.Tenant
	Config

	table  *Table
	home   *peers.Peer          // nil: this node
	active map[*peers.Peer]bool // peers that work for the job
	nodes  map[yr.Node]bool     // peers that have ever worked for it
	parts  [DetachedInstance + 1]int
	codes  map[string]*Code
	ended  bool
	over   bool
	onOver []func()

	endIsAssumed bool // only Driverless has ended it, so its program may still run on another node

	packages map[string]bool // URIs that its functions and instances name
}

// Table is the set of jobs.
type Table struct {
	loop      *loop.Loop
	peers     *peers.Table
	objects   *objects.Table
	functions Functions
	jobs      map[yr.Job]*Job
}

// New returns an empty table. functions may be nil.
func New(l *loop.Loop, p *peers.Table, o *objects.Table, functions Functions) *Table {
	return &Table{loop: l, peers: p, objects: o, functions: functions, jobs: make(map[yr.Job]*Job)}
}

// Len is the number of jobs.
func (t *Table) Len() int { return len(t.jobs) }

// All yields the jobs.
func (t *Table) All() iter.Seq[*Job] { return maps.Values(t.jobs) }

// Get returns a job, or nil.
func (t *Table) Get(id yr.Job) *Job { return t.jobs[id] }

// Placeholder returns an unlisted job, for an instance whose job is not known yet.
func (t *Table) Placeholder() *Job { return &Job{table: t} }

// Description is a HELLO or a JobInfo.
type Description interface {
	GetJob() string
	GetTenant() string
	GetNamespace() string
	GetRecycleMs() int64
	GetMaxWorkers() int64
	GetPriority() int64
	GetLanguage() string
	GetInterpreter() string
	GetLanguageVersion() string
	GetCodePaths() []string
	GetWorkingDir() string
	GetEnvVars() map[string]string
	GetRuntimeEnv() string
}

// ConfigOf reads a description.
func ConfigOf(m Description) Config {
	recycle := time.Duration(m.GetRecycleMs()) * time.Millisecond
	if recycle <= 0 {
		recycle = DefaultRecycle
	}
	env, _ := launch.ParseRuntimeEnv(m.GetRuntimeEnv()) // ResolveHello has checked it
	return Config{
		Namespace: m.GetNamespace(), Recycle: min(recycle, MaxRecycle), MaxWorkers: max(0, int(m.GetMaxWorkers())),
		Language: m.GetLanguage(), Interpreter: m.GetInterpreter(), Version: m.GetLanguageVersion(), CodePaths: m.GetCodePaths(),
		Dir: m.GetWorkingDir(), Env: m.GetEnvVars(), RuntimeEnv: env, Priority: int(m.GetPriority()),
	}
}

// Ensure returns the described job. If it is new, this node is its home.
func (t *Table) Ensure(m Description) *Job {
	j := t.jobs[yr.Job(m.GetJob())]
	if j == nil {
		j = &Job{
			ID: cmp.Or(yr.Job(m.GetJob()), yr.NewJob()), Tenant: cmp.Or(yr.Tenant(m.GetTenant()), yr.DefaultTenant), Config: ConfigOf(m),
			table: t, active: make(map[*peers.Peer]bool), nodes: make(map[yr.Node]bool), codes: make(map[string]*Code),
		}
		for t.jobs[j.ID] != nil { // a random name has only 32 bits
			j.ID = yr.NewJob()
		}
		t.jobs[j.ID] = j
	}
	return j
}

// Mirror returns the job that a peer describes.
func (t *Table) Mirror(sender *peers.Peer, m *wirepb.JobInfo) *Job {
	j := t.jobs[yr.Job(m.GetJob())]
	if j == nil {
		j = t.Ensure(m)
		j.home = cmp.Or(t.homeOf(m), sender)
		return j
	}
	if hadOnlyDetached := j.home == nil && j.ended && m.GetHome() != t.loop.Tag.String(); hadOnlyDetached {
		j.home = cmp.Or(t.homeOf(m), sender)
	}
	if j.home != nil {
		j.ended, j.over = false, false                       // its home was unreachable for a while
		if j.Version == "" && m.GetLanguageVersion() != "" { // after a restart, only a worker has described the job
			j.Config = ConfigOf(m)
		}
		if t.homeOf(m) == sender { // AssumeHome may have chosen a node that only made nested calls
			j.home = sender
		}
	}
	return j
}

// Recover returns a job for which a peer has worked since before this daemon's restart.
func (t *Table) Recover(p *peers.Peer, m *wirepb.JobInfo) *Job {
	j := t.Ensure(m)
	if j.parts[Driver] == 0 {
		j.home = cmp.Or(j.home, t.homeOf(m))
	}
	j.Involve(p)
	return j
}

// Driverless returns the job of a detached instance. It counts as ended unless this node knows that it runs.
func (t *Table) Driverless(m *wirepb.JobInfo) *Job {
	j := t.Ensure(m)
	if !j.ended && j.parts[Driver] == 0 && j.home == nil {
		j.ended, j.endIsAssumed = true, true
	}
	return j
}

func (t *Table) homeOf(m *wirepb.JobInfo) *peers.Peer {
	tag, _ := yr.ParseTag(m.GetHome()) // no peer has the zero tag
	return t.peers.ByTag(tag)
}

// ResyncMirrors sends a restarted peer its jobs that this node works for.
func (t *Table) ResyncMirrors(p *peers.Peer) {
	for _, j := range t.jobs {
		if j.home == p {
			p.Send(wire.JobKept, 0, j.Info())
		}
	}
}

// ResyncEnds repeats the ends of jobs that a restarted peer has not confirmed.
func (t *Table) ResyncEnds(p *peers.Peer) {
	for _, j := range t.jobs {
		if j.ended && !j.endIsAssumed && j.active[p] {
			p.Send(wire.JobEnd, 0, &wirepb.JobEnd{Job: string(j.ID), Reason: "its job has ended"})
		}
	}
}

// Info describes the job to a peer.
func (j *Job) Info() *wirepb.JobInfo {
	home := j.table.loop.Tag
	if j.home != nil {
		home = j.home.Tag()
	}
	return &wirepb.JobInfo{
		Job: string(j.ID), Tenant: string(j.Tenant), Namespace: j.Namespace, Language: j.Language, Interpreter: j.Interpreter,
		CodePaths: slices.Clone(j.CodePaths), WorkingDir: j.Dir, EnvVars: maps.Clone(j.Env), LanguageVersion: j.Version,
		Priority:  int64(j.Priority),
		RecycleMs: j.Recycle.Milliseconds(), MaxWorkers: int64(j.MaxWorkers), Home: home.String(), RuntimeEnv: j.RuntimeEnv.String(),
	}
}

// optionNames has the spellings that differ from Python's, by language.
var optionNames = map[string]map[string]string{
	"cpp": {"retry_times": "retryTimes", "recover_retry_times": "recoverRetryTimes"},
	"go": {
		"retry_times": "RetryTimes", "recover_retry_times": "RecoverRetryTimes", "retry_items": "ItemOptions.Retry",
		"max_instances": "MaxInstances", "max_task_instance_num": "Options.MaxWorkers", "yr.get_instance": "yr.Find",
	},
}

// OptionName returns, for messages, what the job's language calls an option or a function of Python's.
func (j *Job) OptionName(python string) string {
	return cmp.Or(optionNames[j.Language][python], python)
}

// LanguageOf returns the language of the job's workers with these options.
func (j *Job) LanguageOf(o *wirepb.Options) string { return cmp.Or(o.GetLanguage(), j.Language) }

// Owner returns whose share a worker with these options counts against. queue identifies a pool.
func (j *Job) Owner(o *wirepb.Options, queue string) fair.Owner {
	return fair.Owner{Tenant: j.Tenant, Account: cmp.Or(o.GetAccount(), string(j.ID)), Priority: j.Priority, Queue: queue}
}

// Home returns the driver's node, or nil if that is this node.
func (j *Job) Home() *peers.Peer { return j.home }

// AssumeHome makes the owner of a recovered worker the job's home, if nothing else is known about the job.
func (j *Job) AssumeHome(p *peers.Peer) {
	if j.home == nil && len(j.active) == 0 && j.parts[Driver] == 0 {
		j.home = p
	}
}

// AddDriver makes this node the job's home, even if a worker that resumed earlier has suggested another.
func (j *Job) AddDriver() {
	j.home = nil
	j.Add(Driver, 1)
}

// Involve records that a peer works for the job.
func (j *Job) Involve(p *peers.Peer) { j.active[p], j.nodes[p.Node] = true, true }

// MirroredBy records that a peer has this node as the job's home. That peer is therefore not the home itself.
func (j *Job) MirroredBy(p *peers.Peer) {
	if j.home == p {
		j.home = nil
	}
	j.Involve(p)
}

// PeerDone records that a peer has nothing left of the job.
func (j *Job) PeerDone(p *peers.Peer) { delete(j.active, p) }

// FinishWithoutUnreachable lets an ended job finish before unreachable peers have confirmed its end.
func (j *Job) FinishWithoutUnreachable() {
	if j.ended && len(j.active) > 0 {
		maps.DeleteFunc(j.active, func(p *peers.Peer, _ bool) bool { return p.Unreachable() })
		j.TryFinish()
	}
}

// Nodes returns the peers that have ever worked for the job.
func (j *Job) Nodes() []yr.Node { return slices.Sorted(maps.Keys(j.nodes)) }

// ForgetNode takes a node that has ended long ago out of Nodes.
func (j *Job) ForgetNode(node yr.Node) { delete(j.nodes, node) }

// NodeCount is the number of nodes that work for the job, as far as this one knows.
func (j *Job) NodeCount() int { return 1 + len(j.active) }

// Add changes the number of the job's parts of one kind. After a removal, the caller calls TryFinish.
func (j *Job) Add(part Part, delta int) { j.parts[part] += delta }

// Count returns the number of the job's parts of one kind.
func (j *Job) Count(part Part) int { return j.parts[part] }

// End marks the job as ended. The caller stops its parts.
func (j *Job) End() { j.ended, j.endIsAssumed = true, false }

// EndOnPeers has the peers stop their parts of the job.
func (j *Job) EndOnPeers(reason string) {
	for p := range j.active {
		p.Send(wire.JobEnd, 0, &wirepb.JobEnd{Job: string(j.ID), Reason: reason})
	}
}

// Ended reports whether the driver has finished or is gone.
func (j *Job) Ended() bool { return j.ended }

// Over reports whether only detached instances are left of the job.
func (j *Job) Over() bool { return j.over }

// WhenOver has TryFinish call f.
func (j *Job) WhenOver(f func()) { j.onOver = append(j.onOver, f) }

// TryFinish marks an ended job as over, and forgets it, when the respective parts are gone.
func (j *Job) TryFinish() {
	if !j.ended || j.parts[Worker]+j.parts[Instance]+len(j.active) > 0 {
		return
	}
	j.over = true
	for _, f := range j.onOver {
		f()
	}
	j.onOver = nil
	if j.parts[DetachedInstance] > 0 {
		return
	}
	for _, c := range j.codes {
		c.drop()
	}
	j.table.objects.CollectCycles()
	if j.table.jobs[j.ID] == j {
		delete(j.table.jobs, j.ID)
	}
}
