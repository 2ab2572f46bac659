package engine

// Rules of the Raft paper for followers that hashicorp/raft 1.8 omits (its issue 697). Without them a follower whose log
// reaches beyond a received snapshot deletes acknowledged entries, rejects all later ones, and never catches up.

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// filteredTransport gives Raft the requests that have passed Group.filterRequests. Heartbeats bypass it.
type filteredTransport struct {
	*raft.NetworkTransport
	requests chan raft.RPC
}

// Consumer implements raft.Transport.
func (t filteredTransport) Consumer() <-chan raft.RPC { return t.requests }

// filterRequests passes requests on without the parts that this voter has applied, until Raft has stopped.
func (g *Group) filterRequests(to chan<- raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-g.transport.Consumer():
		case <-g.stopped:
			return
		}
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			skipAppliedEntries(request, g.raft.AppliedIndex())
		case *raft.InstallSnapshotRequest:
			if request.LastLogIndex <= g.raft.AppliedIndex() {
				_, err := io.Copy(io.Discard, rpc.Reader)
				term := g.raft.CurrentTerm()
				rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: request.Term >= term}, err)
				continue
			}
		}
		select {
		case to <- rpc:
		case <-g.stopped:
			return
		}
	}
}

// skipAppliedEntries keeps Raft from looking for applied entries in the log, where a snapshot may have replaced them.
// They are committed, so they equal those of every leader whose term Raft accepts.
func skipAppliedEntries(request *raft.AppendEntriesRequest, applied uint64) {
	count := uint64(len(request.Entries))
	// Entries after those of the request may be a former leader's, and must not count as committed.
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, request.PrevLogEntry+count)
	if request.PrevLogEntry <= applied {
		request.Entries = request.Entries[min(applied-request.PrevLogEntry, count):]
		request.PrevLogEntry, request.PrevLogTerm = 0, 0 // Raft then compares no previous entry
	}
}

// IsMonotonic overrides raft-wal's answer, with which Raft deletes the whole log after it has installed a snapshot but
// still counts on the entries. dropLogThroughSnapshot prevents the gaps that raft-wal does not accept.
func (*guardedLog) IsMonotonic() bool { return false }

// dropLogThroughSnapshot follows the installation of a snapshot. The leader confirms or replaces the later entries.
func (g *Group) dropLogThroughSnapshot() error {
	snapshot, first, last, err := g.snapshotAndLog()
	if err != nil || snapshot == nil || first > snapshot.Index {
		return err
	}
	return g.log.DeleteRange(first, min(last, snapshot.Index))
}

// dropOvertakenLog empties a log that ends before the snapshot or contradicts it. A voter has such a log if it was
// killed before dropLogThroughSnapshot.
func (g *Group) dropOvertakenLog() error {
	snapshot, first, last, err := g.snapshotAndLog()
	if err != nil || snapshot == nil || first > snapshot.Index {
		return err
	}
	if last >= snapshot.Index {
		var entry raft.Log
		if err := g.log.GetLog(snapshot.Index, &entry); err != nil || entry.Term == snapshot.Term {
			return err
		}
	}
	return g.log.DeleteRange(first, last)
}

// snapshotAndLog returns the newest snapshot or nil, and the indexes of the log, which are 0 if it is empty.
func (g *Group) snapshotAndLog() (snapshot *raft.SnapshotMeta, first, last uint64, err error) {
	newest, errList := g.snapshots.List()
	first, errFirst := g.log.FirstIndex()
	last, errLast := g.log.LastIndex()
	if len(newest) > 0 {
		snapshot = newest[0]
	}
	return snapshot, first, last, errors.Join(errList, errFirst, errLast)
}
