package controller

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/packages"
	"yr/pkg/retry"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// Election of shard owners. No controller runs until tasks are first used. Then the master that holds lockKey runs all projects. Once there
// are several masters and all of them campaign for shards, tasks are sharded permanently. A master of early 0.1.0 never campaigns.

const (
	claimDelay = 500 * time.Millisecond // before claiming the lock again after a term or an error
	// shutdownGrace gives requests that have just looked up a controller time to reach it before a graceful stop.
	shutdownGrace = 20 * time.Millisecond
	// shardedMark replaces the owner in lockKey. The record has no lease, so no master of any release can take the lock again.
	shardedMark yr.Node = "(tasks are spread)"
)

var errSharded = errors.New("tasks are spread over the masters")

// shardedLockValue includes a master's address because nodes of early 0.1.0 send all their requests there.
func shardedLockValue(address string) []byte {
	return encode(ownership.Owner{Node: shardedMark, Address: address})
}

// Options configure an Elector and its controllers.
type Options struct {
	*ownership.Member
	Packages *packages.Store
	Hosts    Hosts
	Arbiter  *pool.Arbiter
	Masters  func() int // the number of masters in the cluster, or 0 if this node is not a master
	Now      func() time.Time
	Tracer   *telemetry.Tracer // nil disables tracing
	Log      zerolog.Logger

	// ClusterTime never follows a step of the wall clock. IDs and retention use it.
	ClusterTime func() time.Time

	// Admit returns an error if a tenant may not store size more bytes. Only masters call it. It may be nil.
	Admit func(tenant yr.Tenant, size int64) error
}

// Elector finds the owner of a task shard. On a master it also campaigns for shards, and runs a Controller for each shard that it wins.
type Elector struct {
	Options
	shards      ownership.Shards
	directory   *directory
	sharded     atomic.Bool
	controllers [Unsharded + 1]atomic.Pointer[Controller]
	stop        context.CancelFunc
	wg          sync.WaitGroup
}

// NewElector returns an Elector that does not campaign until Open.
func NewElector(o Options) *Elector {
	return &Elector{Options: o, shards: ownership.Shards{Member: o.Member, Prefix: shardPrefix, Count: NumShards}, directory: newDirectory(o.Records)}
}

// Open starts campaigning in the background if this node is a master.
func (el *Elector) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	el.stop = stop
	if el.Master {
		el.wg.Go(func() { el.campaign(ctx) })
	}
	return nil
}

// Close stops this node's controllers. Their successors adopt the workers.
func (el *Elector) Close(context.Context) error {
	el.stop()
	el.wg.Wait()
	return nil
}

// Controller returns the controller of a shard, or nil if this node does not own the shard.
func (el *Elector) Controller(shard Shard) *Controller {
	if c := el.controllers[shard].Load(); c != nil && c.ctx.Err() == nil {
		return c
	}
	return nil
}

func (el *Elector) key(shard Shard) ownership.Key {
	if shard == Unsharded {
		return ownership.Key{Name: lockKey, Packed: true}
	}
	return el.shards.Key(int(shard))
}

// ShardOwner reads the owner of a shard. The result is zero while the shard has no owner.
func (el *Elector) ShardOwner(ctx context.Context, shard Shard) (ownership.Owner, error) {
	owner, err := el.Owner(ctx, el.key(shard))
	if owner.Node == shardedMark {
		el.sharded.Store(true)
		return ownership.Owner{}, err
	}
	return owner, err
}

// IsSharded reports whether this node has seen that tasks are sharded. Sharding is never undone.
func (el *Elector) IsSharded() bool { return el.sharded.Load() }

// ShardOfQueue returns the shard of a queue once tasks are sharded. An unknown queue maps to shard 0, whose controller reports the error.
func (el *Elector) ShardOfQueue(ctx context.Context, q tasks.Queue) (Shard, error) {
	f, err := el.directory.find(ctx, q)
	if f == nil {
		return 0, err
	}
	return ShardOf(f.Project), nil
}

// HeartbeatTimeout is how long a worker on this node may keep running while its daemon is unresponsive. After that, its attempts may be
// reassigned. On the only master it is 0, meaning no limit, because no other node could reassign them.
func (el *Elector) HeartbeatTimeout() time.Duration {
	if el.Masters() == 1 {
		return 0
	}
	return pool.HeartbeatTimeout
}

// Enabled reports whether tasks have ever been used in this cluster.
func (el *Elector) Enabled(ctx context.Context) (bool, error) {
	_, found, err := el.Records.Get(ctx, enabledKey)
	return found, err
}

// Enable makes the masters run controllers from now on.
func (el *Elector) Enable(ctx context.Context) error {
	enabled, err := el.Enabled(ctx)
	if err == nil && !enabled {
		_, err = durable.Put(ctx, el.Records, enabledKey, encode(true))
	}
	return err
}

func (el *Elector) campaign(ctx context.Context) {
	waiting, enabled := context.WithCancel(ctx)
	defer enabled()
	el.WatchPrefix(waiting, enabledKey, func(found []durable.Record) {
		if len(found) > 0 {
			enabled()
		}
	})
	el.wg.Go(func() { el.shards.Campaign(ctx) })
	el.wg.Go(func() { el.combineForOlderMembers(ctx) })
	for ctx.Err() == nil && !el.IsSharded() {
		held := false
		err := el.Hold(ctx, el.key(Unsharded), func(term context.Context, own ownership.Owner) {
			held = true
			el.serveUnsharded(term, own)
		})
		el.waitForLock(ctx, err != nil || held)
	}
	el.wg.Go(func() { el.serveCapacityRequests(ctx) })
	el.shards.Run(ctx, func(term context.Context, shard int, own ownership.Owner) {
		if shard == 0 { // its owner receives the requests of older nodes
			fence := []durable.Condition{{Key: el.key(0).Name, Revision: own.Term}}
			if _, err := el.Records.Apply(term, durable.Txn{If: fence, Do: []durable.Write{{Key: lockKey, Value: shardedLockValue(el.Address)}}}); err != nil {
				return
			}
		}
		el.serve(term, Shard(shard), own)
	})
}

// waitForLock returns when lockKey can be claimed or tasks are sharded. With backOff, other masters get to try first.
func (el *Elector) waitForLock(ctx context.Context, backOff bool) {
	_, _ = el.ShardOwner(ctx, Unsharded) // on failure, the watch below reads the record again
	if el.IsSharded() {
		return
	}
	if backOff {
		retry.Sleep(ctx, claimDelay)
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	el.WatchPrefix(ctx, lockKey, func(lock []durable.Record) {
		var owner ownership.Owner
		if len(lock) > 0 && decode(lock[0], &owner) == nil && owner.Node == shardedMark {
			el.sharded.Store(true)
		}
		if len(lock) == 0 || owner.Node == el.Node || el.IsSharded() {
			found()
		}
	})
}

// serveUnsharded runs one controller for all projects until tasks can be sharded.
func (el *Elector) serveUnsharded(term context.Context, own ownership.Owner) {
	term, end := context.WithCancelCause(term)
	defer end(nil)
	el.wg.Go(func() {
		el.WatchPrefix(term, el.shards.CandidatePrefix(), func(candidates []durable.Record) {
			if len(candidates) >= max(2, el.Masters()) {
				end(errSharded)
			}
		})
	})
	el.serve(term, Unsharded, own)
}

// serve runs a shard's controller for one term.
func (el *Elector) serve(term context.Context, shard Shard, own ownership.Owner) {
	c, slot := el.newController(context.WithoutCancel(term), shard, own.Term), &el.controllers[shard]
	defer context.AfterFunc(term, func() {
		cause := context.Cause(term)
		if slot.CompareAndSwap(c, nil) && !errors.Is(cause, ownership.ErrLeaseLost) { // finish the requests in flight
			time.Sleep(shutdownGrace)
			last, cancel := context.WithTimeout(c.ctx, time.Second)
			defer cancel()
			_ = c.do(last, c.prepareHandover)
		}
		if errors.Is(cause, errSharded) {
			_ = c.do(c.ctx, c.enableSharding) // on failure, the next controller tries again
		}
		c.stop(cause)
	})()
	c.restore()
	if term.Err() == nil {
		slot.Store(c)
	}
	c.run()
	slot.Store(nil)
	c.wg.Wait()
	if cause := context.Cause(c.ctx); !errors.Is(cause, context.Canceled) {
		el.Log.Warn().Err(cause).Int("share", int(shard)).Msg("this node no longer owns this shard of tasks")
	}
}
