package spill

// Tenants' shares of memory and disk. A tenant at its share makes room among its own objects, and a full node takes
// first from a tenant that is over its share.

import (
	"cmp"
	"iter"
	"maps"
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// Shares is what spilling needs to know of the shares of memory. Those of the disk are in store.Names.Spilled.
type Shares interface {
	// CapacityFor is how much memory a tenant may use.
	CapacityFor(tenant yr.Tenant) uint64
	// FreeExcess starts to free memory of a tenant that is over its share, and returns how much of want is leaving.
	FreeExcess(want uint64) uint64
}

// account is what one tenant has in memory and on disk.
type account[W any] struct {
	tenant    yr.Tenant
	ring      resident[W] // the sentinel of its residents: ring.newer is the least recently used
	residents int
	writing   uint64    // bytes of its queued and running writes
	pinned    uint64    // bytes of the pinned arguments of its calls
	yields    time.Time // as pins.yields, for its own writers
	movable   uint64    // see Memory.Movable

	restores []*restore[W] // admitted, and not begun
	reading  int           // restores that have begun

	victims   victimHeap[W] // its evictable values on disk
	evictable uint64        // their bytes
	evicting  uint64        // bytes whose primaries have not responded
}

func (m *Memory[W]) accountOf(tenant yr.Tenant) *account[W] {
	tenant = cmp.Or(tenant, yr.DefaultTenant)
	a := m.accounts[tenant]
	if a == nil {
		a = &account[W]{tenant: tenant}
		a.ring.older, a.ring.newer = &a.ring, &a.ring
		m.accounts[tenant] = a
	}
	return a
}

// makeNewest makes an object the most recently used of its tenant.
func (e *resident[W]) makeNewest() {
	e.leaveRing()
	ring := &e.account.ring
	e.older, e.newer = ring.older, ring
	e.older.newer, ring.older = e, e
	e.account.residents++
}

func (e *resident[W]) leaveRing() {
	if e.older != nil {
		e.older.newer, e.newer.older = e.newer, e.older
		e.older, e.newer = nil, nil
		e.account.residents--
	}
}

// oldest yields up to lookAt residents, the least recently used first. The caller may drop or renew the current one.
func (a *account[W]) oldest(yield func(*resident[W]) bool) {
	next := a.ring.newer
	for range min(a.residents, lookAt) {
		e := next
		next = e.newer
		if !yield(e) {
			return
		}
	}
}

// MakeRoomFor has want bytes of one tenant's objects leave memory. It returns the bytes that only keys could free.
func (m *Memory[W]) MakeRoomFor(tenant yr.Tenant, want uint64) (short uint64) {
	m.settle()
	a, s := m.accountOf(tenant), selection[W]{want: want}
	for e := range a.oldest {
		if e.move != nil && !e.move.over {
			s.want = less(s.want, e.size)
		}
	}
	m.chooseOf(a, &s)
	if now := m.host.Now(); s.want > 0 && now.Sub(m.evictions.lookedDeep) >= deepEvery {
		m.evictions.lookedDeep, s.undelivered = now, m.host.Undelivered()
		m.listSmall()
		m.chooseOf(a, &s)
		if s.want == want && !m.restores.swapping {
			a.yields = now.Add(yieldFor)
		}
	}
	m.ask(s.moves)
	if s.want > 0 && a.residents > lookAt { // the next scan gets past what cannot leave
		for e := range a.oldest {
			if e.move == nil && (!e.traits.Evictable || m.host.Now().Before(e.spared)) {
				e.makeNewest()
			}
		}
	}
	return s.want
}

// chooseOf is chooseAny among the objects of one tenant.
func (m *Memory[W]) chooseOf(a *account[W], s *selection[W]) {
	for e := range a.oldest {
		if s.want > 0 && e.list == &m.elsewhere {
			m.consider(e, s)
		}
	}
	if !m.MayWrite() {
		return
	}
	for e := range a.oldest {
		if s.want > 0 && e.list == &m.onlyHere {
			m.consider(e, s)
		}
	}
}

// EvictableOf is Oldest for the evictable values of one tenant.
func (m *Memory[W]) EvictableOf(tenant yr.Tenant) iter.Seq[*store.Name[W]] {
	return func(yield func(*store.Name[W]) bool) {
		for e := range m.accountOf(tenant).oldest {
			isIdle := e.move == nil && !m.host.Now().Before(e.spared) && e.n.State == store.Ready
			if e.traits.Evictable && e.list != &m.elsewhere && isIdle && !yield(e.n) {
				return
			}
		}
	}
}

// claimDisk reports whether a selection may write an object. Its tenant's evictable values count as room, because
// keepDiskShare evicts them afterwards.
func (m *Memory[W]) claimDisk(e *resident[W], s *selection[W]) bool {
	a, meter := e.account, m.names.Spilled
	if s.diskFull == a {
		return false
	}
	if !meter.Limits(a.tenant) {
		return true
	}
	more := int64(a.writing+s.toWrite[a]+e.size) - int64(a.evictable+a.evicting) //nolint:gosec // below 2^63
	if meter.Admit(a.tenant, more) != nil {
		if isAtShare := meter.Room(a.tenant) < more-int64(e.size)+store.MinSlab; isAtShare { //nolint:gosec // likewise
			s.diskFull = a
		}
		return false
	}
	if s.toWrite == nil {
		s.toWrite = map[*account[W]]uint64{}
	}
	s.toWrite[a] += e.size
	return true
}

// keepDiskShare evicts a tenant's values from the disk as far as it is over its share.
func (m *Memory[W]) keepDiskShare(a *account[W]) {
	if excess := m.diskExcess(a); excess > 0 {
		m.evictVictims(excess, func() *account[W] { return a })
	}
}

func (m *Memory[W]) diskExcess(a *account[W]) uint64 {
	return less(uint64(max(0, -m.names.Spilled.Room(a.tenant))), a.evicting)
}

// nextToEvict returns the account that loses the next value on a full disk: one that is over its share, or else the
// one with the least recently used value. It returns nil if no value is evictable.
func (m *Memory[W]) nextToEvict() (next *account[W]) {
	for _, a := range m.accounts {
		switch {
		case len(a.victims) == 0:
		case m.diskExcess(a) > 0, m.fillsIndex(a):
			return a
		case next == nil || a.victims[0].used < next.victims[0].used:
			next = a
		}
	}
	return next
}

// fillsIndex reports whether the index of values is full, and a tenant with a share has most of the values on disk.
func (m *Memory[W]) fillsIndex(a *account[W]) bool {
	return m.host.IndexFull() && len(a.victims) > len(m.onDisk.values)/2 && m.names.Spilled.Limits(a.tenant)
}

// mayPin reports whether the arguments of a further call fit. One call always does, and so does one of each tenant
// that has a share.
func (m *Memory[W]) mayPin(a *account[W], size uint64) bool {
	f, now, capacity := &m.pins, m.host.Now(), m.host.Capacity()
	fitsNode := len(f.calls) == 0 || !now.Before(f.yields) && f.bytes+size <= capacity/pinShare
	if m.Shares == nil {
		return fitsNode
	}
	own := m.Shares.CapacityFor(a.tenant)
	if own >= capacity {
		return fitsNode
	}
	return a.pinned == 0 || fitsNode && !now.Before(a.yields) && a.pinned+size <= own/pinShare
}

// ForgetEmptyAccounts drops the accounts of tenants that have nothing here. It may visit every object.
func (m *Memory[W]) ForgetEmptyAccounts() {
	empty := maps.Clone(m.accounts)
	maps.DeleteFunc(empty, func(_ yr.Tenant, a *account[W]) bool {
		return a.residents+a.reading > 0 || a.writing+a.pinned+a.evictable+a.evicting > 0
	})
	if len(empty) == 0 {
		return
	}
	for _, e := range m.in {
		delete(empty, e.account.tenant)
	}
	for _, s := range m.onDisk.values {
		delete(empty, s.account.tenant)
	}
	for tenant := range empty {
		delete(m.accounts, tenant)
	}
}
