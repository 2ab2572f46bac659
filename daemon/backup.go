package daemon

import (
	"context"
	"io"

	"yr/master/backup"
	"yr/pkg/secrets"
	"yr/pkg/yr"
)

// writeBackup writes a backup: on the leader one with every acknowledged write, or with local what this master has.
func (d *Daemon) writeBackup(ctx context.Context, w io.Writer, local bool) error {
	m, s := d.masters, &d.plan.Settings
	if !local {
		if _, leading := (leadership{m}).Leading(); !leading {
			return yr.E("back up", yr.Communication, "node %s no longer leads; try again", s.NodeID)
		}
		if err := d.records.(*secrets.Store).Settle(ctx); err != nil {
			return err
		}
	}
	return backup.Write(ctx, w, backup.Source{
		Manifest: backup.Manifest{Cluster: d.peers.Cluster(), Node: s.NodeID, Version: d.plan.Version, Taken: d.host.WallClock().UTC(), Local: local},
		Identity: d.identity, Records: m.records, Registry: m.cluster.Member(), TempDir: s.DataDir,
	})
}
