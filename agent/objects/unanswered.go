package objects

// After a crash of the daemon, an SDK repeats each write of keys that has no response, with the same places. Their bytes
// must still be there. So such a place is freed only after the response, even if its value is spilled or dropped earlier.

import "yr/pkg/yr"

// unanswered has the places that writes without a response name. The value says that the place is to be freed.
type unanswered map[yr.Place]bool

// postponeFree reports whether a place has to wait for a response, and notes that it is to be freed then.
//
// hot: once per object in shared memory.
func (t *Table) postponeFree(p yr.Place) bool {
	if _, isNamed := t.unanswered[p]; !isNamed {
		return false
	}
	t.unanswered[p] = true
	return true
}

// Answered implements data.Holder.
//
// hot: once per large value.
func (c *Client) Answered(p yr.Place) {
	isDue := c.table.unanswered[p]
	delete(c.table.unanswered, p)
	if isDue {
		c.table.freeSpilled(p)
	}
}
