package services

import (
	"maps"
	"slices"
	"time"
)

// In a full cluster the pools of a node make room for each other.

const (
	// maxTaken bounds the instances that end for one start: the room that it lacks may be elsewhere.
	maxTaken = 8
	// restTime is after how long without a request a pool gives its room to whoever has a queue.
	restTime = 5 * time.Second
)

// mayTake reports whether the end of any instance is likely to help a pool.
func (p *pool) mayTake() bool {
	return p.taken < maxTaken && len(p.v.f.Resources) == 0 && p.key.Resources == "" && p.key.NodeLabel == ""
}

// takeRoom ends an instance of a pool that rests, or that has two more, or of any if this one has none.
func (p *pool) takeRoom() {
	if p.v.s.makeRoom(func(other *pool) bool {
		return other != p && (len(p.queue) > 0 && other.rests() || p.mayTake() && (len(p.ready) == 0 || len(other.ready) > len(p.ready)+1))
	}) {
		p.taken++
	}
}

func (p *pool) rests() bool {
	return !slices.ContainsFunc(p.ready, func(in *instance) bool { return in.used > 0 || time.Since(in.lastUsed) < restTime })
}

func (s *Services) makeRoom(among func(*pool) bool) bool {
	return makeRoom(among, slices.Collect(maps.Values(s.versions))...)
}

// makeRoom ends an instance of some pool, above its minimum: the one that has been idle for
// longest, or else one of the largest pool that has several.
func makeRoom(among func(*pool) bool, versions ...*version) bool {
	var idle, busy *instance
	for _, v := range versions {
		for _, p := range v.pools {
			switch in := p.spare(); {
			case in == nil || len(p.ready) <= p.demand.Min || !among(p):
			case in.used == 0 && (idle == nil || in.lastUsed.Before(idle.lastUsed)):
				idle = in
			case len(p.ready) > 1 && (busy == nil || len(p.ready) > len(busy.p.ready)):
				busy = in
			}
		}
	}
	for _, in := range []*instance{idle, busy} {
		if in != nil {
			in.retire()
			return true
		}
	}
	return false
}
