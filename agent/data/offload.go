package data

// Blocking forms of agent/values/offload.go. They are called without any lock.

import (
	"context"

	"yr/agent/values"
	"yr/pkg/yr"
)

// ColdestValues is values.Objects.Coldest.
func (d *System[W]) ColdestValues(limit int, onlyEvictable bool) (list []yr.LargeValue) {
	var hints values.Hints
	if onlyEvictable {
		hints = values.Disposable
	}
	d.withLock(func() { list = d.objects().Coldest(limit, hints) })
	return list
}

// ConfirmValues returns those values that values.Node.Confirm finds worth moving, with their versions.
func (d *System[W]) ConfirmValues(ctx context.Context, list []yr.LargeValue, evictable bool) (worth []yr.LargeValue) {
	type result struct {
		value       yr.LargeValue
		worthMoving bool
	}
	results := make(chan result, len(list))
	d.withLock(func() {
		for _, v := range list {
			d.keyState.Confirm(&v, evictable, func(worthMoving bool) { results <- result{v, worthMoving} })
		}
	})
	for range list {
		select {
		case r := <-results:
			if r.worthMoving {
				worth = append(worth, r.value)
			}
		case <-ctx.Done():
			return worth
		}
	}
	return worth
}

// TakeValue is values.Node.Take.
func (d *System[W]) TakeValue(ctx context.Context, v yr.LargeValue) error {
	result := make(chan error, 1)
	d.withLock(func() {
		if d.stopped {
			result <- yr.E("take a value", yr.Finalized, "node %s is stopping", d.opt.Node)
		} else {
			d.keyState.Take(&v, func(err error) { result <- err })
		}
	})
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
