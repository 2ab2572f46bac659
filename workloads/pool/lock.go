package pool

// Locks that let only one worker run at a time in the cluster. The worker's own node holds its lock, so that a change
// of the worker's holder does not interrupt it. ../DESIGN.md explains the times.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// These times count from a renewal of the lock.
const (
	lockRenewal   = 2 * time.Second  // the node renews the lock again
	lockStopAfter = 10 * time.Second // the node asks the worker to stop
	lockKillAfter = 15 * time.Second // the worker kills its processes, even if the daemon hangs
	// LockTTL is the time after which another worker can get the lock.
	LockTTL = 20 * time.Second
)

var errLocked = core.E("worker", core.InstanceDuplicated, "another copy still runs")

type lockRequest struct {
	Key    string
	Record Record
}

// Lock gives the worker the lock with the given key until it has exited, or fails with InstanceDuplicated. The worker's
// class must have the methods clock and run_until, and must not begin its work before Lock has succeeded.
func (w *Worker) Lock(ctx context.Context, key string) error {
	_, err := w.ws.call(ctx, w.Record.Address, request{Lock: &lockRequest{key, w.Record}})
	return err
}

// LockedBy returns the worker that has a lock.
func (ws *Workers) LockedBy(ctx context.Context, key string) (r Record, locked bool, _ error) {
	stored, locked, err := ws.opt.Member.Records.Get(ctx, key)
	if err != nil || !locked {
		return r, false, err
	}
	err = json.Unmarshal(stored.Value, &r)
	return r, true, err
}

// Displace asks a worker to stop, whoever holds it. It waits briefly, and reports whether the worker has exited.
func (ws *Workers) Displace(ctx context.Context, r Record) (exited bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	address, err := ws.locate(ctx, r.Node) // the record may come from another cluster's backup
	if err == nil {
		_, err = ws.call(ctx, address, request{Displace: r.ID})
	}
	if errors.Is(err, core.InstanceNotFound) {
		ws.Terminate(ctx, r.Tenant, r.ID)
		return ctx.Err() == nil
	}
	return err == nil
}

func (sv *supervisor) displace(ctx context.Context, id string) error {
	sv.mu.Lock()
	w := sv.workers[id]
	if w == nil {
		sv.mu.Unlock()
		return errUnknown
	}
	w.beginStop()
	sv.mu.Unlock()
	return w.awaitExit(ctx)
}

func (sv *supervisor) lock(ctx context.Context, req *lockRequest) error {
	sv.mu.Lock()
	w := sv.workers[req.Record.ID]
	sv.mu.Unlock()
	if w == nil {
		return errUnknown
	}
	l := &workerLock{records: sv.opt.Member.Records, key: req.Key, acquired: make(chan error, 1)}
	l.value, _ = json.Marshal(req.Record)
	select {
	case w.locks <- l:
		return <-l.acquired
	case <-w.exited:
		return errStopped
	case <-ctx.Done():
		return core.Wrap("lock a worker", core.Communication, ctx.Err())
	}
}

// runUntilStopped terminates a worker when running ends, and keeps the worker's lock until it has exited.
func (w *localWorker) runUntilStopped(running context.Context, in *yr.Instance, grace time.Duration) {
	var l *workerLock
	select {
	case <-running.Done():
	case <-in.Done():
	case l = <-w.locks:
		l.keep(running, in, grace)
	}
	last, cancel := context.WithTimeout(context.Background(), grace+time.Second)
	defer cancel()
	err := in.Terminate(last) // on failure, the instance ends with its job, and its lock expires
	if hasExited := err == nil || errors.Is(err, core.InstanceNotFound); hasExited && l != nil {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		_ = l.write(ctx, durable.Write{Key: l.key, Delete: true}) // on failure, the lock expires
	}
}

// workerLock is a record that expires. Only the goroutine of its worker uses it.
type workerLock struct {
	records  durable.Store
	key      string
	value    []byte           // the worker's Record
	revision durable.Revision // of the last write; 0 before the first
	acquired chan error       // receives the result of the first write
}

// keep acquires the lock, and renews it until the worker has to stop.
func (l *workerLock) keep(running context.Context, in *yr.Instance, grace time.Duration) {
	err := l.extend(running, in, lockStopAfter, 0)
	l.acquired <- err
	for err == nil {
		select {
		case <-time.After(lockRenewal):
			err = l.extend(running, in, lockStopAfter-lockRenewal, 0)
		case <-running.Done():
			err = running.Err()
		case <-in.Done():
			return
		}
	}
	if running.Err() != nil { // a stopping worker takes no more calls, so it gets its whole grace period now
		_ = l.extend(context.Background(), in, requestTimeout, grace) // on failure, it has less time
	}
}

// extend writes the lock, and then moves the worker's deadline. That deadline counts from a reading of the worker's
// clock before the write, so no delay of a message can move it past the lock's expiry.
func (l *workerLock) extend(ctx context.Context, in *yr.Instance, timeout, extra time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	clock := in.Call(context.WithoutCancel(ctx), "clock")
	defer clock.Release()
	now, err := yr.Get[float64](ctx, clock)
	if err != nil {
		return err
	}
	if err := l.write(ctx, durable.Write{Key: l.key, Value: l.value, TTL: LockTTL + extra}); err != nil {
		return err
	}
	moved := in.Call(context.WithoutCancel(ctx), "run_until", now+(lockKillAfter+extra).Seconds())
	defer moved.Release()
	_, err = yr.Get[any](ctx, moved)
	return err
}

// write changes the record unless the lock is lost or another worker's. It tries until ctx ends.
func (l *workerLock) write(ctx context.Context, change durable.Write) error {
	for {
		result, err := l.records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: l.key, Revision: l.revision}}, Do: []durable.Write{change}, UseReserve: true,
		})
		switch {
		case err != nil:
			if !retry.Sleep(ctx, checkInterval) {
				return core.Wrap("lock a worker", core.Communication, err)
			}
		case result.OK:
			l.revision = result.Revision
			return nil
		case bytes.Equal(result.Current[0].Value, l.value): // the answer to an earlier write was lost
			l.revision = result.Current[0].Revision
		default:
			return errLocked
		}
	}
}
