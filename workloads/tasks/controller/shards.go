package controller

import (
	"context"
	"hash/crc32"
	"sync"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// The mapping from projects, queues and invocations to shards.

// Shard identifies the set of projects that one controller runs.
type Shard int

const (
	// NumShards divides evenly among 3 or 5 masters. Stored records depend on it.
	NumShards = 15
	// Unsharded is the pseudo-shard that holds all projects until tasks are sharded.
	Unsharded Shard = NumShards
)

// ShardOf returns a project's shard once tasks are sharded.
func ShardOf(project string) Shard { return shardOfDigest(digest(project)) }

func shardOfDigest(sum string) Shard { return Shard(crc32.ChecksumIEEE([]byte(sum)) % NumShards) }

// maxCachedQueues bounds the cache of the directory. Every change to the code of a task creates a queue.
const maxCachedQueues = 4096

// directory maps queues to their projects once tasks are sharded. Entries never change, so cached ones need no invalidation.
type directory struct {
	records durable.Store

	mu    sync.Mutex
	cache map[tasks.Queue]*tasks.Function
}

func newDirectory(records durable.Store) *directory {
	return &directory{records: records, cache: map[tasks.Queue]*tasks.Function{}}
}

func queueKey(q tasks.Queue) string { return queuePrefix + q.Prefix() }

// directoryEntry encodes the names and the tenant of a function.
func directoryEntry(f *tasks.Function) []byte {
	return encode(tasks.Function{Project: f.Project, Version: f.Version, Name: f.Name, Queue: f.Queue, Environment: tasks.Environment{Tenant: f.Environment.Tenant}})
}

// find returns a queue's function, or nil if there is no such queue. A cached result may belong to a deleted queue.
func (d *directory) find(ctx context.Context, q tasks.Queue) (*tasks.Function, error) {
	d.mu.Lock()
	f := d.cache[q]
	d.mu.Unlock()
	if f != nil {
		return f, nil
	}
	f = new(tasks.Function)
	if found, err := read(ctx, d.records, queueKey(q), f); !found {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for victim := range d.cache { // map order makes the eviction random
		if len(d.cache) < maxCachedQueues {
			break
		}
		delete(d.cache, victim)
	}
	d.cache[q] = f
	return f, nil
}

// locator determines for one controller whether a project, queue or invocation is in its shard.
type locator struct {
	shard     Shard
	catalog   *Catalog
	directory *directory
	store     *store
}

func (l *locator) owns(project string) bool {
	return l.shard == Unsharded || ShardOf(project) == l.shard
}

// remoteFunction returns a queue's function if the queue is in another shard, and nil otherwise.
func (l *locator) remoteFunction(ctx context.Context, q tasks.Queue) (*tasks.Function, error) {
	if l.shard == Unsharded || l.catalog.queue(q) != nil {
		return nil, nil //nolint:nilnil // the queue is local
	}
	f, err := l.directory.find(ctx, q)
	if f == nil || l.owns(f.Project) {
		return nil, err
	}
	return f, nil
}

// remoteShard returns a queue's shard, and whether that is another shard.
func (l *locator) remoteShard(q tasks.Queue) (Shard, bool) {
	f, err := l.remoteFunction(l.store.ctx, q)
	if !l.store.check(err) || f == nil {
		return l.shard, false
	}
	return ShardOf(f.Project), true
}

func (l *locator) isRemote(id tasks.ID) bool {
	if l.shard == Unsharded || !id.Valid() {
		return false
	}
	_, other := l.remoteShard(id.Queue())
	return other
}

// loadAny is like load, but also reads invocations of other shards, which the caller must not change.
func (c *Controller) loadAny(id tasks.ID) (v *tasks.Invocation) {
	if !c.locator.isRemote(id) {
		return c.load(id)
	}
	if !c.store.get(taskKey(id), &v) {
		return nil
	}
	return v
}

// findRunning returns an invocation of any shard if it is running, and nil otherwise.
func (c *Controller) findRunning(id tasks.ID) *tasks.Invocation {
	if !c.locator.isRemote(id) {
		return c.running[id]
	}
	if v := c.loadAny(id); v != nil && v.State == tasks.Running {
		return v
	}
	return nil
}

// enableSharding commits the last transaction of the unsharded controller. Rewriting lockKey fences off any later write.
func (c *Controller) enableSharding() error {
	for _, q := range c.Catalog.queues {
		c.store.reserve()
		c.store.put(queueKey(q.function.Queue), directoryEntry(q.function))
	}
	c.store.put(lockKey, shardedLockValue(c.opt.Address))
	c.store.commit()
	c.stop(context.Canceled)
	return nil
}
