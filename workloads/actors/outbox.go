package actors

import (
	"cmp"
	"container/heap"
	"errors"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/quota"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/yr"
)

const (
	maxSenders = 128 // concurrent deliveries per node
	maxBackoff = 30 * time.Second
)

// outbox indexes all stored messages of the cluster by due time, and delivers the queues that are assigned to this node.
type outbox struct {
	a *Actors

	mu      sync.Mutex
	limit   int
	entries map[string]*outboxEntry
	dead    map[string]bool // keys of dead letters
	feeds   map[string]int  // the number of entries of each feed
	queues  map[queueKey]*deliveryQueue
	ready   []*deliveryQueue
	senders int
	shares  outboxShares
	epoch   int // counts changes of the catalog
}

// outboxEntry is the in-memory index entry of a stored message.
type outboxEntry struct {
	key         string
	due         time.Time
	period      time.Duration // 0 unless the message is a timer
	retryAt     time.Time     // set after a delivery finds that the message has failed
	at, created durable.Revision
	queue       *deliveryQueue
	index       int
}

// queueKey identifies a delivery queue: the messages to an actor, or the tasks that the actor starts.
type queueKey struct {
	yr.Actor
	starts bool
}

func queueKeyOf(key string) queueKey {
	if strings.HasPrefix(key, taskStartsPrefix) {
		return queueKey{actorOf(key, taskStartsPrefix), true}
	}
	return queueKey{Actor: actorOf(key, messagesPrefix)}
}

// sender returns the member that delivers a queue, or nil.
func (c *catalog) sender(to queueKey) *member {
	return c.pickMember(to.String())
}

// deliveryQueue is a heap of stored messages that are delivered one at a time.
type deliveryQueue struct {
	to      queueKey
	entries []*outboxEntry
	active  bool // in outbox.ready, or being delivered
	backoff retry.Backoff
	retryAt time.Time
	timer   *time.Timer
}

func newOutbox(a *Actors) *outbox {
	o := &outbox{a: a, limit: MaxStoredMessages, entries: map[string]*outboxEntry{}, dead: map[string]bool{}, queues: map[queueKey]*deliveryQueue{}}
	o.feeds = map[string]int{}
	o.shares = outboxShares{
		meter:   a.opt.Shares.Meter(quota.ActorMessages, share.Fixed(MaxStoredMessages)),
		systems: map[string]systemCount{}, sending: map[yr.Tenant]int{}, parked: map[yr.Tenant][]*deliveryQueue{},
	}
	return o
}

func (o *outbox) admit(tenant yr.Tenant, more int) error {
	if more == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.entries)+len(o.dead)+more > o.limit {
		return yr.E("actors", yr.StoreFull, "%d timers and messages and %d dead letters are stored, and at most %d are possible; "+
			"start the hosts that they wait for, discard dead letters, or delete actors", len(o.entries), len(o.dead), o.limit)
	}
	return yr.Wrap("actors", yr.StoreFull, o.shares.meter.Admit(tenant, int64(more)))
}

func (o *outbox) watch() {
	defer o.rescheduleAll() // stops the timers
	for wait := time.Duration(0); retry.Sleep(o.a.running, wait); wait = 10 * retryDelay {
		if revision, err := o.load(); err == nil {
			o.a.watch(outboxPrefix, revision, o.apply)
		}
	}
}

func (o *outbox) newEntry(r durable.Record) *outboxEntry {
	entry := &outboxEntry{key: r.Key, due: timestampOf(r), period: o.a.store.timerPeriod(r), at: r.Revision, created: r.Created}
	entry.limitToPeriod()
	return entry
}

// load rebuilds the index as of one revision. Newer messages arrive in order through the watch.
func (o *outbox) load() (revision durable.Revision, _ error) {
	var all []*outboxEntry
	for page, err := range o.a.store.pages(outboxPrefix, "") {
		if err != nil {
			return 0, err
		}
		revision = cmp.Or(revision, page.Revision)
		for _, r := range page.Records {
			if r.Created <= revision {
				all = append(all, o.newEntry(r))
			}
		}
	}
	defer o.rescheduleAll()
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.entries)
	clear(o.dead)
	clear(o.feeds)
	for system, counted := range o.shares.systems {
		o.count(system, -counted.messages)
	}
	for _, q := range o.queues {
		q.entries = nil
	}
	for _, entry := range all {
		o.add(entry)
	}
	return revision, nil
}

func (o *outbox) apply(events []durable.Event) error {
	entries := make([]*outboxEntry, len(events))
	for i, e := range events {
		if !e.Deleted && e.Value == nil { // watches omit large values
			var err error
			if e.Record, err = o.a.store.get(e.Key); err != nil {
				return err
			}
		}
		if !e.Deleted && e.Revision != 0 {
			entries[i] = o.newEntry(e.Record)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, e := range events {
		if o.dead[e.Key] {
			delete(o.dead, e.Key)
			o.countKey(e.Key, -1)
		}
		if old := o.entries[e.Key]; old != nil {
			o.remove(old)
			o.schedule(old.queue)
		}
		if entry := entries[i]; entry != nil {
			o.add(entry)
			if entry.queue != nil {
				o.schedule(entry.queue)
			}
		}
	}
	return nil
}

// add inserts an entry into its queue. Dead letters are only counted.
func (o *outbox) add(entry *outboxEntry) {
	o.countKey(entry.key, 1)
	if strings.HasPrefix(entry.key, deadPrefix) {
		o.dead[entry.key] = true
		return
	}
	to := queueKeyOf(entry.key)
	entry.queue = o.queues[to]
	if entry.queue == nil {
		entry.queue = &deliveryQueue{to: to, backoff: retry.Backoff{Min: retryDelay, Max: maxBackoff}}
		o.queues[to] = entry.queue
	}
	o.entries[entry.key] = entry
	o.countFeed(entry.key, 1)
	heap.Push(entry.queue, entry)
}

func (o *outbox) remove(entry *outboxEntry) {
	if o.entries[entry.key] == entry {
		delete(o.entries, entry.key)
		o.countKey(entry.key, -1)
		o.countFeed(entry.key, -1)
		heap.Remove(entry.queue, entry.index)
	}
}

// rescheduleAll reschedules every queue, for example after hosts or members have changed.
func (o *outbox) rescheduleAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.epoch++
	for system := range o.shares.systems {
		o.count(system, 0)
	}
	for _, q := range o.queues {
		q.backoff.Reset()
		q.retryAt = time.Time{}
		o.schedule(q)
	}
}

// schedule arranges the delivery of a queue's first message at its due time, if this node is the queue's sender.
func (o *outbox) schedule(q *deliveryQueue) {
	if q.timer != nil {
		q.timer.Stop()
	}
	if q.active || o.queues[q.to] != q || o.a.Stopping() {
		return
	}
	if len(q.entries) == 0 {
		delete(o.queues, q.to)
		return
	}
	if m := o.a.catalog.Load().sender(q.to); m == nil || m.Node != o.a.opt.Node {
		return
	}
	if wait := max(time.Until(q.entries[0].due), time.Until(q.entries[0].retryAt), time.Until(q.retryAt)); wait > 0 {
		q.timer = time.AfterFunc(wait, func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.schedule(q)
		})
		return
	}
	q.active, o.ready = true, append(o.ready, q)
	if o.senders < maxSenders {
		o.senders++
		o.a.goTracked(o.sendLoop)
	}
}

func (o *outbox) sendLoop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.ready) > 0 && !o.a.Stopping() {
		q := o.ready[0]
		o.ready = o.ready[1:]
		tenant := o.tenantOf(q.to.System)
		if !o.beginDelivery(tenant, q) {
			continue
		}
		if len(q.entries) > 0 && time.Until(q.entries[0].due) <= 0 {
			o.deliver(q, q.entries[0])
		}
		o.endDelivery(tenant)
		q.active = false
		o.schedule(q)
	}
	o.senders--
}

func (o *outbox) deliver(q *deliveryQueue, entry *outboxEntry) {
	epoch := o.epoch
	o.mu.Unlock()
	again, err := o.a.deliver(entry.key, entry.at)
	o.mu.Lock()
	switch {
	case err == nil:
		q.backoff.Reset()
		entry.retryAt = again
		if again.IsZero() {
			o.remove(entry)
		}
	case epoch == o.epoch:
		if q.backoff.Failures() == 0 && !errors.Is(err, yr.ResourceNotEnough) && !o.a.Stopping() {
			o.a.opt.Log.Warn().Stringer("actor", q.to).Err(err).Msg("stored messages have to wait")
		}
		q.retryAt = time.Now().Add(q.backoff.Next())
	}
}

func (q *deliveryQueue) Len() int { return len(q.entries) }

func (q *deliveryQueue) Less(i, j int) bool {
	entry, other := q.entries[i], q.entries[j]
	return cmp.Or(entry.due.Compare(other.due), cmp.Compare(entry.created, other.created), cmp.Compare(entry.key, other.key)) < 0
}

func (q *deliveryQueue) Swap(i, j int) {
	q.entries[i], q.entries[j] = q.entries[j], q.entries[i]
	q.entries[i].index, q.entries[j].index = i, j
}

func (q *deliveryQueue) Push(entry any) {
	entry.(*outboxEntry).index = len(q.entries)
	q.entries = append(q.entries, entry.(*outboxEntry))
}

func (q *deliveryQueue) Pop() any {
	last := len(q.entries) - 1
	q.entries[last], q.entries = nil, q.entries[:last]
	return nil
}
