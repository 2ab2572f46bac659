package daemon

import (
	"context"
	"path/filepath"
	"slices"

	"yr/agent"
	"yr/pkg/datadir"
	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// openPackages opens the store of code packages. A package is kept while a function, program or worker uses it.
func (d *Daemon) openPackages(ctx context.Context, logs *telemetry.Logs, registered *functions.Registry, launcher Launcher) error {
	d.packages = packages.New(packages.Options{
		Records: d.records, Dir: filepath.Join(d.plan.Settings.DataDir, datadir.CodeDir), Boot: bootID(), Space: d.space,
		Now:         d.host.WallClock,
		Charges:     func(tenant yr.Tenant) bool { return d.shares.HasDefault(tenant) },
		Needed:      func() []string { return slices.Concat(registered.Packages(), d.actorPackages(), d.releasePackages()) },
		RenewNeeded: d.plan.Master, InUse: launcher.Unpacked, OfPrograms: d.programPackages, Log: logs.For("function_agent"),
	})
	return d.open(ctx, "packages", d.packages)
}

func (d *Daemon) programPackages() (uris []string) {
	d.whenReady(func(a *agent.Agent) { uris = a.Packages() })
	return uris
}

// actorPackages returns the packages that registered classes of actors need.
func (d *Daemon) actorPackages() (uris []string) {
	if a := d.actors.Load(); a != nil {
		types, _ := a.Registered() // the next renewal is in an hour
		for _, t := range types {
			uris = append(uris, packages.NamedIn(string(t.Code))...)
		}
	}
	return uris
}
