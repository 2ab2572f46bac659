package daemon

// Wires the copies of lasting folders, and finishes their restore.

import (
	"context"
	"sync"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/secrets"
	"yr/pkg/yr"
	"yr/workloads/applications"
)

const (
	restoreWait  = time.Minute // how long a start waits for restored folders, which are then unpacked in the background
	restoreRetry = time.Minute
)

// newFolders returns nil on a node whose workers have no files.
func (d *Daemon) newFolders(registered *functions.Registry) *applications.Folders {
	if d.launcher == nil || d.launcher.TenantDir(yr.DefaultTenant) == "" {
		return nil
	}
	return &applications.Folders{
		Member: d.owner, Network: d.network("folders"), Registry: registered, Files: d.launcher, DataDir: d.plan.Settings.DataDir,
		AdmitFiles: func(path string, bytes int64) error { return d.space.For(path).AdmitFiles(bytes) },
		Keys: func(ctx context.Context) (keys []backupset.Key, _ error) {
			derived, err := d.records.(*secrets.Store).DeriveKeys(ctx, backupset.KeyPurpose)
			for _, key := range derived {
				keys = append(keys, key)
			}
			return keys, err
		},
	}
}

// folderRestore is what the operator has to know about the restore of lasting folders.
type folderRestore struct {
	mu       sync.Mutex
	warnings []string
	pending  string // why the restore is not finished; empty if it is
}

func (r *folderRestore) warn(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.warnings = append(r.warnings, text)
}

func (r *folderRestore) setPending(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = why
}

// takeWarnings returns what a start prints. Later warnings become findings.
func (r *folderRestore) takeWarnings() (all []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, r.warnings = r.warnings, nil
	if r.pending != "" {
		all = append(all, r.pending)
	}
	return all
}

func (r *folderRestore) findings() (all []yr.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, text := range r.warnings {
		all = append(all, yr.Finding{Check: "restore", Found: text})
	}
	if r.pending != "" {
		all = append(all, yr.Finding{Check: "restore", Problem: true, Found: r.pending, Advice: "their applications start afterwards"})
	}
	return all
}

// restoreFolders unpacks the lasting folders of a restored backup, if there are any.
func (d *Daemon) restoreFolders(starting context.Context, released *applications.Applications) {
	if d.folders == nil || released == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	d.closers = append(d.closers, closer{"restore of lasting folders", func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}})
	waiting, endWait := context.WithTimeout(starting, restoreWait)
	defer endWait()
	d.restored.setPending("the backup's lasting folders are still being unpacked; `yr doctor` says so until they are")
	running.Go(func() {
		defer endWait()
		for ctx.Err() == nil {
			err := released.FinishRestore(ctx, d.restored.warn)
			if err == nil {
				d.restored.setPending("")
				return
			}
			d.restored.setPending("the backup's lasting folders could not be unpacked, which is tried every minute: " + err.Error())
			endWait()
			retry.Sleep(ctx, restoreRetry)
		}
	})
	<-waiting.Done()
	for _, text := range d.restored.takeWarnings() {
		d.warn("%s", text)
	}
}
