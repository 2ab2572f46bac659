package home

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	"yr/workloads/tasks"
)

// Large inputs are stored once for all invocations of a queue, under their SHA-256.

func valueName(q tasks.Queue, sum string) string { return q.Prefix() + digest(sum) }

// PutValue stores one. It stays as long as an invocation that names it.
func (h *Home) PutValue(ctx context.Context, number tasks.Queue, value []byte) error {
	if err := tasks.CheckRange("the size of a value", len(value), 1, tasks.MaxValue); err != nil {
		return err
	}
	sum := sha256.Sum256(value)
	name := valueName(number, hex.EncodeToString(sum[:]))
	return h.do(ctx, func() error {
		q := h.queues[number]
		if q == nil {
			return tasks.ErrNoVersion
		}
		h.put(valuePrefix+name, value)
		h.used(q, name)
		return nil
	})
}

// Value reads one.
func (h *Home) Value(ctx context.Context, q tasks.Queue, sum string) ([]byte, error) {
	r, found, err := h.opt.Records.Get(ctx, valuePrefix+valueName(q, sum))
	if err == nil && !found {
		err = tasks.About(sum, tasks.ErrNoValue)
	}
	return r.Value, err
}

func (h *Home) use(q *queue, sums []string) error {
	for _, sum := range sums {
		name := valueName(q.f.Queue, sum)
		if !h.get(usePrefix+name, new(tasks.Time)) {
			return tasks.About(sum, tasks.ErrNoValue)
		}
		h.reserve()
		h.used(q, name)
	}
	return nil
}

func (h *Home) used(q *queue, name string) {
	h.put(usePrefix+name, encode(max(q.tally.Place, h.now)+tasks.MaxBatch))
}
