package controller

import (
	"context"
	"time"

	"yr/pkg/durable"
)

// In a full cluster, pool.Arbiter shares capacity among the pools of one master. Masters request capacity from each other through the
// records.

// requestCapacity implements pool.Workload.RequestCapacity.
func (c *Controller) requestCapacity(workers int) {
	c.store.reserve()
	c.store.write(durable.Write{Key: capacityRequestPrefix + string(c.opt.Node), Value: encode(workers), TTL: time.Second})
}

// serveCapacityRequests handles each request from another master once, until ctx ends.
func (el *Elector) serveCapacityRequests(ctx context.Context) {
	var handled durable.Revision
	el.WatchPrefix(ctx, capacityRequestPrefix, func(requests []durable.Record) {
		before := handled
		for _, r := range requests {
			var workers int
			handled = max(handled, r.Revision)
			if r.Revision > before && r.Key != capacityRequestPrefix+string(el.Node) && decode(r, &workers) == nil {
				el.Arbiter.Yield(workers)
			}
		}
	})
}
