// Package controllertest runs task controllers on in-memory records, with a clock and workers that the test controls.
package controllertest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const timeout = time.Minute

// Fixture holds the records, the clock and the fake workers. It implements controller.Hosts.
type Fixture struct {
	Records     *engine.Memory
	Meter       Meter       // how controllers reach Records
	OlderMember atomic.Bool // a release before 0.5 is in the cluster
	NoRoom      atomic.Bool // the next start of a worker fails for lack of resources
	t           *testing.T
	now         atomic.Int64
	step        atomic.Int64 // of the wall clock against the cluster time
	batches     chan Batch
}

// Batch is the work assigned to a fake worker. The test completes it by sending to Done.
type Batch struct {
	Work []controller.Work
	Key  string
	Done chan []controller.Update
}

// New returns a Fixture whose clock is stopped at 0.9 s into a second.
func New(t *testing.T) *Fixture {
	f := &Fixture{Records: engine.NewMemory(), t: t, batches: make(chan Batch)}
	f.Meter.Store = f.Records
	f.Advance(1_800_000_000*time.Second + 900*time.Millisecond)
	require.NoError(t, f.Records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, f.Records.Close(context.Background())) })
	return f
}

// Advance moves the clock.
func (f *Fixture) Advance(d time.Duration) { f.now.Add(int64(d)) }

// StepWallClock moves the wall clock, and not the cluster time.
func (f *Fixture) StepWallClock(d time.Duration) { f.step.Add(int64(d)) }

// Elector opens the elector of one master in a cluster with the given number of masters.
func (f *Fixture) Elector(node yr.Node, masters int) *controller.Elector {
	elector := controller.NewElector(controller.Options{
		Member: ownership.New(ownership.Options{
			Node: node, Address: string(node), Master: true, Records: &f.Meter, LeaseTTL: time.Hour, Require: f.require,
		}),
		Masters: func() int { return masters }, Arbiter: new(pool.Arbiter), Hosts: f,
		Now:         func() time.Time { return time.Unix(0, f.now.Load()+f.step.Load()) },
		ClusterTime: func() time.Time { return time.Unix(0, f.now.Load()) },
	})
	require.NoError(f.t, elector.Open(f.t.Context()))
	f.t.Cleanup(func() { require.NoError(f.t, elector.Close(context.Background())) })
	require.NoError(f.t, elector.Enable(f.t.Context()))
	return elector
}

func (f *Fixture) require(feature, _ string) error {
	if f.OlderMember.Load() {
		return errors.New("a member is too old for " + feature)
	}
	return nil
}

// Master opens an elector and waits until it owns all projects. The cluster's other masters never campaign, so tasks stay unsharded.
func (f *Fixture) Master(node yr.Node) *controller.Elector {
	elector := f.Elector(node, 3)
	f.Until(func() bool { return elector.Controller(controller.Unsharded) != nil })
	return elector
}

// WaitBalanced waits until all shards are divided evenly among the electors.
func (f *Fixture) WaitBalanced(electors ...*controller.Elector) {
	f.t.Helper()
	f.Until(func() bool {
		total := 0
		for _, elector := range electors {
			own := 0
			for shard := range controller.Shard(controller.NumShards) {
				if elector.Controller(shard) != nil {
					own++
				}
			}
			total += own
			if own < controller.NumShards/len(electors) || own > (controller.NumShards+len(electors)-1)/len(electors) {
				return false
			}
		}
		return total == controller.NumShards
	})
}

// Sharded returns an elector that owns all shards, like the last survivor of several masters.
func (f *Fixture) Sharded() *controller.Elector {
	a, b := f.Elector("a", 2), f.Elector("b", 2)
	f.WaitBalanced(a, b)
	require.NoError(f.t, b.Close(f.t.Context()))
	f.WaitBalanced(a)
	return a
}

// Until waits for a condition.
func (f *Fixture) Until(done func() bool) {
	f.t.Helper()
	for begun := time.Now(); !done(); time.Sleep(2 * time.Millisecond) {
		require.Less(f.t, time.Since(begun), timeout, "it did not happen")
	}
}

// Next waits until a worker is assigned a batch.
func (f *Fixture) Next() (batch Batch) {
	f.t.Helper()
	select {
	case batch = <-f.batches:
	case <-time.After(timeout):
		f.t.Fatal("no worker is handed anything")
	}
	return batch
}

// Start implements controller.Hosts.
func (f *Fixture) Start(_ context.Context, l controller.Launch) (controller.Host, error) {
	if f.NoRoom.Swap(false) {
		return nil, yr.E("start", yr.ResourceNotEnough, "no room")
	}
	if missing := l.Function.Environment.Missing; missing != "" {
		return nil, errors.New(missing)
	}
	return host{f, l.Key}, nil
}

// Find implements controller.Hosts. Fake workers end with their controller.
func (*Fixture) Find(context.Context) ([]controller.Orphan, error) { return nil, nil }

// Adopt implements controller.Hosts.
func (*Fixture) Adopt(context.Context, controller.Orphan, durable.Revision) (controller.Host, error) {
	return nil, errors.ErrUnsupported
}

// Validate implements controller.Hosts.
func (*Fixture) Validate(context.Context, tasks.Environment) error { return nil }

// Terminate implements controller.Hosts.
func (*Fixture) Terminate(context.Context, *tasks.Function, string) {}

type host struct {
	f   *Fixture
	key string
}

func (h host) ID() string                   { return h.key }
func (host) Done() <-chan struct{}          { return nil }
func (host) Node() yr.Node                  { return "" }
func (host) Err() error                     { return nil }
func (host) StatusChanged() <-chan struct{} { return nil }
func (host) Status() pool.Status            { return pool.Healthy }
func (host) SetIdle(bool)                   {}
func (host) Stop(context.Context)           {}
func (host) Release(bool)                   {}

func (host) Rejoin(context.Context, []controller.Work, durable.Revision) ([]controller.Update, error) {
	return nil, errors.ErrUnsupported
}

func (h host) DryRun(ctx context.Context, work []controller.Work) ([]controller.Update, error) {
	return h.Run(ctx, work)
}

func (h host) Run(ctx context.Context, work []controller.Work) ([]controller.Update, error) {
	batch := Batch{work, h.key, make(chan []controller.Update, 1)}
	for batches := h.f.batches; ; batches = nil {
		select {
		case batches <- batch:
		case updates := <-batch.Done:
			return updates, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Load implements controller.Hosts.
func (*Fixture) Load(context.Context, *tasks.Function, []byte) error { return nil }
