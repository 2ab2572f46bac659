// Package share divides a limit of a node, such as its shared memory or the length of a queue, among tenants.
//
// A tenant may use its quota, or else a default share. The owner of a limit counts the use in a Meter, and asks the
// Meter before the use grows. A nil *Shares and a nil *Meter limit nothing.
package share

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"yr/pkg/quota"
	"yr/pkg/yr"
)

// Default returns the share of a tenant without a quota: half of the capacity, but no more than three quarters of what
// the other tenants leave, so that a later tenant finds room. It is at least a sixteenth.
func Default(capacity, others int64) int64 {
	return max(capacity/16, min(capacity/2, (capacity-others)/4*3))
}

// Level returns how much each tenant may keep of a history, such as a log, so that all fit into the capacity and only
// the largest lose anything.
func Level(sizes map[yr.Tenant]int64, capacity int64) int64 {
	for i, size := range slices.Sorted(maps.Values(sizes)) {
		if equal := capacity / int64(len(sizes)-i); size > equal {
			return equal
		}
		capacity -= size
	}
	return Unlimited
}

// Shares has the meters of one node. It is safe for concurrent use.
type Shares struct {
	Quotas    *quota.Ledger // may be nil
	ByDefault func() bool   // reports whether a tenant without a quota has a default share
	// OfFiles reports whether it also has one of the disk, and pays for the results of asynchronous calls. It may be nil.
	OfFiles func() bool

	mu     sync.Mutex
	meters []*Meter
}

// HasDefault reports whether default shares apply to a tenant. They never do to the operator's own tenant.
func (s *Shares) HasDefault(tenant yr.Tenant) bool {
	return s != nil && payer(tenant) != yr.DefaultTenant && s.ByDefault()
}

// CountsFiles is HasDefault for what OfFiles covers.
func (s *Shares) CountsFiles(tenant yr.Tenant) bool {
	return s.HasDefault(tenant) && s.OfFiles != nil && s.OfFiles()
}

// Meter adds a meter for an amount of package quota. capacity returns the limit of all tenants together, in bytes or
// as a count. It must not call the meter.
func (s *Shares) Meter(amount string, capacity func() int64) *Meter {
	if s == nil {
		return nil
	}
	m := newMeter(s, amount, capacity)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meters = append(s.meters, m)
	return m
}

// Fixed is a capacity that never changes.
func Fixed(capacity int64) func() int64 { return func() int64 { return capacity } }

// Views lists what each tenant uses of each limit.
func (s *Shares) Views() (views []yr.TenantShare) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.meters {
		views = append(views, m.views()...)
	}
	slices.SortFunc(views, func(a, b yr.TenantShare) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Quota, b.Quota))
	})
	return views
}
