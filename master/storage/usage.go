package storage

// The size of the records, by kind and tenant.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"yr/pkg/share"
	"yr/pkg/yr"
)

// Resolver finds the tenants of owners that are not tenants themselves: queues and versions of tasks, or systems of
// actors. An owner that is missing from the result counts for no tenant.
type Resolver func(ctx context.Context, owners []string) (map[string]yr.Tenant, error)

type accountKey struct{ kind, owner string }

// needsResolver reports whether the owner is something other than a tenant.
func (k accountKey) needsResolver() bool {
	return k.owner != "" && (k.kind == Tasks || k.kind == Actors)
}

type account struct {
	tenant         yr.Tenant // empty while unresolved
	unresolved     bool
	bytes, records int64
}

// usage is safe for concurrent use.
type usage struct {
	mu       sync.Mutex
	accounts map[accountKey]*account
	tenants  map[yr.Tenant]int64 // the sum of the bytes of each tenant's accounts
	total    int64               // the bytes of all records
	complete bool                // the records that existed at the start have been counted
}

// Recount implements durable.Budget.
func (u *usage) Recount() (done func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.accounts, u.tenants, u.complete = map[accountKey]*account{}, map[yr.Tenant]int64{}, false
	u.total = 0
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.complete = true
	}
}

// Count implements durable.Budget.
//
// hot: every write that changes a size.
func (u *usage) Count(key string, bytes, records int64) {
	k := accountOf(key)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.total += bytes
	charged := records * share.Charged(key)
	u.add(k, bytes+charged, records)
	if charged != 0 {
		u.add(accountKey{kind: k.kind}, -charged, 0)
	}
}

func (u *usage) add(k accountKey, bytes, records int64) {
	a := u.accounts[k]
	if a == nil {
		k.owner = strings.Clone(k.owner)
		a = &account{unresolved: k.needsResolver()}
		if !a.unresolved {
			a.tenant = yr.Tenant(k.owner)
		}
		u.accounts[k] = a
	}
	a.bytes += bytes
	a.records += records
	u.tenants[a.tenant] += bytes
	if a.bytes == 0 && a.records == 0 {
		delete(u.accounts, k)
		if u.tenants[a.tenant] == 0 {
			delete(u.tenants, a.tenant)
		}
	}
}

// tenantOf returns the tenant for which a key counts, or "".
func (u *usage) tenantOf(key string) yr.Tenant {
	k := accountOf(key)
	if !k.needsResolver() {
		return yr.Tenant(k.owner)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if a := u.accounts[k]; a != nil {
		return a.tenant
	}
	return ""
}

// bytesOf returns the bytes of a tenant, the part of them that is logs, and the bytes of all records.
func (u *usage) bytesOf(tenant yr.Tenant) (own, logs, total int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if a := u.accounts[accountKey{Logs, string(tenant)}]; a != nil {
		logs = a.bytes
	}
	return u.tenants[tenant], logs, u.total
}

func (u *usage) unresolved(kind string) (owners []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for k, a := range u.accounts {
		if a.unresolved && k.kind == kind {
			owners = append(owners, k.owner)
		}
	}
	return owners
}

// resolve charges the new accounts of a kind to their tenants. After an error they stay unresolved.
func (u *usage) resolve(ctx context.Context, kind string, resolver Resolver) {
	owners := u.unresolved(kind)
	if len(owners) == 0 {
		return
	}
	tenants, err := resolver(ctx, owners)
	if err != nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, owner := range owners {
		if a := u.accounts[accountKey{kind, owner}]; a != nil {
			u.tenants[a.tenant] -= a.bytes
			a.tenant, a.unresolved = tenants[owner], false
			u.tenants[a.tenant] += a.bytes
		}
	}
}

// Usage returns the size of the records by kind and tenant, the largest first.
func (u *usage) Usage() (rows []yr.RecordUsage, complete bool) {
	sums := map[accountKey]yr.RecordUsage{}
	u.mu.Lock()
	for k, a := range u.accounts {
		k.owner = string(a.tenant)
		sum := sums[k]
		sums[k] = yr.RecordUsage{Kind: k.kind, Tenant: a.tenant, Bytes: sum.Bytes + a.bytes, Records: sum.Records + a.records}
	}
	complete = u.complete
	u.mu.Unlock()
	rows = slices.AppendSeq([]yr.RecordUsage{}, maps.Values(sums))
	for i := range rows {
		rows[i].Bytes = max(0, rows[i].Bytes) // an upload is charged before it is stored
	}
	slices.SortFunc(rows, func(a, b yr.RecordUsage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Tenant, b.Tenant))
	})
	return rows, complete
}
