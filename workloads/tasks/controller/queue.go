package controller

import (
	"slices"
	"strings"
	"sync/atomic"

	"yr/pkg/durable"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

const (
	headLength = 4096 // entries of a queue that are cached in memory
	smallTask  = 768  // invocations up to this many bytes are copied into their queue entry
)

// queue holds the ready invocations of a function in execution order. All entries are in the records, and head caches the first ones. Only
// f, prefix, waitReason and lacksNode may be used outside the event loop.
type queue struct {
	store      *store
	function   *tasks.Function
	prefix     string
	waitReason atomic.Value // a string that explains why ready invocations are waiting
	lacksNode  atomic.Bool  // they wait for a node that the cluster does not have
	limit      concurrencyKey
	stats      queueStats
	meters     *meters

	limits       *tasks.Policy // has the limits of concurrency and rate; in an application, the current release's
	newerSecrets string        // the ID of the current release's secrets, if they differ from the function's own

	head         []entry
	unloadedFrom string // where the entries after head start in the records; empty if head has them all

	sweeping tasks.Time // what stats.Swept becomes when the present sweep ends
	shrunk   bool       // invocations were deleted since the last survey

	pool      *pool.Pool[*worker]
	batchSize int // invocations to assign to a worker at once
}

type queueStats struct {
	Open     int        `json:"open"`  // invocations that have not ended
	Sequence tasks.Time `json:"place"` // of the newest invocation
	// Indexed is set once the state index covers the queue. Early 0.1.0 does not maintain the index, and drops this field.
	Indexed bool `json:"indexed"`
	// Swept is the sequence up to which the invocations have been swept. A release before 0.5 drops this field when it
	// starts or ends an invocation, and the queue is then swept again.
	Swept tasks.Time `json:"swept,omitempty"`
}

// concurrencyKey identifies the workers that share a concurrency limit. A program declares a new version whenever its code changes, so all
// declared versions of a function share one key. So do all releases.
type concurrencyKey struct{ project, version, name string }

type entry struct {
	key string
	v   *tasks.Invocation // nil if larger than smallTask
}

func (c *Controller) newQueue(v *tasks.Version, f *tasks.Function) *queue {
	q := &queue{store: c.store, function: f, prefix: readyPrefix + f.Queue.Prefix(), limit: concurrencyKey{f.Project, f.Version, f.Name}, batchSize: 1, stats: queueStats{Indexed: true}}
	q.pool = pool.NewPool(&c.workload, func() *worker { return c.addWorker(q) })
	q.limits = &f.Policy
	if v.Declared || v.Release != 0 {
		q.limit.version = ""
	}
	q.waitReason.Store("it waits for a worker")
	return q
}

func (q *queue) find(key string) (int, bool) {
	return slices.BinarySearchFunc(q.head, key, func(e entry, key string) int { return strings.Compare(e.key, key) })
}

func (c *Controller) enqueue(q *queue, v *tasks.Invocation, encoded []byte) {
	e := entry{q.readyKey(v), v}
	if len(encoded) > smallTask+len(v.Call) {
		e.v, encoded = nil, nil
	}
	c.store.put(e.key, encoded)
	c.active[q] = true
	if q.unloadedFrom != "" && e.key >= q.unloadedFrom {
		return
	}
	at, _ := q.find(e.key)
	q.head = slices.Insert(q.head, at, e)
	if len(q.head) > headLength {
		q.unloadedFrom, q.head = q.head[headLength].key, q.head[:headLength]
	}
}

func (q *queue) dequeue(v *tasks.Invocation) {
	if len(q.head) > 0 && idIn(q.head[0].key) == v.ID {
		q.store.remove(q.head[0].key)
		q.head[0], q.head = entry{}, q.head[1:]
		return
	}
	key := q.readyKey(v)
	q.store.remove(key)
	if at, found := q.find(key); found {
		q.head = slices.Delete(q.head, at, at+1)
	}
}

// fill refills an empty head from the records, and reports whether any invocation is ready.
func (q *queue) fill() bool {
	if len(q.head) == 0 && q.unloadedFrom != "" {
		page := q.store.page(q.prefix, q.unloadedFrom, 0)
		for _, r := range page.Records {
			e := entry{key: r.Key}
			if len(r.Value) > 0 {
				q.store.check(decode(r, &e.v))
			}
			q.head, q.unloadedFrom = append(q.head, e), r.Key+"\x00"
		}
		if !page.More {
			q.unloadedFrom = ""
		}
	}
	return len(q.head) > 0 && q.store.ctx.Err() == nil
}

// oldest returns the oldest ready invocation by comparing the first entry of each priority. head must not be empty.
func (q *queue) oldest() (id tasks.ID) {
	for _, key := range q.firstOfEachPriority() {
		if id == "" || idIn(key).SortKey() > id.SortKey() { // a moved invocation keeps the ID prefix of its original queue
			id = idIn(key)
		}
	}
	return id
}

// firstOfEachPriority returns keys of ready entries. head must not be empty.
func (q *queue) firstOfEachPriority() []string {
	keys := []string{q.head[0].key}
	for {
		from := durable.PrefixEnd(keys[len(keys)-1][:priorityPrefixLen])
		if at, _ := q.find(from); at < len(q.head) {
			keys = append(keys, q.head[at].key)
			continue
		}
		if q.unloadedFrom == "" {
			return keys
		}
		page := q.store.page(q.prefix, from, 1)
		if len(page.Records) == 0 {
			return keys
		}
		keys = append(keys, page.Records[0].Key)
	}
}

// nextBatch returns up to limit invocations to run next. A large invocation runs alone. So does one that has failed before, because it may
// be crashing its workers.
func (c *Controller) nextBatch(q *queue, limit int) (next []*tasks.Invocation) {
	for _, e := range q.head[:min(limit, len(q.head))] {
		if e.v == nil || len(e.v.Attempts) > 0 && !e.v.Asleep() {
			break
		}
		next = append(next, e.v)
	}
	if len(next) > 0 {
		return next
	}
	if v := c.load(idIn(q.head[0].key)); v != nil && v.Ready() {
		return []*tasks.Invocation{v}
	}
	c.stop(errDeposed) // only a later controller can have changed the invocation
	return nil
}
