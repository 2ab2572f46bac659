package daemon

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"yr/agent/data"
	"yr/pkg/disk"
	"yr/pkg/telemetry"
	"yr/store"
)

const spillDir = "datasystem_spill_data"

// openSpill opens the disk for objects that shared memory has no room for; nil if
// it is not wanted.
func (d *Daemon) openSpill(ctx context.Context, logs *telemetry.Logs) (*store.Disk, error) {
	s := &d.plan.Settings
	options := store.DiskOptions{
		Dir:      filepath.Join(cmp.Or(s.Spill.Dir, s.DataDir), spillDir, string(s.NodeID)), // nodes of one machine may share the directory
		Capacity: s.Spill.Limit, FileSize: s.Spill.FileSize, Log: logs.For("ds_worker"),
	}
	if s.Spill.SharedDir != "" {
		shared, err := d.openSharedDisk(ctx, options)
		if err == nil {
			return shared, nil
		}
		d.warn("shared_disk_directory is not used: %v", err) // nodes up to 0.3.0 started with any value
	}
	options.Reserve = uint64(d.space.For(options.Dir).FilesLimit()) //nolint:gosec // not negative
	if s.Spill.On {
		spill := store.NewDisk(options)
		return spill, d.open(ctx, "spill directory", spill)
	}
	free, _ := disk.Free(s.DataDir)
	if !s.Spill.Objects || free == 0 || disk.KindOf(s.DataDir) == disk.Memory {
		return nil, nil //nolint:nilnil // no disk is no error
	}
	options.Capacity, options.KeepFree = cmp.Or(s.Spill.Limit, free/4), true
	spill := store.NewDisk(options)
	if err := d.open(ctx, "spill directory", spill); err != nil {
		d.warn("objects cannot be spilled to disk: %v", err)
		return nil, nil //nolint:nilnil // nobody has asked for it, so the node starts without
	}
	return spill, nil
}

func (d *Daemon) openSharedDisk(ctx context.Context, options store.DiskOptions) (*store.Disk, error) {
	s := &d.plan.Settings
	if !filepath.IsAbs(s.Spill.SharedDir) {
		return nil, fmt.Errorf("%q is relative; give an absolute path", s.Spill.SharedDir)
	}
	options.Dir, options.Capacity = filepath.Join(s.Spill.SharedDir, spillDir, string(s.NodeID)), s.Spill.SharedLimit
	options.Reserve = uint64(d.space.For(options.Dir).FilesLimit()) //nolint:gosec // not negative
	shared := store.NewDisk(options)
	return shared, d.open(ctx, "shared disk directory", shared)
}

// persistence says where the keys outlive a stop. spill may be nil.
func (d *Daemon) persistence(spill *store.Disk) data.Persistence {
	if !d.plan.Settings.Spill.Persist {
		return data.Persistence{}
	}
	return data.Persistence{File: filepath.Join(spill.Dir(), "keys"), Cluster: d.peers.Cluster}
}

// saveKeys saves the keys that no other node has taken, and tells `yr stop` how many are discarded.
func (d *Daemon) saveKeys(ctx context.Context) error {
	if !d.stopping.Load() {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok { // the other parts need time to close
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4*3)
		defer cancel()
	}
	if discarded, why := d.agent.SaveKeys(ctx); discarded > 0 {
		d.warnAtStop("%d keys were discarded: %v", discarded, why)
	}
	return nil
}
