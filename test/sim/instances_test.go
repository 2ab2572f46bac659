package sim

// Recoverable instances: they live through the faults. Some belong to a program, and others are detached and are found
// by name on any node.

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "yr/sdk/go/yr"
)

type instanceLoad struct {
	*simulation

	mu        sync.Mutex
	instances []*recoverable // a lost one is replaced
}

type recoverable struct {
	number   int
	detached bool
	creator  *program
	handle   *sdk.Instance
	newest   visit // of the acknowledged calls
}

// visit is the result of a call.
type visit struct {
	Instance, Call int // the arguments of the constructor and of the call
	Process        int // rises with every restart
	Count          int // calls in that process
}

func (v visit) after(other visit) bool {
	return v.Process > other.Process || v.Process == other.Process && v.Count > other.Count
}

// visitor is the class of recoverable instances.
type visitor struct {
	*worker
	last   visit
	born   time.Time
	exited atomic.Pointer[time.Time]
}

// visitors has the newest visitor of each instance, by its number. Each simulation has a process of its own.
var visitors sync.Map

func newVisitor(w *worker, number int) *visitor {
	v := &visitor{worker: w, last: visit{Instance: number, Process: w.pid}, born: time.Now()}
	context.AfterFunc(w.ctx, func() {
		now := time.Now()
		v.exited.Store(&now)
	})
	visitors.Store(number, v)
	return v
}

// lostWithWorkerAndDaemon reports whether both processes that know an instance which is not detached have ended.
func (r *recoverable) lostWithWorkerAndDaemon(err error) bool {
	newest, _ := visitors.Load(r.number)
	v, home := newest.(*visitor), r.creator.node
	exited := v.exited.Load()
	if exited == nil || !strings.Contains(err.Error(), "lost when the node's daemon was restarted") {
		return false
	}
	separated := v.node != home && (v.node.disturbedSince(v.born) || home.disturbedSince(v.born))
	return home.daemonEndedSince(*exited) || separated && home.daemonEndedSince(v.born)
}

func (v *visitor) call(method string, args arguments) any {
	if method == "__yr_save__" {
		return nil
	}
	v.last.Call = argument[int](args, 0)
	v.last.Count++
	v.work()
	return v.last
}

func (r *recoverable) name() string { return fmt.Sprint("recoverable-", r.number) }

func newInstanceLoad(s *simulation) *instanceLoad {
	l := &instanceLoad{simulation: s, instances: make([]*recoverable, 4)}
	for i := range l.instances {
		check(l.create(s.t.Context(), i, 1<<20+i, nil))
	}
	return l
}

func (l *instanceLoad) create(ctx context.Context, at, number int, replaced *recoverable) error {
	return l.anyNode().withProgram(func(p *program) error {
		return p.use(ctx, func(ctx context.Context, c *sdk.Client) (err error) {
			r := &recoverable{number: number, detached: at%2 == 0, creator: p}
			options := near(l.anyNode())
			options.Name, options.Detached, options.RecoverRetryTimes = r.name(), r.detached, 100
			r.handle, err = c.Class("recoverable", "Visitor").With(options).Create(ctx, number)
			if err != nil {
				return err
			}
			l.tracef("%s is %s of %s, detached: %v", r.name(), r.handle.ID(), p.node.name, r.detached)
			err = l.visit(ctx, r, r.handle, number)
			l.mu.Lock()
			defer l.mu.Unlock()
			if err == nil && l.instances[at] == replaced {
				l.instances[at] = r
			} else {
				go r.handle.Terminate(p.ctx)
			}
			return err
		})
	})
}

func (l *instanceLoad) operate(ctx context.Context, number int) error {
	return l.use(ctx, l.random.intN(len(l.instances)), number)
}

func (l *instanceLoad) use(ctx context.Context, at, number int) (err error) {
	l.mu.Lock()
	r := l.instances[at]
	l.mu.Unlock()
	if r.detached {
		err = l.visitByName(ctx, l.anyNode(), r, number)
	} else {
		err = r.creator.use(ctx, func(ctx context.Context, _ *sdk.Client) error { return l.visit(ctx, r, r.handle, number) })
	}
	if err != nil && !r.detached && (r.creator.ending() || r.lostWithWorkerAndDaemon(err)) {
		return l.create(ctx, at, number, r)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.name(), err)
	}
	return nil
}

func (l *instanceLoad) visitByName(ctx context.Context, from *node, r *recoverable, number int) error {
	return from.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		handle, err := c.Instance(ctx, r.name())
		if err != nil {
			return err
		}
		return l.visit(ctx, r, handle, number)
	})
}

// visit calls an instance. A process that was replaced must not answer after its successor has.
func (l *instanceLoad) visit(ctx context.Context, r *recoverable, handle *sdk.Instance, number int) error {
	l.mu.Lock()
	before := r.newest
	l.mu.Unlock()
	result := handle.Call(ctx, "visit", number)
	defer result.Release()
	got, err := sdk.Get[visit](ctx, result)
	if err != nil {
		return err
	}
	if got.Instance != r.number || got.Call != number || !got.after(before) {
		l.violationf("call %d of %s has returned %+v after %+v", number, r.name(), got, before)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if got.after(r.newest) {
		r.newest = got
	}
	return nil
}

func (l *instanceLoad) verify() {
	number := 2 << 20
	for at := range l.instances {
		l.confirm("a recoverable instance responds", func(ctx context.Context) error {
			number++
			return l.use(ctx, at, number)
		})
	}
}

func TestADetachedInstanceStaysReachable(t *testing.T) {
	for name, fault := range map[string]func(l *load, home *node){
		"quick_restart": func(_ *load, home *node) { powerCycle(home) },
		"return_of_its_first_home": func(l *load, home *node) {
			time.AfterFunc(8*time.Second, pause(l, home, nil))
			time.Sleep(10 * time.Second)
		},
		"crash_of_the_leader_that_should_revive_it": func(l *load, home *node) {
			resume, heal := pause(l, home, nil), slowDisk(l, l.founder, nil)
			l.awaitUnreachable(home)
			resume()
			time.Sleep(100 * time.Millisecond)
			l.founder.crashDaemon()
			heal()
			time.Sleep(10 * time.Second)
		},
		"crash_of_worker_and_daemon": func(l *load, home *node) {
			home.crashDaemon()
			crashWorkers(l, home, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 3, func(t *testing.T, l *load) {
				home, r := l.all()[1], &recoverable{}
				r.createDetached(t.Context(), home)
				instances := &instanceLoad{simulation: l.simulation}
				check(instances.visitByName(t.Context(), l.all()[2], r, 1))
				time.Sleep(time.Second)
				fault(l, home)
				time.Sleep(6 * time.Second)
				for i, n := range l.all() {
					check(instances.visitByName(t.Context(), n, r, 2+i))
				}
			})
		})
	}
}

// After its restart, the caller binds the second instance under the number that the first one had.
func TestADeadCallerDoesNotBlockTheDrainOfAnInstance(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		home, caller, instances := l.all()[1], l.all()[2], &instanceLoad{simulation: l.simulation}
		for number := range 2 {
			r := &recoverable{number: number}
			r.createDetached(t.Context(), home)
			check(instances.visitByName(t.Context(), caller, r, 1))
			caller.endProgram()
			time.Sleep(time.Second)
			caller.crashDaemon()
			time.Sleep(8 * time.Second)
		}
		caller.powerOff()
		time.Sleep(10 * time.Second)
		drainAndStop(l, home, nil)
		check(instances.visitByName(t.Context(), l.founder, &recoverable{}, 2))
	})
}

func (r *recoverable) createDetached(ctx context.Context, home *node) {
	check(home.inProgram(ctx, func(ctx context.Context, c *sdk.Client) (err error) {
		options := sdk.InvokeOptions{Name: r.name(), Detached: true, RecoverRetryTimes: 5}
		r.handle, err = c.Class("recoverable", "Visitor").With(options).Create(ctx, r.number)
		return err
	}))
}

// The order to stop the first worker is lost with the daemon of the instance's home, while that worker's node is away.
func TestAWorkerThatWasGivenUpDoesNotGetItsInstanceBack(t *testing.T) {
	for name, row := range map[string]struct {
		cordoned, late int // indexes of nodes
		terminated     bool
	}{
		"the_successor_is_at_home":    {cordoned: 2, late: 1},
		"the_successor_reports_first": {cordoned: 0, late: 1},
		"the_successor_reports_last":  {cordoned: 0, late: 2},
		"the_instance_has_ended":      {cordoned: 0, late: 1, terminated: true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				nodes, instances, r := l.all(), &instanceLoad{simulation: l.simulation}, &recoverable{}
				check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) (err error) {
					options := near(nodes[1])
					options.RecoverRetryTimes = 5
					r.handle, err = c.Class("recoverable", "Visitor").With(options).Create(ctx, r.number)
					check(err)
					check(instances.visit(ctx, r, r.handle, 1))
					l.operate(l.anyNode, http.MethodPost, "/yr/v1/nodes/"+string(nodes[row.cordoned].name)+"/cordon")
					heal := partition(true, true)(l, nodes[1], nil)
					nodes[1].crashDaemon()
					check(instances.visit(ctx, r, r.handle, 2))
					if row.terminated {
						check(r.handle.Terminate(ctx))
					}

					time.AfterFunc(2*time.Second, partition(true, true)(l, nodes[row.late], nil))
					l.founder.crashDaemon()
					heal()
					time.Sleep(10 * time.Second)
					if !row.terminated {
						check(instances.visit(ctx, r, r.handle, 3))
					}
					if left := len(nodes[1].current().parent.liveWorkers()); left > 0 || !row.terminated && r.newest.Count != 2 {
						l.violationf("the first node has %d workers, and the last call has returned %+v", left, r.newest)
					}
					return nil
				}))
			})
		})
	}
}
