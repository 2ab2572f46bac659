package route

import (
	"maps"
	"slices"
	"time"

	"yr/agent/launch"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// job is the lifetime tree of a driver: its sessions, pools, instances and objects.
type job struct {
	id         yr.Job
	tenant     yr.Tenant
	namespace  string
	recycle    time.Duration // idle time of a stateless worker
	maxWorkers int           // 0: no cap

	// How its workers are started; immutable.
	language    string
	interpreter string
	codePaths   []string
	dir         string
	env         map[string]string
	runtimeEnv  launch.RuntimeEnv // of functions and instances that ask for nothing else

	home   *neighbour              // where its driver is; nil: here
	nodes  map[*neighbour]struct{} // have something to do with it
	known  map[yr.Node]struct{}    // the same, and those that have ended it
	enders []*neighbour            // are told when it has ended here

	codes     map[string]*code
	pools     map[*pool]struct{}
	instances map[*instance]struct{}
	workers   int // of pools, also starting and ending ones
	ended     bool
	over      bool    // everything of it but detached instances is gone
	goodbyes  []reply // answered when everything is gone
}

const (
	defaultRecycle = 2 * time.Second
	maxRecycle     = 300 * time.Second
)

// newJob makes the job of a driver that says hello.
func (r *Router) newJob(h *wirepb.Hello) *job {
	id := yr.Job(h.GetJob())
	if id == "" {
		id = yr.NewJob()
	}
	tenant := yr.Tenant(h.GetTenant())
	if tenant == "" {
		tenant = yr.DefaultTenant
	}
	recycle := time.Duration(h.GetRecycleMs()) * time.Millisecond
	if recycle <= 0 {
		recycle = defaultRecycle
	}
	j := &job{
		id: id, tenant: tenant, namespace: h.GetNamespace(),
		recycle: min(recycle, maxRecycle), maxWorkers: max(0, int(h.GetMaxWorkers())),
		language: h.GetLanguage(), interpreter: h.GetInterpreter(), codePaths: h.GetCodePaths(),
		dir: h.GetWorkingDir(), env: h.GetEnvVars(),
		nodes:     make(map[*neighbour]struct{}),
		known:     make(map[yr.Node]struct{}),
		codes:     make(map[string]*code),
		pools:     make(map[*pool]struct{}),
		instances: make(map[*instance]struct{}),
	}
	j.runtimeEnv, _ = launch.ParseRuntimeEnv(h.GetRuntimeEnv()) // checked when the driver said it
	r.jobs[id] = j
	if h.GetRole() == uint32(yr.RoleDriver) {
		r.opt.Launcher.Warm(j.language, j.interpreter, j.env) // its first call need not wait for an interpreter
	}
	return j
}

// sayGoodbye ends the job of a driver that finalises; the answer comes when its
// processes are gone.
func (s *Session) sayGoodbye(corr uint64) {
	j := s.job
	if s.role == yr.RoleWorker {
		s.done(corr, nil)
		return
	}
	j.goodbyes = append(j.goodbyes, reply{s, corr})
	s.r.endJob(j, "its driver has finished")
	s.r.jobMayEnd(j)
}

// endJob ends everything of a job that is not detached.
func (r *Router) endJob(j *job, why string) {
	if j.ended {
		return
	}
	j.ended = true
	cause := yr.E("job "+string(j.id), yr.ScheduleCancelled, "%s", why)
	for c := range r.calls.Values() {
		if c.job != j || c.in != nil && c.in.detached() {
			continue
		}
		if c.state == callRunning {
			if c.in != nil {
				continue // ends with its instance
			}
			c.disown() // its driver has said goodbye or is gone; others may wait for the result
		}
		r.fail(c, cause)
	}
	r.groups.EndGroupsOf(groupJob{j}, "its job has ended: "+why)
	for p := range j.pools {
		for _, w := range r.workers {
			if w.pool == p {
				r.stopWorker(w, "its job has ended: "+why, true)
			}
		}
	}
	for _, w := range r.workers {
		// Its owner ends one that hosts an instance, after the instance's shutdown hook.
		if w.job == j && w.relay != nil && w.relay.instance.IsZero() && !w.relay.options.GetDetached() {
			r.stopWorker(w, "its job has ended: "+why, true)
		}
	}
	r.endElsewhere(j, why)
	for in := range j.instances {
		if !in.detached() {
			r.endInstance(in, yr.StateExited, yr.E("instance "+in.label(), yr.InstanceExited, "its job has ended: %s", why))
		}
	}
	r.groups.GiveBack(groupJob{j}, "its job has ended: "+why)
	r.jobMayEnd(j)
}

func (in *instance) detached() bool { return in.options.GetDetached() }

// jobMayEnd answers GOODBYE when only detached instances are left, and forgets
// the job when nothing is.
func (r *Router) jobMayEnd(j *job) {
	if !j.ended || j.workers > 0 || len(j.nodes) > 0 {
		return
	}
	for in := range j.instances {
		if !in.detached() {
			return
		}
	}
	j.over = true
	for _, g := range j.goodbyes {
		g.session.done(g.corr, nil)
	}
	j.goodbyes = nil
	for _, n := range j.enders {
		n.endedJob(j.id)
	}
	j.enders = nil
	if len(j.instances) > 0 {
		return
	}
	for p := range j.pools {
		delete(r.pools, p.key)
	}
	j.pools = nil
	for _, c := range j.codes {
		if n := r.names.Get(c.object); n != nil && !c.object.IsZero() {
			r.names.Unhold(n)
		}
	}
	j.codes = make(map[string]*code)
	r.names.Collect() // rings of values that only kept each other alive
	if r.jobs[j.id] == j {
		delete(r.jobs, j.id)
	}
}

// involve notes that a node has something to do with a job.
func (j *job) involve(n *neighbour) {
	j.nodes[n] = struct{}{}
	j.known[n.node] = struct{}{}
}

// JobWatch looks at one job, also when the router has forgotten it.
type JobWatch struct {
	r *Router
	j *job
}

// WatchJob finds a job that has a driver or workers here.
func (r *Router) WatchJob(id yr.Job) (JobWatch, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	j := r.jobs[id]
	return JobWatch{r, j}, j != nil
}

// Nodes are the others that have had something to do with the job, as far as this one knows.
func (w JobWatch) Nodes() []yr.Node {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	return slices.Sorted(maps.Keys(w.j.known))
}

// Over reports whether everything of the job has ended, but for detached instances.
func (w JobWatch) Over() bool {
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	return w.j.over
}
