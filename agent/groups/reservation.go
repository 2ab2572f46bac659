package groups

import (
	"iter"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Bundles on this node. Reserved resources are offered under the bundle's name (scheduler.Node.Reserve), so the group's workers are
// placed and counted like all others.

// reservation is a bundle on this node. Capacity holds its resources.
type reservation struct {
	key    Bundle
	name   string  // of the group, for people and for RG_NAME
	job    Job     // the reservation ends with this job
	from   yr.Node // the group's owner; empty for this node
	need   yr.Resources
	ending string // if set, the reason to release the bundle once it has no workers
	pinned bool   // see Pin
}

// reserve subtracts a bundle from this node's free resources.
func (t *Table) reserve(v *reservation, need yr.Resources) error {
	if old := t.reserved[v.key]; old != nil {
		if old.ending != "" {
			return yr.E("reserve", yr.ResourceNotEnough, "node %s still ends what ran in the bundle before", t.opt.Node)
		}
		old.from, old.job = v.from, v.job // the owner has restarted and repeats its request
		if old.pinned && old.from != "" && isDetached(old.job) {
			t.report(old)
		}
		return nil
	}
	if err := t.opt.Capacity.ReserveBundle(v.key, v.job.Account(), need); err != nil {
		return err
	}
	v.need, t.reserved[v.key] = need, v
	if isDetached(v.job) {
		t.auditRepeatedly(v)
	}
	return nil
}

// Reserve handles a RESERVE frame and returns the response. refused is set if this node accepts no new work.
func (t *Table) Reserve(from yr.Node, j Job, m *wirepb.Reserve, refused error) (*wirepb.Reserved, error) {
	key, err := ReadBundle(m.GetGroup(), m.GetBundle())
	if err != nil {
		return nil, yr.Wrap("reserve", yr.ParamInvalid, err)
	}
	err = refused
	if t.host.Recovering() || m.GetDetached() && t.Reserved(key) { // the bundle may predate the restart, or its owner
		err = nil
	}
	if err == nil {
		err = t.reserve(&reservation{key: key, name: m.GetName(), job: j, from: from}, yr.Thousandths(m.GetNeed()))
	}
	if id, perr := yr.ParseID(string(m.GetRequest())); err == nil && perr == nil {
		t.opt.Capacity.Confirm(id)
	}
	return &wirepb.Reserved{Group: m.GetGroup(), Bundle: m.GetBundle(), Status: wire.StatusOf(err), NodeIp: t.opt.NodeIP}, nil
}

// Unreserve takes an UNRESERVE frame.
func (t *Table) Unreserve(from yr.Node, m *wirepb.Unreserve) error {
	key, err := ReadBundle(m.GetGroup(), m.GetBundle())
	if err != nil {
		return yr.Wrap("unreserve", yr.ParamInvalid, err)
	}
	if v := t.reserved[key]; v != nil && v.from == from {
		t.end(v, m.GetReason())
	}
	return nil
}

// end stops a bundle's workers and then releases its resources.
func (t *Table) end(v *reservation, why string) {
	if v.ending != "" {
		return
	}
	v.ending = why
	t.opt.Capacity.EndBundle(v.key)
	t.host.Vacate(v.key, `its resource group "`+v.name+`" gave its room back: `+why)
	t.Vacated(v.key)
}

// Vacated releases a bundle once it has no workers, if it has ended or this node is being drained.
func (t *Table) Vacated(b Bundle) {
	v := t.reserved[b]
	if v == nil || v.ending == "" && !t.draining || t.host.Occupied(b) {
		return
	}
	if v.ending == "" {
		t.evictForDrain(b)
		return
	}
	delete(t.reserved, b)
	t.opt.Capacity.ReleaseBundle(b)
}

// SetDraining records whether this node is being drained.
func (t *Table) SetDraining(draining bool) { t.draining = draining }

func (t *Table) evictForDrain(b Bundle) { t.Evict(b, "node "+string(t.opt.Node)+" is being drained") }

// Empty releases the idle bundles of a draining node, or all bundles. Their owners place them elsewhere.
func (t *Table) Empty(all bool) {
	for b := range t.reserved {
		if all || !t.host.Occupied(b) {
			t.evictForDrain(b)
		}
	}
}

// Evict ends a bundle on this node and the work in it. The group's owner places the bundle again.
func (t *Table) Evict(b Bundle, why string) {
	v := t.reserved[b]
	if v == nil {
		return
	}
	t.end(v, why)
	if v.from == "" {
		t.gone(b, t.opt.Node, why)
		return
	}
	m := &wirepb.Reserved{Status: wire.StatusOf(yr.E("reserve", yr.InstanceEvicted, "%s", why))}
	m.Group, m.Bundle = b.Wire()
	t.host.Tell(v.from, wire.Reserved, m)
}

// ReleaseJob releases a job's bundles on this node.
func (t *Table) ReleaseJob(j Job, why string) {
	var list []*reservation
	for _, v := range t.reserved {
		if v.job == j {
			list = append(list, v)
		}
	}
	slices.SortFunc(list, func(a, b *reservation) int { return a.key.Index - b.key.Index })
	for _, v := range list {
		t.end(v, why)
	}
}

// Reserved reports whether a bundle is on this node and is not being released.
func (t *Table) Reserved(b Bundle) bool {
	v := t.reserved[b]
	return v != nil && v.ending == ""
}

// Has reports whether this node has any bundle.
func (t *Table) Has() bool { return len(t.reserved) > 0 }

// Known reports whether a bundle is on this node, even if it is being released.
func (t *Table) Known(b Bundle) bool { return t.reserved[b] != nil }

// NameOf returns the group name of a local bundle, or "" for any other bundle.
func (t *Table) NameOf(b Bundle) string {
	if v := t.reserved[b]; v != nil {
		return v.name
	}
	return ""
}

// Here lists this node's bundles and their resources.
func (t *Table) Here() iter.Seq2[Bundle, yr.Resources] {
	return func(yield func(Bundle, yr.Resources) bool) {
		for b, v := range t.reserved {
			if !yield(b, v.need) {
				return
			}
		}
	}
}
