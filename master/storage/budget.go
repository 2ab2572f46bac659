// Package storage decides on each master whether data may be added to the records. It counts the records by kind and
// tenant, and knows the free space of all voters and the tenants' quotas. See DESIGN.md.
package storage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// resolveInterval is how long a new task function or actor class may count for no tenant.
const resolveInterval = time.Second

// Sources are the parts of a node that a Budget consults. They open after the records.
type Sources struct {
	// Voters returns the addresses of the other voters.
	Voters func() []string
	// DiskOf asks another voter for its disk. The result is nil if the voter's release does not report it.
	DiskOf func(ctx context.Context, address string) (*yr.Disk, error)
	// Quotas returns the bytes that tenants may store. It must not block, and its result is not modified.
	Quotas func() map[yr.Tenant]int64
	// Shares says which tenants have a default share. It may be nil.
	Shares *share.Shares
	// Resolvers has a Resolver for Tasks and for Actors.
	Resolvers map[string]Resolver
}

// Budget implements durable.Budget. It is safe for concurrent use.
type Budget struct {
	usage
	disk    *space.Disk
	voters  voterDisks
	sources atomic.Pointer[Sources] // nil before Run
}

// New makes the budget of a master. Until Run is called, it considers only that master's disk.
func New(disk *space.Disk) *Budget {
	return &Budget{disk: disk, voters: voterDisks{pollNow: make(chan struct{}, 1)}}
}

// Run follows the other voters and finds the tenants of new records, until ctx ends.
func (b *Budget) Run(ctx context.Context, s Sources) {
	b.sources.Store(&s)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { b.voters.follow(ctx, s) })
	for retry.SleepUntilTick(ctx, resolveInterval) {
		for kind, resolver := range s.Resolvers {
			b.resolve(ctx, kind, resolver)
		}
	}
}

func (b *Budget) quotas() map[yr.Tenant]int64 {
	if s := b.sources.Load(); s != nil {
		return s.Quotas()
	}
	return nil
}

// Admit implements durable.Budget.
//
// hot: every transaction.
func (b *Budget) Admit(t durable.Txn, stored func(key string) int64) error {
	var size int64
	adds := false
	for i := range t.Do {
		size += t.Do[i].StoredBytes()
		adds = adds || addsData(&t, &t.Do[i])
	}
	if !adds {
		return nil
	}
	if err := b.checkQuotas(&t, size, stored); err != nil {
		return err
	}
	return b.checkDisks(size)
}

// AdmitTenant returns an error with the code DiskFull if a tenant may not store size more bytes.
func (b *Budget) AdmitTenant(tenant yr.Tenant, size int64) error {
	tenant = cmp.Or(tenant, yr.DefaultTenant)
	if q := b.quotaOf(tenant); q.Used+size > q.Limit {
		return b.overQuota(q, size)
	}
	return b.checkDisks(size)
}

func (b *Budget) checkDisks(size int64) error {
	if !b.disk.Fits(size) {
		return b.diskFull(b.disk.Detailed())
	}
	if full := b.voters.lacking(size); full != nil {
		return b.diskFull(*full)
	}
	return nil
}

// checkQuotas refuses a transaction of size bytes that takes a tenant over its quota, or further over it.
func (b *Budget) checkQuotas(t *durable.Txn, size int64, stored func(key string) int64) error {
	for i := range t.Do {
		size += share.Charged(t.Do[i].Key)
	}
	growth := map[yr.Tenant]int64{}
	for i := range t.Do {
		w := &t.Do[i]
		tenant := b.tenantOf(w.Key)
		// Reading the replaced record is worthwhile only close to the limit.
		if q := b.quotaOf(tenant); q.Used+size > q.Limit && !isOutput(w.Key) {
			growth[tenant] += w.StoredBytes() - stored(w.Key)
			if !w.Delete {
				growth[tenant] += share.Charged(w.Key)
			}
		}
	}
	for tenant, more := range growth {
		if q := b.quotaOf(tenant); more > 0 && q.Used+more > q.Limit {
			return b.overQuota(q, more)
		}
	}
	return nil
}

// quotaOf returns what a tenant stores, and its quota or else its share of the space that this master has for records.
func (b *Budget) quotaOf(tenant yr.Tenant) yr.StoredQuota {
	limit, hasQuota := b.quotas()[tenant]
	s := b.sources.Load()
	hasShare := s != nil && s.Shares.HasDefault(tenant)
	if !hasQuota && !hasShare {
		return yr.StoredQuota{Tenant: tenant, Limit: share.Unlimited}
	}
	used, logs, total := b.bytesOf(tenant)
	if !hasShare {
		used -= logs
	}
	if !hasQuota {
		limit = share.Unlimited
		if disk := b.disk.Status(); disk.Free > disk.Reserve { // otherwise the disk refuses, or its size is unknown
			limit = share.Default(total+disk.Free-disk.Reserve, total-used)
		}
	}
	return yr.StoredQuota{Tenant: tenant, Used: used, Limit: limit}
}

func (b *Budget) diskFull(d yr.Disk) error {
	rows, _ := b.Usage()
	return yr.E("disk full", yr.DiskFull,
		"%s, and keeps a reserve of %s. The largest records: %s. Delete data or enlarge the disk; see `yr status`",
		space.Describe(d), yr.FormatBytes(d.Reserve), largest(rows))
}

func (b *Budget) overQuota(q yr.StoredQuota, more int64) error {
	kind := "quota"
	if _, hasQuota := b.quotas()[q.Tenant]; !hasQuota {
		kind = "default share"
	}
	rows, _ := b.Usage()
	rows = slices.DeleteFunc(rows, func(r yr.RecordUsage) bool { return r.Tenant != q.Tenant })
	return yr.E("quota reached", yr.DiskFull,
		"tenant %s has the %s max_stored_mb=%d and stores %s. Its largest records: %s. It needs %s more. "+
			"Delete data, or have the limit raised with `yr tenants quota %[1]s max_stored_mb=VALUE`",
		q.Tenant, kind, q.Limit>>20, yr.FormatBytes(q.Used), largest(rows), yr.FormatBytes(more))
}

// largest lists the three largest kinds. It names no tenant, because any tenant may get the error.
func largest(rows []yr.RecordUsage) string {
	sizes := map[string]int64{}
	for _, r := range rows {
		sizes[r.Kind] += r.Bytes
	}
	kinds := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int {
		return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b))
	})
	var texts []string
	for _, kind := range kinds[:min(len(kinds), 3)] {
		texts = append(texts, fmt.Sprintf("%s %s", kind, yr.FormatBytes(sizes[kind])))
	}
	return cmp.Or(strings.Join(texts, ", "), "none")
}

// FullVoter returns the disk of another voter that is full, or nil.
func (b *Budget) FullVoter() *yr.Disk { return b.voters.lacking(0) }

// Quotas returns the quotas of stored bytes and their use, by tenant. It includes the shares that are half used.
func (b *Budget) Quotas() []yr.StoredQuota {
	limits, quotas := b.quotas(), []yr.StoredQuota{}
	b.mu.Lock()
	tenants := slices.AppendSeq(slices.Collect(maps.Keys(limits)), maps.Keys(b.tenants))
	b.mu.Unlock()
	slices.Sort(tenants)
	for _, tenant := range slices.Compact(tenants) {
		_, hasQuota := limits[tenant]
		if q := b.quotaOf(tenant); hasQuota || q.Used > q.Limit/2 {
			quotas = append(quotas, q)
		}
	}
	return quotas
}
