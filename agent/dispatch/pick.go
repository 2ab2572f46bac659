package dispatch

import (
	"iter"
	"time"

	"yr/agent/internal/minheap"
	"yr/pkg/yr"
)

// Worker is a worker of a pool.
type Worker[C any] interface {
	comparable
	// Open reports whether it may be sent tasks at all.
	Open() bool
	Load() *Load[C]
}

// Local stands for this node.
const Local yr.Node = ""

// sampledNodes bounds the work of PickAllowed.
const sampledNodes = 8

// noFreeSlot in a key puts a worker behind all that can start a call at once.
const noFreeSlot = 1 << 62

// Picker chooses among the workers of a pool, which have the same concurrency. It keeps those that can take a call in
// order: first those with a free slot, then by backlog, then the oldest, so that surplus workers stay idle and exit.
// Its methods return the zero worker if none takes the call. The zero value is empty.
type Picker[C any, W Worker[C]] struct {
	local, remote minheap.Heap[*Member[C, W]]
	byNode        map[yr.Node]*minheap.Heap[*Member[C, W]] // the remote ones again; no heap is empty
	changed       []*Member[C, W]
	added         int64
}

// Member is a worker's entry in a Picker. Changed and Remove accept nil.
type Member[C any, W Worker[C]] struct {
	picker          *Picker[C, W] // nil after Remove
	worker          W
	node            yr.Node
	number          int64
	changed         bool
	overall, onNode minheap.Handle // in local or remote, and in byNode
}

// Add adds a worker that runs on a node.
func (p *Picker[C, W]) Add(w W, node yr.Node) *Member[C, W] {
	p.added++
	m := &Member[C, W]{picker: p, worker: w, node: node, number: p.added}
	m.Changed()
	return m
}

// Changed reports that the worker's load has changed, or that it has become open. Its closing need not be reported.
//
// hot: twice per call.
func (m *Member[C, W]) Changed() {
	if m != nil && !m.changed && m.picker != nil {
		m.changed, m.picker.changed = true, append(m.picker.changed, m)
	}
}

// Remove undoes Add.
func (m *Member[C, W]) Remove() {
	if m != nil && m.picker != nil {
		m.unlist()
		m.picker, m.worker = nil, *new(W)
	}
}

// UpToDate reports false if a call of Changed is missing.
func (m *Member[C, W]) UpToDate(now time.Time) bool {
	key, listed := m.heap().KeyOf(&m.overall)
	return m.changed || !m.available(now) || listed && key == m.key()
}

func (m *Member[C, W]) available(now time.Time) bool {
	return m.worker.Load().Takes(time.Nanosecond, true, now) && m.worker.Open()
}

func (m *Member[C, W]) key() minheap.Key {
	l := m.worker.Load()
	key := minheap.Key{Major: int64(l.backlog), Minor: m.number}
	if l.n >= l.Concurrency {
		key.Major |= noFreeSlot
	}
	return key
}

func (m *Member[C, W]) heap() *minheap.Heap[*Member[C, W]] {
	if m.node == Local {
		return &m.picker.local
	}
	return &m.picker.remote
}

func (m *Member[C, W]) list() {
	p, key := m.picker, m.key()
	m.heap().Set(&m.overall, m, key)
	if m.node == Local {
		return
	}
	if p.byNode == nil {
		p.byNode = make(map[yr.Node]*minheap.Heap[*Member[C, W]])
	}
	if p.byNode[m.node] == nil {
		p.byNode[m.node] = &minheap.Heap[*Member[C, W]]{}
	}
	p.byNode[m.node].Set(&m.onNode, m, key)
}

func (m *Member[C, W]) unlist() {
	m.heap().Remove(&m.overall)
	if heap := m.picker.byNode[m.node]; heap != nil {
		heap.Remove(&m.onNode)
		if heap.Len() == 0 {
			delete(m.picker.byNode, m.node)
		}
	}
}

func (p *Picker[C, W]) update(now time.Time) {
	for _, m := range p.changed {
		m.changed = false
		switch {
		case m.picker == nil:
		case m.available(now):
			m.list()
		default:
			m.unlist()
		}
	}
	clear(p.changed)
	p.changed = p.changed[:0]
}

// first returns the best member of a heap if it takes the call, or nil. The heap may be nil.
func (p *Picker[C, W]) first(heap *minheap.Heap[*Member[C, W]], estimate time.Duration, now time.Time) *Member[C, W] {
	for heap != nil && heap.Len() > 0 {
		switch m, _ := heap.First(); {
		case !m.available(now):
			m.unlist()
		case m.worker.Load().Takes(estimate, true, now):
			return m
		default:
			return nil
		}
	}
	return nil
}

func (m *Member[C, W]) orBetter(other *Member[C, W]) *Member[C, W] {
	if m == nil || other != nil && other.key().Less(m.key()) {
		return other
	}
	return m
}

func (m *Member[C, W]) workerOrZero() (w W) {
	if m == nil {
		return w
	}
	return m.worker
}

// Pick chooses the worker for a call. It prefers the previous worker while its backlog is short, which saves a wakeup.
//
// hot: once per call.
func (p *Picker[C, W]) Pick(last W, estimate time.Duration, now time.Time) (none W) {
	if last != none && estimate > 0 && estimate <= packing && last.Open() {
		if l := last.Load(); l.backlog+estimate <= packing && l.Takes(estimate, true, now) {
			return last
		}
	}
	p.update(now)
	return p.first(&p.local, estimate, now).orBetter(p.first(&p.remote, estimate, now)).workerOrZero()
}

// PickOn chooses among the workers on one node.
func (p *Picker[C, W]) PickOn(node yr.Node, estimate time.Duration, now time.Time) W {
	p.update(now)
	if node == Local {
		return p.first(&p.local, estimate, now).workerOrZero()
	}
	return p.first(p.byNode[node], estimate, now).workerOrZero()
}

// PickRemote chooses among the workers on other nodes.
func (p *Picker[C, W]) PickRemote(estimate time.Duration, now time.Time) W {
	p.update(now)
	return p.first(&p.remote, estimate, now).workerOrZero()
}

// PickAllowed chooses among the workers on some nodes. allowed is asked about the best local worker, the best remote
// one, and the best of each node. In a large cluster, it gets another sample of the nodes each time.
func (p *Picker[C, W]) PickAllowed(allowed func(W) bool, estimate time.Duration, now time.Time) W {
	p.update(now)
	var best *Member[C, W]
	consider := func(m *Member[C, W]) {
		if m != nil && best.orBetter(m) == m && allowed(m.worker) {
			best = m
		}
	}
	consider(p.first(&p.local, estimate, now))
	consider(p.first(&p.remote, estimate, now))
	left := sampledNodes
	for _, heap := range p.byNode {
		consider(p.first(heap, estimate, now))
		if left--; left == 0 {
			break
		}
	}
	return best.workerOrZero()
}

// AvailableHere yields the workers on this node that may be able to take a call.
func (p *Picker[C, W]) AvailableHere(now time.Time) iter.Seq[W] {
	p.update(now)
	return func(yield func(W) bool) {
		p.local.All(func(m *Member[C, W]) bool { return yield(m.worker) })
	}
}

// Discounted returns how much of a worker's Window a call takes. A large pool with a long queue sends up to four windows
// ahead, which keeps no work from its other workers. When they outnumber the cores, they wait longer for a core than
// one window lasts, and would otherwise wake for each call.
func Discounted(estimate time.Duration, queued, workers int) time.Duration {
	const largePool, longQueuePerWorker, windows = 16, 32, 4
	if workers >= largePool && queued >= longQueuePerWorker*workers {
		return estimate / windows
	}
	return estimate
}

// maxStarting is how many workers of one pool may be starting at once.
const maxStarting = 100

// Wanted returns how many workers should be starting for the queued calls. For short calls, the pool grows by one worker at a time.
func Wanted(queued, capacity int, estimate time.Duration) int {
	if estimate > 0 && estimate < Window {
		return 1
	}
	return min((queued+capacity-1)/capacity, maxStarting)
}
