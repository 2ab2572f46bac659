package instances_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/instances"
	"yr/agent/internal/ownertest"
	"yr/agent/jobs"
	"yr/agent/keys"
	"yr/agent/launch"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// noKeys is a data system in which no instance has saved anything.
type noKeys struct{}

func (noKeys) Ask(keys.What, yr.Tenant, [][]byte, time.Duration, func([]keys.Outcome, error)) {}

type node struct {
	*ownertest.Node
	t     *testing.T
	table *instances.Table
}

func newNode(t *testing.T) node {
	n := ownertest.New(t)
	return node{n, t, instances.New(n.Loop, instances.Options{
		Peers: n.Peers, Objects: n.Objects, Capacity: n.Capacity, Jobs: n.Jobs, Calls: n.Calls, Workers: n.Workers, Keys: noKeys{},
	})}
}

func (n node) create(p *ownertest.Process, o *wirepb.Options) (target calls.Target, id yr.ID) {
	id = p.NewID()
	n.Do(func() {
		in, err := n.table.Create(p.Caller, id, &jobs.Code{}, &wirepb.Create{Name: "m.C", Options: o}, nil, nil)
		require.NoError(n.t, err)
		target = in.Target()
	})
	return target, id
}

// construct plays the last worker until its constructor has returned.
func (n node) construct() (*workers.Worker, *ownertest.Process) {
	w, process := n.Connect(nil)
	require.Equal(n.t, []yr.ID{w.Instance}, process.Tasks())
	n.Do(func() {
		w.Frames().Result(1, w.Instance, nil, process.Client)
		w.Frames().EndOfResults(1)
	})
	return w, process
}

func TestACallThatWaitsForAnArgumentDelaysOnlyItsCallersLaterCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		a, b := n.Process(), n.Process()
		in, _ := n.create(a, &wirepb.Options{Ordered: true})
		_, process := n.construct()
		argument, err := a.Claim(a.NewID())
		require.NoError(t, err)
		first, second, other := a.Call(in, argument.ID), a.Call(in), b.Call(in)
		require.Equal(t, []yr.ID{other.ID}, process.Tasks())
		require.NoError(t, n.Objects.Set(a.Client, argument, &wire.Value{}))
		require.Equal(t, []yr.ID{first.ID, second.ID}, process.Tasks())
	})
}

func TestARestartedInstanceGetsItsUnansweredCallsUntilItHasNoRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		p := n.Process()
		in, _ := n.create(p, &wirepb.Options{Ordered: true, RecoverRetryTimes: 1, Concurrency: 2})
		ids := []yr.ID{p.Call(in).ID, p.Call(in).ID}
		for range 2 {
			w, process := n.construct()
			require.Equal(t, ids, process.Tasks())
			n.Do(func() {
				w.Disconnect(process.Client)
				n.Workers.Exited(launch.Exit{Worker: w.ID})
			})
		}
		require.Equal(t, yr.InstanceExited, n.Objects.Get(ids[1]).Value.Code)
		require.Zero(t, n.table.Len())
	})
}

func TestAnEndedInstanceFailsItsOwnCallsInOrder(t *testing.T) {
	n := newNode(t)
	p := n.Process()
	ends, id := n.create(p, &wirepb.Options{})
	stays, _ := n.create(p, &wirepb.Options{})
	var want, failed []yr.ID
	for range 100 {
		want = append(want, p.Call(ends).ID)
		p.Call(stays)
	}
	n.Do(func() { n.table.HandleKill(p.Caller, 1, &wirepb.Kill{InstanceId: id[:]}) })
	for _, f := range p.Conn.Take(wire.ResultType) {
		failed = append(failed, yr.ID(f.Body))
	}
	require.Equal(t, want, failed)
	require.Equal(t, 100, n.Calls.Len())
}

func TestCallsOfAProxyAreForwardedAtOnceAndFailWithItsHome(t *testing.T) {
	n := newNode(t)
	p := n.Process()
	argument, err := p.Claim(p.NewID())
	require.NoError(t, err)
	c := p.Call(n.table.Bind(p.Caller, n.Peer().Tag().NewID()).Target(), argument.ID)
	require.Len(t, n.Link.Take(wire.Bind, wire.CallType), 2)
	n.Peers.Remove("far", 1)
	require.Contains(t, string(n.Objects.Get(c.ID).Value.Bytes), "it may have run or not")
}

func TestTheLastEndedInstancesAreListedUntilTheyAreOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		driver := n.Process()
		var ids []yr.ID
		for range 1001 {
			id, refusal := driver.NewID(), yr.E("create", yr.ParamInvalid, "planned")
			n.Do(func() {
				_, err := n.table.Create(driver.Caller, id, &jobs.Code{}, &wirepb.Create{Options: &wirepb.Options{}}, refusal, nil)
				require.NoError(t, err)
			})
			ids = append(ids, id)
		}
		n.Do(func() {
			n.table.ForgetOld()
			require.Len(t, n.table.ListEnded(), 1000)
			require.Equal(t, ids[1], n.table.ListEnded()[0].ID)
			n.table.ForgetOld()
			require.Empty(t, n.table.ListEnded())
		})
	})
}
