package ownership

import (
	"context"
	"sync"

	"yr/pkg/durable"
)

// dutyOwners and the key of a duty is the record of its owner.
const dutyOwners = "owners/"

// Duties are the records under a prefix, each of which stands for work that one node at a time sees through. The
// node that wrote one begins; others take over those whose owner is gone or drained. NewDuties, Open, Close.
type Duties struct {
	m      *Member
	prefix string
	run    func(term context.Context, duty durable.Record, fence durable.Condition)

	life    context.Context
	end     context.CancelFunc
	working sync.WaitGroup

	mu    sync.Mutex
	taken map[string]bool
}

// NewDuties makes them. run deletes the record when the work is done, and returns soon after its term has ended.
// What it writes has the fence as a condition.
func NewDuties(m *Member, prefix string, run func(term context.Context, duty durable.Record, fence durable.Condition)) *Duties {
	d := &Duties{m: m, prefix: prefix, run: run, taken: map[string]bool{}}
	d.life, d.end = context.WithCancel(context.Background())
	return d
}

// Open has the node look for duties that nobody has, whenever looks holds, and take those that it wants.
func (d *Duties) Open(looks func() bool, wants func(context.Context, durable.Record) bool) {
	d.working.Go(func() {
		for again := true; again; again = Pause(d.life, d.m.LeaseTime/5) {
			if looks() {
				d.sweep(wants)
			}
		}
	})
}

// Close ends this node's terms, and waits for them as long as ctx lasts.
func (d *Duties) Close(ctx context.Context) {
	d.mu.Lock()
	d.end()
	d.mu.Unlock()
	Wait(ctx, &d.working)
}

func (d *Duties) sweep(wants func(context.Context, durable.Record) bool) {
	ctx, cancel := context.WithTimeout(d.life, askTimeout)
	defer cancel()
	free := map[string]durable.Record{}
	for r, err := range durable.All(ctx, d.m.Records, d.prefix) {
		if err == nil {
			free[r.Key] = r
		}
	}
	if len(free) == 0 {
		return
	}
	for r, err := range durable.All(ctx, d.m.Records, dutyOwners+d.prefix) {
		if err != nil {
			return
		}
		if o, _ := (Key{}).decode(r); o.Node != d.m.Node {
			delete(free, r.Key[len(dutyOwners):])
		}
	}
	for key, r := range free {
		if wants(ctx, r) {
			d.Take(key)
		}
	}
}

// Len is how many this node has.
func (d *Duties) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.taken)
}

// Take has a duty seen through here, unless a node does that already.
func (d *Duties) Take(key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.taken[key] || d.life.Err() != nil {
		return
	}
	d.taken[key] = true
	d.working.Go(func() {
		_ = d.m.Hold(d.life, Key{Name: dutyOwners + key}, func(term context.Context, own Owner) { // or a sweep finds it
			if duty, found, _ := d.m.Records.Get(term, key); found {
				d.run(term, duty, durable.Condition{Key: dutyOwners + key, Revision: own.Term})
			}
		})
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.taken, key)
	})
}
