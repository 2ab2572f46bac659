package workers_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/agent/internal/ownertest"
	"yr/agent/launch"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

type withoutInstances struct{ workers.Instances }

func (withoutInstances) HasWorker(yr.ID) bool { return false }

// Without YIELDED, the worker would drop all later calls.
func TestAWorkerThatBlocksBeforeItsRestartedOwnerKnowsItIsAnswered(t *testing.T) {
	n := ownertest.New(t)
	owner, process, id := n.Peer(), n.Process(), yr.NewID()
	n.BeginRecovery()
	n.Workers.BeginRecovery([]launch.Survivor{{Worker: id, PID: ownertest.PID}})
	assignment, err := proto.Marshal(&wirepb.WorkerAssignment{Job: string(n.Job.ID), Hirer: string(owner.Node), Hire: 1})
	require.NoError(t, err)
	hello := &wirepb.Hello{WorkerId: id[:], Worker: &wirepb.WorkerState{Assignment: assignment}}
	w, err := n.Workers.Resume(process.ID, hello, withoutInstances{})
	require.NoError(t, err)
	n.Do(func() {
		w.Connect(process.Client, nil)
		w.Frames().Blocked(0)
		n.Workers.Resync(owner, false, true)
	})
	require.Len(t, process.Conn.Take(wire.Yielded), 1)
}

func TestAnEndedWorkerIsReportedToARestartedOwnerUntilItsExitIsConfirmed(t *testing.T) {
	n := ownertest.New(t)
	owner, process, id := n.Peer(), n.Process(), yr.NewID()
	n.Do(func() {
		require.NoError(t, n.Workers.HandleStart(owner, &wirepb.Hire{Number: 7, WorkerId: id[:], Job: n.Job.Info()}))
		n.Workers.Get(id).Connect(process.Client, nil)
		n.Workers.Get(id).Disconnect(process.Client)
		n.Workers.Exited(launch.Exit{Worker: id})
	})
	pings := n.Link.Take(wire.Ping)
	require.Len(t, pings, 1)

	n.Do(func() { n.Workers.Resync(owner, true, false) })
	require.Len(t, n.Link.Take(wire.Kept, wire.Gone, wire.Ping), 3)

	n.Do(func() {
		n.Workers.HandlePong(owner, pings[0].Corr)
		n.Workers.Resync(owner, true, false)
	})
	require.Empty(t, n.Link.Take(wire.Kept, wire.Gone))
}

func TestARestartedOwnerLearnsThatItsWorkerWasWithdrawn(t *testing.T) {
	n := ownertest.New(t)
	owner, process, id := n.Peer(), n.Process(), yr.NewID()
	n.Do(func() {
		require.NoError(t, n.Workers.HandleStart(owner, &wirepb.Hire{Number: 7, WorkerId: id[:], Job: n.Job.Info()}))
		n.Workers.Get(id).Connect(process.Client, nil)
		n.Workers.Get(id).Stop("others need its room")
	})
	withdrawal := n.Link.Take(wire.Relay)
	require.Len(t, withdrawal, 1)

	n.Do(func() {
		n.Workers.PeerSuspended(owner)
		n.Workers.Resync(owner, true, false)
	})
	require.Equal(t, withdrawal, n.Link.Take(wire.Relay))
}
