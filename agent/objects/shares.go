package objects

// Freeing memory of one tenant, whose share is full. Other tenants lose nothing, but may have objects spilled.

import (
	"cmp"
	"iter"
	"maps"
	"time"

	"yr/pkg/share"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

const (
	// shareStep is the fraction of a share that is freed beyond the need, so that a writer seldom waits.
	shareStep = 16
	// maxFruitlessRounds is how often in a row a full node may free nothing of a tenant that is over its share, before it
	// takes from others.
	maxFruitlessRounds = 10
)

// excess is the tenant that is furthest over its share, as FreeExcess has seen it last.
type excess struct {
	tenant yr.Tenant
	used   int64
	rounds int // of freeing, since its use last fell below used or one of its keys was chosen for eviction
}

// Assign says whose share pays for the bytes of an object, unless that is known.
func (t *Table) Assign(o *Object, tenant yr.Tenant) { t.names.Assign(o, tenant) }

// HasShare reports whether a quota or a share bounds a tenant's memory.
func (t *Table) HasShare(tenant yr.Tenant) bool { return t.opt.Store.Meter().Limits(tenant) }

// CapacityFor is how much shared memory a tenant may use.
func (t *Table) CapacityFor(tenant yr.Tenant) uint64 {
	_, limit := t.opt.Store.Meter().Use(tenant)
	return min(t.Capacity(), uint64(max(0, limit)))
}

func (h spillHost) CapacityFor(tenant yr.Tenant) uint64 { return h.t.CapacityFor(tenant) }

// ShortOfShare reports whether a tenant has had to free memory within the last second.
func (t *Table) ShortOfShare(tenant yr.Tenant) bool {
	return t.loop.Since(t.freedAt[tenant]) < time.Second
}

// FreeAfter starts to free memory after the store has refused size bytes with err.
func (t *Table) FreeAfter(err error, payer store.Payer, size uint64) {
	if share.IsRefusal(err) {
		t.FreeShare(payer, size)
	} else {
		t.FreeMemory(size)
	}
}

// FreeShare starts to spill or evict a tenant's own objects and keys, so that size more bytes will fit into its share.
func (t *Table) FreeShare(payer store.Payer, size uint64) {
	used, limit := t.opt.Store.Meter().Use(payer.Tenant)
	lacking := t.opt.Store.Lacks(payer, size)
	if lacking > 0 && t.loop.Since(t.crowdedAt) >= reclaimInterval {
		for _, larger := range t.opt.Store.Meter().Crowding(payer.Tenant, int64(size)) { //nolint:gosec // below 2^47
			t.crowdedAt = t.loop.Now()
			t.spillOf(larger, lacking*4/3) // a share gets three quarters of what the others free
		}
	}
	if canFit := lacking <= uint64(max(0, used)); canFit && lacking > 0 {
		t.freeOf(cmp.Or(payer.Tenant, yr.DefaultTenant), lacking+uint64(limit/shareStep)) //nolint:gosec // not negative
	}
}

// freeOf runs at most once in reclaimInterval for each tenant, however often its writers try.
func (t *Table) freeOf(tenant yr.Tenant, want uint64) {
	if t.loop.Since(t.freedAt[tenant]) < reclaimInterval {
		return
	}
	t.freedAt[tenant] = t.loop.Now()
	if tenant == t.excess.tenant {
		t.excess.rounds++
	}
	t.keys.EvictOf(tenant, t.spillOf(tenant, want))
}

// spillOf reclaims a tenant's slabs and spills its objects. It returns the bytes that only its keys could free.
func (t *Table) spillOf(tenant yr.Tenant, want uint64) (short uint64) {
	frame := wire.AppendReclaim(nil, t.opt.Store.FragmentedFor(tenant))
	for _, c := range t.clients {
		if c.Tenant == tenant && !c.Full() {
			c.SendEncoded(frame)
		}
	}
	return t.spill.MakeRoomFor(tenant, want)
}

func (h spillHost) FreeExcess(want uint64) uint64 { return h.t.FreeExcess(want) }

// Evicting is told that keys of a tenant are being evicted. Its use need not fall, because it may write new ones as fast.
func (t *Table) Evicting(tenant yr.Tenant) {
	if tenant == t.excess.tenant {
		t.excess.rounds = 0
	}
}

// FreeExcess implements spill.Shares. Others lose nothing while that tenant is over its share and freeing makes progress.
func (t *Table) FreeExcess(want uint64) uint64 {
	if want == 0 {
		return 0
	}
	tenant, over := t.opt.Store.Meter().FurthestOver()
	if over <= 0 {
		t.excess = excess{}
		return 0
	}
	if used, _ := t.opt.Store.Meter().Use(tenant); tenant != t.excess.tenant || used < t.excess.used {
		t.excess = excess{tenant: tenant, used: used}
	}
	t.freeOf(tenant, min(want, uint64(over)))
	if t.excess.rounds > maxFruitlessRounds {
		return 0
	}
	return want
}

func (h valuesHost) EvictableOf(tenant yr.Tenant) iter.Seq[*Object] {
	return h.t.spill.EvictableOf(tenant)
}

// readerOf returns who pays for a copy of an object.
func (t *Table) readerOf(id yr.ID) store.Payer {
	payer := store.Payer{Need: store.ToKeep} // if no process has asked for it, it comes from a node that leaves
	if o := t.Get(id); o != nil && o.Tenant != "" {
		payer.Tenant = o.Tenant
		if !t.inheriting[id] {
			payer.Need = store.ToRead
		}
	}
	return payer
}

// ForgetIdleTenants drops what the table keeps for tenants that have no objects.
func (t *Table) ForgetIdleTenants() {
	maps.DeleteFunc(t.freedAt, func(_ yr.Tenant, at time.Time) bool { return t.loop.Since(at) > time.Minute })
	t.spill.ForgetEmptyAccounts()
}
