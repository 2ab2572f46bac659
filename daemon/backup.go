package daemon

import (
	"context"
	"io"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"yr/master/backup"
	"yr/pkg/backupset"
	"yr/pkg/secrets"
	"yr/pkg/yr"
)

// writeBackup writes a backup: on the leader one with every acknowledged write, or with local what this master has.
func (d *Daemon) writeBackup(ctx context.Context, w io.Writer, local bool, base backupset.Base) error {
	m, s := d.masters, &d.plan.Settings
	if !local {
		if _, leading := (leadership{m}).Leading(); !leading {
			return yr.E("back up", yr.Communication, "node %s no longer leads; try again", s.NodeID)
		}
		if d.credentials != nil {
			if err := d.credentials.PrepareBackup(ctx); err != nil {
				return err
			}
		}
		if err := d.records.(*secrets.Store).Refresh(ctx); err != nil { // a former key must not encrypt new chunks
			return err
		}
		if err := d.records.(*secrets.Store).Settle(ctx); err != nil {
			return err
		}
	}
	return backup.Write(ctx, w, backup.Source{
		Manifest: backup.Manifest{
			Cluster: d.peers.Cluster(), Node: s.NodeID, Version: d.plan.Version, Taken: d.host.WallClock().UTC(), Local: local,
			Edition: d.edition.Current(), TLS: d.edition.keepsTLS(),
		},
		Identity: d.identity, Records: m.records, Registry: m.cluster.Member(), TempDir: s.DataDir,
		Lasting: func(ctx context.Context, put backupset.PutChunk) (backupset.Index, error) {
			if d.folders == nil {
				return backupset.Index{}, nil
			}
			index, err := d.folders.Backup(ctx, base, local, put)
			for _, warning := range index.Warnings() {
				logf("warning: %s", warning)
			}
			return index, err
		},
	})
}

// scheduleBackups starts the scheduled backups of a master, if the settings ask for them.
func (d *Daemon) scheduleBackups() error {
	s := &d.plan.Settings.Backups
	if d.masters == nil || d.plan.Temporary || s.Dir == "" && s.Bucket.Name == "" {
		return nil
	}
	var storage backupset.Storage = backupset.Directory(s.Dir)
	if s.Dir == "" {
		bucket, err := backup.NewBucket(s.Bucket)
		if err != nil {
			return yr.E("schedule backups", yr.ParamInvalid, "%v; values.backup.obs_endpoint is HOST or HOST:PORT", err)
		}
		storage, d.closers = bucket, append(d.closers, closer{"bucket of backups", bucket.Close})
	}
	d.backups.schedule = &backup.Schedule{
		Storage: storage, Interval: s.Interval, Keep: s.Keep, Now: d.host.WallClock,
		Leads: func() bool {
			_, leads := leadership{d.masters}.Leading()
			return leads
		},
		Write: func(ctx context.Context, w io.Writer, base backupset.Base) error {
			return d.writeBackup(ctx, w, false, base)
		},
		Failed: func(err error) { logf("the scheduled backup failed: %v", err) },
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-d.masters.ready: // the cluster's ID is known
			d.backups.schedule.Run(ctx, d.peers.Cluster())
		case <-ctx.Done():
		}
	}()
	d.closers = append(d.closers, closer{"scheduled backups", func(ctx context.Context) error {
		cancel()
		select {
		case <-ended:
			return nil
		case <-ctx.Done(): // a network file system may hang
			return ctx.Err()
		}
	}})
	return nil
}

// scheduledBackups reports on the schedule of backups, which is nil if this node takes none.
type scheduledBackups struct{ schedule *backup.Schedule }

func (b *scheduledBackups) status() (status backup.Status, ok bool) {
	if b.schedule == nil {
		return status, false
	}
	return b.schedule.Status()
}

func (b *scheduledBackups) findings() []yr.Finding {
	status, ok := b.status()
	if ok && status.Failure == nil && status.Incomplete > 0 {
		return []yr.Finding{{
			Check: "backups", Problem: true, Found: strings.Join(status.Warnings, "; "),
			Advice: backupset.IncompleteAdvice,
		}}
	}
	if !ok || status.Failure == nil {
		return nil
	}
	return []yr.Finding{{
		Check: "backups", Problem: true, Found: "the scheduled backup failed: " + status.Failure.Error(),
		Advice: "check the settings in [values.backup]; the master tries again every minute",
	}}
}

// metrics exist only on the leader, so that a former leader reports no stale age.
func (b *scheduledBackups) metrics() ([]*dto.MetricFamily, error) {
	status, ok := b.status()
	if !ok {
		return nil, nil
	}
	r := prometheus.NewRegistry()
	gauge := func(name, help string, value float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value }))
	}
	gauge("yr_backup_age_seconds", "Age of the newest complete scheduled backup; +Inf if there is none.",
		status.AgeSeconds)
	gauge("yr_backup_interval_seconds", "Configured time between two scheduled backups.", b.schedule.Interval.Seconds())
	gauge("yr_backup_incomplete_applications", "Applications of which the last scheduled backup lacks present files.",
		float64(status.Incomplete))
	return r.Gather()
}
