package daemon

// The first start of a master after `yr restore` or `yr recover`. Every step may be repeated after a crash.

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"yr/master/backup"
	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/durable/engine"
	"yr/pkg/keyring"
	"yr/pkg/session"
	"yr/pkg/yr"
	"yr/workloads/ownership"
)

// unpackLeftBackup restores the file that `yr restore` of a released version has left in the data directory.
func unpackLeftBackup(ctx context.Context, dir string) error {
	f, err := os.Open(session.RestoreFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return yr.Wrap("restore", yr.DiskFailed, err)
	}
	defer f.Close()
	if err := backup.Restore(ctx, f, dir, backup.Lasting{}); err != nil {
		return err
	}
	return errors.Join(os.Remove(f.Name()), disk.SyncDir(dir))
}

// deferToEarlierRestore handles a backup that was restored on several of the configured masters. The first of them in
// the list begins the cluster. The others set their copies aside and join it.
func (d *Daemon) deferToEarlierRestore(ctx context.Context) error {
	s, own := &d.plan.Settings, d.membership.get().Backup
	if own == "" || len(s.Masters) < 2 {
		return nil
	}
	for _, earlier := range s.Masters[:s.MasterIndex] {
		var status masterStatus
		err := d.waiting.retry(ctx, "the masters that are listed before this one", func(ctx context.Context) (err error) {
			status, err = d.caller.askStatus(ctx, earlier.Address())
			return err
		})
		if err != nil {
			return err
		}
		if status.Backup != own {
			continue
		}
		if _, err := datadir.SetAside(s.DataDir, datadir.RegistryDir, datadir.RecordsDir, datadir.RestoredDir); err != nil {
			return yr.Wrap("restore", yr.DiskFailed, err)
		}
		return d.membership.update(func(m *datadir.Membership) { m.NewCluster = false })
	}
	return nil
}

// beginNewCluster gives the registry a new ID and no living node, and makes this master the only voter of the records.
func (d *Daemon) beginNewCluster(ctx context.Context, voter engine.Options) error {
	m, s := d.masters, &d.plan.Settings
	if err := m.cluster.BeginAnew(ctx, yr.NewRestoredClusterID(), d.identity); err != nil {
		return err
	}
	if _, err := m.cluster.KV().Commit(ctx, nil, []cluster.Write{{Key: s.TablePrefix + founderKey, Value: []byte(s.NodeID)}}); err != nil {
		return err
	}
	_, err := engine.Recover(voter)
	return err
}

// finishNewCluster frees what the old cluster's nodes owned, before any workload could look for them.
func (d *Daemon) finishNewCluster(ctx context.Context) error {
	if err := ownership.RevokeAll(ctx, d.masters.records); err != nil {
		return err
	}
	if err := keyring.ForgetNodes(ctx, d.masters.records, d.membership.get().Backup != ""); err != nil {
		return err
	}
	return d.membership.update(func(m *datadir.Membership) { m.NewCluster = false })
}
