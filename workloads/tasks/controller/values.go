package controller

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Large inputs are stored once for all invocations of a queue, under their SHA-256.

func valueName(q tasks.Queue, sum string) string { return q.Prefix() + digest(sum) }

// PutValue stores a large input. The value is kept as long as any invocation that refers to it.
func (c *Controller) PutValue(ctx context.Context, number tasks.Queue, value []byte) error {
	if err := tasks.CheckRange("the size of a value", len(value), 1, tasks.MaxValue); err != nil {
		return err
	}
	sum := sha256.Sum256(value)
	name := valueName(number, hex.EncodeToString(sum[:]))
	return c.do(ctx, func() error {
		q := c.Catalog.queues[number]
		if q == nil {
			return tasks.ErrNoVersion
		}
		if err := c.checkSpace(q.function, len(value)); err != nil {
			return err
		}
		c.store.put(valuePrefix+name, value)
		q.markUsed(name, c.clusterNow)
		c.store.write(durable.Write{Key: uploadPrefix + name, TTL: time.Duration(unusedTTL) * time.Second})
		q.putValueExpiry(name, c.clusterNow)
		return nil
	})
}

// Value reads a stored input.
func (rd Reader) Value(ctx context.Context, q tasks.Queue, sum string) ([]byte, error) {
	r, found, err := rd.records.Get(ctx, valuePrefix+valueName(q, sum))
	if err == nil && !found {
		err = tasks.About(sum, tasks.ErrNoValue)
	}
	return r.Value, err
}

func (q *queue) useValues(sums []string, now tasks.Time) error {
	for _, sum := range sums {
		name := valueName(q.function.Queue, sum)
		if !q.store.get(usePrefix+name, new(tasks.Time)) {
			return tasks.About(sum, tasks.ErrNoValue)
		}
		q.store.reserve()
		q.markUsed(name, now)
		q.store.remove(uploadPrefix + name)
	}
	return nil
}

func (q *queue) markUsed(name string, now tasks.Time) {
	q.store.put(usePrefix+name, encode(max(q.stats.Sequence, now)+tasks.MaxBatch))
}
