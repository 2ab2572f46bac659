package sim

// The load: every kind of work, sent to random nodes. Each kind checks its own promises.

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	operationTimeout = 15 * time.Second
	maxInFlight      = 6 // operations of each kind
)

// workload is one kind of work.
type workload interface {
	// operate does one operation with a number that no other has. It may fail while there are faults.
	operate(ctx context.Context, number int) error
	// verify checks, after the faults, that everything acknowledged has taken effect.
	verify()
}

type load struct {
	*simulation
	kinds     []*kind
	keys      *keyLoad    // nil in a scenario without load
	streams   *streamLoad // likewise
	numbers   atomic.Int64
	interval  time.Duration // between two operations of a kind, on average
	calmLimit time.Duration // for an operation while there is no fault
	stopped   atomic.Bool
	running   sync.WaitGroup
}

type kind struct {
	workload
	name                           string
	inFlight, acknowledged, failed atomic.Int32
}

func startLoad(s *simulation, interval time.Duration) *load {
	l := &load{simulation: s, interval: interval, keys: newKeyLoad(s), streams: &streamLoad{simulation: s}}
	expiries := &kind{name: "times to live", workload: &expiryLoad{simulation: s}}
	l.kinds = []*kind{{name: "keys", workload: l.keys}, expiries}
	if s.etcd == nil {
		l.kinds = []*kind{
			{name: "records", workload: newRecordLoad(s)},
			{name: "keys", workload: l.keys},
			expiries,
			{name: "locks", workload: newLockLoad(s)},
			{name: "streams", workload: l.streams},
			{name: "replicated streams", workload: newReplicatedStreamLoad(s)},
			{name: "calls", workload: callLoad{s}},
			{name: "generators", workload: generatorLoad{s}},
			{name: "objects", workload: newObjectLoad(s)},
			{name: "groups", workload: &groupLoad{simulation: s}},
			{name: "instances", workload: newInstanceLoad(s)},
			{name: "tasks", workload: newTaskLoad(s)},
			{name: "actors", workload: newActorLoad(s)},
			{name: "services", workload: newServiceLoad(s)},
			{name: "triggers", workload: newTriggerLoad(s)},
		}
	}
	l.running.Go(func() {
		for ; !l.stopped.Load(); time.Sleep(observeEvery) {
			s.observe(func(*deaths) {})
		}
	})
	for _, k := range l.kinds {
		l.running.Go(func() {
			for !l.stopped.Load() {
				l.begin(k, 0)
				time.Sleep(s.random.between(interval/2, interval*3/2))
			}
		})
	}
	return l
}

// burst begins operations around a moment a few milliseconds from now, and returns at that moment.
// A fault is most likely to do harm while operations are under way.
func (l *load) burst() {
	const spread = 8 * time.Millisecond
	for _, k := range l.kinds {
		l.begin(k, l.random.between(0, spread))
		l.begin(k, l.random.between(0, 2*spread))
	}
	time.Sleep(spread)
}

func (l *load) begin(k *kind, after time.Duration) {
	if k.inFlight.Load() >= maxInFlight {
		return
	}
	k.inFlight.Add(1)
	l.running.Go(func() {
		defer k.inFlight.Add(-1)
		time.Sleep(after)
		ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
		defer cancel()
		number, began, calm := int(l.numbers.Add(1)), time.Now(), l.calm.Load()
		hung := time.AfterFunc(3*operationTimeout, func() { l.violationf("%s %d does not return", k.name, number) })
		err := k.operate(ctx, number)
		hung.Stop()
		took := time.Since(began)
		l.tracef("%s %d took %v: %v", k.name, number, took, err)
		if calm && l.calm.Load() && (err != nil || took > l.calmLimit) {
			l.violationf("%s %d took %v although there is no fault: %v", k.name, number, took, err)
		}
		if err == nil {
			k.acknowledged.Add(1)
		} else {
			k.failed.Add(1)
		}
	})
}

// beginCalm waits for a pause in which the operations under way end. From then on all must succeed within the limit.
func (l *load) beginCalm(pause, limit time.Duration) {
	l.awaitHealthy()
	l.quickWork.Store(true)
	time.Sleep(pause)
	l.calmLimit = limit
	l.calm.Store(true)
}

// finish stops the load, verifies it, and returns its figures.
func (l *load) finish() string {
	l.stopped.Store(true)
	l.running.Wait()
	var figures []string
	for _, k := range l.kinds {
		k.verify()
		if k.acknowledged.Load() == 0 {
			l.violationf("no operation on %s was acknowledged", k.name)
		}
		figures = append(figures, fmt.Sprintf("%s %d/%d", k.name, k.acknowledged.Load(), k.acknowledged.Load()+k.failed.Load()))
	}
	return "acknowledged: " + strings.Join(figures, ", ")
}

// confirm runs a step of a verification until it succeeds.
func (s *simulation) confirm(what string, try func(ctx context.Context) error) {
	s.eventually(what, 3*time.Minute, func() error { // longer than a clock jump delays a task
		ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
		defer cancel()
		return try(ctx)
	})
}

// ledger records what user code has run, on all nodes.
type ledger struct {
	mu      sync.Mutex
	runs    map[string]*worker
	holders map[string]*worker
}

// once notes that w runs something that may run only once.
func (l *ledger) once(w *worker, format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	w.node.cluster.tracef("%s runs in %s on %s", what, w.spec.Worker, w.node.name)
	if first := l.runs[what]; first != nil {
		w.node.cluster.violationf("%s runs twice: on %s, then on %s", what, first.node.name, w.node.name)
	}
	l.runs[what] = w
}

func (l *ledger) hasRun(format string, args ...any) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runs[fmt.Sprintf(format, args...)] != nil
}

// nodeOf returns where something has run that may run only once.
func (l *ledger) nodeOf(format string, args ...any) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runs[fmt.Sprintf(format, args...)].node
}

// exclusive notes that w has something that only one living worker may have at a time.
func (l *ledger) exclusive(w *worker, format string, args ...any) (release func()) {
	what := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.holders[what]; other != nil && !other.ended() && !w.ended() {
		w.node.cluster.violationf("%s has two owners: %s on %s and %s on %s", what, other.spec.Worker, other.node.name, w.spec.Worker, w.node.name)
	}
	l.holders[what] = w
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.holders[what] == w {
			delete(l.holders, what)
		}
	}
}
