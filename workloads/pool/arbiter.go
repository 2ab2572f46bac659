package pool

import (
	"maps"
	"sync"
	"time"
)

// Arbiter lets the pools of one daemon take turns in a full cluster. Idle workers need none of this: their nodes ask for them.
type Arbiter struct {
	mu       sync.Mutex
	pools    map[yielder]usage
	reserved map[yielder]time.Time // pools for which room has been given up, and until when it is theirs
}

type yielder interface{ yield(to yielder) }

func (a *Arbiter) setUsage(p yielder, s usage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.size > a.pools[p].size {
		delete(a.reserved, p)
	}
	if delete(a.pools, p); s.size == 0 {
		return
	}
	if a.pools == nil {
		a.pools = map[yielder]usage{}
	}
	a.pools[p] = s
}

// pickVictim is the pool that gives a worker to a needy one of some size; nil if none does.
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

// Yield has a pool give way to one of another daemon that has so many workers, if one would to a pool of this daemon.
func (a *Arbiter) Yield(workers int) {
	if p := a.pickVictim(nil, workers); p != nil {
		p.yield(nil)
	}
}

// reserve keeps the room that is given up for a pool from others that lack room too. Otherwise they might get it every time.
func (a *Arbiter) reserve(to yielder) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reserved == nil {
		a.reserved = map[yielder]time.Time{}
	}
	a.reserved[to] = time.Now().Add(yieldDelay)
}

// reservedForOthers reports whether the next free room is for other pools than this one.
func (a *Arbiter) reservedForOthers(now time.Time, p yielder) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.reserved, func(_ yielder, until time.Time) bool { return now.After(until) })
	_, own := a.reserved[p]
	return len(a.reserved) > 0 && !own
}
