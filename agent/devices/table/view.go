package table

import (
	"fmt"
	"time"

	"yr/pkg/yr"
)

// What `yr list devices` and `yr why` show.

func (m Member) String() string {
	return fmt.Sprintf("process %d (%s) on node %s", m.PID, m.Command, m.Node)
}

func (n name) op() string { return fmt.Sprintf("device object %q", n.key) }

// Views lists all replicas and waiters, in no particular order.
func (t *Table) Views() []yr.DeviceView {
	views := []yr.DeviceView{}
	for _, m := range t.members {
		for _, p := range m.replicas {
			views = append(views, p.view())
		}
		for _, w := range m.waiters {
			v := m.view(w.name, w.GetDevice(), w.GetSizes(), w.since)
			v.State, v.Reason = yr.DeviceWaiting, t.waitReason(w)
			views = append(views, v)
		}
	}
	return views
}

func (m *member) view(n name, device int32, sizes []uint64, since time.Time) yr.DeviceView {
	v := yr.DeviceView{Key: n.key, Tenant: n.tenant, Node: m.Node, PID: m.PID, Command: m.Command, Device: int(device), Blobs: len(sizes), Since: since}
	for _, size := range sizes {
		v.Size += size
	}
	return v
}

func (p *replica) view() yr.DeviceView {
	v := p.holder.view(p.object.name, p.device, p.object.sizes, p.since)
	v.FromNode, v.FromPID, v.Path = p.from.Node, p.from.PID, p.path
	switch {
	case p.source != nil:
		v.State, v.Reason = yr.DeviceReceiving, "it reads from "+p.from.String()
	case !p.origin:
		v.State = yr.DeviceCopied
	case !p.object.once:
		v.State = yr.DeviceOffered
	default:
		v.State = yr.DevicePublished
		if p.readers == 0 {
			v.Reason = "nobody has subscribed to it"
		}
	}
	return v
}

func (t *Table) waitReason(w *waiter) string {
	switch o := t.objects[w.name]; {
	case o == nil && w.GetOnce():
		return "nobody has published it"
	case o == nil:
		return "nobody has set it"
	case o.once:
		return "another subscriber is receiving it"
	}
	return "no process has all of it"
}
