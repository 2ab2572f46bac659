package cluster

// This file builds the registry of a new cluster from the registry of a lost cluster.

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"yr/pkg/disk"
	"yr/pkg/yr"
)

// Exists reports whether dir holds a registry.
func Exists(dir string) bool { return wal.Exist(datadir.ToWALDir(dir)) }

// Recover is like Restore, but reads the directory of a stopped member. The result includes every entry of the member's
// log, committed or not.
func Recover(from, to string) error {
	if err := verifyChecksums(from); err != nil {
		return err
	}
	return create(to, func(database string) error {
		if err := copyFile(datadir.ToBackendFileName(from), database); err != nil {
			return err
		}
		if err := checkDatabase(database); err != nil {
			return err
		}
		return applyLog(datadir.ToWALDir(from), database)
	})
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close(), disk.SyncDir(filepath.Dir(to)))
}

// applyLog applies the transactions that are in the log and not yet in the database, which etcd writes every 100 ms.
// The registry makes no other kind of write.
func applyLog(logDir, database string) (err error) {
	silent := zap.NewNop()
	db := backend.NewDefaultBackend(silent, database)
	store := mvcc.NewStore(silent, db, &lease.FakeLessor{}, mvcc.StoreConfig{})
	defer func() { err = errors.Join(err, store.Close(), db.Close()) }()
	applied, _ := schema.ReadConsistentIndex(db.ReadTx())
	entries, err := readLog(logDir, applied)
	if err != nil {
		return err
	}
	for _, e := range entries {
		var request etcdserverpb.InternalRaftRequest
		if e.GetIndex() <= applied || e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.Data, &request) != nil || request.Txn == nil {
			continue
		}
		// A transaction that fails here has failed on the other members too.
		_, _, _ = txn.Txn(context.Background(), silent, request.Txn, false, store, &lease.FakeLessor{}, true)
	}
	return nil
}

// readLog returns the entries behind the last snapshot that the database includes.
func readLog(dir string, applied uint64) ([]*raftpb.Entry, error) {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return nil, err
	}
	start := &walpb.Snapshot{}
	for _, s := range snapshots {
		if s.GetIndex() <= applied {
			start = s
		}
	}
	log, err := wal.OpenForRead(zap.NewNop(), dir, start)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	_, _, entries, err := log.ReadAll()
	return entries, err
}

// FormerLabel marks a node from before a restore until it registers again. The dashboard does not report it as a loss.
const FormerLabel = "yr.former"

// BeginAnew turns a restored or recovered registry into a new cluster's registry. It declares all nodes dead and forgets the
// masters, so that none of them is contacted. If a former node had this node's name, identity inherits its cordon. BeginAnew
// runs before any master leads, and may be repeated.
func (c *Cluster) BeginAnew(ctx context.Context, id yr.ClusterID, identity string) error {
	if _, err := c.leader.TakeOver(ctx); err != nil {
		return err
	}
	nodes, err := c.nodes.List(ctx)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		_, err := c.nodes.change(ctx, "restore", n.ID, func(r *NodeRecord) (bool, error) {
			if r.ID == c.options.Node {
				r.Identity = identity
			}
			if r.State == NodeAlive {
				r.become(NodeDead, c.options.Now())
			}
			r.Master = false
			if r.Labels == nil {
				r.Labels = map[string][]string{}
			}
			r.Labels[FormerLabel] = []string{"true"}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	keys := c.leader.keys
	idValue, _ := json.Marshal(idRecord{V: formatVersion, ID: id})
	epochValue, _ := json.Marshal(c.leader.lastRecord().restored(c.options.Now()))
	_, err = c.leader.Commit(ctx, nil, []Write{
		{Key: keys.clusterID(), Value: idValue}, {Key: keys.leader(), Value: epochValue}, {Key: keys.masters(), Delete: true},
	})
	return err
}
