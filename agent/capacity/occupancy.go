package capacity

// What uses this node, and since when nothing has. The leader removes the machines of pools by it.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/scheduler"
)

// lastUse is when work was last seen on this node.
type lastUse struct {
	at        time.Time
	by        string    // an account, or a description
	immovable time.Time // like at, without the workers of services and actors
}

func (u *lastUse) record(at time.Time, by string, movable bool) {
	if at.After(u.at) || at.Equal(u.at) && by < u.by { // the same name in each report
		u.at, u.by = at, by
	}
	if !movable && at.After(u.immovable) {
		u.immovable = at
	}
}

// kind returns the kind of the claim's demand, and the name of its work.
func (c *Claim) kind() (kind, name string) {
	if kind, name, ofWorkload := strings.Cut(c.Account, " "); ofWorkload {
		return kind, name
	}
	if c.Instance.IsZero() {
		return "call", ""
	}
	return "instance", ""
}

// movable reports whether a drain starts a replacement before it stops the worker.
func (c *Claim) movable() bool {
	kind, _ := c.kind()
	return c.Options.GetPlacement() != "" && (kind == "service" || kind == "actor")
}

// MarkBusy restarts the node's idle time for work that reserves nothing.
func (l *Ledger) MarkBusy(by string) { l.used.record(l.loop.Now(), by, false) }

// IdleFor returns for how long the node has had no reservations other than those of idle workers.
func (l *Ledger) IdleFor() time.Duration {
	now := l.loop.Now()
	temporary := l.Temporary() // only such a node reports what uses it
	for _, r := range l.rows {
		switch {
		case !temporary && l.used.at.Equal(now):
			return 0
		case r.ending:
		case r.worker == nil:
			l.used.record(now, r.owner.Account, false)
		default:
			since, idle := l.idleSince(r.worker)
			if !idle {
				since = now
			}
			l.used.record(since, r.owner.Account, r.worker.movable())
		}
	}
	return max(0, now.Sub(l.used.at))
}

// Temporary reports whether this node is a machine of a pool.
func (l *Ledger) Temporary() bool { return l.node.InPool() }

// Occupancy describes the node's work as of the last call of IdleFor.
func (l *Ledger) Occupancy() scheduler.Occupancy {
	by := l.used.by
	if by != "" && !strings.Contains(by, " ") { // a job's ID
		by = "program " + by
	}
	return scheduler.Occupancy{
		UsedBy: by, Movable: l.asDemand((*Claim).movable), MovableFor: max(0, l.loop.Since(l.used.immovable)),
	}
}

// Displaced returns the busy workers whose work would go on elsewhere after an eviction. Services and actors ask for
// their replacements themselves.
func (l *Ledger) Displaced() []scheduler.Demand {
	return l.asDemand(func(c *Claim) bool {
		_, idle := l.idleSince(c)
		continues := c.Instance.IsZero() || c.Options.GetPlacement() != "" || c.Options.GetRecoverRetryTimes() > 0
		return continues && !idle && !c.movable() && !c.InGroup()
	})
}

// asDemand describes some of the running workers as if they were waiting.
func (l *Ledger) asDemand(selects func(*Claim) bool) []scheduler.Demand {
	equal := map[classKey]scheduler.Demand{}
	for c := range l.workers {
		if c.ending || !selects(c) {
			continue
		}
		key := classKey{c.Owner, c.Shape, nil}
		d, known := equal[key]
		if !known {
			fresh := NewClaim(c.Owner, c.Options)
			d.Kind, d.Name = c.kind()
			d.Shape.Bundles = []scheduler.Request{fresh.Request()}
		}
		d.Count, d.Waiting = d.Count+1, d.Waiting+1
		equal[key] = d
	}
	return slices.SortedFunc(maps.Values(equal), func(a, b scheduler.Demand) int { return cmp.Compare(a.Name, b.Name) })
}
