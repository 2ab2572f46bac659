package sim

// A durable counter, and a lock that all nodes compete for. No fault excuses a violation.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

type lockLoad struct {
	*simulation

	mu      sync.Mutex
	holders map[string]*datasystem.Lock // the last holder of each lock
	begun   int64                       // increments
	sums    map[int64]bool              // that were acknowledged
	largest int64                       // of those
}

func newLockLoad(s *simulation) *lockLoad {
	return &lockLoad{simulation: s, holders: map[string]*datasystem.Lock{}, sums: map[int64]bool{}}
}

func (l *lockLoad) operate(ctx context.Context, number int) error {
	return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		if number%2 == 0 {
			return l.count(ctx, c.Data())
		}
		return l.hold(ctx, c.Data(), fmt.Sprint("lock:", number%3))
	})
}

func (l *lockLoad) count(ctx context.Context, d *datasystem.Client) error {
	l.mu.Lock()
	before := l.largest
	l.begun++
	l.mu.Unlock()
	sum, err := d.Increment(ctx, "counter", 1, datasystem.Mode(yr.Durable))
	if pending, ok := errors.AsType[*datasystem.PendingIncrementError](err); ok {
		sum, err = pending.Retry(ctx)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if sum <= before || sum > l.begun || l.sums[sum] {
		l.violationf("the counter is %d after %d, with %d increments; repeated: %v", sum, before, l.begun, l.sums[sum])
	}
	l.sums[sum], l.largest = true, max(l.largest, sum)
	return nil
}

// hold takes a lock, and keeps it in the background for long enough that it is renewed.
func (l *lockLoad) hold(ctx context.Context, d *datasystem.Client, key string) error {
	lock, err := d.Lock(ctx, key, 3*time.Second, 0)
	if errors.Is(err, datasystem.ErrLockTaken) {
		return nil
	} else if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := l.holders[key]; last != nil && (last.Held() || last.Fence() >= lock.Fence()) {
		l.violationf("%s has the fence %d after %d, whose holder still has it: %v", key, lock.Fence(), last.Fence(), last.Held())
	}
	l.holders[key] = lock
	time.AfterFunc(l.random.between(0, 5*time.Second), func() { _ = lock.Release() })
	return nil
}

func (l *lockLoad) verify() {
	l.confirm("the counter continues", func(ctx context.Context) error { return l.operate(ctx, 0) })
}
