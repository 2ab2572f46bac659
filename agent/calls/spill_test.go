package calls_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/internal/ownertest"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	argumentSize = 64 << 10
	withinBudget = 32 << 20 / argumentSize // calls whose arguments stay on the heap
)

func argumentsOf(id yr.ID) []byte {
	return bytes.Repeat(id[:], argumentSize/yr.IDLen+1)[:argumentSize]
}

func queueCalls(p *ownertest.Process, target calls.Target, count int) (list []*calls.Call) {
	for range count {
		id := p.NewID()
		list = append(list, p.Submit(target, 0, &wire.Call{ID: id, Returns: 1, Args: argumentsOf(id)}))
	}
	return list
}

// runAll plays a worker, and returns the number of calls that came with their right arguments.
func runAll(t *testing.T, n *ownertest.Node) (count int) {
	w, process := n.Connect(nil)
	for frames := process.Conn.Take(wire.TaskType); len(frames) > 0; frames = process.Conn.Take(wire.TaskType) {
		for _, f := range frames {
			task, _, _, err := wire.DecodeTask(f.Body)
			require.NoError(t, err)
			require.True(t, bytes.Equal(argumentsOf(task.ID), task.Args), "call %s", task.ID)
			process.Answer(w, n.Calls.Get(task.ID))
			count++
		}
	}
	return count
}

func TestArgumentsOfAllSessionsBeyondTheBudgetWaitOnTheDisk(t *testing.T) {
	n := ownertest.New(t, ownertest.WithDisk)
	target := function(n)
	queueCalls(n.Process(), target, withinBudget)
	require.Zero(t, n.Disk.Stats().Blobs)
	other := n.Process()
	queueCalls(other, target, 8)
	require.Zero(t, n.Disk.Stats().Blobs, "a short queue does not wait for the disk")
	list := queueCalls(other, target, 100)
	require.Equal(t, 100, n.Disk.Stats().Blobs)
	n.Do(func() { list[50].Failf(yr.ScheduleCancelled, "it is not needed") })
	require.Equal(t, 99, n.Disk.Stats().Blobs)

	require.Equal(t, withinBudget+8+99, runAll(t, n))
	require.Zero(t, n.Disk.Stats().Blobs)
}

func TestWithoutADiskCallsFailOnlyAtTwiceTheBudget(t *testing.T) {
	n := ownertest.New(t)
	list := queueCalls(n.Process(), function(n), 2*withinBudget+1)
	refusal := n.Objects.Get(list[2*withinBudget].ID).Value
	require.Equal(t, yr.StoreFull, refusal.Code)
	require.Contains(t, string(refusal.Bytes), "over 64 MiB of arguments")
	require.Equal(t, 2*withinBudget, runAll(t, n))
}

func TestACallWhoseSpilledArgumentsAreDamagedFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := ownertest.New(t, ownertest.WithDisk)
		last := queueCalls(n.Process(), function(n), withinBudget+1)[withinBudget]
		files, _ := filepath.Glob(filepath.Join(n.Disk.Dir(), "spill-*"))
		require.Len(t, files, 1)
		require.NoError(t, os.WriteFile(files[0], make([]byte, 2*argumentSize), 0o600))
		require.Equal(t, withinBudget, runAll(t, n))
		time.Sleep(time.Millisecond) // virtual
		require.Equal(t, yr.DiskFailed, n.Objects.Get(last.ID).Value.Code)
	})
}

// remoteInstance forwards its calls to a peer.
type remoteInstance struct {
	calls.Target
	home *peers.Peer
}

func (remoteInstance) Attach(*calls.Call)              {}
func (remoteInstance) Detach(*calls.Call, calls.State) {}
func (remoteInstance) Submit(*calls.Call) bool         { return true }
func (r remoteInstance) Ready(c *calls.Call)           { c.Forward(r.home, 1) }

func TestARestartedPeerGetsTheSpilledArgumentsOfForwardedCallsAgain(t *testing.T) {
	n := ownertest.New(t, ownertest.WithDisk)
	home := n.Peer()
	list := queueCalls(n.Process(), remoteInstance{home: home}, withinBudget+10)
	require.Equal(t, 10, n.Disk.Stats().Blobs)
	n.Link.Take()
	n.Do(func() { n.Calls.Resync(home) })
	frames := n.Link.Take(wire.CallType)
	require.Len(t, frames, len(list))
	for i, f := range frames {
		var m wire.Call
		require.NoError(t, wire.DecodeCall(f.Body, &m))
		require.True(t, bytes.Equal(argumentsOf(list[i].ID), m.Args), "call %d", i)
		n.Do(func() { n.Calls.HandlePeerResult(home, m.ID, []wire.Value{{}}) })
	}
	require.Zero(t, n.Disk.Stats().Blobs)
}
