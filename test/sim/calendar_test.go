package sim

// Days that pass without their heartbeats. A skip moves the clocks that retentions follow, and no timer or lease of a
// daemon, so the daemons keep their roles and all that they have in memory.

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
)

const (
	day = 24 * time.Hour
	// shortestRetention divides the TTLs of records and leases. Shorter ones do not count skipped time.
	shortestRetention = time.Hour
	// renewalTime is how long the daemons have after a skip to renew what they still need. They look once a minute.
	renewalTime = 65 * time.Second
)

type calendar struct {
	skipped atomic.Int64 // nanoseconds

	mu      sync.Mutex
	records map[durable.Condition]time.Time // when each revision of a record expires
	leases  map[durable.Lease]longLease
}

type longLease struct {
	ttl     time.Duration
	renewed time.Time
}

func newCalendar() calendar {
	return calendar{records: map[durable.Condition]time.Time{}, leases: map[durable.Lease]longLease{}}
}

func (c *calendar) now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

// skip moves all wall clocks, the cluster time and the TTLs of the records.
func (s *simulation) skip(d time.Duration) {
	s.calendar.skipped.Add(int64(d))
	for _, n := range s.all() {
		clock := n.current().run.Membership().Clock()
		clock.CatchUp(clock.Now().Add(d).UnixMicro(), time.Now())
	}
	date := s.calendar.now()
	time.AfterFunc(renewalTime, func() { s.calendar.expire(s.founder.current().run.records, date) })
}

// expire deletes what the records would have deleted by a date. Their own clock cannot be moved, because it also ends
// the daemons' leases.
func (c *calendar) expire(store durable.Store, date time.Time) {
	c.mu.Lock()
	records, leases := maps.Clone(c.records), maps.Clone(c.leases)
	maps.DeleteFunc(c.records, func(_ durable.Condition, end time.Time) bool { return end.Before(date) })
	maps.DeleteFunc(c.leases, func(_ durable.Lease, l longLease) bool { return date.Sub(l.renewed) > l.ttl })
	c.mu.Unlock()
	for r, end := range records {
		if end.Before(date) {
			_, err := store.Apply(context.Background(), durable.Txn{
				If: []durable.Condition{r}, Do: []durable.Write{{Key: r.Key, Delete: true}},
			})
			check(err)
		}
	}
	for lease, l := range leases {
		if date.Sub(l.renewed) > l.ttl {
			check(store.Revoke(context.Background(), lease))
		}
	}
}

// observedRecords is a daemon's client of the records. It counts the requests, and tells the calendar of long TTLs.
type observedRecords struct {
	durable.Store
	cluster *simulation
}

func (o observedRecords) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	o.cluster.requests.add("records", key, 1)
	return o.Store.Get(ctx, key)
}

func (o observedRecords) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	page, err := o.Store.Range(ctx, from, to, limit)
	o.cluster.requests.add("records", from, 1+len(page.Records))
	return page, err
}

func (o observedRecords) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	result, err := o.Store.Apply(ctx, t)
	c := &o.cluster.calendar
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range t.Do {
		o.cluster.requests.add("records", w.Key, 1)
		if result.OK && w.TTL >= shortestRetention {
			c.records[durable.Condition{Key: w.Key, Revision: result.Revision}] = c.now().Add(w.TTL)
		}
	}
	return result, err
}

func (o observedRecords) Grant(ctx context.Context, ttl time.Duration) (durable.Lease, error) {
	lease, err := o.Store.Grant(ctx, ttl)
	c := &o.cluster.calendar
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && ttl >= shortestRetention {
		c.leases[lease] = longLease{ttl, c.now()}
	}
	return lease, err
}

func (o observedRecords) Renew(ctx context.Context, lease durable.Lease) error {
	o.cluster.requests.add("records", "leases", 1)
	c := &o.cluster.calendar
	c.mu.Lock()
	if l, isLong := c.leases[lease]; isLong {
		c.leases[lease] = longLease{l.ttl, c.now()}
	}
	c.mu.Unlock()
	return o.Store.Renew(ctx, lease)
}
