package cluster

// etcd reads the authority of its peers only when it starts, so a new authority restarts it inside the process.

import (
	"bytes"
	"context"
	"os"
	"time"

	"yr/pkg/retry"
)

// finishRequests is how long the old etcd may still answer the requests that it has. New ones wait for the next etcd.
const finishRequests = 300 * time.Millisecond

// ReloadAuthority restarts etcd if the authority's file has changed, and waits until etcd has found a majority.
func (m *Member) ReloadAuthority(ctx context.Context) error {
	if err := m.restartIfOutdated(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	_, err := m.connect(ctx)
	return err
}

func (m *Member) restartIfOutdated(ctx context.Context) error {
	m.change.Lock()
	defer m.change.Unlock()
	e := m.engine.Load()
	if e == nil || m.Err() != nil || !e.plan.several {
		return m.Err()
	}
	authority, err := os.ReadFile(m.options.Peers.TLS.CAFile)
	if err != nil || bytes.Equal(authority, e.authority) {
		return err
	}
	return m.restart(ctx, e, finishRequests)
}

// restart replaces the running engine, which it closes after a delay. m.change is held.
func (m *Member) restart(ctx context.Context, e *engine, delay time.Duration) error {
	plan, err := m.plan(ctx)
	if err != nil {
		return err
	}
	next := newEngine(m, plan)
	m.engine.Store(next)
	retry.Sleep(ctx, delay)
	if err := e.close(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	if err := next.start(ctx); err != nil {
		m.fail(err) // the old one is gone; only a restart helps
		return err
	}
	return nil
}
