package pools

// What keeps each running machine, for `yr pools`.

import (
	"cmp"
	"time"

	"yr/pkg/yr"
	"yr/scheduler/autoscale"
)

// explain notes what keeps each machine. A reason has no figures, so that its age survives their changes.
func (t *term) explain(d autoscale.Decision) {
	decided := map[yr.Node]string{}
	for _, name := range d.Needed {
		decided[name] = "work that is about to start there"
	}
	for _, name := range d.Full {
		decided[name] = "data for which the other nodes have no room"
	}
	for _, m := range t.machines {
		if by := t.keptBy(m, decided[m.name]); by != m.keptBy {
			m.keptBy, m.keptSince = by, time.Now()
		}
		if m.keptBy == "" {
			m.keptSince = time.Time{}
		}
	}
}

func (t *term) keptBy(m *machine, decided string) string {
	p, u := t.pools[m.Pool], t.usage[m.name]
	switch {
	case p == nil || m.State != running || !m.unavailableAt.IsZero():
		return ""
	case !u.Status.AcceptsWork():
		return "its state " + u.Status.String()
	case u.IdleFor < p.IdleTime && u.Held.UsedBy != "":
		return u.Held.UsedBy
	case min(u.IdleFor, time.Since(m.neededAt)) < p.IdleTime:
		return cmp.Or(decided, "idle_seconds")
	}
	return cmp.Or(decided, "the pool's minimum")
}
