package calls_test

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/internal/ownertest"
	"yr/agent/jobs"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func function(n *ownertest.Node) calls.Target {
	return n.Workers.Define(n.Job, &jobs.Code{}, &wirepb.Function{Options: &wirepb.Options{MaxInstances: 1}}, nil)
}

func TestAResentCallMeetsItsReportsInAnyOrder(t *testing.T) {
	for order, want := range map[string]struct {
		state  calls.State
		frames int
	}{
		"resend":                         {calls.Queued, 0},
		"resend running":                 {calls.Running, 0},
		"running resend":                 {calls.Running, 0},
		"resend result":                  {calls.Ended, 1},
		"running result resend":          {calls.Ended, 1},
		"resend items result":            {calls.Ended, 3},
		"running items taken resend":     {calls.Running, 1},
		"items result taken resend":      {calls.Ended, 2},
		"taken resend running items":     {calls.Running, 1},
		"resend worker-lost":             {calls.Ended, 2},
		"resend running worker-lost":     {calls.Running, 0},
		"taken resend everybody-is-back": {calls.Ended, 2},
	} {
		t.Run(order, func(t *testing.T) {
			n := ownertest.New(t)
			n.BeginRecovery()
			p, w := n.Process(), n.Workers.NewWorker(nil, n.Job, capacity.Claim{})
			id := p.NewID()
			var c *calls.Call
			steps := map[string]func(){
				"resend":            func() { c = p.Submit(function(n), wire.Resent|wire.Items, &wire.Call{ID: id, Returns: 1}) },
				"running":           func() { n.Calls.ReportRunning(id, w) },
				"result":            func() { n.Calls.ReportResult(id, []wire.Value{{}}, p.Client) },
				"taken":             func() { n.Calls.HandleTaken(p.Caller, id, 1) },
				"worker-lost":       func() { n.Calls.EndRecovery(map[yr.Job]yr.ID{n.Job.ID: yr.NewID()}) },
				"everybody-is-back": func() { n.Calls.EndRecovery(nil) },
				"items": func() {
					n.Calls.HandleItem(w, id, 0, &wire.Value{}, p.Client)
					n.Calls.HandleItem(w, id, 1, &wire.Value{}, p.Client)
				},
			}
			for step := range strings.FieldsSeq(order) {
				steps[step]()
			}
			require.Equal(t, want.state, c.State())
			require.Len(t, p.Conn.Take(wire.ResultType), want.frames)
		})
	}
}

func TestAReplayKeepsTheLastFrames(t *testing.T) {
	for size, kept := range map[int]int{1: 4096, 1024: 1024, 2 << 20: 0} {
		var r calls.Replay
		prefix, frame := yr.NewTag().NewPrefix(), make([]byte, size)
		for i := range uint64(5000) {
			r.Add(prefix.ID(i), frame)
		}
		all := maps.Collect(r.All)
		require.Len(t, all, kept)
		require.Equal(t, kept > 0, all[prefix.ID(4999)] != nil)
	}
}

func TestConsumersRunFirstAndHoldProducersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := ownertest.New(t)
		p, f := n.Process(), function(n)
		producer := p.Call(f)
		var consumers []*calls.Call
		for !producer.Throttled() {
			consumers = append(consumers, p.Call(f, p.Put(32<<10), p.Put(32<<10)))
			require.Less(t, len(consumers), 100)
		}
		require.Len(t, consumers, 17, "a quarter of the store may wait")
		require.False(t, consumers[0].Throttled())
		time.Sleep(5 * time.Second)
		n.Do(func() {
			require.False(t, producer.Throttled(), "consumers that do not advance might wait for a producer")
		})
		_, worker := n.Connect(nil)
		require.Equal(t, []yr.ID{consumers[0].ID}, worker.Tasks())
	})
}

func TestTheEndOfAJobFailsAllItsCallsAndNoOthers(t *testing.T) {
	for endedBefore := range 8 { // each subset of three calls
		n := ownertest.New(t)
		p, target, other := n.Process(), function(n), &jobs.Job{}
		for i, c := range []*calls.Call{
			p.Submit(target, 0, &wire.Call{ID: p.NewID(), Returns: 1}),
			p.Submit(target, 0, &wire.Call{ID: p.NewID(), Returns: 1}),
			p.Submit(target, 0, &wire.Call{ID: p.NewID(), Returns: 1}),
		} {
			if endedBefore>>i&1 == 1 {
				c.Failf(yr.Internal, "ended before")
			}
		}
		unfinished := n.Calls.Len()
		n.Calls.EndJob(other, "over")
		require.Equal(t, unfinished, n.Calls.Len())
		n.Calls.EndJob(n.Job, "over")
		require.Zero(t, n.Calls.Len())
		require.Len(t, p.Conn.Take(wire.ResultType), 3)
	}
}

// The time must not depend on the number of other jobs' calls.
func BenchmarkEndJobBeside30000Calls(b *testing.B) {
	n := ownertest.New(b)
	p, target, other := n.Process(), function(n), &jobs.Job{}
	for range 30_000 {
		p.Submit(target, 0, &wire.Call{ID: p.NewID(), Returns: 1})
	}
	for b.Loop() {
		n.Calls.EndJob(other, "over")
	}
}

func TestAQueuedCallWaitsForAnArgumentThatIsLostMeanwhile(t *testing.T) {
	for name, hasArguments := range map[string]func(*calls.Call) bool{
		"for a worker of this node":    (*calls.Call).Fetch,
		"for a worker of another node": (*calls.Call).AwaitReconstructed,
	} {
		n := ownertest.New(t)
		p, peer := n.Process(), n.Peer()
		argument, err := p.Claim(p.NewID())
		require.NoError(t, err)
		atPeer := wire.AwayValue(wire.Source{ID: argument.ID, Tag: peer.Tag(), Size: 100_000})
		require.NoError(t, n.Objects.Set(n.Objects.PeerClient(peer), argument, &atPeer))
		c := p.Call(function(n), argument.ID)
		require.Equal(t, calls.Queued, c.State())

		require.True(t, n.Objects.Unset(argument))
		require.False(t, hasArguments(c), name)
		n.Do(func() { n.Objects.SetResult(p.Client, argument, &wire.Value{Data: []byte("again")}) })
		require.True(t, hasArguments(c), name)
	}
}

func TestARecoveredCallCanRunAgainIfItsArgumentWasFoundLate(t *testing.T) {
	n := ownertest.New(t)
	n.BeginRecovery()
	p := n.Process()
	argument, err := p.Claim(p.NewID())
	require.NoError(t, err)
	c := p.Call(function(n), argument.ID)
	n.Calls.ReportRunning(c.ID, n.Workers.NewWorker(nil, n.Job, capacity.Claim{}))
	require.NoError(t, n.Objects.Set(p.Client, argument, &wire.Value{}))
	require.True(t, c.Fetch(), "it waits for no argument")
}
