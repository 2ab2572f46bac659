package controller

// A feed starts tasks in numbered batches. The number of its last batch is stored with the tasks, so a repeated batch
// starts nothing, however late it comes. That costs one record for the feed, where keys would cost one for each task.

import (
	"context"

	"yr/workloads/tasks"
)

// Batch is a request to start tasks of the current release. A Batch without inputs only asks for the Backlog.
type Batch struct {
	Feed     string   `json:"feed"`   // a random ID
	Number   uint64   `json:"number"` // greater than that of the feed's earlier batches
	Function string   `json:"function"`
	Inputs   [][]byte `json:"inputs"`
	Preview  []string `json:"shown"` // Inputs in readable form
}

// Backlog counts the tasks of a function that wait for a worker, up to a few thousand.
type Backlog struct {
	Ready int `json:"ready"`
}

// FeedKey is the record of a feed. The feed's owner deletes it when it will send no more batches.
func FeedKey(feed string) string { return feedPrefix + feed }

// Feed starts the tasks of a batch atomically, unless it has done so before.
func (c *Controller) Feed(ctx context.Context, project string, b Batch) (Backlog, error) {
	s := Start{Inputs: b.Inputs, Preview: b.Preview}
	if len(b.Inputs) > 0 {
		if err := s.check(); err != nil {
			return Backlog{}, err
		}
	}
	return call(ctx, c, func() (Backlog, error) {
		var last uint64
		isNew := len(b.Inputs) > 0 && (!c.store.get(FeedKey(b.Feed), &last) || last < b.Number)
		f, err := c.Catalog.Latest(project, b.Function)
		switch {
		case err != nil && len(b.Inputs) > 0 && !isNew: // a later release has removed the function
			return Backlog{}, nil
		case err != nil:
			return Backlog{}, tasks.About(project+"/"+b.Function, tasks.ErrNotReleased)
		case isNew:
			s.Queue = f.Queue
			if _, err := c.start(s, s.caller(ctx)); err != nil {
				return Backlog{}, err
			}
			c.store.put(FeedKey(b.Feed), encode(b.Number))
		}
		q := c.Catalog.queues[f.Queue]
		if q.unloadedFrom != "" {
			return Backlog{Ready: headLength}, nil
		}
		return Backlog{Ready: len(q.head)}, nil
	})
}
