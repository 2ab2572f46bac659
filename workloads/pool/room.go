package pool

import (
	"maps"
	"sync"
	"time"
)

// Room lets the pools of one daemon take turns in a full cluster. Idle workers need none of this: their nodes ask for them.
type Room struct {
	mu    sync.Mutex
	pools map[giver]share
	owed  map[giver]time.Time // pools for which room has been given up, and until when it is theirs
}

type giver interface{ giveWay(to giver) }

func (r *Room) note(p giver, s share) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.size > r.pools[p].size {
		delete(r.owed, p)
	}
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

// Yield has a pool give way to one of another daemon that has so many workers, if one would to a pool of this daemon.
func (r *Room) Yield(workers int) {
	if p := r.largest(nil, workers); p != nil {
		p.giveWay(nil)
	}
}

// owe keeps the room that is given up for a pool from others that lack room too. Otherwise they might get it every time.
func (r *Room) owe(to giver) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owed == nil {
		r.owed = map[giver]time.Time{}
	}
	r.owed[to] = time.Now().Add(givingPause)
}

// isOwed reports whether the next free room is for other pools than this one.
func (r *Room) isOwed(now time.Time, p giver) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.owed, func(_ giver, until time.Time) bool { return now.After(until) })
	_, own := r.owed[p]
	return len(r.owed) > 0 && !own
}
