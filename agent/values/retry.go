package values

import (
	"bytes"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// writeRetryDelay is the wait between attempts of a write that found memory full.
const writeRetryDelay = 10 * time.Millisecond

// writeRetry holds writes of small values that found memory full. They are retried until their deadline.
type writeRetry[W any] struct {
	n      *Node[W]
	set    keys.Set
	index  []int          // each write's index in the original request
	others []keys.Outcome // failures that are not retried
	total  int
	gone   func() bool
	then   func(failed []keys.Outcome, err error)
}

// RetryWrites retries the writes of a request that found memory full. It calls then when they finish, or when gone reports that the client
// has left. It returns false if there is nothing to retry or the deadline has passed. The request's slices must still be valid.
func (n *Node[W]) RetryWrites(set *keys.Set, failed []keys.Outcome, gone func() bool, then func(failed []keys.Outcome, err error)) bool {
	w := &writeRetry[W]{n: n, set: *set, total: len(set.Writes), gone: gone, then: then}
	w.set.Writes = nil
	for _, o := range failed {
		write := set.Writes[o.Index]
		if o.Code != yr.StoreFull || !write.Object.IsZero() { // a failed write has already dropped its object
			w.others = append(w.others, o)
			continue
		}
		write.Key, write.Value = bytes.Clone(write.Key), bytes.Clone(write.Value)
		write.Nested = slices.Clone(write.Nested)
		for i := range write.Nested {
			write.Nested[i] = bytes.Clone(write.Nested[i])
		}
		w.set.Writes = append(w.set.Writes, write)
		w.index = append(w.index, o.Index)
	}
	if len(w.index) == 0 || !n.host.Now().Before(set.Deadline) {
		return false
	}
	w.wait()
	return true
}

func (w *writeRetry[W]) wait() {
	size := uint64(0)
	for i := range w.set.Writes {
		size += uint64(len(w.set.Writes[i].Value))
	}
	// Only the key's home knows whether the node or the tenant's share is full, and it frees memory itself.
	if !w.n.memory.Limits(keys.TenantOf(FullName(nil, w.set.Tenant, nil))) {
		w.n.Objects().host.FreeMemory(max(size, 1<<20)) // a table grows by segments
	}
	w.n.host.Later(writeRetryDelay, w.attempt)
}

func (w *writeRetry[W]) attempt() {
	set := w.set
	w.n.Set(&set, func(failed []keys.Outcome, err error) {
		mayWait := w.n.host.Now().Before(w.set.Deadline) && !w.gone()
		writes, index := w.set.Writes, w.index
		w.set.Writes, w.index = nil, nil
		for _, o := range failed {
			if mayWait && o.Code == yr.StoreFull {
				w.set.Writes, w.index = append(w.set.Writes, writes[o.Index]), append(w.index, index[o.Index])
				continue
			}
			o.Index = index[o.Index]
			w.others = append(w.others, o)
		}
		if len(w.index) > 0 {
			w.wait()
			return
		}
		outcomes := w.others
		if len(outcomes) < w.total {
			err = nil
		}
		w.then(outcomes, err)
	})
}
