package sim

// The masters' etcd: one store in memory, which a master can use while it is connected to a majority of the masters.
// In a cluster without masters it is on a machine of its own.

import (
	"context"
	"time"

	"yr/pkg/cluster"
	"yr/pkg/yr"
)

const registryTimeout = 8 * time.Second // as that of the embedded etcd

// registry is one daemon's access to the store.
type registry struct {
	cluster.KV
	requests    *tally
	daemon      *process
	hasMajority func() bool // called under the network's lock
}

// request runs do between two exchanges with a majority, so a write may be applied although it fails.
func (r registry) request(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	defer context.AfterFunc(r.daemon.ctx, cancel)()
	exchange := func() error {
		sleep(ctx, r.daemon.net.random.between(200*time.Microsecond, 2*time.Millisecond))
		err := r.daemon.net.await(ctx, r.reachable)
		if err != nil {
			return yr.E("registry", yr.Communication, "a majority of the masters does not answer: %v", err)
		}
		return nil
	}
	if err := exchange(); err != nil {
		return err
	}
	if err := do(ctx); err != nil {
		return err
	}
	return exchange()
}

func (r registry) Get(ctx context.Context, key string) (e cluster.Entry, ok bool, err error) {
	err = r.request(ctx, func(ctx context.Context) (err error) {
		e, ok, err = r.KV.Get(ctx, key)
		r.requests.add("registry", key, 1)
		return err
	})
	return e, ok, err
}

func (r registry) List(ctx context.Context, prefix, after string, limit int) (entries []cluster.Entry, more bool, err error) {
	err = r.request(ctx, func(ctx context.Context) (err error) {
		entries, more, err = r.KV.List(ctx, prefix, after, limit)
		r.requests.add("registry", prefix, 1+len(entries))
		return err
	})
	return entries, more, err
}

func (r registry) Commit(ctx context.Context, conditions []cluster.Condition, writes []cluster.Write) (cluster.Outcome, error) {
	var outcome cluster.Outcome
	err := r.request(ctx, func(ctx context.Context) (err error) {
		outcome, err = r.KV.Commit(ctx, conditions, writes)
		for _, w := range writes {
			r.requests.add("registry", w.Key, 1)
		}
		return err
	})
	if err != nil {
		return cluster.Outcome{}, err
	}
	return outcome, nil
}

func (r registry) Grant(ctx context.Context, ttl time.Duration) (id cluster.LeaseID, err error) {
	err = r.request(ctx, func(ctx context.Context) (err error) {
		id, err = r.KV.Grant(ctx, ttl)
		return err
	})
	return id, err
}

func (r registry) Renew(ctx context.Context, id cluster.LeaseID) error {
	return r.request(ctx, func(ctx context.Context) error { return r.KV.Renew(ctx, id) })
}

func (r registry) Revoke(ctx context.Context, id cluster.LeaseID) error {
	return r.request(ctx, func(ctx context.Context) error { return r.KV.Revoke(ctx, id) })
}

func (r registry) Watch(ctx context.Context, prefix string, after int64) <-chan cluster.Batch {
	delayed := make(chan cluster.Batch)
	go func() {
		defer close(delayed)
		for batch := range r.KV.Watch(ctx, prefix, after) {
			if r.daemon.net.await(ctx, r.reachable) == nil {
				select {
				case delayed <- batch:
				case <-ctx.Done():
				}
			}
		}
	}()
	return delayed
}

func (r registry) reachable() bool { return !r.daemon.ended() && !r.daemon.paused && r.hasMajority() }
