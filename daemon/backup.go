package daemon

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"yr/master/backup"
	"yr/pkg/backupset"
	"yr/pkg/config"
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

// scheduleBackups runs the scheduled backups of a master, and begins anew whenever their settings change.
func (d *Daemon) scheduleBackups() error {
	if d.masters == nil || d.plan.Temporary {
		return nil
	}
	if _, err := backup.NewStorage(d.settings.get().Backups); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-d.masters.ready: // the cluster's ID is known
		case <-ctx.Done():
		}
		for ctx.Err() == nil {
			d.runSchedule(ctx, d.settings.get().Backups)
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

// runSchedule returns when ctx ends, or the settings of backups are no longer s.
func (d *Daemon) runSchedule(ctx context.Context, s config.Backups) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	storage, err := backup.NewStorage(s)
	if err != nil {
		logf("no backups are scheduled: %v", err)
	}
	if storage != nil {
		schedule := &backup.Schedule{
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
		d.backups.schedule.Store(schedule)
		defer d.backups.schedule.Store(nil)
		var running sync.WaitGroup
		running.Go(func() { schedule.Run(ctx, d.peers.Cluster()) })
		defer storage.Close()
		defer running.Wait()
		defer cancel()
	}
	for ctx.Err() == nil && d.settings.get().Backups == s {
		select {
		case <-d.settings.changed:
		case <-ctx.Done():
		}
	}
}

// checkBackupStorage fails if no master could use these settings. It makes no request.
func checkBackupStorage(values config.Values) error {
	var s config.Settings
	err := s.Inherit(config.Groups{config.BackupsGroup: values})
	if err == nil {
		_, err = backup.NewStorage(s.Backups)
	}
	return err
}

// scheduledBackups reports on the schedule of backups, which is nil while this node takes none.
type scheduledBackups struct {
	schedule atomic.Pointer[backup.Schedule]
}

func (b *scheduledBackups) status() (status backup.Status, ok bool) {
	if schedule := b.schedule.Load(); schedule != nil {
		return schedule.Status()
	}
	return status, false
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
		Advice: "check the settings that `yr config show` lists; the master tries again every minute",
	}}
}

// metrics exist only on the leader, so that a former leader reports no stale age.
func (b *scheduledBackups) metrics() ([]*dto.MetricFamily, error) {
	schedule := b.schedule.Load()
	status, ok := b.status()
	if !ok || schedule == nil {
		return nil, nil
	}
	r := prometheus.NewRegistry()
	gauge := func(name, help string, value float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value }))
	}
	gauge("yr_backup_age_seconds", "Age of the newest complete scheduled backup; +Inf if there is none.",
		status.AgeSeconds)
	gauge("yr_backup_interval_seconds", "Configured time between two scheduled backups.", schedule.Interval.Seconds())
	gauge("yr_backup_incomplete_applications", "Applications of which the last scheduled backup lacks present files.",
		float64(status.Incomplete))
	return r.Gather()
}
