package workers_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/internal/ownertest"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// oneSecond is the size of an object whose transfer is assumed to take a second.
const oneSecond = 125_000_000

// twoNodes is a pool with an idle local worker, and a peer that stores arguments.
type twoNodes struct {
	*ownertest.Node
	t        *testing.T
	peer     *peers.Peer
	driver   *ownertest.Process
	function calls.Target
	local    *workers.Worker
}

func withTwoNodes(t *testing.T, o *wirepb.Options, test func(n *twoNodes)) {
	synctest.Test(t, func(t *testing.T) {
		n := &twoNodes{Node: ownertest.New(t), t: t}
		n.Job.Recycle = time.Hour
		n.peer, n.driver, n.function = n.Peer(), n.Process(), define(n.Node, o)
		first := n.driver.Call(n.function)
		w, process := n.Connect(nil)
		time.Sleep(100 * time.Millisecond) // too long for calls to be sent ahead
		process.Answer(w, first)
		n.local = w
		test(n)
	})
}

func (n *twoNodes) atPeer(size uint64) yr.ID {
	id := n.driver.NewID()
	o, err := n.driver.Claim(id)
	require.NoError(n.t, err)
	v := wire.AwayValue(wire.Source{ID: id, Size: size, Tag: n.peer.Tag()})
	require.NoError(n.t, n.Objects.Set(n.Objects.PeerClient(n.peer), o, &v))
	return id
}

func (n *twoNodes) call(size uint64) *calls.Call { return n.driver.Call(n.function, n.atPeer(size)) }

func (n *twoNodes) pass(d time.Duration) {
	for range d / loop.TickBusy {
		time.Sleep(loop.TickBusy)
		n.Do(func() { n.Workers.Tick() })
	}
}

// respond plays the peer's responses to the one request for a worker that it has got.
func (n *twoNodes) respond(responses ...*wirepb.Hired) *workers.Worker {
	frames, request := n.Link.Take(wire.Hire), &wirepb.Hire{}
	require.Len(n.t, frames, 1)
	require.NoError(n.t, wire.DecodeMessage(wire.Hire, frames[0].Body, request))
	for _, m := range responses {
		m.Number = request.GetNumber()
		n.Do(func() { n.Workers.HandleStarted(n.peer, m) })
	}
	return n.Workers.Remote(n.peer, request.GetNumber())
}

func refusal() *wirepb.Hired {
	return &wirepb.Hired{Status: &wirepb.Status{Code: int32(yr.ResourceNotEnough)}}
}

// fetching is the state of a call that was given to the local worker, and whose arguments never arrive.
const fetching = calls.Waiting

func TestACallWaitsForAWorkerThatStartsAtItsArgument(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
		c := n.call(2 << 20)
		n.pass(time.Second)
		require.True(n.t, n.driver.Call(n.function).RunsOn(n.local), "other calls pass it")
		require.True(n.t, c.RunsOn(n.respond(&wirepb.Hired{})))
	})
}

func TestACallLeavesABusyNodeAfterTheTimeOfTheTransfer(t *testing.T) {
	for size, wait := range map[uint64]time.Duration{oneSecond / 2: time.Second / 2, 100 * oneSecond: 10 * time.Second} {
		withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
			c := n.call(size)
			n.respond(&wirepb.Hired{Waits: "it is full"}, refusal())
			n.pass(wait - loop.TickBusy)
			require.Equal(n.t, calls.Queued, c.State())
			n.pass(loop.TickBusy)
			require.Equal(n.t, fetching, c.State())
		})
	}
}

func TestACallDoesNotWaitForANodeThatCannotRunIt(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
		c := n.call(oneSecond)
		n.respond(refusal())
		require.Equal(n.t, fetching, c.State())
	})
	withTwoNodes(t, &wirepb.Options{MaxInstances: 1}, func(n *twoNodes) {
		require.Equal(n.t, fetching, n.call(oneSecond).State())
	})
}

func TestSmallArgumentsAreFetched(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
		require.Equal(n.t, fetching, n.call(1<<20-1).State())
		require.Empty(n.t, n.Link.Take(wire.Hire))
	})
}

func TestCallsThatShareAnArgumentShareTheCostOfItsTransfer(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
		model := n.atPeer(oneSecond)
		first := n.driver.Call(n.function, model)
		for range 9 {
			n.driver.Call(n.function, model)
		}
		n.pass(time.Second / 10)
		require.Equal(n.t, fetching, first.State())
	})
}

func TestANodeTakesItsOwnCallsFirstAndSkipsEndedOnes(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{MaxInstances: 2}, func(n *twoNodes) {
		n.driver.Call(n.function)
		running := n.call(oneSecond)
		remote := n.respond(&wirepb.Hired{})
		older, ended, own := n.driver.Call(n.function, n.driver.Put(2<<20)), n.call(oneSecond), n.call(oneSecond)
		n.Do(func() { ended.Failf(yr.Internal, "canceled") })
		n.pass(time.Second)
		for _, next := range []*calls.Call{own, older} {
			n.Do(func() { remote.HandleRemoteResult(running.Delivery(), running.ID, []wire.Value{{}}) })
			require.True(n.t, next.RunsOn(remote))
			running = next
		}
	})
}

func TestEachOfManyNodesGetsItsNextCallAtOnce(t *testing.T) {
	withTwoNodes(t, &wirepb.Options{}, func(n *twoNodes) {
		queued := make(map[*workers.Worker][]*calls.Call)
		for i := range 80 {
			n.peer = n.PeerNamed(fmt.Sprintf("n%02d", i))
			first := n.call(oneSecond)
			queued[n.respond(&wirepb.Hired{})] = []*calls.Call{first, n.call(oneSecond), n.call(oneSecond)}
			n.respond(&wirepb.Hired{Waits: "it is full"}, refusal())
		}
		n.pass(time.Second / 2)
		var left []*calls.Call
		for w, c := range queued {
			n.Do(func() { w.HandleRemoteResult(c[0].Delivery(), c[0].ID, []wire.Value{{}}) })
			require.True(n.t, c[1].RunsOn(w))
			require.Equal(n.t, calls.Queued, c[2].State())
			left = append(left, c[2])
		}

		n.pass(3 * time.Second) // longer than the transfer, and than a call waits for a starting worker
		for len(left) > 0 {
			i := slices.IndexFunc(left, func(c *calls.Call) bool { return c.State() == fetching })
			require.NotEqual(n.t, -1, i, "the idle local worker takes none of %d overdue calls", len(left))
			n.Do(func() { left[i].Failf(yr.Internal, "canceled") })
			left = slices.Delete(left, i, i+1)
			n.pass(10 * loop.TickBusy)
		}
	})
}

func TestADependentCallDoesNotMakeItsFunctionLookFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := ownertest.New(t)
		p, f := n.Process(), define(n, &wirepb.Options{})
		first := p.Call(f)
		w, process := n.Connect(nil)
		second := p.Call(f, first.ID)
		time.Sleep(time.Second)
		process.Answer(w, first)
		process.Answer(w, second)
		p.Call(f)
		require.Equal(t, calls.Queued, p.Call(f).State(), "a long call is not sent ahead")
	})
}
