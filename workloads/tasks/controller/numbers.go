package controller

// The end of the counter from which queues and versions get their numbers. The IDs of tasks have 32 bits for a queue,
// and outlive it, so no number is used twice.

import (
	"context"
	"math"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// MaxNumbers is how many numbers a cluster has.
const MaxNumbers = math.MaxUint32

// NumbersUsed reads the counter.
func NumbersUsed(ctx context.Context, records durable.Store) (used uint32, _ error) {
	r, found, err := records.Get(ctx, counterKey)
	if found {
		err = decode(r, &used)
	}
	return used, err
}

func checkNumbersLeft(used uint32, count int) error {
	if int64(used)+int64(count) <= MaxNumbers {
		return nil
	}
	return yr.E("deploy tasks", yr.ResourceNotEnough, "the cluster has used up its numbers of task queues; deploy to a new cluster")
}
