// Package launch turns "I need a worker" into a process.
//
// How that is done is its language's to say (see the package language): workers are forked
// from a template, a warm process of which there is one for each exec-time environment, or
// are programs of their own. DESIGN.md tells why each worker is a child of the daemon all
// the same, and why its exit status is exact.
package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/codecopy"
	"yr/agent/launch/language"
	"yr/agent/launch/layer"
	"yr/agent/launch/memory"
	"yr/agent/launch/protect"
	"yr/pkg/config"
	"yr/pkg/descriptors"
	"yr/pkg/packages"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// Time limits. A template imports the SDK, which on a cold disk takes seconds;
// a fork takes milliseconds, so ten seconds mean that it hangs.
const (
	startTimeout = 30 * time.Second
	forkTimeout  = 10 * time.Second

	startTries   = 3                      // of an interpreter that a signal kills while it starts
	preloadTime  = 5 * time.Second        // an interpreter that dies sooner may have died of what it preloaded
	firstBackoff = 100 * time.Millisecond // between two tries to start a template
	lastBackoff  = 10 * time.Second

	idleTemplate = 2 * time.Minute // a template for a special environment ends after this
	maxTemplates = 16              // of an account; further ones end as soon as their queue is empty
	maxBatch     = 16              // workers forked for one message: the first waits for the last
)

// Options say where workers connect and write. They are immutable after New.
type Options struct {
	Socket string // where workers open their session
	LogDir string // runtime-<worker>.out and .err
	RunDir string // <worker>.json while a worker lives
	Log    zerolog.Logger
	Logs   config.WorkerLogs // zero: workers' logs have no limit

	// SocketOf returns the socket of a tenant's plain workers, or "" if they use Socket. It may be nil.
	SocketOf func(yr.Tenant) (string, error)

	// Env is what templates inherit, as in os.Environ; nil means the daemon's own.
	Env []string

	// Languages are those that workers can have. The first is that of a Spec that names none.
	Languages []language.Language
	// SharedDirs is where workers find directories that they share by name.
	SharedDirs string
	// Unpack returns the directory with the files of a package, which may take its time; nil: there are no packages.
	Unpack func(ctx context.Context, tenant yr.Tenant, uri string, owner packages.Owner) (string, error)
	// Space is the disk whose reserve containers and logs must leave alone. It may be nil.
	Space *space.Disk

	// Memory says how much real memory the node has left; nil: no worker is ended for lack of it.
	Memory func() memory.Node

	Cgroups    *cgroup.Tree // opened; nil: workers have no limits, and there are no containers
	Limits     config.Limits
	Containers Containers
	Tenants    Tenants

	// OnStarted is called once for each Start (before Close): with the pid, or with an *yr.Error.
	// OnExit is called once for each worker that OnStarted gave a pid, or that was
	// adopted, and never before OnStarted. Both are called without any lock held,
	// from the launcher's goroutines; they must not block.
	OnStarted func(worker yr.ID, pid int, err error)
	OnExit    func(Exit)

	// OnWaiting is told what a worker waits for before it can start, again and again; may be nil.
	OnWaiting func(worker yr.ID, why string)

	// StartTimeout and ForkTimeout bound how long a template may take to come up and
	// to answer; zero means 30 s and 10 s.
	StartTimeout, ForkTimeout time.Duration
}

// Spec describes one worker.
type Spec = language.Spec

// Survivor is a worker that an earlier daemon started and that still runs.
type Survivor struct {
	Worker yr.ID
	PID    int
	Job    yr.Job
	Note   string
}

// Launcher starts, watches and ends workers. Its methods are safe for
// concurrent use, and all but Open, Close and Survivors return at once.
type Launcher struct {
	opt     Options
	own     *account // has Options.Env and Options.Languages
	oom     *oomCounter
	dirs    *dirs
	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	running sync.WaitGroup // goroutines of templates and workers
	entered chan struct{}  // a worker has begun to run

	mu        sync.Mutex
	closed    bool
	templates map[templateKey]*template
	pids      map[int]bool      // of templates and spares: these are reaped by their owner
	workers   map[yr.ID]*worker // from Start or Adopt to the exit
	byPID     map[int]*worker   // those that run
	unnamed   int               // children being made whose pid is not known here yet
	spares    []*spare          // the oldest first

	// These are guarded by mu too.
	views          []weak.Pointer[protect.View] // of all accounts, also replaced ones
	watchesMachine bool

	comparer codecopy.Comparer
	accounts sync.Map // *account by yr.Tenant
	heldTmps sync.Map // by path, the locked *os.File of each temporary folder of a tenant
	homes    homeCache

	refilling sync.Mutex // held from counting spares until a new one is among them; before mu

	layers         *layer.Store
	layersOnce     sync.Once // opens layers
	containerWatch sync.Once // starts watchContainerDisks with the first container

	warnedOfShortage time.Time // owned by watchMemory

	logTenants sync.Map // a worker's ID as a string: its yr.Tenant, until its logs are removed
}

// New returns a launcher that has done nothing yet.
func New(opt Options) *Launcher {
	if opt.StartTimeout == 0 {
		opt.StartTimeout = startTimeout
	}
	if opt.ForkTimeout == 0 {
		opt.ForkTimeout = forkTimeout
	}
	if opt.Env == nil {
		opt.Env = os.Environ()
	}
	l := &Launcher{
		opt:       opt,
		own:       &account{env: language.ParseEnv(opt.Env)},
		dirs:      newDirs(opt.SharedDirs, opt.Log),
		entered:   make(chan struct{}, 1),
		templates: map[templateKey]*template{},
		pids:      map[int]bool{},
		workers:   map[yr.ID]*worker{},
		byPID:     map[int]*worker{},
	}
	l.openLanguages(l.own, opt.Languages)
	return l
}

// Open makes this process the subreaper of its descendants, and the directories.
// Its context is not kept.
func (l *Launcher) Open(context.Context) error {
	for _, dir := range []string{l.opt.LogDir, l.opt.RunDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return yr.Wrap("open launcher", yr.Internal, err)
		}
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return yr.Wrap("become subreaper", yr.Internal, err)
	}
	l.oom = newOOMCounter()
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.dirs.inherit()
	l.Layers() // retains the images of sandboxes before any is evicted
	l.removeLeftovers()
	l.running.Go(l.sweep)
	l.running.Go(l.patrol)
	l.running.Go(l.tendLogs)
	l.watchMachine() // for the workers of an earlier daemon, like the next lines
	for _, tmp := range l.storedTmps() {
		l.holdTmp(tmp)
	}
	if l.opt.Memory != nil {
		l.running.Go(l.watchMemory)
	}
	return nil
}

// Close kills every worker and template and waits until they are gone. Whoever
// wants workers to end gracefully has asked them before.
func (l *Launcher) Close(ctx context.Context) error {
	l.mu.Lock()
	if l.closed || l.cancel == nil {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	groups := make([]int, 0, len(l.byPID))
	for pid, w := range l.byPID {
		groups = append(groups, pid)
		w.kill()
	}
	l.mu.Unlock()
	l.cancel() // templates end and fail what they had not started
	done := make(chan struct{})
	go func() {
		l.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return yr.Wrap("close launcher", yr.Internal, context.Cause(ctx))
	}
	l.dirs.expire()
	defer l.closeAccounts()
	return awaitOrphans(ctx, groups)
}

// Start asks for a worker. It never blocks; OnStarted tells how it went.
func (l *Launcher) Start(spec Spec) {
	want, _ := ParseRuntimeEnv(spec.RuntimeEnv) // prepare reports the error
	w := &worker{spec: spec, account: l.own, limits: l.limitsOf(&spec, &want)}
	w.recorded, w.grouped = make(chan struct{}), make(chan struct{})
	contained := want.Contained() || l.opt.Containers.IsolateTenants
	needsPreparing := spec.RuntimeEnv != "" || spec.DriverElsewhere || contained || l.mayHaveAccount(spec.Tenant)
	if !needsPreparing {
		w.spec.Env = expandVariables(l.own.env, spec.Env)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, twice := l.workers[spec.Worker]; twice {
		l.refuse(w, yr.E("start worker", yr.ParamInvalid, "worker %s is already there", spec.Worker))
		return
	}
	if needsPreparing && !l.closed && l.ctx != nil {
		ctx, cancel := context.WithCancel(l.ctx)
		w.cancel = cancel
		l.workers[spec.Worker] = w
		l.running.Go(func() {
			defer cancel()
			if contained {
				l.linkLogs(w)
				l.startContained(ctx, w, &want)
			} else {
				l.prepare(ctx, w)
			}
		})
		return
	}
	l.workers[spec.Worker] = w
	if err := l.make(w, nil); err != nil {
		delete(l.workers, spec.Worker)
		l.refuse(w, err)
	}
}

// make has the process of w made, now that all it needs is there. It takes the packages that
// it is to keep in use, if any. l.mu is held.
func (l *Launcher) make(w *worker, packages *os.File) error {
	if l.closed || l.ctx == nil {
		return yr.Wrap("start worker", yr.Finalized, errClosed)
	}
	const each = 2 // a worker's connection, and the page of its progress
	if err := descriptors.Check("start worker", descriptors.ForWorker+each*uint64(max(0, w.spec.Connecting))); err != nil {
		return err
	}
	speaks, err := w.account.language(w.spec.Language)
	if err != nil {
		return err
	}
	w.account.expandPaths(&w.spec)
	o := l.order(w)
	if err := l.useTenantSocket(w.spec.Tenant, &o); err != nil {
		return err
	}
	if err := speaks.Order(&w.spec, &o); err != nil {
		return err
	}
	w.order = o
	if ahead, ok := speaks.(language.Ahead); ok {
		l.running.Go(func() { l.startAhead(ahead, w) })
		return nil
	}
	forked, ok := speaks.(language.Forked)
	if !ok || len(o.Command) > 0 {
		l.running.Go(func() { l.execute(w, packages) })
		return nil
	}
	t := l.templateFor(w.account, forked, &w.spec, packages)
	w.template = t
	t.queue = append(t.queue, w)
	t.poke()
	return nil
}

// Warm starts a template ahead of need, if the language has one.
func (l *Launcher) Warm(tenant yr.Tenant, name, interpreter string, env map[string]string) {
	spec := Spec{Language: name, Interpreter: interpreter, Env: maps.Clone(env)}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed || l.ctx == nil || l.opt.Containers.IsolateTenants:
	case !l.mayHaveAccount(tenant):
		l.warm(l.own, &spec)
	default:
		l.running.Go(func() {
			if a, err := l.account(tenant); err == nil { // the first worker reports an error
				l.mu.Lock()
				defer l.mu.Unlock()
				l.warm(a, &spec)
			}
		})
	}
}

// warm is called with l.mu held.
func (l *Launcher) warm(a *account, spec *Spec) {
	speaks, err := a.language(spec.Language)
	forked, ok := speaks.(language.Forked)
	if err != nil || !ok || l.closed {
		return
	}
	a.expandPaths(spec)
	l.templateFor(a, forked, spec, nil).poke()
}

// Kill ends a worker's whole process group with SIGKILL. One that is not there
// any more is ignored; one that is still waiting to start is not started.
func (l *Launcher) Kill(id yr.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.workers[id]
	if w == nil {
		return
	}
	w.killed = true
	switch {
	case w.pid != 0:
		w.kill()
	case w.cancel != nil:
		w.cancel() // furnish tells
	case w.template != nil && w.template.forget(w):
		delete(l.workers, id)
		l.refuse(w, yr.E("start worker", yr.ScheduleCancelled, "worker %s was killed before it started", id))
	}
}

// Adopt watches a worker that an earlier daemon started.
func (l *Launcher) Adopt(id yr.ID, pid int) error {
	const op = "adopt worker"
	w := &worker{spec: Spec{Worker: id}, account: l.own, pid: pid}
	if err := w.open(); err != nil {
		return yr.Wrap(op, yr.InstanceNotFound, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		w.release()
		return yr.Wrap(op, yr.Finalized, errClosed)
	}
	if _, twice := l.workers[id]; twice {
		w.release()
		return yr.E(op, yr.ParamInvalid, "worker %s is already there", id)
	}
	if f, err := readRunFile(l.runPath(id)); err == nil {
		l.dirs.adopt(id, f.OwnDir, f.SharedDir)
		w.spec.Need = yr.Resources{yr.Memory: yr.Amount(f.Memory)}
		w.limits, w.confinement, w.unseparated = f.Limits, f.Confinement, f.Unseparated
	}
	if w.confinement != nil && l.opt.Cgroups != nil {
		l.opt.Containers.Images.Retain(w.confinement.Digest)
		w.retainPackages()
		l.adoptLayer(w)
		if err := errors.Join(l.serveContainer(w), l.copyOutput(w)); err != nil {
			w.why = "its container's socket or output could not be opened again: " + err.Error()
			w.kill()
		}
	}
	l.workers[id] = w
	l.admit(w)
	l.running.Go(func() { l.watch(w) })
	return nil
}

var errClosed = errors.New("the launcher is closed")

// language finds one by its name.
func (a *account) language(name string) (language.Language, error) {
	known := make([]string, len(a.languages))
	for i, speaks := range a.languages {
		if speaks.Name() == name || name == "" {
			return speaks, nil
		}
		known[i] = speaks.Name()
	}
	return nil, yr.E(fmt.Sprintf("language %q", name), yr.UserCodeLoad, "this node has no workers for it; it has those for %s", cmp.Or(strings.Join(known, ", "), "none"))
}

// Knows says why there can be no workers in a language; nil: there can.
func (l *Launcher) Knows(name string) error {
	_, err := l.own.language(name)
	return err
}

// Match finds the interpreter for the workers of a program on another machine, if their
// language has code that only travels between equal versions. It may take seconds.
func (l *Launcher) Match(ctx context.Context, tenant yr.Tenant, name, interpreter, version string) string {
	if l.opt.Containers.IsolateTenants { // matching runs the program that a tenant names
		return interpreter
	}
	a, err := l.account(tenant)
	if err != nil { // the first worker reports it
		return interpreter
	}
	if speaks, err := a.language(name); err == nil {
		if m, ok := speaks.(language.Matcher); ok {
			return m.Match(ctx, interpreter, version)
		}
	}
	return interpreter
}

// templateFor returns the template that forks the worker of spec, new if need be. It takes the
// packages that the template stands in, if any. l.mu is held.
func (l *Launcher) templateFor(a *account, speaks language.Forked, spec *Spec, packages *os.File) *template {
	from := speaks.Template(spec)
	from.Ordinary = from.Ordinary && a == l.own // a node may have many tenants
	key := templateKey{a, a.view.Load(), speaks.Name(), from.Key}
	if t := l.templates[key]; t != nil {
		if packages != nil {
			_ = packages.Close() // the template holds them already
		}
		return t
	}
	t := newTemplate(l, speaks, key, from)
	t.packages = packages
	siblings := 0
	for other := range l.templates {
		if other.account == a {
			siblings++
		}
	}
	t.transient = siblings >= maxTemplates
	l.templates[key] = t
	l.running.Go(t.run)
	return t
}

// refuse tells, from another goroutine because callers hold locks, that w will not
// start. l.mu is held.
func (l *Launcher) refuse(w *worker, err error) {
	if !l.closed {
		l.running.Go(func() {
			l.removeRunFile(w.spec.Worker)
			l.dirs.release(w.spec.Worker)
			l.opt.OnStarted(w.spec.Worker, 0, err)
		})
	}
}
