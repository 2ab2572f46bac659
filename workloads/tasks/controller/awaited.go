package controller

// A worker that waits for a task keeps its memory. If that leaves no room for the task, and no worker of the task's queue
// can get to it, the queue borrows a worker from those that wait. A borrowed worker runs only awaited tasks, the newest
// first, so the number of such workers is bounded by the depth of the waits and not by the backlog.

import (
	"maps"
	"slices"
	"sync"
	"time"

	"yr/pkg/yr"
	"yr/workloads/tasks"
)

const (
	// awaitedFor is how long a task counts as awaited after a request for it, which covers the pauses of a poll.
	awaitedFor = 2 * time.Second
	// maxTurn is how long a worker may run one batch before it counts as waiting, as it may for a service.
	maxTurn = 30 * time.Second
	// maxAwaitedLoads bounds the reads of one search for an awaited task in the unloaded part of a queue.
	maxAwaitedLoads = 8
)

// awaited is the tasks that workers wait for. It is safe for concurrent use.
type awaited struct {
	mu   sync.Mutex
	byID map[tasks.ID]lender
}

type lender struct {
	node  yr.Node
	until time.Time
}

// NoteAwaited records that a worker on a node is about to wait for tasks.
func (c *Controller) NoteAwaited(ids []tasks.ID, node yr.Node, timeout time.Duration) {
	until := time.Now().Add(timeout + awaitedFor)
	c.awaited.mu.Lock()
	defer c.awaited.mu.Unlock()
	for _, id := range ids {
		if until.After(c.awaited.byID[id].until) {
			c.awaited.byID[id] = lender{node, until}
		}
	}
}

func (a *awaited) forget(id tasks.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.byID, id)
}

func (a *awaited) forgetExpired() {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.byID, func(_ tasks.ID, l lender) bool { return now.After(l.until) })
}

// candidates returns awaited tasks that may be ready in a queue: a few of its unloaded part, and the last of its head.
func (a *awaited) candidates(q *queue) (ids []tasks.ID, nodes []yr.Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.byID) == 0 {
		return nil, nil
	}
	for id, l := range a.byID {
		if q.unloadedFrom == "" || len(ids) == maxAwaitedLoads {
			break
		}
		if id.Queue() == q.function.Queue {
			ids, nodes = append(ids, id), append(nodes, l.node)
		}
	}
	for _, e := range slices.Backward(q.head) {
		if l, ok := a.byID[idIn(e.key)]; ok {
			return append(ids, idIn(e.key)), append(nodes, l.node)
		}
	}
	return ids, nodes
}

// nextAwaited returns a ready task of a queue that a worker waits for, and that worker's node. The task may be nil.
func (c *Controller) nextAwaited(q *queue) (*tasks.Invocation, yr.Node) {
	ids, nodes := c.awaited.candidates(q)
	for i, id := range ids {
		if v := c.load(id); v != nil && v.Ready() && v.Queue() == q.function.Queue {
			return v, nodes[i]
		}
	}
	return nil, ""
}

// lenderFor returns the node on which a queue may borrow its next worker, or "".
func (c *Controller) lenderFor(q *queue) yr.Node {
	isStuck := func(w *worker) bool {
		return w.Running() > 0 && (w.Waits() || w.SinceProgress(time.Now()) >= maxTurn)
	}
	if !q.pool.IsStalled(isStuck) {
		return ""
	}
	v, node := c.nextAwaited(q)
	for _, w := range q.pool.Ready {
		if v != nil && w.Waits() { // its reservation has the right size, and its node can run the function
			node = w.host.Node()
		}
	}
	return node
}

// assignAwaited gives an idle borrowed worker an awaited task, or else returns the worker's resources.
func (c *Controller) assignAwaited(w *worker) {
	if v, _ := c.nextAwaited(w.q); v != nil {
		c.assign(w, []*tasks.Invocation{v})
	} else if w.SinceProgress(time.Now()) >= awaitedFor {
		w.Retire()
	}
}
