package instances

// The last views of ended instances, for lists.

import (
	"cmp"
	"slices"
	"strings"

	"yr/agent/workers"
	"yr/pkg/yr"
)

const (
	maxPast       = 1000
	maxPastReason = 1024 // bytes
)

type past struct {
	views []yr.InstanceView // the oldest first
	old   int               // how many of the views the last ForgetOld has seen
}

// process is where an instance has run.
type process struct {
	node yr.Node // empty for this node
	pid  int
}

func processOf(w *workers.Worker) process {
	_, pid, host := w.Identify()
	if host == nil {
		return process{pid: pid}
	}
	return process{host.Node, pid}
}

// add leaves out the workers of workloads, and instances that may continue on another node.
func (p *past) add(in *Instance) {
	if in.proxy != nil || in.yielded || in.leaving || in.rehomed || in.options == nil || in.options.GetPlacement() != "" {
		return
	}
	v := in.view()
	v.Node, v.PID = cmp.Or(in.lastProcess.node, v.Node), in.lastProcess.pid
	v.Reason = strings.Clone(v.Reason[:min(len(v.Reason), maxPastReason)])
	p.views = append(p.views, v)
	if len(p.views) > maxPast {
		p.views, p.old = p.views[1:], max(0, p.old-1)
	}
}

// ListEnded returns the last instances that have ended with this node as their home.
func (t *Table) ListEnded() []yr.InstanceView { return slices.Clone(t.past.views) }

// ForgetOld forgets the ended instances that the previous call has seen.
func (t *Table) ForgetOld() {
	kept := append([]yr.InstanceView(nil), t.past.views[t.past.old:]...)
	t.past = past{kept, len(kept)}
}
