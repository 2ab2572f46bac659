package calls

// The arguments that arrive inside a call's frame stay on the daemon's heap until the call has ended. Beyond a budget for
// the whole node, those of waiting calls move to the spill disk.

import (
	"context"
	"slices"

	"yr/pkg/yr"
	"yr/store"
)

const (
	// argumentBudget is the bytes of arguments that stay on the heap.
	argumentBudget = 32 << 20
	// minSpilled is the size from which arguments are spilled. Smaller ones take little more than their call.
	minSpilled = 1 << 10
	// shortQueue is how many unfinished calls a session may have without waiting for the disk because of other sessions.
	shortQueue = 8
)

// ArgumentSpill is the calls of one session whose arguments are to leave the heap.
type ArgumentSpill []spillEntry

type spillEntry struct {
	call   *Call
	args   []byte
	tenant yr.Tenant
	blob   yr.ID // not the call's ID, under which a restarted daemon would take the arguments for the result
}

// considerSpill adds an accepted call to its session's next ArgumentSpill, if the heap is beyond its budget.
//
// hot: once per call.
func (t *Table) considerSpill(s *Caller, c *Call) {
	if len(c.args) >= minSpilled && t.argumentBytes > argumentBudget && s.unfinished > shortQueue && !s.Internal && c.Job != nil {
		s.spill = append(s.spill, spillEntry{c, c.args, c.Job.Tenant, t.loop.Tag.NewID()})
	}
}

// TakeSpill returns the arguments that the session's reader must spill before it reads further calls.
func (s *Caller) TakeSpill() (spill ArgumentSpill) {
	spill, s.spill = s.spill, nil
	return spill
}

// Spill writes arguments to the disk. It must be called without the lock, and its wait slows a fast caller down.
//
// hot: once per read of a session.
func (t *Table) Spill(spill ArgumentSpill) {
	if len(spill) == 0 {
		return
	}
	spots, errs := make([]store.Spot, len(spill)), make([]error, len(spill))
	for i, e := range spill {
		spots[i], errs[i] = t.objects.SpillBytes(context.Background(), e.tenant, e.blob, e.args)
	}
	t.loop.Do(func() {
		for i, e := range spill {
			if errs[i] == nil {
				e.call.moveArguments(spots[i])
			} else {
				e.call.failIfHeapIsFull(errs[i])
			}
		}
	})
}

func (c *Call) moveArguments(spot store.Spot) {
	if needsThemSoon := c.Ended() || c.worker != nil; needsThemSoon {
		c.table.objects.DeleteSpilled(c.Job.Tenant, spot)
		return
	}
	c.table.argumentBytes -= uint64(len(c.args))
	c.args, c.spilled = nil, &spot
}

// failIfHeapIsFull fails a waiting call whose arguments the disk has refused, if the heap has as many bytes of arguments
// as shared memory has in all. A workload limits its own queue.
func (c *Call) failIfHeapIsFull(refusal error) {
	t := c.table
	if limit := max(t.objects.Capacity(), 2*argumentBudget); t.argumentBytes > limit && c.state < Running && !c.isOfWorkload() {
		c.Failf(yr.StoreFull, "the waiting calls of node %s have over %d MiB of arguments, and the disk takes no more: %s; "+
			"wait for some results before you make further calls", t.loop.Node, limit>>20, yr.Reason(refusal))
	}
}

// readArguments returns the call's arguments, also if they are spilled. It can wait for the disk under the lock, for at
// most a frame that is usually in the page cache. Reading in the background would let a pool read its whole queue at once.
func (c *Call) readArguments() ([]byte, error) {
	if c.spilled == nil {
		return c.args, nil
	}
	args, err := c.table.objects.ReadSpilled(context.Background(), *c.spilled)
	if err != nil {
		return nil, yr.Wrap("read the arguments of call "+c.Name(), yr.DiskFailed, err)
	}
	return args, nil
}

// LoadArguments brings spilled arguments back for a delivery. If it returns false, the call is about to fail.
//
// hot: once per call.
func (c *Call) LoadArguments() bool {
	err := c.loadArguments()
	if err != nil {
		c.state = Waiting
		c.missing++
		c.table.loop.After(0, func() { c.Fail(err) }) // its target is in the middle of a dispatch
	}
	return err == nil
}

func (c *Call) loadArguments() error {
	if c.spilled == nil {
		return nil
	}
	args, err := c.readArguments()
	if err == nil {
		c.forgetArguments()
		c.args = args
		c.table.argumentBytes += uint64(len(args))
	}
	return err
}

// forgetArguments frees the arguments of a call in the table.
func (c *Call) forgetArguments() {
	if c.spilled != nil {
		c.table.objects.DeleteSpilled(c.Job.Tenant, *c.spilled)
	}
	c.table.argumentBytes -= uint64(len(c.args))
	c.args, c.spilled = nil, nil
}

// copyBytes copies the parts of a CALL frame. Arguments that may be spilled get an array of their own.
//
// hot: once per call.
func (c *Call) copyBytes(deps, method, args []byte) {
	if len(args) >= minSpilled {
		c.args, args = slices.Clone(args), nil
	}
	methodAt, argsAt := len(deps), len(deps)+len(method)
	b := append(append(append(make([]byte, 0, argsAt+len(args)), deps...), method...), args...)
	c.deps, c.Method = b[:methodAt:methodAt], b[methodAt:argsAt:argsAt]
	if c.args == nil {
		c.args = b[argsAt:]
	}
}
