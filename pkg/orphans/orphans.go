// Package orphans deletes records that nothing refers to any more.
//
// A record and the first reference to it are often written one after the other. So a record is deleted only if two
// passes in a row find it unused, and it was not written in between. Writing a record again keeps it for one more pass.
package orphans

import (
	"context"
	"time"

	"yr/pkg/durable"
)

// Interval is the least time between two passes, and so the time that a writer has to store its reference.
const Interval = 12 * time.Hour

// InUse reports whether a record is still needed. name is its key without the prefix.
type InUse func(ctx context.Context, name string) (bool, error)

// Collector deletes the unused records under a prefix. One goroutine uses it, and several nodes may each have one.
type Collector struct {
	Records durable.Store
	Prefix  string

	unused map[string]durable.Revision // what the previous pass has found, by key
}

// Pass examines every record. It ends at the first error.
func (c *Collector) Pass(ctx context.Context, inUse InUse) error {
	previous := c.unused
	c.unused = map[string]durable.Revision{}
	for r, err := range durable.All(ctx, c.Records, c.Prefix) {
		if err != nil {
			return err
		}
		switch used, err := inUse(ctx, r.Key[len(c.Prefix):]); {
		case err != nil:
			return err
		case used:
		case previous[r.Key] != r.Revision:
			c.unused[r.Key] = r.Revision
		default:
			deletion := durable.Txn{
				If: []durable.Condition{{Key: r.Key, Revision: r.Revision}}, Do: []durable.Write{{Key: r.Key, Delete: true}},
			}
			if _, err := c.Records.Apply(ctx, deletion); err != nil {
				return err
			}
		}
	}
	return nil
}
