package workers

import (
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/dispatch"
	"yr/pkg/yr"
)

// Delay scheduling: a call with large arguments waits in a queue for the node that stores them. That node's workers
// serve the queue first, and the pool asks for workers there. Another node takes a call once it has waited for as long
// as the transfer to that node would take.

const (
	// transferPerByte assumes a network of 1 Gbit/s.
	transferPerByte = 8 * time.Nanosecond
	// maxLocalityWait bounds the wait of a call with very large arguments.
	maxLocalityWait = 10 * time.Second
	// A node is not busy while it starts a worker for the call, for at most startAllowance. If it has to free resources
	// first, only reclaimAllowance applies, which is enough to replace an idle worker.
	startAllowance, reclaimAllowance = 2 * time.Second, 100 * time.Millisecond
	// askAgainAfter is the pause after a node has refused a worker.
	askAgainAfter = time.Second
)

// locality is the calls of a pool that wait for particular nodes.
type locality struct {
	queues  map[yr.Node]*nodeQueue
	inUse   dispatch.Rotation[*nodeQueue] // the queues that have calls or a demand
	waiting map[*calls.Call]nodeWait

	overdue      map[*nodeQueue]bool // the queues whose first call may run on any node
	overdueCount int                 // of the calls in those
	example      *nodeQueue          // the last choice of overdueCalls; a demand is renewed whenever its caller changes
}

type nodeWait struct {
	queue *nodeQueue
	since time.Time
}

// nodeQueue is the calls that prefer one node. It is the Requester of workers on that node.
type nodeQueue struct {
	pool     *pool
	node     yr.Node
	calls    dispatch.Queue[*calls.Call]
	demand   *Demand
	servedAt time.Time // when its own node last took a call, or the first call entered
	askAt    time.Time // the earliest next request for a worker
	unfit    bool      // the node's last refusal was not because it is busy
}

func (w *Worker) node() yr.Node {
	if host := w.Host(); host != nil {
		return host.Node
	}
	return w.table.loop.Node
}

func (p *pool) queueFor(node yr.Node) *nodeQueue {
	l := &p.locality
	if q := l.queues[node]; q != nil {
		return q
	}
	if l.queues == nil {
		l.queues, l.overdue = make(map[yr.Node]*nodeQueue), make(map[*nodeQueue]bool)
		l.waiting = make(map[*calls.Call]nodeWait)
	}
	q := &nodeQueue{pool: p, node: node}
	q.demand, l.queues[node] = p.table.NewDemand(q), q
	return q
}

// nodeChanged makes the next dispatch examine the calls that wait for a node.
func (l *locality) nodeChanged(node yr.Node) {
	if q := l.queues[node]; q != nil && q.hasCalls() {
		l.inUse.Changed(q)
	}
}

// nextQueues returns the queues for one dispatch. Their number does not grow with the cluster.
func (l *locality) nextQueues() []*nodeQueue { return l.inUse.Turn((*nodeQueue).hasCalls) }

func (q *nodeQueue) hasCalls() bool { return q.calls.Len() > 0 }

// enterQueue returns the queue to which the caller must add a call.
//
// hot: once per call.
func (p *pool) enterQueue(c *calls.Call) *dispatch.Queue[*calls.Call] {
	node := c.PreferredNode()
	if node == "" {
		return &p.queue
	}
	q, t := p.queueFor(node), p.table
	if q.calls.Len() == 0 {
		q.servedAt = t.loop.Now()
	}
	if p.locality.overdue[q] {
		p.locality.overdueCount++
	}
	p.locality.inUse.Changed(q)
	p.locality.waiting[c] = nodeWait{q, t.loop.Now()}
	if !t.delayed[p] {
		t.delayed[p] = true
		t.loop.Wake()
	}
	return &q.calls
}

// leaveQueue returns the queue from which the caller must remove a queued call.
func (p *pool) leaveQueue(c *calls.Call) *dispatch.Queue[*calls.Call] {
	wait, found := p.locality.waiting[c]
	if !found {
		return &p.queue
	}
	delete(p.locality.waiting, c)
	if p.locality.overdue[wait.queue] {
		p.locality.overdueCount--
	}
	return &wait.queue.calls
}

// dispatchByLocality serves some queues of nodes, as far as their calls precede next, which may be nil.
func (p *pool) dispatchByLocality(queues []*nodeQueue, next *calls.Call) {
	for _, q := range queues {
		if p.table.loop.Since(q.servedAt) > maxLocalityWait && !q.hasWorker() {
			q.serve(next, q.pickAnywhere) // Otherwise it could starve behind the other nodes' own calls.
		}
	}
	for _, q := range queues {
		q.serve(next, q.pickOnOwnNode)
	}
	for _, q := range queues {
		q.serve(next, q.pickAnywhere)
		c := q.calls.Peek()
		p.locality.setOverdue(q, c != nil && q.mayRunOn(c, ""))
		if c == nil {
			q.demand.Cancel()
		} else {
			q.demand.Raise()
		}
	}
	p.demand.Raise()
}

func (q *nodeQueue) serve(next *calls.Call, pick func(*calls.Call) *Worker) {
	p := q.pool
	for c := q.calls.Peek(); c != nil && (next == nil || c.Precedes(next)); c = q.calls.Peek() {
		w := pick(c)
		if w == nil {
			return
		}
		if q.servedBy(w) {
			q.servedAt = p.table.loop.Now()
		}
		p.leaveQueue(c).Pop(c)
		p.assign(c, w, functionOf(c).duration.Estimate)
	}
}

func (q *nodeQueue) pickOnOwnNode(c *calls.Call) *Worker {
	p := q.pool
	w := p.picker.PickOn(p.pickerNode(q.node), functionOf(c).duration.Estimate, p.table.loop.Now())
	if w == nil || p.mustNotFetch(w, c) {
		return nil
	}
	return w
}

func (q *nodeQueue) pickAnywhere(c *calls.Call) *Worker {
	p := q.pool
	allowed := func(w *Worker) bool { return q.mayRunOn(c, w.node()) && !p.mustNotFetch(w, c) }
	return p.picker.PickAllowed(allowed, functionOf(c).duration.Estimate, p.table.loop.Now())
}

func (q *nodeQueue) hasWorker() bool { return slices.ContainsFunc(q.pool.byNode[q.node], q.servedBy) }

// mayRunOn reports whether the first call has waited long enough to run on another node. "" is a node without any of
// its arguments.
func (q *nodeQueue) mayRunOn(c *calls.Call, node yr.Node) bool {
	there, here := c.BytesToFetch(node), c.BytesToFetch(q.node)
	if there <= here {
		return true
	}
	if !q.mayGetWorkers() && !q.hasWorker() {
		return true
	}
	transfer := min(time.Duration(there-here)*transferPerByte, maxLocalityWait) //nolint:gosec // below 2^46
	return q.pool.table.loop.Since(q.pool.locality.waiting[c].since) >= transfer && q.calls.Len() > q.startingSlots()
}

func (q *nodeQueue) servedBy(w *Worker) bool { return w.node() == q.node && !w.retiring }

// startingSlots is the number of calls that workers which are about to connect on the node will take.
func (q *nodeQueue) startingSlots() (slots int) {
	for _, w := range q.pool.starting {
		allowance := startAllowance
		if w.waitsFor != "" {
			allowance = reclaimAllowance
		}
		if q.servedBy(w) && w.table.loop.Since(w.Born) < allowance {
			slots += w.load.Concurrency
		}
	}
	return slots
}

// mayGetWorkers reports whether the node is starting a worker for the pool, or may do so when it has the resources.
func (q *nodeQueue) mayGetWorkers() bool {
	p, t := q.pool, q.pool.table
	switch left, _, _ := p.limit(); {
	case len(p.claim.Options.GetAffinities()) > 0, p.claim.Options.GetResourceGroup() != "": // their rules decide
		return false
	case p.demand.backingOff, slices.Contains(p.demand.avoid, q.node), q.unfit && t.loop.Now().Before(q.askAt):
		return false
	case left <= 0:
		return slices.ContainsFunc(p.starting, q.servedBy)
	case q.node == t.loop.Node:
		return !t.opt.Capacity.Cordoned()
	}
	peer := t.opt.Peers.Get(q.node)
	return peer != nil && !peer.Silent()
}

func (l *locality) setOverdue(q *nodeQueue, overdue bool) {
	switch {
	case overdue == l.overdue[q]:
	case overdue:
		l.overdue[q] = true
		l.overdueCount += q.calls.Len()
	default:
		delete(l.overdue, q)
		l.overdueCount -= q.calls.Len()
	}
	if overdue && l.overdue[l.example] && outranks(q.calls.Peek(), l.example.calls.Peek()) {
		l.example = q
	}
}

// outranks compares the first calls of two queues, which may be nil.
func outranks(c, other *calls.Call) bool {
	return c != nil && (other == nil || c.Rank() > other.Rank())
}

// overdueCalls returns the number of calls in the queues that any node may serve, and the first call of one of them.
// After a turn of all queues, that is the call with the highest rank.
func (l *locality) overdueCalls() (count int, first *calls.Call) {
	if l.overdue[l.example] && l.example.hasCalls() {
		return l.overdueCount, l.example.calls.Peek()
	}
	for q := range l.overdue {
		if q.hasCalls() {
			l.example = q
			return l.overdueCount, q.calls.Peek()
		}
	}
	return 0, nil
}

// refused records that the node has not started a worker. A busy node is still worth waiting for.
func (q *nodeQueue) refused(busy bool) {
	q.askAt, q.unfit = q.pool.table.loop.Now().Add(askAgainAfter), !busy
	q.pool.locality.nodeChanged(q.node)
	q.pool.wake()
}

// A nodeQueue is a Requester.

func (q *nodeQueue) WorkerPlaced(w *Worker) { q.pool.WorkerPlaced(w) }
func (q *nodeQueue) Unschedulable(error)    { q.refused(false) }

func (q *nodeQueue) NewWorker() *Worker {
	w := q.pool.NewWorker()
	w.onlyOn = q.node
	return w
}

func (q *nodeQueue) WantsWorkers() (int, *calls.Caller) {
	p, c := q.pool, q.calls.Peek()
	if c == nil || p.table.loop.Now().Before(q.askAt) || !q.mayGetWorkers() {
		return 0, nil
	}
	// A peer's free resources are unknown, so it is asked for one worker at a time.
	if q.node != p.table.loop.Node && slices.ContainsFunc(p.starting, q.servedBy) {
		return 0, nil
	}
	return p.wanted(c, q.calls.Len(), q.servedBy), nil
}
