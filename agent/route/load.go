package route

import (
	"maps"
	"slices"

	"yr/pkg/yr"
	"yr/scheduler"
)

// What the leader is told of this node.

// Load is what is free here, and whether anything of a user is.
type Load struct {
	Available yr.Resources
	Devices   []scheduler.Device
	Workers   int
	Pending   int                     // calls that wait for room
	Taken     []yr.ID                 // workers of other nodes, and bundles reserved, since the last Load
	Running   map[scheduler.Label]int // labels of what runs here
	Bundles   yr.Resources            // what bundles of resource groups have here in all
	Empty     bool
	Idle      scheduler.Node // what would be free without the idle workers; zero if there is none
}

// Load is asked for before each report. Workers that others asked for meanwhile are told once.
func (r *Router) Load() Load {
	l := r.load()
	if l.Empty { // only then is the data system held up
		r.data.Whole(func() { l.Empty = r.runsNothing() && r.handedOver() })
	}
	return l
}

func (r *Router) load() Load {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := Load{
		Available: r.free.Clone(), Devices: slices.Clone(r.node.Devices), Workers: len(r.workers), Taken: r.taken,
		Running: maps.Clone(r.node.Running), Bundles: r.node.Capacity.Clone(),
	}
	maps.DeleteFunc(l.Bundles, func(name string, _ yr.Milli) bool {
		_, own := r.opt.Resources[name]
		return own
	})
	r.taken, r.now = nil, r.opt.Now()
	l.Idle, _ = r.withoutIdle()
	for _, p := range r.pools {
		l.Pending += p.queue.Len()
	}
	l.Pending += len(r.creating)
	l.Empty = r.runsNothing()
	return l
}

func (r *Router) runsNothing() bool {
	return len(r.workers) == 0 && !r.groups.Has() && len(r.instances) == 0 && !r.calling() && !r.driven()
}

// calling reports whether a call is under way. One that runs on another node for a caller who has gone is that node's.
func (r *Router) calling() bool {
	for c := range r.calls.Values() {
		if c.at == nil || c.caller != nil && !c.caller.closed {
			return true
		}
	}
	return false
}

// driven reports whether a driver is connected. Clients of keys and streams find another node.
func (r *Router) driven() bool {
	for _, s := range r.sessions {
		if s.drives() {
			return true
		}
	}
	return false
}

// drives reports whether the session is a user's program. Those of the daemon itself count by what they have under way.
func (s *Session) drives() bool {
	return s.role == yr.RoleDriver && (s.sock == nil || !s.sock.IsWithin())
}

// idle reports whether it is a worker of a pool with nothing to do.
func (g *relay) idle() bool { return g.instance.IsZero() && g.Len() == 0 }
