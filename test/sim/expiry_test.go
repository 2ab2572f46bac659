package sim

// Times to live under faults, of keys with each promise and of locks whose holders have died. Each is examined shortly
// before its end, and again after it.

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

const (
	// clockError bounds how far two nodes' readings of the cluster time differ.
	clockError = 100 * time.Millisecond
	// checkpointAge is how much longer than a stop of the whole cluster a key may live.
	checkpointAge = 30 * time.Second
)

type expiryLoad struct {
	*simulation
	watching sync.WaitGroup
}

// expiring is a key or a lock that was written once.
type expiring struct {
	name           string
	mode           yr.WriteMode
	ttl            time.Duration
	began, written time.Time // the beginning and the end of the write
	fence          uint64    // 0 unless it is a lock
}

func (l *expiryLoad) operate(ctx context.Context, number int) error {
	n := l.anyNode()
	if n == nil {
		return errNoNode
	}
	e := &expiring{mode: pick(l.random, l.promises()), ttl: time.Duration(1+l.random.intN(15)) * time.Second, began: time.Now()}
	e.name = fmt.Sprint("expiring-", e.mode, ":", number)
	write := l.set
	if e.mode == yr.Durable && l.random.intN(2) == 0 {
		write = l.abandonLock
	}
	if err := write(ctx, n, e); err != nil {
		return err
	}
	e.written = time.Now()
	l.tracef("%s was written on %s for %v, with the fence %d", e.name, n.name, e.ttl, e.fence)
	l.watching.Go(func() { l.watch(e) })
	return nil
}

func (l *expiryLoad) set(ctx context.Context, n *node, e *expiring) error {
	size := 64
	if e.mode != yr.Replicated && l.random.intN(3) == 0 { // keyLoad judges the losses of large replicated values
		size = 8 << 10
	}
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		return c.Data().Set(ctx, e.name, make([]byte, size), datasystem.Mode(e.mode), datasystem.TTL(e.ttl))
	})
}

// abandonLock takes a lock in a program that then dies.
func (l *expiryLoad) abandonLock(ctx context.Context, n *node, e *expiring) error {
	p := n.startProgram(n.current().parent)
	defer p.end()
	return p.use(ctx, func(ctx context.Context, c *sdk.Client) error {
		lock, err := c.Data().Lock(ctx, e.name, e.ttl, 0)
		if err == nil {
			e.fence = lock.Fence()
		}
		return err
	})
}

func (l *expiryLoad) watch(e *expiring) {
	time.Sleep(time.Until(e.began.Add(e.ttl - 2*clockError)))
	for ; ; time.Sleep(time.Until(l.latestEnd(e)) + time.Millisecond) {
		var isOver bool
		l.confirm(e.name+" can be examined", func(ctx context.Context) (err error) {
			isOver, err = l.examine(ctx, e)
			return err
		})
		if isOver {
			return
		}
	}
}

func (l *expiryLoad) latestEnd(e *expiring) time.Time {
	stops, lasted := l.stopsSince(e.began)
	return e.written.Add(e.ttl + clockError + lasted + time.Duration(stops)*checkpointAge)
}

// examine checks that a key or lock ends neither early nor late, and reports whether nothing is left to check.
func (l *expiryLoad) examine(ctx context.Context, e *expiring) (isOver bool, _ error) {
	n, began := l.anyNode(), time.Now()
	err := n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		if e.fence > 0 {
			return l.findLock(ctx, c.Data(), e)
		}
		_, err := c.Data().Get(ctx, e.name)
		return err
	})
	l.tracef("%s was examined: %v", e.name, err)
	isEarly := time.Since(e.began) < e.ttl-clockError
	switch {
	case err == nil:
		if late := began.Sub(l.latestEnd(e)); late > 0 {
			l.violationf("%s is on %s %v after the end of its time to live", e.name, n.name, late)
		}
		return false, nil
	case errors.Is(err, datasystem.ErrNotFound):
		if isEarly && e.mode != yr.Cache {
			l.violationf("%s has ended on %s after %v instead of %v", e.name, n.name, time.Since(e.began), e.ttl)
		}
		return !isEarly, nil
	case errors.Is(err, datasystem.ErrKeyLost):
		if e.mode != yr.Replicated || !l.anySlotHasDied() || isEarly && !l.slotDiedSince(e.name, e.began) {
			l.violationf("%s is reported lost on %s although a node that had it has stayed alive", e.name, n.name)
		}
		return true, nil
	case e.fence > 0: // the failed attempt may have taken the lock anew
		return true, nil
	}
	return false, err
}

// findLock tries to take an abandoned lock. Like a read of a key, it returns nil if that is still there.
func (l *expiryLoad) findLock(ctx context.Context, d *datasystem.Client, e *expiring) error {
	lock, err := d.Lock(ctx, e.name, time.Second, 0)
	if errors.Is(err, datasystem.ErrLockTaken) {
		return nil
	} else if err != nil {
		return err
	}
	if lock.Fence() <= e.fence {
		l.violationf("%s has the fence %d after %d", e.name, lock.Fence(), e.fence)
	}
	l.watching.Go(func() { _ = lock.Release() })
	return datasystem.ErrNotFound
}

func (l *expiryLoad) verify() { l.watching.Wait() }
