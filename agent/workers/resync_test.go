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
