package workers_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/internal/ownertest"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func define(n *ownertest.Node, o *wirepb.Options) calls.Target {
	return n.Workers.Define(n.Job, &jobs.Code{}, &wirepb.Function{Options: o}, nil)
}

func TestWhichOptionsSeparatePools(t *testing.T) {
	for o, pools := range map[*wirepb.Options]uint64{
		{Runtime: "python3.9"}: 2, {CodePaths: []string{"/other"}}: 2, {IsAsync: true}: 2, {RetryTimes: 3}: 1, {Name: "x", GraceMs: 5}: 1,
	} {
		n := ownertest.New(t)
		p := n.Process()
		p.Call(define(n, &wirepb.Options{}))
		p.Call(define(n, o))
		require.Equal(t, pools, n.Workers.Counters()["pools"], "%v", o)
	}
}

// stuckWorker returns a worker that has started the first of three calls, by its progress page, and never answers.
func stuckWorker(t *testing.T, n *ownertest.Node, checksFence byte) (*workers.Worker, *ownertest.Process, []*calls.Call) {
	page, err := os.Create(filepath.Join(t.TempDir(), "page"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = page.Close() })
	_, err = page.Write([]byte{0: 2, 16: checksFence})
	require.NoError(t, err)
	p, f := n.Process(), define(n, &wirepb.Options{})
	quick := p.Call(f)
	w, process := n.Connect(page)
	process.Answer(w, quick)
	list := []*calls.Call{p.Call(f), p.Call(f), p.Call(f)}
	require.Equal(t, 3, w.Tasks())
	return w, process, list
}

func TestCallsBehindAWorkerThatCannotAnswerAreTakenOnlyIfItChecksTheFence(t *testing.T) {
	for checksFence, want := range []calls.State{calls.Running, calls.Queued} {
		synctest.Test(t, func(t *testing.T) {
			n := ownertest.New(t)
			w, _, list := stuckWorker(t, n, byte(checksFence)) //nolint:gosec,nolintlint // 0 or 1
			for range 20 {
				time.Sleep(loop.TickBusy)
				n.Do(func() { n.Workers.Tick() })
			}
			require.True(t, list[0].RunsOn(w))
			require.Equal(t, []calls.State{want, want}, []calls.State{list[1].State(), list[2].State()})
			require.Empty(t, n.Killed)
		})
	}
}

func TestTheErrorOfALostCallNamesTheOptionInTheLanguageOfTheJob(t *testing.T) {
	for language, advice := range map[string]string{"python": "set retry_times", "cpp": "set retryTimes"} {
		synctest.Test(t, func(t *testing.T) {
			n := ownertest.New(t)
			n.Job.Language = language
			w, process, list := stuckWorker(t, n, 0)
			n.Do(func() { n.Workers.Exited(launch.Exit{Worker: w.ID}) })
			n.Do(func() { w.Disconnect(process.Client) })
			require.Contains(t, string(n.Objects.Get(list[0].ID).Value.Bytes), advice)
		})
	}
}

func TestOnlyTheStartedCallFailsWithItsWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := ownertest.New(t)
		w, process, list := stuckWorker(t, n, 0)
		n.Do(func() { n.Workers.Exited(launch.Exit{Worker: w.ID, Text: "exit code 3"}) })
		require.True(t, list[0].RunsOn(w), "its result may still be in the socket")
		n.Do(func() { w.Disconnect(process.Client) })
		require.Equal(t, yr.WorkerLost, n.Objects.Get(list[0].ID).Value.Code)
		_, next := n.Connect(nil)
		require.Equal(t, []yr.ID{list[1].ID, list[2].ID}, next.Tasks())
	})
}

func TestARelayedInstanceIsKilledWhenItsGracePeriodIsOver(t *testing.T) {
	n := ownertest.New(t)
	peer, id, instance := n.Peer(), yr.NewID(), yr.NewID()
	require.NoError(t, n.Workers.HandleStart(peer, &wirepb.Hire{Number: 1, WorkerId: id[:], InstanceId: instance[:], Job: &wirepb.JobInfo{Job: "theirs"}}))
	_, process := n.Connect(nil)
	require.NoError(t, n.Workers.Relay(peer, 1, wire.Header{Type: wire.Shutdown}, nil, 0))
	require.Len(t, process.Conn.Take(wire.Shutdown), 1)
	require.Empty(t, n.Killed)
	n.Workers.HandleStop(peer, &wirepb.Dismiss{Number: 1})
	require.Equal(t, []yr.ID{id}, n.Killed)
}

func TestAWorkerGetsItsWeightOnlyForLongCalls(t *testing.T) {
	for took, weighted := range map[time.Duration]int{time.Millisecond: 0, 5 * time.Millisecond: 1, time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			n := ownertest.New(t)
			p, f := n.Process(), define(n, &wirepb.Options{})
			c := p.Call(f)
			w, process := n.Connect(nil)
			for range time.Second / took {
				time.Sleep(took)
				n.Do(func() { n.Workers.Tick() })
				process.Answer(w, c)
				c = p.Call(f)
			}
			require.True(t, n.Started[0].DeferWeight)
			require.Len(t, n.Weighted, weighted, "calls of %s", took)
		})
	}
}
