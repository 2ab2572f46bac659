package home

import (
	"context"
	"hash/crc32"
	"sync"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Which home a project, a queue or an invocation belongs to.

// Share is the projects of one home.
type Share int

const (
	// Shares is how many there are once tasks are spread: the same number for each of 3 or 5 masters. The records depend on it.
	Shares = 15
	// Whole is all projects, until then.
	Whole Share = Shares
)

// ShareOf is that of a project, once tasks are spread.
func ShareOf(project string) Share {
	return Share(crc32.ChecksumIEEE([]byte(digest(project))) % Shares)
}

// directory tells whose a queue is, once tasks are spread. That never changes, so it is read once.
type directory struct {
	records durable.Store
	known   sync.Map // tasks.Queue: *tasks.Function
}

func queueKey(q tasks.Queue) string { return queuePrefix + q.Prefix() }

// listed is what the directory has of a function: its names and its tenant.
func listed(f *tasks.Function) []byte {
	return encode(tasks.Function{Project: f.Project, Version: f.Version, Name: f.Name, Queue: f.Queue, Environment: tasks.Environment{Tenant: f.Environment.Tenant}})
}

// find returns nil if there is no such queue. One that it returns may have gone since.
func (d *directory) find(ctx context.Context, q tasks.Queue) (*tasks.Function, error) {
	if f, ok := d.known.Load(q); ok {
		return f.(*tasks.Function), nil
	}
	f := new(tasks.Function)
	if found, err := read(ctx, d.records, queueKey(q), f); !found {
		return nil, err
	}
	d.known.Store(q, f)
	return f, nil
}

func (h *Home) owns(project string) bool { return h.share == Whole || ShareOf(project) == h.share }

// foreign finds the function of a queue if another home has it.
func (h *Home) foreign(ctx context.Context, q tasks.Queue) (*tasks.Function, error) {
	if h.share == Whole || h.queue(q) != nil {
		return nil, nil //nolint:nilnil // no other home has it
	}
	f, err := h.directory.find(ctx, q)
	if f == nil || h.owns(f.Project) {
		return nil, err
	}
	return f, nil
}

// elsewhere reports whether another home has a queue, and which.
func (h *Home) elsewhere(q tasks.Queue) (Share, bool) {
	f, err := h.foreign(h.life, q)
	if !h.check(err) || f == nil {
		return h.share, false
	}
	return ShareOf(f.Project), true
}

func (h *Home) isForeign(id tasks.ID) bool {
	if h.share == Whole || !id.Valid() {
		return false
	}
	_, other := h.elsewhere(id.Queue())
	return other
}

// peek is load for an invocation of any home. Only its own home may change it.
func (h *Home) peek(id tasks.ID) (v *tasks.Invocation) {
	if !h.isForeign(id) {
		return h.load(id)
	}
	if !h.get(taskKey(id), &v) {
		return nil
	}
	return v
}

// runs finds an invocation of any home that a worker has.
func (h *Home) runs(id tasks.ID) *tasks.Invocation {
	if !h.isForeign(id) {
		return h.running[id]
	}
	if v := h.peek(id); v != nil && v.State == tasks.Running {
		return v
	}
	return nil
}

// spread is the last transaction of the home of all projects. The seat's new revision fences it.
func (h *Home) spread() error {
	for _, q := range h.queues {
		h.reserve()
		h.put(queueKey(q.f.Queue), listed(q.f))
	}
	h.put(seatKey, spreadSeat(h.opt.Address))
	h.commit()
	h.end(context.Canceled)
	return nil
}
