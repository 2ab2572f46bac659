package pool

import "sync"

// Room lets the pools of one daemon take turns in a full cluster. Idle workers need none of this: their nodes ask for them.
type Room struct {
	mu    sync.Mutex
	pools map[giver]share
}

type giver interface{ giveWay() }

func (r *Room) note(p giver, s share) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if delete(r.pools, p); s.size == 0 {
		return
	}
	if r.pools == nil {
		r.pools = map[giver]share{}
	}
	r.pools[p] = s
}

// largest is the pool that gives a worker to a needy one of some size; nil if none does.
func (r *Room) largest(needy giver, size int) (found giver) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, s := range r.pools {
		if p != needy && s.yields(size) && (found == nil || s.size > r.pools[found].size) {
			found = p
		}
	}
	return found
}
