package data

// The table of keys lies in pages that all tenants share, so each tenant pays for its records. They are counted here
// under the data system's lock, and reach the store's meter in steps.

import (
	"fmt"

	"yr/agent/keys"
	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/yr"
	"yr/store"

	"yr/agent/values"
)

// billingStep is how many bytes of a tenant's records may change before the meter learns of it.
const billingStep = 32 << 10

// worthAScan is the fraction of a tenant's memory from which eviction looks through the table for its records.
const worthAScan = 256

// tableAccount has the records of one tenant.
type tableAccount struct {
	name    string // as in keys.TenantName
	tenant  yr.Tenant
	bytes   int64 // what the records cost
	billed  int64 // what the meter counts
	allowed int64 // up to which bytes may grow before the meter is asked again
	freeing bool  // a call of FreeShare is posted
}

// tableShares has the accounts of the table.
type tableShares[W any] struct {
	d        *System[W]
	accounts map[string]*tableAccount
	last     *tableAccount // saves the lookup for a run of one tenant's keys
}

func (t *tableShares[W]) accountOf(key []byte) *tableAccount {
	name := keys.TenantName(key)
	if t.last != nil && t.last.name == string(name) {
		return t.last
	}
	t.last = t.accounts[string(name)]
	if t.last == nil {
		t.last = &tableAccount{name: string(name), tenant: keys.TenantOf(key)}
		t.accounts[t.last.name] = t.last
	}
	return t.last
}

// count observes the table. A record costs half as much again as its size, for the garbage in the table's pages.
//
// hot: every record that is written or removed.
func (t *tableShares[W]) count(key []byte, bytes int64) {
	a, meter := t.accountOf(key), t.d.opt.Store.Meter()
	a.bytes += bytes + bytes/2
	change := a.bytes - a.billed
	if a.bytes != 0 && max(change, -change) < billingStep {
		return
	}
	meter.Add(a.tenant, change)
	a.billed, a.allowed = a.bytes, 0
	if change > 0 && meter.Room(a.tenant) < 0 { // a replica cannot refuse a record
		t.free(a)
	}
}

// mayGrow is keys.Options.MayGrow. The bytes of a large value are in memory already, so its record may exceed the share.
//
// hot: every new key.
func (t *tableShares[W]) mayGrow(key []byte, isLarge bool) bool {
	a, memory := t.accountOf(key), t.d.opt.Store
	if a.bytes < a.allowed {
		return true
	}
	if memory.Meter().Admit(a.tenant, billingStep) == nil {
		a.allowed = a.billed + billingStep
		return true
	}
	t.free(a)
	return isLarge && memory.Room(store.Payer{Tenant: a.tenant, Need: store.ToRead}) > 0
}

// free posts the eviction, which must not run inside a write.
func (t *tableShares[W]) free(a *tableAccount) {
	if !a.freeing {
		a.freeing = true
		t.d.PostWhole(func() {
			a.freeing = false
			t.d.opt.Router.FreeShare(store.Payer{Tenant: a.tenant}, billingStep)
		})
	}
}

// EvictOf frees the unused pages of a tenant's streams, and starts to evict want bytes of its keys.
func (d *System[W]) EvictOf(tenant yr.Tenant, want uint64) {
	d.Post(func() {
		d.streams.TrimOf(tenant)
		records := d.keyState.shares.accountOf(values.FullName(nil, tenant, nil))
		used, _ := d.opt.Store.Meter().Use(tenant)
		if d.keyState.EvictOf(tenant, want, records.bytes > used/worthAScan) {
			d.lockRouter()
			d.opt.Router.Evicting(tenant)
		}
	})
}

// explainFull names the tenant's share in the error of a request that found no memory. A key's home sends only a code.
func (s *Session[W]) explainFull(err error) error {
	meter := s.d.opt.Store.Meter()
	if yr.CodeOf(err) != yr.StoreFull || !meter.Limits(s.tenant) {
		return err
	}
	if refusal := meter.Admit(s.tenant, billingStep); refusal != nil {
		return yr.Wrap("no memory for a key", yr.StoreFull, refusal)
	}
	advice := share.Advice(yr.TenantShare{Tenant: s.tenant, Quota: quota.SharedMemory})
	return fmt.Errorf("%w. If `yr status` shows tenant %s at its share of a node, %s", err, s.tenant, advice)
}
