package home

import (
	"slices"
	"strings"
	"sync/atomic"

	"yr/pkg/durable"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

const (
	headLength = 4096 // of a queue, in memory
	smallTask  = 768  // bytes of an invocation that has a copy in its queue
)

// queue has the ready invocations of a function in the order in which they run: all in the records, the first also here.
// All but f, prefix and obstacle is the loop's.
type queue struct {
	f        *tasks.Function
	prefix   string
	obstacle atomic.Value // string: what they wait for
	limit    limit
	tally    tally
	meters   *meters

	head []entry
	rest string // the key from which on the records have more than head; empty: they have not

	pool  *pool.Pool[*worker]
	share int // invocations that a worker is handed at once
}

type tally struct {
	Open  int        `json:"open"`  // invocations that have not ended
	Place tasks.Time `json:"place"` // of the last one
	// Indexed: all have their stateKey. A home of d82a33a writes none, and drops this field.
	Indexed bool `json:"indexed"`
}

// limit says which workers count against one concurrency. A program declares a new version with every change
// of its code, so those count together.
type limit struct{ project, version, name string }

type entry struct {
	key string
	v   *tasks.Invocation // nil if it is not small
}

func (h *Home) newQueue(v *tasks.Version, f *tasks.Function) *queue {
	q := &queue{f: f, prefix: readyPrefix + f.Queue.Prefix(), limit: limit{f.Project, f.Version, f.Name}, share: 1, tally: tally{Indexed: true}}
	q.pool = pool.NewPool(&h.kind, func() *worker { return h.growWorker(q) })
	if v.Declared {
		q.limit.version = ""
	}
	q.obstacle.Store("it waits for a worker")
	return q
}

func (q *queue) find(key string) (int, bool) {
	return slices.BinarySearchFunc(q.head, key, func(e entry, key string) int { return strings.Compare(e.key, key) })
}

func (h *Home) enqueue(q *queue, v *tasks.Invocation, encoded []byte) {
	e := entry{q.readyKey(v), v}
	if len(encoded) > smallTask+len(v.Call) {
		e.v, encoded = nil, nil
	}
	h.put(e.key, encoded)
	h.active[q] = true
	if q.rest != "" && e.key >= q.rest {
		return
	}
	at, _ := q.find(e.key)
	if q.head = slices.Insert(q.head, at, e); len(q.head) > headLength {
		q.rest, q.head = q.head[headLength].key, q.head[:headLength]
	}
}

func (h *Home) dequeue(q *queue, v *tasks.Invocation) {
	if len(q.head) > 0 && idIn(q.head[0].key) == v.ID {
		h.remove(q.head[0].key)
		q.head[0], q.head = entry{}, q.head[1:]
		return
	}
	key := q.readyKey(v)
	h.remove(key)
	if at, found := q.find(key); found {
		q.head = slices.Delete(q.head, at, at+1)
	}
}

// fill reports whether something is ready, and then it is in head.
func (h *Home) fill(q *queue) bool {
	if len(q.head) == 0 && q.rest != "" {
		page := h.page(q.prefix, q.rest, 0)
		for _, r := range page.Records {
			e := entry{key: r.Key}
			if len(r.Value) > 0 {
				h.check(decode(r, &e.v))
			}
			q.head, q.rest = append(q.head, e), r.Key+"\x00"
		}
		if !page.More {
			q.rest = ""
		}
	}
	return len(q.head) > 0 && h.life.Err() == nil
}

// oldest finds the ready invocation that was started first, by the first of each priority. There must be one.
func (h *Home) oldest(q *queue) (id tasks.ID) {
	for key := q.head[0].key; ; {
		if id == "" || idIn(key).Rank() > id.Rank() { // one that was moved here has the ID of another queue
			id = idIn(key)
		}
		page := h.page(q.prefix, durable.PrefixEnd(key[:len(q.prefix)+2]), 1)
		if len(page.Records) == 0 {
			return id
		}
		key = page.Records[0].Key
	}
}

// first returns the next invocations to run, up to most. One that is large, or has failed, comes alone:
// it may be what kills workers.
func (h *Home) first(q *queue, most int) (next []*tasks.Invocation) {
	for _, e := range q.head[:min(most, len(q.head))] {
		if e.v == nil || len(e.v.Attempts) > 0 && !e.v.Asleep() {
			break
		}
		next = append(next, e.v)
	}
	if len(next) > 0 {
		return next
	}
	if v := h.load(idIn(q.head[0].key)); v != nil && v.Ready() {
		return []*tasks.Invocation{v}
	}
	h.end(errDeposed) // nobody else changes them
	return nil
}
