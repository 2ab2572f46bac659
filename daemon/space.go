package daemon

// Wires the reserve of this node's disk, and on a master the budget of the records.

import (
	"cmp"
	"context"
	"path/filepath"

	"yr/master/storage"
	"yr/pkg/datadir"
	"yr/pkg/quota"
	"yr/pkg/space"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/tasks/controller"
)

// openSpace comes before everything that writes to the data directory.
func (d *Daemon) openSpace(ctx context.Context) error {
	p, s := d.plan, &d.plan.Settings
	in := func(name string) string { return filepath.Join(s.DataDir, name) }
	simulated := d.host.DiskSpace != nil || d.host.LogFiles != nil
	o := space.Options{
		Node: s.NodeID, Dir: s.DataDir, Reserve: s.DiskReserve, Measure: d.host.DiskSpace,
		Ballast: p.Master && !p.Temporary && !simulated,
		Growing: filepath.Join(in(datadir.RegistryDir), "member", "snap", "db"),
		Parts: map[string]string{
			"records":         in(datadir.RecordsDir),
			"registry":        in(datadir.RegistryDir),
			"streams":         in(datadir.StreamsDir),
			"code":            in(datadir.CodeDir),
			"tenants' homes":  in(tenantsDir),
			"images":          in("images"),
			"containers":      in("containers"),
			"sandboxes":       in("sandboxes"),
			"ballast":         in(space.BallastFile),
			"spilled objects": filepath.Join(cmp.Or(s.Spill.Dir, s.Spill.SharedDir, s.DataDir), spillDir),
			"environments":    s.Packages.Dir,
			"logs":            p.Dir.Logs(),
		},
	}
	if p.Master && o.Reserve == 0 {
		o.Reserve = space.Automatic
	}
	d.space = space.New(o)
	if p.Master {
		d.budget = storage.New(d.space)
	}
	return d.open(ctx, "free space", d.space)
}

// runBudget gives a master's budget the other voters' disks, the quotas, and the tenants of tasks and actors.
func (d *Daemon) runBudget(quotas *quota.Ledger) {
	if d.budget == nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	d.closers = append(d.closers, closer{"storage budget", func(context.Context) error { stop(); return nil }})
	serveMasters(ctx, d, storageProtocol, func(context.Context, struct{}) (yr.Storage, error) { return d.ownStorage(), nil })
	sources := storage.Sources{
		Voters: d.otherVoters,
		Quotas: quotas.StoredLimits,
		Shares: d.shares,
		DiskOf: func(ctx context.Context, address string) (*yr.Disk, error) {
			status, err := d.caller.askStatus(ctx, address)
			return status.Disk, err
		},
		Resolvers: map[string]storage.Resolver{
			storage.Tasks: func(ctx context.Context, _ []string) (map[string]yr.Tenant, error) {
				return controller.Tenants(ctx, d.records)
			},
			storage.Actors: func(ctx context.Context, systems []string) (map[string]yr.Tenant, error) {
				return actors.Tenants(ctx, d.records, systems)
			},
		},
	}
	d.running.Go(func() { d.budget.Run(ctx, sources) })
}

func (d *Daemon) otherVoters() (addresses []string) {
	if !d.masters.isReady() {
		return nil
	}
	members, _ := d.masters.records.Members() // it fails only when the records have closed
	for _, m := range members {
		if m.Voter && m.Node != d.plan.Settings.NodeID {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// diskStatus is what other masters learn of this disk. They need its parts only for the text of a refusal.
func (d *Daemon) diskStatus() *yr.Disk {
	status := d.space.Measure()
	if d.space.Low() {
		status = d.space.Detailed()
	}
	return &status
}
