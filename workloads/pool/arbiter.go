package pool

import (
	"maps"
	"sync"
	"time"
)

// Arbiter shares a full cluster among the pools of one daemon by making large pools yield busy workers. Idle workers are reclaimed by their
// nodes instead.
type Arbiter struct {
	mu       sync.Mutex
	pools    map[yielder]usage
	reserved map[yielder]time.Time // pools for which capacity was freed, and when each reservation expires
}

type yielder interface{ yield(to yielder) }

func (a *Arbiter) setUsage(p yielder, s usage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.size > a.pools[p].size {
		delete(a.reserved, p)
	}
	delete(a.pools, p)
	if s.size == 0 {
		return
	}
	if a.pools == nil {
		a.pools = map[yielder]usage{}
	}
	a.pools[p] = s
}

// pickVictim returns the largest pool that yields to a requester of the given size, or nil.
func (a *Arbiter) pickVictim(requester yielder, size int) (found yielder) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for p, s := range a.pools {
		if p != requester && s.yields(size) && (found == nil || s.size > a.pools[found].size) {
			found = p
		}
	}
	return found
}

// Yield frees a worker for another daemon's pool of the given size, by the same rule as for local pools.
func (a *Arbiter) Yield(workers int) {
	if p := a.pickVictim(nil, workers); p != nil {
		p.yield(nil)
	}
}

// reserve keeps freed capacity for one pool. Otherwise, other waiting pools could win it every time.
func (a *Arbiter) reserve(to yielder) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reserved == nil {
		a.reserved = map[yielder]time.Time{}
	}
	a.reserved[to] = time.Now().Add(yieldDelay)
}

// reservedForOthers reports whether freed capacity is reserved for pools other than p.
func (a *Arbiter) reservedForOthers(now time.Time, p yielder) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.reserved, func(_ yielder, until time.Time) bool { return now.After(until) })
	_, own := a.reserved[p]
	return len(a.reserved) > 0 && !own
}
