package records

import (
	"context"
	"errors"

	"yr/pkg/durable"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// watch is a watch that a session reads by long polling. It keeps running between polls. Each poll describes the watch fully, so a watch
// that was lost with a connection or a daemon resumes at the session's revision.
type watch struct {
	prefix string
	ctx    context.Context
	stop   context.CancelFunc

	// Owned by the polling goroutine, and guarded by Client.mu between polls.
	changes <-chan durable.Changes // nil before the first poll
	after   durable.Revision       // the revision of the last response
	rest    durable.Changes        // changes that did not fit in that response
	polling bool                   // guarded by Client.mu
}

// openWatch finds or creates the watch for a poll. The caller holds mu.
func (c *Client) openWatch(m *wirepb.RecordWatch) *watch {
	prefix, after := c.prefix+string(m.GetPrefix()), durable.Revision(m.GetAfter())
	w := c.watches[m.GetNumber()]
	if w != nil && !w.polling && w.prefix == prefix && w.after == after {
		w.polling = true
		return w
	}
	if w != nil {
		w.stop()
	}
	w = &watch{prefix: prefix, after: after, polling: true}
	w.ctx, w.stop = context.WithCancel(c.ctx)
	c.watches[m.GetNumber()] = w
	return w
}

// pollWatch waits for changes, and builds the response.
func (c *Client) pollWatch(number uint32, w *watch) (*wirepb.RecordAnswer, error) {
	changes, err := w.next(c.store)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		w.stop()
		if c.watches[number] == w {
			delete(c.watches, number)
		}
		return nil, err
	}
	w.after, w.polling = changes.Revision, false
	resp := &wirepb.RecordAnswer{Revision: uint64(changes.Revision)}
	for i := range changes.Events {
		r := c.record(&changes.Events[i].Record)
		r.Deleted = changes.Events[i].Deleted
		resp.Records = append(resp.Records, r)
	}
	return resp, nil
}

func (c *Client) unwatch(number uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w := c.watches[number]; w != nil {
		w.stop()
		delete(c.watches, number)
	}
}

// next waits for changes, and returns as many whole transactions as fit in a response.
func (w *watch) next(store durable.Store) (durable.Changes, error) {
	if w.changes == nil {
		var err error
		if w.changes, err = store.Watch(w.ctx, w.prefix, w.after); err != nil {
			return durable.Changes{}, err
		}
	}
	batch := w.rest
	if len(batch.Events) == 0 {
		select {
		case changes, ok := <-w.changes:
			if !ok {
				return batch, errUnwatched
			}
			batch = changes
		case <-w.ctx.Done():
			return batch, errUnwatched
		}
	}
	if batch.Err != nil {
		return batch, batch.Err
	}
	w.rest = durable.Changes{}
	size := 0
	for i, e := range batch.Events {
		if size > responseBytes && e.Revision != batch.Events[i-1].Revision {
			w.rest = durable.Changes{Revision: batch.Revision, Events: batch.Events[i:]}
			return durable.Changes{Revision: batch.Events[i-1].Revision, Events: batch.Events[:i]}, nil
		}
		size += len(e.Key) + len(e.Value)
	}
	return batch, nil
}

var errUnwatched = yr.E("watch records", yr.Interrupted, "the watch was ended")

// publicError gives ErrCompacted a code that programs can recognize.
func publicError(err error) error {
	if errors.Is(err, durable.ErrCompacted) {
		return &yr.Error{Op: "watch records", Code: yr.OutOfRange, Err: err}
	}
	return err
}
