package share

import (
	"cmp"
	"maps"
	"math"
	"sync"
	"time"

	"yr/pkg/quota"
	"yr/pkg/yr"
)

const (
	// Unlimited is the limit of a tenant with neither a quota nor a share. Sums with it do not overflow.
	Unlimited = math.MaxInt64 / 4
	// maxQuota keeps a quota in MB below Unlimited.
	maxQuota = 1 << 32
	// refusalShownFor is how long a limit counts as reached after a refusal.
	refusalShownFor = time.Minute
)

// Meter counts what each tenant uses of one limit. The empty tenant is the default tenant. It is safe for concurrent use.
type Meter struct {
	shares   *Shares
	amount   string // as in package quota
	unit     int64  // what 1 in a quota stands for
	capacity func() int64

	mu       sync.Mutex
	used     map[yr.Tenant]int64 // has no zeros
	total    int64
	measured map[yr.Tenant]int64     // the part of used that SetMeasured has given
	refused  map[yr.Tenant]time.Time // the last refusal of each tenant

	unattributed int64 // see SetUnattributed
}

func newMeter(s *Shares, amount string, capacity func() int64) *Meter {
	m := &Meter{shares: s, amount: amount, unit: 1, capacity: capacity}
	m.used, m.refused = map[yr.Tenant]int64{}, map[yr.Tenant]time.Time{}
	m.measured = map[yr.Tenant]int64{}
	if isBytes(amount) {
		m.unit = 1 << 20
	}
	return m
}

func payer(tenant yr.Tenant) yr.Tenant { return cmp.Or(tenant, yr.DefaultTenant) }

// Add changes a tenant's use, whatever its limit is.
func (m *Meter) Add(tenant yr.Tenant, delta int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(payer(tenant), delta)
}

// SetMeasured replaces the one part of a tenant's use that is measured as a whole instead of counted with Add.
func (m *Meter) SetMeasured(tenant yr.Tenant, amount int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	tenant = payer(tenant)
	m.add(tenant, amount-m.measured[tenant])
	m.measured[tenant] = amount
	if amount == 0 {
		delete(m.measured, tenant)
	}
}

// SetUnattributed says how much is in use by tenants that are not known yet. Admit takes all of it for the use of the
// tenant that asks.
func (m *Meter) SetUnattributed(amount int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unattributed = amount
}

func (m *Meter) add(tenant yr.Tenant, delta int64) {
	m.total += delta
	m.used[tenant] += delta
	if m.used[tenant] == 0 {
		delete(m.used, tenant)
	}
}

// Use returns what a tenant uses, and what it may use now.
func (m *Meter) Use(tenant yr.Tenant) (used, limit int64) {
	if m == nil {
		return 0, Unlimited
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used[payer(tenant)], m.limit(payer(tenant))
}

// Room returns how much more a tenant may use. It is negative for a tenant that is over its limit.
func (m *Meter) Room(tenant yr.Tenant) int64 {
	used, limit := m.Use(tenant)
	return limit - used
}

// Limits reports whether a tenant has a quota or a share.
func (m *Meter) Limits(tenant yr.Tenant) bool {
	_, limit := m.Use(tenant)
	return limit != Unlimited
}

// Most returns a tenant's limit if the other tenants used nothing.
func (m *Meter) Most(tenant yr.Tenant) int64 {
	if m == nil {
		return Unlimited
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.limitBeside(payer(tenant), func(int64) int64 { return 0 })
}

func (m *Meter) limit(tenant yr.Tenant) int64 {
	return m.limitBeside(tenant, func(capacity int64) int64 {
		// The default tenant may fill a cache, which gives room up on demand. So it counts for at most half.
		return m.total - m.used[tenant] - max(0, m.used[yr.DefaultTenant]-capacity/2)
	})
}

// limitBeside is limit with the function that says what the other tenants use.
func (m *Meter) limitBeside(tenant yr.Tenant, others func(capacity int64) int64) int64 {
	if set := m.shares.Quotas.Limits(tenant).Of(m.amount); set >= 0 {
		return int64(min(set, maxQuota)) * m.unit
	}
	isDisk := m.amount == quota.Disk
	if !m.shares.HasDefault(tenant) || isDisk && !m.shares.CountsFiles(tenant) {
		return Unlimited
	}
	capacity := m.capacity()
	if isDisk { // much else lies on the disk, so only its free space is known
		capacity += m.total
	}
	return Default(capacity, others(capacity))
}

// Admit returns a *RefusalError unless a tenant has room for more.
func (m *Meter) Admit(tenant yr.Tenant, more int64) error {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.admit(payer(tenant), more)
}

// Take is Admit and Add of 1 in one step.
func (m *Meter) Take(tenant yr.Tenant) error {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.admit(payer(tenant), 1)
	if err == nil {
		m.add(payer(tenant), 1)
	}
	return err
}

func (m *Meter) admit(tenant yr.Tenant, more int64) error {
	if m.used[tenant]+m.unattributed+more <= m.limit(tenant) {
		return nil
	}
	m.refused[tenant] = time.Now()
	return &RefusalError{m.view(tenant), more}
}

// FurthestOver returns the tenant that exceeds its limit by the most. excess is 0 if none does. The default tenant may
// use all that is free, but beside tenants with shares it gives way until it has no more than they, or half.
func (m *Meter) FurthestOver() (furthest yr.Tenant, excess int64) {
	if m == nil {
		return "", 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for tenant, used := range m.used {
		limit := m.limit(tenant)
		if tenant == yr.DefaultTenant && limit == Unlimited && len(m.used) > 1 && m.shares.ByDefault() {
			limit = min(m.total-used, Default(m.capacity(), 0))
		}
		if over := used - limit; over > excess {
			furthest, excess = tenant, over
		}
	}
	return furthest, excess
}

// Crowding returns the tenants that should give room to one whose default share they have shrunk: those without a
// quota that would still use more than it, after it has grown by an amount.
func (m *Meter) Crowding(tenant yr.Tenant, more int64) (larger []yr.Tenant) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	byDefault := m.shares.HasDefault(tenant) && m.shares.Quotas.Limits(tenant).Of(m.amount) < 0
	if !byDefault || m.used[tenant]+more > Default(m.capacity(), 0) {
		return nil
	}
	for other, used := range m.used {
		if m.shares.Quotas.Limits(other).Of(m.amount) < 0 && used > m.used[tenant]+more {
			larger = append(larger, other)
		}
	}
	return larger
}

func (m *Meter) view(tenant yr.Tenant) yr.TenantShare {
	v := yr.TenantShare{Tenant: tenant, Quota: m.amount, Used: m.used[tenant], Limit: m.limit(tenant)}
	v.ClusterWide = m.amount == quota.ActorMessages
	_, wasRefused := m.refused[tenant]
	v.Reached = wasRefused || v.Used >= v.Limit
	if v.Limit == Unlimited {
		v.Limit, v.Reached = -1, false
	}
	return v
}

func (m *Meter) views() (views []yr.TenantShare) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.refused, func(_ yr.Tenant, at time.Time) bool { return time.Since(at) > refusalShownFor })
	for tenant := range m.used {
		views = append(views, m.view(tenant))
	}
	for tenant := range m.refused {
		if m.used[tenant] == 0 {
			views = append(views, m.view(tenant))
		}
	}
	return views
}
