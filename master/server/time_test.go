package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"yr/master/masterpb"
	"yr/pkg/clustertime"
	"yr/test/harness/known"
)

// oldCheckpoint is of an earlier boot, and never changes.
type oldCheckpoint struct{ at time.Time }

func (c oldCheckpoint) Time(context.Context) (clustertime.Checkpoint, error) {
	return clustertime.Checkpoint{Micros: c.at.UnixMicro()}, nil
}

func (oldCheckpoint) SetTime(context.Context, clustertime.Checkpoint) error { return nil }

// failingCheckpoints cannot be stored during an outage.
type failingCheckpoints struct {
	oldCheckpoint
	isDown atomic.Bool
	stored atomic.Int64 // the last checkpoint
}

func (c *failingCheckpoints) SetTime(_ context.Context, checkpoint clustertime.Checkpoint) error {
	if c.isDown.Load() {
		return context.DeadlineExceeded
	}
	c.stored.Store(checkpoint.Micros)
	return nil
}

func TestACheckpointThatHasFailedIsStoredRightAfterTheOutage(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.kill("m0")
		checkpoints := &failingCheckpoints{oldCheckpoint: oldCheckpoint{time.Now()}}
		checkpoints.isDown.Store(true)
		w.checkpoints, w.clock = checkpoints, new(clustertime.Clock)
		w.start("m0")
		w.election.set("m0")
		pass(10 * time.Second)
		checkpoints.isDown.Store(false)
		pass(time.Second)
		require.WithinDuration(t, w.clock.Now(), time.UnixMicro(checkpoints.stored.Load()), time.Second)
	})
}

// rebootOnlyMaster lets it lead again, from a checkpoint that is 20 s old.
func (w *world) rebootOnlyMaster(startTimeout time.Duration) {
	w.kill("m0")
	w.checkpoints = oldCheckpoint{time.Now().Add(-20 * time.Second)}
	w.clock, w.startTimeout = new(clustertime.Clock), startTimeout
	w.start("m0")
	w.election.set("m0")
	pass(time.Millisecond)
}

// heartbeat sends a reading of the cluster time, which is 0 if the node has rebooted too, and returns the leader's.
type heartbeat func(micros int64) (int64, error)

// afterReboot runs a test when the only master has just begun to lead again.
// The test sends the heartbeats of the only other node.
func afterReboot(t *testing.T, test func(*testing.T, heartbeat, *clustertime.Clock)) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		a := w.join("a")
		w.net.cable("a", false)
		defer w.net.cable("a", true)
		w.rebootOnlyMaster(15 * time.Minute)
		leader := w.direct("m0")
		test(t, func(micros int64) (int64, error) {
			request := &masterpb.ReportRequest{Node: "a", Incarnation: a.Incarnation(), TimeUs: micros}
			answer, err := leader.Report(t.Context(), request)
			return answer.GetTimeUs(), err
		}, w.clock)
	})
}

func TestARebootedLeaderTakesTheTimeOfANodeThatHasKeptRunning(t *testing.T) {
	for name, row := range map[string]struct{ silent, waited time.Duration }{
		"the reading waits briefly":           {0, 50 * time.Millisecond},
		"the reading waits for a connection":  {0, time.Second},
		"the node replaces a dead connection": {3500 * time.Millisecond, 0},
		"the master's network starts late":    {29 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			afterReboot(t, func(t *testing.T, report heartbeat, clock *clustertime.Clock) {
				pass(row.silent)
				_, err := report(time.Now().Add(-row.waited).UnixMicro())
				require.Equal(t, codes.Unavailable, status.Code(err), "the node repeats such a request")
				began := time.Now().UnixMicro()
				leaders, err := report(began)
				require.NoError(t, err)
				require.Equal(t, began, leaders)
				require.Nil(t, clock.LastLag())
			})
		})
	}
}

func TestARebootedLeaderDoesNotWaitWhenNoMemberKnowsTheTime(t *testing.T) {
	afterReboot(t, func(t *testing.T, report heartbeat, clock *clustertime.Clock) {
		began := time.Now()
		_, err := report(0)
		require.NoError(t, err)
		require.Zero(t, time.Since(began))
		require.Nil(t, clock.LastLag())
	})
}

func TestALeaderThatIsElectedAgainWaitsForTheTimeUntilItIsFinal(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.join("a")
		w.net.cable("a", false)
		defer w.net.cable("a", true)
		w.rebootOnlyMaster(15 * time.Minute)
		for _, wait := range []time.Duration{30 * time.Second, 0} {
			w.election.set("m0")
			pass(time.Millisecond)
			require.InDelta(t, wait.Seconds(), w.masters["m0"].server.TimeWaitLeft().Seconds(), 0.01)
			pass(wait)
		}
	})
}

func TestTheWaitForAnAbsentNodeEndsBeforeTheStartTimeout(t *testing.T) {
	for startTimeout, wait := range map[time.Duration]time.Duration{
		0: 4 * time.Second, 10 * time.Second: 5 * time.Second, 15 * time.Minute: 30 * time.Second,
	} {
		inWorld(t, 1, func(t *testing.T, w *world) {
			w.join("a")
			w.net.cable("a", false)
			defer w.net.cable("a", true)
			w.rebootOnlyMaster(startTimeout)
			leader := w.masters["m0"].server
			require.InDelta(t, wait.Seconds(), leader.TimeWaitLeft().Seconds(), 0.01)
			pass(wait)
			require.Zero(t, leader.TimeWaitLeft())
		})
	}
}

func TestTheTimeDoesNotGoBackForANodeThatWasCutOffDuringAReboot(t *testing.T) {
	var own, leaders int64
	afterReboot(t, func(t *testing.T, report heartbeat, clock *clustertime.Clock) {
		pass(30500 * time.Millisecond)
		own = time.Now().UnixMicro()
		var err error
		leaders, err = report(own)
		require.NoError(t, err)
		require.InDelta(t, 20, clock.LastLag().By.Seconds(), 0.1, "the leader's health reports it")
	})
	known.Fault(t, "cut-off-node-expires-late", func(t require.TestingT) { require.GreaterOrEqual(t, leaders, own) })
}
