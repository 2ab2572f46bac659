package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

func keepsFewEntries(c *testCluster) { c.keep = 2 }

// writeEverywhere writes ten keys, and waits until every running voter has applied them.
func (c *testCluster) writeEverywhere(client *Client) {
	var last durable.Revision
	for i := range 10 {
		c.eventually("a write", func() bool {
			var err error
			last, err = durable.Put(c.t.Context(), client, fmt.Sprint("k", i), []byte("1"))
			return err == nil
		})
	}
	for _, v := range c.voters {
		c.eventually(v.name+" has caught up", func() bool { return !v.up || v.fsm.m.revision.Load() == uint64(last) })
	}
}

func (c *testCluster) snapshotEverywhere() {
	for _, v := range c.voters {
		if v.up {
			require.NoError(c.t, v.takeSnapshot())
		}
	}
}

// A leader repeats a request if the connection breaks before the response.
func TestFollowerAcceptsRepeatedRequestsAfterASnapshot(t *testing.T) {
	t.Parallel()
	c := openCluster(t, 3, keepsFewEntries)
	client, leader, follower := c.client("client"), c.leader(), c.followers()[0]
	follower.kill()
	c.writeEverywhere(client)
	c.snapshotEverywhere()
	require.NoError(t, follower.open(nil))
	c.writeEverywhere(client)

	newest, err := leader.snapshots.List()
	require.NoError(t, err)
	snapshot, term := newest[0], leader.raft.CurrentTerm()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.name), Addr: []byte(leader.address)}
	id, address := raft.ServerID(follower.name), raft.ServerAddress(follower.address)

	t.Run("the first entry after the snapshot", func(t *testing.T) {
		var next raft.Log
		require.NoError(t, leader.log.GetLog(snapshot.Index+1, &next))
		var response raft.AppendEntriesResponse
		require.NoError(t, leader.transport.AppendEntries(id, address, &raft.AppendEntriesRequest{
			RPCHeader: header, Term: term, PrevLogEntry: snapshot.Index, PrevLogTerm: snapshot.Term, Entries: []*raft.Log{&next},
		}, &response))
		require.True(t, response.Success)
	})
	for _, senderTerm := range []uint64{term - 1, term} {
		t.Run(fmt.Sprint("the snapshot, from the leader of term ", senderTerm), func(t *testing.T) {
			meta, stream, err := leader.snapshots.Open(snapshot.ID)
			require.NoError(t, err)
			defer func() { _ = stream.Close() }()
			var response raft.InstallSnapshotResponse
			require.NoError(t, leader.transport.InstallSnapshot(id, address, &raft.InstallSnapshotRequest{
				RPCHeader: header, Term: senderTerm, SnapshotVersion: meta.Version, Size: meta.Size,
				LastLogIndex: meta.Index, LastLogTerm: meta.Term,
				Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
			}, &response, stream))
			require.Equal(t, senderTerm == term, response.Success)
			require.Equal(t, term, response.Term)
			require.NoError(t, follower.log.GetLog(snapshot.Index+10, new(raft.Log)), "acknowledged entries stay")
			require.Equal(t, uint64(20), follower.fsm.m.revision.Load())
		})
	}
	c.writeEverywhere(client)
}

// appendUncommitted gives a stopped voter the log of a leader that was cut off. Applying one of the entries would fail.
func (v *voter) appendUncommitted(t *testing.T, count uint64) {
	log, err := openLog(filepath.Join(v.options.Dir, "log"), fs.New(), v.options.segment, hclog.NewNullLogger())
	require.NoError(t, err)
	index, err := log.LastIndex()
	require.NoError(t, err)
	var last raft.Log
	require.NoError(t, log.GetLog(index, &last))
	for i := range count {
		require.NoError(t, log.StoreLog(&raft.Log{Index: index + 1 + i, Term: last.Term, Data: []byte("uncommitted")}))
	}
	require.NoError(t, log.Close())
}

func TestFollowerWithUncommittedEntriesBeyondTheSnapshotCatchesUp(t *testing.T) {
	t.Parallel()
	c := openCluster(t, 3, func(c *testCluster) { keepsFewEntries(c); quickElections(c) })
	client := c.client("client")
	c.writeEverywhere(client)
	former := c.leader()
	former.kill()
	former.appendUncommitted(t, 100)
	c.writeEverywhere(client)
	c.snapshotEverywhere()

	require.NoError(t, former.open(nil))
	c.writeEverywhere(client)
	require.NoError(t, former.Check(t.Context()))
	first, err := former.log.FirstIndex()
	require.NoError(t, err)
	var entry raft.Log
	for i := first; former.log.GetLog(i, &entry) == nil; i++ {
		require.NotEqual(t, "uncommitted", string(entry.Data), "entry %d", i)
	}
}

// The voter was killed after it had stored a snapshot, and before it had truncated its log.
func TestOpenDropsALogThatContradictsTheSnapshot(t *testing.T) {
	t.Parallel()
	c := openCluster(t, 3, quickElections)
	client := c.client("client")
	c.writeEverywhere(client)
	former := c.leader()
	former.kill()
	former.appendUncommitted(t, 100)
	c.writeEverywhere(client)
	c.snapshotEverywhere()
	require.NoError(t, os.CopyFS(former.snapshots.dir, os.DirFS(c.leader().snapshots.dir)))
	for _, v := range c.voters {
		v.kill()
	}

	require.NoError(t, former.open(nil))
	last, err := former.log.LastIndex()
	require.NoError(t, err)
	require.Zero(t, last)
	require.GreaterOrEqual(t, former.fsm.m.revision.Load(), uint64(20))
}
