package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"

	"yr/pkg/disk"
)

// foundingFile marks the directory of a single voter from before etcd's first file until etcd is ready. etcd creates
// its log before it writes the voters, so an interrupted first start can leave a cluster without members,
// which never elects a leader. No write has been acknowledged by then, so the next start begins from scratch.
const foundingFile = "founding"

// soleElectionTimeout is how long a single voter waits for its election before it checks whether its log is empty.
const soleElectionTimeout = time.Second

var errNoMember = errors.New("its log names no member, as after a power failure with etcd.args.unsafe-no-fsync=true")

func (m *Member) foundingMark() string { return filepath.Join(m.options.Dir, foundingFile) }

// forgetFounding removes the files of an interrupted first start.
func (m *Member) forgetFounding() error {
	if _, err := os.Stat(m.foundingMark()); err != nil || m.options.Dir == "" {
		return nil //nolint:nilerr // preflight finds a directory that cannot be read
	}
	if err := errors.Join(os.RemoveAll(datadir.ToMemberDir(m.options.Dir)), disk.SyncDir(m.options.Dir)); err != nil {
		return m.broken(err)
	}
	return m.endFounding()
}

// beginFounding marks the directory if etcd has nothing in it.
func (m *Member) beginFounding() error {
	dir := m.options.Dir
	if _, err := os.Stat(datadir.ToBackendFileName(dir)); err == nil || wal.Exist(datadir.ToWALDir(dir)) {
		return nil
	}
	if err := errors.Join(os.WriteFile(m.foundingMark(), nil, 0o600), disk.SyncDir(dir)); err != nil {
		return m.broken(err)
	}
	return nil
}

func (m *Member) endFounding() error {
	err := os.Remove(m.foundingMark())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, disk.SyncDir(m.options.Dir)); err != nil {
		return m.broken(err)
	}
	return nil
}

// awaitElection waits until a single voter leads. It returns false if the voter can never be elected.
func (e *engine) awaitElection() bool {
	for timeout := time.After(soleElectionTimeout); ; {
		select {
		case <-e.etcd.Server.ReadyNotify():
			return true
		case <-e.etcd.Server.StopNotify():
			e.stopped()
			return false
		case <-e.life.Done():
			return false
		case <-time.After(time.Millisecond):
			e.campaign()
		case <-timeout:
			state, err := wal.Verify(nil, datadir.ToWALDir(e.member.options.Dir), &walpb.Snapshot{})
			if !e.plan.fresh && err == nil && state.GetCommit() == 0 {
				e.member.fail(errNoMember)
			}
		}
	}
}

// campaign makes a single voter elect itself as soon as it has read its log, by sending it a leadership transfer
// message. Otherwise Raft waits a random time for a leader, which adds up to 1.25 s to every start.
func (e *engine) campaign() {
	server := e.etcd.Server
	if self := uint64(server.MemberID()); server.Leader() == 0 && server.AppliedIndex() > 0 {
		_ = server.Process(e.life, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &self, To: &self}) // on failure, the normal election follows
	}
}
