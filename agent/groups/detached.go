package groups

// Detached groups, which outlive their job and their owner.
//
// A detached group has a record that names its owner and the nodes of its bundles. The owner writes the record before it
// reserves a bundle, and forgets the group when the record is no longer its own. A bundle's node keeps the bundle for as
// long as the record names that node, so work in the bundle continues while the group gets a new owner.

import (
	"errors"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// auditInterval is the time between two comparisons of a detached bundle with its group's record.
const auditInterval = 30 * time.Second

// ErrDisowned means that another node has taken a group's record over, or has deleted it.
var ErrDisowned = errors.New("the group's record belongs to this node no longer")

// Records stores detached groups. A tenant's writes take effect in order, and callbacks run under the lock.
type Records interface {
	// MayStore returns why the cluster cannot have detached groups, or nil.
	MayStore() error
	// Store writes a record. Unless the record is new, Store and Delete can fail with ErrDisowned.
	Store(j Job, m *wirepb.ResourceGroup, isNew bool, then func(error))
	Delete(j Job, group yr.ID, then func(error))
	// Load passes nil if the group has no record.
	Load(group yr.ID, then func(*wirepb.ResourceGroup, error))
	// After runs f later.
	After(delay time.Duration, f func())
}

// DetachedJob stands for the job that has created a detached group. It never ends.
type DetachedJob struct{ Owner fair.Owner }

// ID implements Job.
func (j DetachedJob) ID() yr.Job { return yr.Job(j.Owner.Account) }

// Tenant implements Job.
func (j DetachedJob) Tenant() yr.Tenant { return j.Owner.Tenant }

// Ended implements Job.
func (j DetachedJob) Ended() bool { return false }

// Account implements Job.
func (j DetachedJob) Account() fair.Owner { return j.Owner }

func isDetached(j Job) bool {
	_, detached := j.(DetachedJob)
	return detached
}

// checkDetached refuses a new group at once, because a stored group has nobody to report a failure to.
func (t *Table) checkDetached(g *group) error {
	op := "create resource group " + g.label()
	if plan := scheduler.PlaceGroup(&scheduler.State{}, t.placementRequest(g, g.missing())); plan.Code == yr.ParamInvalid {
		return yr.E(op, plan.Code, "%s", plan.Reason)
	}
	return t.host.MayStore()
}

// storeNew writes the first record of a group that has its name, and then responds to its creator.
func (t *Table) storeNew(g *group) {
	t.host.Store(g.job, g.message(), true, func(err error) {
		switch {
		case t.groups[g.key] != g: // it was removed meanwhile
		case err != nil:
			t.fail(g, yr.Wrap("store resource group "+g.label(), yr.CodeOf(err), err))
		default:
			g.stored = true
			t.notifyWaiters(g)
			t.place(g)
		}
	})
}

// store updates the record of a detached group, and repeats that until it has succeeded. then runs if this node still
// owns the group, and at once for a group that is not detached.
func (t *Table) store(g *group, then func()) {
	switch {
	case t.groups[g.key] != g:
	case !g.stored:
		then()
	default:
		t.host.Store(g.job, g.message(), false, func(err error) {
			switch {
			case t.groups[g.key] != g:
			case err == nil:
				then()
			case errors.Is(err, ErrDisowned):
				t.disown(g)
			default:
				t.host.After(retryInterval, func() { t.store(g, then) })
			}
		})
	}
}

// disown leaves a group's name, bundles and work to its new owner.
func (t *Table) disown(g *group) {
	if t.groups[g.key] == g {
		delete(t.groups, g.key)
		t.host.Changed()
	}
}

// discard deletes the record of a group that has failed, if there is one.
func (t *Table) discard(g *group) {
	t.host.Delete(g.job, g.id, func(err error) {
		if err != nil && !errors.Is(err, ErrDisowned) {
			t.host.After(retryInterval, func() { t.discard(g) })
		}
	})
}

// Revive makes this node the owner of a stored group. The record must name this node already.
func (t *Table) Revive(j DetachedJob, m *wirepb.ResourceGroup) error {
	g, err := parseGroup(j, m)
	if err != nil {
		return err
	}
	if old := t.groups[g.key]; old != nil && old.state != failed {
		if old.id != g.id { // the name was reused while the group had no owner
			t.discard(g)
		}
		return nil
	}
	g.since, g.stored, t.groups[g.key] = t.host.Now(), true, g
	if hasNodes(m) {
		t.restore(g, m)
	}
	t.store(g, func() { t.claim(g) })
	return nil
}

// Reclaim runs after an outage of this node, during which its detached groups and bundles may have moved.
func (t *Table) Reclaim() {
	for _, g := range t.groups {
		if g.stored {
			t.store(g, func() { t.claim(g) })
		}
	}
	for _, v := range t.reserved {
		if isDetached(v.job) {
			t.audit(v)
		}
	}
}

// auditRepeatedly audits a detached bundle for as long as it is reserved.
func (t *Table) auditRepeatedly(v *reservation) {
	t.host.After(auditInterval, func() {
		if t.reserved[v.key] == v {
			t.audit(v)
			t.auditRepeatedly(v)
		}
	})
}

// audit releases a bundle that the record no longer assigns to this node. An owner that has failed leaves such bundles.
func (t *Table) audit(v *reservation) {
	t.host.Load(v.key.Group, func(m *wirepb.ResourceGroup, err error) {
		bundles := m.GetBundles()
		isAssigned := v.key.Index < len(bundles) && yr.Node(bundles[v.key.Index].GetNode()) == t.opt.Node
		if err == nil && !isAssigned && t.reserved[v.key] == v {
			t.Evict(v.key, "it was removed, or has reserved the bundle on another node")
		}
	})
}
