package controller

// What tasks do while a master's disk is full or their tenant has reached its quota. The masters never refuse the
// controller's transactions, so the controller itself accepts no new data, starts no attempts, and makes running
// attempts wait at their next step.

import (
	"cmp"
	"context"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// recordOverhead is roughly what an invocation or a step stores besides the user's bytes.
const recordOverhead = 256

// checkSpace returns an error with the code DiskFull if a function may not store size more bytes.
func (c *Controller) checkSpace(f *tasks.Function, size int) error {
	if c.opt.Admit == nil {
		return nil
	}
	return c.opt.Admit(f.Environment.Tenant, int64(size))
}

// checkReport returns an error that workers of all releases retry, if there is no space for their updates.
// An attempt that must stop passes, because the response tells it so.
func (c *Controller) checkReport(w *worker, updates []Update) error {
	size := 0
	for _, u := range updates {
		if v := w.attempt(u.ID); v != nil && v.Last().StopReason != "" {
			return nil
		}
		size += len(u.Log) + len(u.Returned) + len(u.Output)
		if u.Item != nil {
			size += len(u.Item.Value) + recordOverhead
		}
		if u.Described != nil {
			size += recordOverhead
		}
	}
	if size == 0 {
		return nil
	}
	if err := c.checkSpace(w.q.function, size); err != nil {
		return yr.E("tasks", yr.Communication, "the attempt waits: %v", err)
	}
	return nil
}

func (s *Start) storedBytes() (size int) {
	for _, input := range s.Inputs {
		size += len(input) + recordOverhead
	}
	return size + len(s.unnamedValues())*len(s.Inputs)*recordOverhead
}

// Tenants returns the tenant of each version by its ID, and of each queue by its prefix.
func Tenants(ctx context.Context, records durable.Store) (map[string]yr.Tenant, error) {
	tenants := map[string]yr.Tenant{}
	for r, err := range durable.All(ctx, records, versionPrefix) {
		var v tasks.Version
		if err == nil {
			err = decode(r, &v)
		}
		if err != nil {
			return nil, err
		}
		for _, f := range v.Functions {
			tenant := cmp.Or(f.Environment.Tenant, yr.DefaultTenant)
			tenants[v.ID], tenants[f.Queue.Prefix()] = tenant, tenant
		}
	}
	return tenants, nil
}
