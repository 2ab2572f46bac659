package datasystem

// Locks: a durable key with a time to live, whose value is its holder's random name.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"yr/pkg/retry"
	"yr/pkg/suspend"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

var (
	// ErrLockTaken is the cause of an error about a lock that somebody else held throughout the wait.
	ErrLockTaken = errors.New("it still has another holder; try again, or wait longer")
	// ErrLockLost is the cause of an error about a lock that was lost before its release.
	ErrLockLost = errors.New("the lock was lost, so check the work that it protected")
)

// The reasons for which a lock is lost.
const (
	lockLate     = "it was not renewed in time (see `yr health`, or raise the ttl)"
	lockReplaced = "its key has expired, or was deleted or overwritten"
)

// abandonTimeout bounds the deletion of a key that a failed acquisition may have written. The key expires anyway.
const abandonTimeout = time.Second

// resumeCheck is how soon after a suspension of the machine a lock's context shows the loss. Timers stop meanwhile.
const resumeCheck = time.Second

// suspended is replaced by tests.
var suspended suspend.Counter = suspend.Total

// Lock is a lock that renews itself until it is released. Any goroutine may use it. It expires if its client is closed.
type Lock struct {
	client *Client
	key    string
	name   []byte        // the key's value
	ttl    time.Duration // whole seconds
	fence  uint64
	mayOwn bool // during the acquisition: the key may have this name, now or later

	life     context.Context // ends with the loss or the release
	end      context.CancelCauseFunc
	renewals sync.WaitGroup
	release  sync.Once

	mu              sync.Mutex    // guards the next fields, and makes a loss final
	sent            time.Time     // before the last successful request
	suspendedBefore time.Duration // the machine's suspensions until sent
}

// Lock takes a durable lock, which is not reentrant. The lock outlasts a holder that has died by ttl, which is rounded
// up to whole seconds. If another holder still has it after wait, which may be 0, the error is [ErrLockTaken].
// ctx bounds only the acquisition.
//
//	lock, err := c.Lock(ctx, "report", 30*time.Second, time.Minute)
//	if err != nil { ... }
//	defer func() { err = errors.Join(err, lock.Release()) }()
//	return write(lock.Context(), report, lock.Fence())
func (c *Client) Lock(ctx context.Context, key string, ttl, wait time.Duration) (*Lock, error) {
	if ttl <= 0 || wait < 0 {
		return nil, yr.E("lock "+key, yr.ParamInvalid, "it needs ttl > 0 and wait >= 0, not %s and %s", ttl, wait)
	}
	l := &Lock{client: c, key: key, name: []byte(rand.Text()), ttl: time.Duration(seconds(ttl)) * time.Second}
	if err := l.acquire(ctx, time.Now().Add(wait)); err != nil {
		if l.mayOwn {
			_ = l.deleteKey(ctx, abandonTimeout)
		}
		return nil, err
	}
	l.life, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	l.renewals.Go(l.renew)
	l.renewals.Go(l.watch)
	return l, nil
}

// Fence returns a number that is greater than that of every earlier holder of the key.
func (l *Lock) Fence() uint64 { return l.fence }

// Context ends when the lock is released or lost. After a loss, [context.Cause] wraps [ErrLockLost].
func (l *Lock) Context() context.Context { return l.life }

// Held reports whether the lock is neither lost nor released. It sends no request, and false is final. The time for
// which the machine was suspended counts.
func (l *Lock) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stillHeld()
}

// Release releases the lock. The error is [ErrLockLost] if the lock was lost before. After another error the lock
// expires by itself. A second call does nothing.
func (l *Lock) Release() (err error) {
	l.release.Do(func() {
		wasHeld := l.Held()
		l.end(nil)
		l.renewals.Wait()
		if wasHeld {
			err = l.deleteKey(l.life, defaultTimeout)
		} else {
			err = context.Cause(l.life)
		}
	})
	return err
}

func (l *Lock) acquire(ctx context.Context, deadline time.Time) error {
	for backoff := newBackoff(); ; {
		err := l.take(ctx, nil)
		if err != nil && l.mayOwn {
			err = l.take(ctx, l.name)
			if errors.Is(err, ErrLockTaken) {
				err = l.take(ctx, nil)
			}
		}
		mayChange, left := errors.Is(err, ErrLockTaken) || mayPass(err), time.Until(deadline)
		if !mayChange || left <= 0 {
			return err
		}
		if !retry.Sleep(ctx, min(backoff.Next(), left)) {
			return errors.Join(err, ctx.Err())
		}
	}
}

func (l *Lock) take(ctx context.Context, expected []byte) error {
	l.sent = time.Now()
	l.suspendedBefore = suspended(l.sent)
	answer, err := l.swap(ctx, expected, l.name)
	l.mayOwn = l.mayOwn || answer.GetApplied() || errors.Is(err, ErrOutcomeUnknown)
	switch {
	case err != nil:
		return err
	case !answer.GetApplied():
		return &yr.Error{Op: "lock " + l.key, Code: yr.KeyExists, Err: ErrLockTaken}
	case l.isLate():
		return &yr.Error{Op: "lock " + l.key, Code: yr.DeadlineExceeded, Msg: "it came too late to use", Err: ErrUnavailable}
	}
	l.fence = answer.GetVersion()
	return nil
}

// watch notices that the lock's time is over, because a renewal may block for longer.
func (l *Lock) watch() {
	for alive := true; alive; {
		l.mu.Lock()
		left := l.timeLeft()
		alive = l.stillHeld()
		l.mu.Unlock()
		alive = alive && retry.Sleep(l.life, min(left, resumeCheck))
	}
}

// renew runs until the lock has ended.
func (l *Lock) renew() {
	for backoff := newBackoff(); retry.Sleep(l.life, max(l.ttl/3-l.age(), backoff.Next())); {
		sent := time.Now()
		suspendedBefore := suspended(sent)
		answer, err := l.swap(l.life, l.name, l.name)
		l.mu.Lock()
		switch {
		case !l.stillHeld() || err != nil:
		case answer.GetApplied():
			l.sent, l.suspendedBefore = sent, suspendedBefore
		default:
			l.end(l.lost(lockReplaced))
		}
		l.mu.Unlock()
	}
}

// stillHeld ends a lock whose time is over. The caller holds mu.
func (l *Lock) stillHeld() bool {
	if l.isLate() {
		l.end(l.lost(lockLate))
	}
	return l.life.Err() == nil
}

// age is the time since the last successful request was sent, as the cluster counts it.
func (l *Lock) age() time.Duration {
	now := time.Now()
	return now.Sub(l.sent) + suspended(now) - l.suspendedBefore
}

// timeLeft leaves a tenth of the time to live as a margin for clocks that run at different rates.
func (l *Lock) timeLeft() time.Duration { return l.ttl - l.ttl/10 - l.age() }

func (l *Lock) isLate() bool { return l.timeLeft() <= 0 }

// deleteKey deletes the key if it has this lock's name, also after ctx has ended.
func (l *Lock) deleteKey(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	mayBeDeleted := false
	for backoff := newBackoff(); ; {
		answer, err := l.swap(ctx, l.name, nil)
		mayBeDeleted = mayBeDeleted || answer.GetApplied() || errors.Is(err, ErrOutcomeUnknown)
		if wasReplaced := err == nil && !mayBeDeleted && !l.isLate(); wasReplaced {
			return l.lost(lockReplaced)
		}
		if !mayPass(err) || !backoff.Sleep(ctx) {
			return err
		}
	}
}

func (l *Lock) swap(ctx context.Context, expected, value []byte) (*wirepb.KeyAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	u := &wirepb.KeyUpdate{Key: raw(l.key), Expected: expected, Value: value}
	if err := l.client.prepare(ctx, u, []SetOption{Mode(Durable), TTL(l.ttl)}); err != nil {
		return nil, err
	}
	return l.client.update(ctx, u)
}

func (l *Lock) lost(reason string) error {
	return fmt.Errorf("lock %s: %s: %w", l.key, reason, ErrLockLost)
}
