package objects

import "yr/pkg/yr"

// A process can wait until one of its objects is freed. Only the object's home knows that, so nothing is forwarded.

// freeRequest is an AWAIT_FREE without a response.
type freeRequest struct {
	client *Client
	corr   uint64
}

// HandleAwaitFree responds when no process, call, value or node refers to an object any more.
func (c *Client) HandleAwaitFree(corr uint64, id yr.ID) {
	if id.Prefix() != c.ID.Prefix() {
		c.Done(corr, yr.E("await the end of "+id.String(), yr.ParamInvalid, "another process has made it; wait there"))
		return
	}
	t := c.table
	t.loop.AfterRecovery(func() { // before that, its holders may not be back
		if t.Get(id) == nil {
			c.Done(corr, nil)
		} else {
			t.freeRequests[id] = append(t.freeRequests[id], freeRequest{c, corr})
		}
	})
}

func (t *Table) announceFreed(id yr.ID) {
	for _, r := range t.freeRequests[id] {
		r.client.Done(r.corr, nil)
	}
	delete(t.freeRequests, id)
}
