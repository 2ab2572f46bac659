// Package fair divides a node's resources by hierarchical dominant resource fairness. It does no I/O.
//
// Resources are divided between tenants, within a tenant between accounts (programs, services, tasks and actor classes),
// and within an account between queues. A share is the largest fraction that its owner holds of any one resource.
package fair

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"yr/pkg/yr"
)

// MaxPriority bounds an account's priority in both directions. Each step doubles the account's part of its tenant's share.
const MaxPriority = 10

// Owner is a leaf of the hierarchy.
type Owner struct {
	Tenant   yr.Tenant
	Account  string
	Priority int
	Queue    string // a pool of workers; empty for an instance, which is a queue of its own
}

type level int

const (
	tenants level = iota
	accounts
	queues
)

// key names the ancestor of an owner at a level.
type key struct {
	level          level
	tenant         yr.Tenant
	account, queue string
}

func (o Owner) at(l level) key {
	return [...]key{{l, o.Tenant, "", ""}, {l, o.Tenant, o.Account, ""}, {l, o.Tenant, o.Account, o.Queue}}[l]
}

// competeAt returns the level at which two owners compete.
func competeAt(a, b Owner) level {
	switch {
	case a.Tenant != b.Tenant:
		return tenants
	case a.Account != b.Account:
		return accounts
	}
	return queues
}

// Usage is what each owner holds.
type Usage struct {
	total yr.Resources
	held  map[key]yr.Resources
}

// NewUsage returns the usage of an empty node.
func NewUsage(total yr.Resources) *Usage { return &Usage{total, make(map[key]yr.Resources)} }

// Add records resources of an owner.
func (u *Usage) Add(o Owner, r yr.Resources) { u.update(o, r, yr.Resources.Add) }

// Remove undoes Add.
func (u *Usage) Remove(o Owner, r yr.Resources) { u.update(o, r, yr.Resources.Sub) }

// Equal reports whether every owner holds the same in both.
func (u *Usage) Equal(other *Usage) bool { return maps.EqualFunc(u.held, other.held, maps.Equal) }

func (u *Usage) update(o Owner, r yr.Resources, apply func(held, r yr.Resources)) {
	for l := tenants; l < queues || l == queues && o.Queue != ""; l++ {
		held := u.held[o.at(l)]
		if held == nil {
			held = yr.Resources{}
			u.held[o.at(l)] = held
		}
		apply(held, r)
		maps.DeleteFunc(held, func(_ string, amount yr.Milli) bool { return amount == 0 })
		if len(held) == 0 {
			delete(u.held, o.at(l))
		}
	}
}

// share is the weighted share of an owner's ancestor, if it gained one set of resources and lost another.
func (u *Usage) share(o Owner, l level, gained, lost yr.Resources) (share float64) {
	held := u.held[o.at(l)]
	for name, total := range u.total {
		if total > 0 {
			share = max(share, float64(held[name]+gained[name]-lost[name])/float64(total))
		}
	}
	if l == accounts {
		return math.Ldexp(share, -o.Priority)
	}
	return share
}

// Compare is negative if a gets free resources before b, because it has the smaller share.
func (u *Usage) Compare(a, b Owner) int {
	if a == b {
		return 0
	}
	l := competeAt(a, b)
	return cmp.Compare(u.share(a, l, nil, nil), u.share(b, l, nil, nil))
}

// Turn is the state of a worker's time slice.
type Turn int

// The states of a time slice.
const (
	Running Turn = iota
	Over
	Overdue // the taker has waited for long, and gets the worker when its slice is over
)

// MayTake reports whether a busy worker of holder, which holds held, should give way to one of taker that needs need.
//
// A handover must leave the taker below the share that the holder had, so handovers end when the shares are even. A taker
// that has nothing may take from any holder that keeps something. If there are too few workers for that, accounts take
// turns, and the shares decide who waits. An overdue account gets its turn whatever the shares are, so none starves.
func (u *Usage) MayTake(taker Owner, need yr.Resources, holder Owner, held yr.Resources, turn Turn) bool {
	l := competeAt(taker, holder)
	takerHas, holderHas := u.share(taker, l, nil, nil), u.share(holder, l, nil, nil)
	if u.share(holder, l, nil, held) > 0 && (takerHas == 0 || u.share(taker, l, need, nil) < holderHas) {
		return true
	}
	if turn == Running || l == queues || u.share(taker, queues, nil, nil) > 0 {
		return false
	}
	// An instance would never give the resources back.
	return takerHas < holderHas || turn == Overdue && taker.Queue != "" && u.share(taker, accounts, nil, nil) == 0
}

// evenEnough is the ratio of two shares above which they do not take turns with a worker.
const evenEnough = 45.0 / 55

// MayAlternate reports whether two pools should take turns with a worker, because the node cannot be divided evenly
// between their accounts. Otherwise the account that came first would keep the odd worker of every node.
func (u *Usage) MayAlternate(taker Owner, need yr.Resources, holder Owner, held yr.Resources) bool {
	l := competeAt(taker, holder)
	if l == queues || taker.Queue == "" || holder.Queue == "" {
		return false
	}
	takerHas, holderHas := u.share(taker, l, nil, nil), u.share(holder, l, nil, nil)
	swapsShares := u.share(taker, l, need, nil) == holderHas && u.share(holder, l, nil, held) == takerHas
	return swapsShares && takerHas < evenEnough*holderHas
}

// Holders lists the accounts, the largest share first.
func (u *Usage) Holders() (list []yr.Holding) {
	for k, held := range u.held {
		if k.level == accounts {
			share := u.share(Owner{Tenant: k.tenant, Account: k.account}, accounts, nil, nil)
			list = append(list, yr.Holding{Tenant: k.tenant, Account: k.account, Share: share, Resources: held.Floats()})
		}
	}
	slices.SortFunc(list, func(a, b yr.Holding) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Account, b.Account))
	})
	return list
}
