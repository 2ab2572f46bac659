package daemon

// Repairs a master whose registry or records are damaged. If there are other masters, the daemon restarts, because neither etcd nor Pebble
// can be opened again after a failure. The next daemon sets the damaged part aside, and copies it from the other masters as after the loss
// of a disk. A single master refuses to start.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/yr"
)

// maxSetAside keeps a disk that fails again and again from filling up with damaged copies.
const maxSetAside = 3

// errRestart marks a failed start that the next daemon continues.
var errRestart = errors.New("the daemon restarts to repair it")

// planRepair decides whether a restart can repair cause, and returns the error that ends this start.
func (d *Daemon) planRepair(cause error) error {
	var damage *disk.DamageError
	if !errors.As(cause, &damage) || d.masters == nil {
		return cause
	}
	dir := d.plan.Settings.DataDir
	inside, _ := filepath.Rel(dir, damage.Path)
	part, _, _ := strings.Cut(inside, "/")
	aside, _ := filepath.Glob(filepath.Join(dir, datadir.AsidePrefix+"*"))
	alone := len(d.otherMasters()) == 0 || d.membership.get().NewCluster
	switch {
	case part != datadir.RecordsDir && (part != datadir.RegistryDir || alone): // the error says what to do
		return cause
	case alone:
		return yr.E("start", yr.DiskFailed, "%v. No other master has the data: run `yr reset-node`, and restore a backup", damage)
	case len(aside) >= maxSetAside:
		return yr.E("start", yr.DiskFailed, "%v. Data was set aside %d times before: replace the disk, or delete %s/%s*", damage, len(aside), dir, datadir.AsidePrefix)
	}
	if err := d.membership.update(func(m *datadir.Membership) { m.DamagedPart, m.Damage = part, damage.Error() }); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w; %w", cause, errRestart)
}

// setDamageAside waits for a leader first: without one, the damaged copy may be the best that is left.
func (d *Daemon) setDamageAside(ctx context.Context) error {
	found := d.membership.get()
	if found.DamagedPart == "" {
		return nil
	}
	if d.child.Restarts() > 0 { // an operator may have repaired the file before a new start, which looks again
		if err := d.waiting.retry(ctx, "the other masters, because "+found.Damage, d.anotherMasterLeads); err != nil {
			return err
		}
		aside, err := datadir.SetAside(d.plan.Settings.DataDir, found.DamagedPart)
		if err != nil {
			return yr.Wrap("set damaged data aside", yr.DiskFailed, err)
		}
		d.warn("%s. This master copies the data from the others; the damaged copy is in %s", found.Damage, aside)
	}
	return d.membership.update(func(m *datadir.Membership) { m.DamagedPart, m.Damage = "", "" })
}

func (d *Daemon) anotherMasterLeads(ctx context.Context) error {
	for _, at := range d.otherMasters() {
		status, err := d.caller.askStatus(ctx, at)
		if err == nil && status.Leads {
			return nil
		}
	}
	return yr.E("repair", yr.Communication, "no other master leads; %s", yr.RecoveryAdvice)
}

// checkRecordsNotLost keeps a single master from starting with empty records in a cluster that has run.
func (d *Daemon) checkRecordsNotLost(ctx context.Context) error {
	if !d.masters.wasEmpty || d.membership.get().NewCluster {
		return nil
	}
	nodes, err := d.masters.cluster.Nodes().List(ctx)
	if err == nil && len(nodes) > 0 {
		err = disk.Damaged(filepath.Join(d.plan.Settings.DataDir, datadir.RecordsDir), "its log is missing")
	}
	return err
}
